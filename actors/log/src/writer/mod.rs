//! The log writer: the actor that owns the open append-only file. Its messages are in `log/message.rs`, below their senders.
//!
//! Records arrive through the buffer of `Log`, so one message serves a whole group. The writer tells the log its
//! positions. `host.rs` has all that it needs from the rest of the node.
//!
//! On a quick disk, the core that has appended handles `Appended` in its own thread, because waking another thread would take longer.
//! That is why the state has a mutex, which no code outside this file sees. A slow disk is left to the writer's thread, so that it
//! blocks no connection.

mod group_commit;
mod groups;
pub(crate) mod host;

use crate::log::Log;
use crate::log::message::{ClosedAof, LogMessage};
use crate::log::pacer::Pacer;
use crate::positions::event::WriterEvent;
use crate::positions::promise::FsyncMode;
use group_commit::while_more_comes;
use groups::AofWriter;
use host::WriterHost;
use simurgh_kernel::actor::{Actor, ChildTask, Service, Supervisor};
use simurgh_kernel::core::{AbortOnUnwind, Core};
use simurgh_kernel::disk::{LogFile, Sync};
use simurgh_kernel::sync::{Mutex, oneshot};
use simurgh_kernel::time;
use simurgh_protocol::config::GroupDurability;
use simurgh_storage::aof::seal::Sealer;
use std::sync::Arc;
use std::time::Duration;

/// How soon the writer wakes up by itself, while a seal or a mark may become due.
const TICK: Duration = Duration::from_millis(50);
/// The same while the node is idle.
const IDLE_TICK: Duration = Duration::from_secs(1);
/// The timer is set anew only if it would be this much too late.
const SLACK_NS: u64 = 1_000_000;
/// How long records gather with `appendfsync deferred`.
const DEFERRAL: Duration = Duration::from_millis(10);

/// The places of the writer and of its tasks in the supervision tree.
#[derive(Clone, Copy, Debug)]
pub struct WriterServices {
    pub writer: Service,
    /// Writes the records of a core.
    pub on_core: Service,
    /// Wakes the connections of a core.
    pub relay: Service,
}

/// A log writer that has not started yet.
pub struct LogWriter(WriterActor);

struct WriterActor {
    log: Arc<Log>,
    host: Arc<dyn WriterHost>,
    writing: Arc<Mutex<AofWriter>>,
    timer: TickTimer,
}

/// The task that sends the next `Tick`, and when it does.
#[derive(Default)]
struct TickTimer(Option<(ChildTask, u64)>);

impl TickTimer {
    fn end_within(&mut self, pause: Duration, log: &Log) {
        let due_ns = time::monotonic_ns() + pause.as_nanos() as u64;
        if self.0.as_ref().is_none_or(|(_, set_ns)| due_ns + SLACK_NS < *set_ns) {
            self.0 = Some((log.writer.send_after(pause, LogMessage::Tick), due_ns));
        }
    }

    /// Sets a timer that the node's next work ends early, unless one is set already.
    fn end_with_idleness(&mut self, host: &Arc<dyn WriterHost>, log: &Log) {
        self.0.get_or_insert_with(|| {
            let host = host.clone();
            let writer = log.writer.clone();
            let task = ChildTask::spawn(async move {
                let _ = time::timeout(IDLE_TICK, host.until_work()).await;
                writer.send_once(LogMessage::Tick);
            });
            (task, time::monotonic_ns() + IDLE_TICK.as_nanos() as u64)
        });
    }
}

impl LogWriter {
    /// Makes `log` go on in `file`, at the position of `sealer`. Recovery has synced and sealed everything before it.
    pub fn new(log: Arc<Log>, host: Arc<dyn WriterHost>, file: Option<LogFile>, sealer: Sealer) -> Self {
        log.begin_at(sealer.position());
        let writing = Arc::new(Mutex::new(AofWriter::new(log.clone(), host.clone(), file, sealer)));
        Self(WriterActor { log, host, writing, timer: TickTimer::default() })
    }

    /// Starts it on `thread`, for the records of `cores`. The log must have left the stage `Loading`.
    pub fn start(self, supervisor: &Arc<Supervisor>, services: WriterServices, thread: &Core, cores: &[Core]) {
        let Self(actor) = self;
        for core in cores {
            let index = core.index();
            let writes = write_for(actor.writing.clone(), actor.log.clone(), actor.host.clone(), index);
            core.spawn(supervisor.task(services.on_core, writes));
            let log = actor.log.clone();
            core.spawn(supervisor.task(services.relay, async move { log.relay(index).await }));
        }
        let mailbox = actor.log.writer.clone();
        thread.spawn(supervisor.actor(services.writer, &mailbox, async { actor }));
    }
}

impl Log {
    /// Closes the file for good, once no connection appends any more. Returns how it ends, unless it lacks a change.
    pub async fn close(&self) -> Option<ClosedAof> {
        self.tell_of_writer(WriterEvent::Closing, None);
        let (answer, closed) = oneshot::channel();
        self.writer.send(LogMessage::Close(answer));
        closed.await.ok()?
    }
}

impl Actor for WriterActor {
    type Message = LogMessage;

    async fn handle(&mut self, message: LogMessage) {
        let log = &*self.log;
        let mut writing = self.writing.lock().await;
        // After a panic the file may hold half a group, so no core may get the mutex.
        let _guard = AbortOnUnwind::new();
        match message {
            LogMessage::Close(answer) => {
                let _ = answer.send(writing.close().await);
                return;
            }
            // `Close` follows, or has been handled.
            _ if log.status().is_closing => return,
            LogMessage::Appended | LogMessage::Cut | LogMessage::Synced => {}
            LogMessage::Deferred => return self.timer.end_within(DEFERRAL, log),
            LogMessage::ModeChanged | LogMessage::Tick => {
                self.timer = TickTimer::default();
                if writing.is_idle() {
                    writing.write_idle_seal(Sync::No).await;
                    writing.free_spare();
                }
            }
        }
        while log.status().mode == FsyncMode::Always && writing.should_wait() {
            time::moment().await;
        }
        if writing.is_look_due() {
            writing.look_at_room().await;
        }
        let has_written = writing.write_group(false).await;
        let pause = writing.next_tick();
        if pause == TICK && writing.is_settled() && self.host.is_idle() {
            self.timer.end_with_idleness(&self.host, log);
        } else {
            self.timer.end_within(pause, log);
        }
        // Going on at once would take the cores' groups from them in small pieces.
        let is_paced = log.status().is_paced() && !self.host.is_replica();
        let leaves_to_cores = (log.status().mode != FsyncMode::Always || is_paced) && log.disk_speed.is_quick();
        if has_written && !leaves_to_cores {
            log.writer.send_once(LogMessage::Appended);
        }
    }
}

/// Runs on each core: writes its clients' records, or wakes the writer.
async fn write_for(writing: Arc<Mutex<AofWriter>>, log: Arc<Log>, host: Arc<dyn WriterHost>, core: usize) {
    let (mut pacer, mut last_batch_end) = (Pacer::default(), 0);
    loop {
        log.appended(core).await;
        // If the disk hung, this core could not send its clients to the next primary.
        let leads_quorum = log.status().durability == GroupDurability::Quorum && !host.is_replica();
        if log.status().mode != FsyncMode::Off && log.disk_speed.is_quick() && !log.status().refuses && !leads_quorum {
            // Without a sync to share, looking for more requests costs more than the writes that it saves.
            if log.status().mode == FsyncMode::Always {
                while_more_comes(&log).await;
            }
            if writing.lock().await.write_here(core).await {
                continue;
            }
        } else if leads_quorum && log.status().is_paced() {
            pacer.after(&log, core, last_batch_end).await;
            last_batch_end = log.head().file_position;
        }
        log.writer.send_once(LogMessage::Appended);
    }
}
