//! Syncs on a thread of their own, so that replies which wait only for a write do not wait for the sync of a whole second.
//!
//! At most one sync of the file runs at a time, here or in the writer: the kernel reports a failure once, and a second sync beside
//! the failing one would claim success.

use crate::log::Log;
use crate::log::message::LogMessage;
use crate::writer::host::{WriterHost, WriterReport};
use simurgh_kernel::core::{Core, abort_on_panic};
use simurgh_kernel::disk::{Failure, LogFile, SyncHandle};
use simurgh_kernel::sync::oneshot;
use simurgh_kernel::time;
use simurgh_protocol::rarely;
use std::sync::Arc;

/// The thread, and the sync that runs on it.
pub(super) struct Syncer {
    core: Option<Core>,
    running: Option<oneshot::Receiver<Result<u64, Failure>>>,
}

impl Syncer {
    pub fn new() -> Self {
        let core = Core::start("sync", 0).inspect_err(|error| {
            tracing::warn!("No thread to sync the append-only file: {error}. Replies wait for each sync; raise the limits on threads and open files");
        });
        Self { core: core.ok(), running: None }
    }

    pub fn is_busy(&self) -> bool {
        self.running.is_some()
    }

    /// A handle for [`Syncer::begin`]. Without a thread or a free descriptor there is none, and the writer syncs by itself.
    pub fn handle(&self, file: &LogFile) -> Option<SyncHandle> {
        rarely!(NoSyncHandle, return None);
        self.core.as_ref().and_then(|_| file.sync_handle().ok())
    }

    /// Begins to sync a file that is written up to `position`. Wakes the writer at the end.
    pub fn begin(&mut self, log: Arc<Log>, host: Arc<dyn WriterHost>, handle: SyncHandle, position: u64) {
        let Some(core) = &self.core else { return };
        let (answer, running) = oneshot::channel();
        self.running = Some(running);
        core.spawn(abort_on_panic(async move {
            let began_ns = time::monotonic_ns();
            let _ = answer.send(handle.sync().await.map(|()| position));
            host.report(WriterReport::Synced { nanos: time::monotonic_ns() - began_ns });
            log.writer.send_once(LogMessage::Synced);
        }));
    }

    /// The position that the sync has reached, if it has ended or the caller `waits`.
    pub async fn result(&mut self, waits: bool) -> Option<Result<u64, Failure>> {
        let running = self.running.as_mut()?;
        let result = if waits { running.await.ok() } else { Some(running.try_recv().ok()?) };
        self.running = None;
        result
    }

    pub fn stop(&mut self) {
        if let Some(core) = self.core.take() {
            core.stop();
        }
    }
}
