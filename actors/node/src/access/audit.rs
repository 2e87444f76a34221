//! The audit trail: a bounded queue of lines, and a thread that appends them to a rotating file.
//!
//! No request waits for the disk. When the queue is full, lines are dropped, and a line in their place says how many.

use crate::access::audit_line::AuditLine;
use simurgh_kernel::actor::Supervisor;
use simurgh_kernel::core::Core;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::rotating_file::RotatingFile;
use simurgh_kernel::sync::Notify;
use simurgh_kernel::time;
use simurgh_protocol::command::{Categories, Command, CommandFlags};
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_store::services;
use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::sync::Arc;
use std::time::Duration;

const QUEUE_BYTES_MAX: usize = 8 << 20;
/// Lines gather for this long after a write.
const GATHERING: Duration = Duration::from_millis(10);
const RETRY: Duration = Duration::from_millis(250);
/// How long a stopping node waits for the last lines.
const CLOSING_MAX: Duration = Duration::from_secs(5);

/// Commands in `@dangerous` that monitoring tools and replicas send all the time.
const ROUTINE: [&str; 4] = ["info", "role", "lastsave", "replconf"];

#[derive(Default)]
struct AuditQueue {
    lines: String,
    /// Lines dropped behind `lines`.
    gap: u64,
    dropped: u64,
    /// The length of the lines that are being written.
    writing_bytes: usize,
    is_failing: bool,
    is_closing: bool,
}

/// How well the file keeps up.
pub struct AuditStatus {
    /// Since the start.
    pub dropped_lines: u64,
    /// Recorded, and not yet in the file.
    pub queued_bytes: usize,
    /// The last write has failed.
    pub is_failing: bool,
}

/// The audit trail of a node.
pub struct AuditTrail {
    file: RotatingFile,
    records_writes: bool,
    queue: Lock<AuditQueue>,
    has_lines: Notify,
    closed: Notify,
    writer: Core,
}

impl AuditTrail {
    /// Starts the trail, if `audit-file` names one. Fails if the first line cannot be written.
    pub fn start(values: &ConfigValues, supervisor: &Arc<Supervisor>) -> io::Result<Option<Arc<Self>>> {
        let Some(name) = values.filled(ConfigKey::AuditFile) else { return Ok(None) };
        let file = RotatingFile {
            path: OsString::from_vec(name).into(),
            full_bytes: values.number(ConfigKey::AuditFileSize),
            kept: values.number(ConfigKey::AuditFilesKept),
        };
        let first = AuditLine::new("start").finish();
        file.append(first.as_bytes()).map_err(|error| io::Error::other(format!("{}: {error}", file.path.display())))?;
        let trail = Arc::new(Self {
            file,
            records_writes: values.on(ConfigKey::AuditWrites),
            queue: Lock::default(),
            has_lines: Notify::new(),
            closed: Notify::new(),
            writer: Core::start("audit", 0)?,
        });
        trail.writer.spawn(supervisor.task(services::AUDIT, trail.clone().write_until_closed()));
        Ok(Some(trail))
    }

    /// Whether runs of this command are recorded.
    pub fn covers(&self, command: Command) -> bool {
        let spec = command.spec();
        (spec.categories.contains(Categories::DANGEROUS) && !ROUTINE.contains(&spec.name))
            || (spec.flags.contains(CommandFlags::WRITE) && (self.records_writes || !spec.has_keys()))
    }

    pub fn record(&self, line: AuditLine) {
        let (line, mut queue) = (line.finish(), self.queue.lock());
        if queue.lines.len() < QUEUE_BYTES_MAX {
            queue.lines.push_str(&line);
        } else {
            queue.gap += 1;
            queue.dropped += 1;
        }
        self.has_lines.notify_one();
    }

    pub fn status(&self) -> AuditStatus {
        let queue = self.queue.lock();
        let queued_bytes = queue.lines.len() + queue.writing_bytes;
        AuditStatus { dropped_lines: queue.dropped, queued_bytes, is_failing: queue.is_failing }
    }

    /// Writes what is queued, and ends the thread.
    pub async fn close(&self) {
        self.record(AuditLine::new("stop"));
        self.queue.lock().is_closing = true;
        self.has_lines.notify_one();
        match time::timeout(CLOSING_MAX, self.closed.notified()).await {
            Ok(()) => self.writer.stop(),
            Err(_) => {
                tracing::warn!("the audit file {} lacks its last lines; check its disk", self.file.path.display())
            }
        }
    }

    async fn write_until_closed(self: Arc<Self>) {
        loop {
            self.has_lines.notified().await;
            let (lines, is_last) = self.take_lines();
            if !lines.is_empty() {
                self.append(lines.as_bytes()).await;
                self.queue.lock().writing_bytes = 0;
            }
            if is_last {
                return self.closed.notify_one();
            }
            time::sleep(GATHERING).await;
        }
    }

    fn take_lines(&self) -> (String, bool) {
        let mut queue = self.queue.lock();
        let (mut lines, gap) = (std::mem::take(&mut queue.lines), std::mem::take(&mut queue.gap));
        if gap > 0 {
            lines.push_str(&AuditLine::new("dropped").literal("lines", gap).finish());
        }
        queue.writing_bytes = lines.len();
        (lines, queue.is_closing)
    }

    async fn append(&self, lines: &[u8]) {
        let Err(error) = self.file.append(lines) else { return };
        self.queue.lock().is_failing = true;
        let path = self.file.path.display();
        tracing::warn!(
            "cannot write the audit file {path}: {error}. Lines wait in memory; check its disk and permissions"
        );
        while self.file.append(lines).is_err() {
            time::sleep(RETRY).await;
        }
        self.queue.lock().is_failing = false;
        tracing::info!("the audit file {path} is written again");
    }
}
