//! The state of the log writer: the open increment, and the way of a group into it.
//!
//! The writer takes the queued records as one group, seals it, writes it (with a sync if the mode needs one) and
//! announces the safe position. The next group gathers meanwhile, so one sync serves many replies.
//!
//! A seal is written before its group is synced, so only a later seal can record that sync. After 50 ms without a write, and at a
//! stop, an empty seal records that everything is synced. Recovery can then tell damage in the last group from a torn write.
//!
//! With `appendfsync always`, groups go into preallocated room (`storage::aof::preallocation`), which is cut off when the file ends.
//!
//! | module | subject |
//! | --- | --- |
//! | `files` | a new increment at a rewrite's cut, the manifest at an orderly stop |
//! | `syncer` | syncs beside the writes, in every mode but `always` |
//! | `failures` | writes and syncs that the disk refuses |
//! | `room` | an early rewrite on a disk that runs short |

mod failures;
mod files;
mod room;
mod syncer;

use super::TICK;
use super::group_commit::GroupCommit;
use super::host::{STEP_BYTES_MIN, WriterHost, WriterReport};
use crate::log::Log;
use crate::log::buffer::{LogCut, RecordGroup};
use crate::log::message::LogMessage;
use crate::log::observer::LogFact;
use crate::positions::event::WriterEvent;
use crate::positions::promise::{FsyncMode, Promise};
use crate::positions::stage::AofStage;
use simurgh_kernel::core::AbortOnUnwind;
use simurgh_kernel::disk::{Done, Failure, LogFile, Reserve, Sync};
use simurgh_kernel::{sim_hooks, time};
use simurgh_protocol::rarely;
use simurgh_storage::aof::mark::ends_with_mark;
use simurgh_storage::aof::preallocation;
use simurgh_storage::aof::seal::Sealer;
use std::sync::Arc;
use std::time::Duration;
use syncer::Syncer;

/// How long between two syncs of `everysec`.
const SYNC_NS: u64 = 1_000_000_000;
/// Buffers above this are not kept for reuse.
const KEPT: usize = 4 << 20;
const KEPT_WHILE_IDLE: usize = 64 << 10;

/// The open increment and its positions.
pub(super) struct AofWriter {
    log: Arc<Log>,
    host: Arc<dyn WriterHost>,
    /// Without a file, records are dropped: the next base will hold their effects.
    file: Option<LogFile>,
    /// The cut behind the group that is being written.
    cut: Option<LogCut>,
    syncer: Syncer,
    /// False once the disk had no space to preallocate room.
    has_space: bool,
    /// The position at which the free space is measured next.
    next_look: u64,
    /// The queued records count towards that position. Assumed until the first look.
    is_disk_small: bool,
    /// A file without a name that keeps room for a rewrite.
    reserve: Reserve,
    sealer: Sealer,
    spare: Vec<u8>,
    /// The position at the end of the last group that the buffer has handed over.
    taken: u64,
    synced: u64,
    /// The synced position that the file's last seal records.
    vouched: u64,
    last_sync_ns: u64,
    /// When the last group was written.
    last_group_ns: u64,
    /// The core that writes; `None` on the writer's own thread.
    core: Option<usize>,
    group_commit: GroupCommit,
}

/// Appends bytes, followed by preallocated room if needed. Also returns the size of that room.
async fn append(file: &mut LogFile, mut bytes: Vec<u8>, sync: Sync, wants_room: bool) -> (Done, usize) {
    let room = preallocation::lay_out(&mut bytes, file.length(), file.extent(), wants_room);
    (file.append_with_room(bytes, room, sync).await, room)
}

impl AofWriter {
    /// Continues at the position of `sealer`. Recovery has synced and sealed everything before it.
    pub fn new(log: Arc<Log>, host: Arc<dyn WriterHost>, file: Option<LogFile>, sealer: Sealer) -> Self {
        host.report(WriterReport::Length(file.as_ref().map_or(0, LogFile::length)));
        let (synced, now_ns) = (sealer.position(), time::monotonic_ns());
        Self {
            log,
            host,
            file,
            cut: None,
            syncer: Syncer::new(),
            has_space: true,
            next_look: synced + STEP_BYTES_MIN,
            is_disk_small: true,
            reserve: Reserve::default(),
            sealer,
            spare: Vec::new(),
            taken: synced,
            synced,
            vouched: synced,
            last_sync_ns: now_ns,
            last_group_ns: now_ns,
            core: None,
            group_commit: GroupCommit::default(),
        }
    }

    /// Writes the queued records on the caller's thread. Returns false if they are left to the writer.
    pub async fn write_here(&mut self, core: usize) -> bool {
        rarely!(WriteLeftToWriter, return false);
        // Ending a file takes several syncs, and a look at the room may wait for a rewrite.
        if self.is_look_due() || self.log.is_cut() || self.log.status().is_closing {
            return false;
        }
        let _guard = AbortOnUnwind::new();
        self.core = Some(core);
        self.write_group(false).await;
        self.core = None;
        true
    }

    /// Whether the next group should wait for the clients of the last one.
    pub fn should_wait(&mut self) -> bool {
        self.group_commit.waits(self.log.appends(), time::monotonic_ns())
    }

    /// Writes the queued records and syncs them if that is due. Returns whether there was work.
    pub async fn write_group(&mut self, is_last: bool) -> bool {
        // Read before the records are taken, so that a file is closed with all that preceded `appendonly no`.
        let stage = self.log.status().stage;
        self.resume(stage);
        let began_ns = time::monotonic_ns();
        let RecordGroup { group, position, appends, cut } = self.log.take(std::mem::take(&mut self.spare));
        self.taken = position;
        let adders = self.group_commit.take(appends);
        // Read afterwards, so that a record made under `always` is synced.
        let mode = self.log.status().mode;
        let is_cut = cut.is_some();
        if is_cut {
            self.log.tell_of_writer(WriterEvent::Switching(true), None);
        }
        self.cut = cut;
        let did = self.store(group, position, mode, is_last || is_cut || !stage.has_file()).await;
        if !stage.has_file() {
            self.file = None;
        }
        if self.file.is_none() {
            (self.synced, self.vouched) = (position, position);
        }
        if did {
            self.announce();
        }
        if did && mode == FsyncMode::Always {
            let now_ns = time::monotonic_ns();
            self.group_commit.answer(adders, self.log.appends(), now_ns - began_ns, now_ns);
        }
        if let Some(cut) = self.cut.take() {
            self.switch(cut).await;
        }
        if is_cut {
            self.log.tell_of_writer(WriterEvent::Switching(false), None);
            // The records behind the cut are still in the buffer.
            self.log.writer.send_once(LogMessage::Appended);
        }
        did || is_cut
    }

    /// Puts a group into the file, which ends with it if `is_end`. Returns whether a position has moved.
    async fn store(&mut self, group: Vec<u8>, position: u64, mode: FsyncMode, is_end: bool) -> bool {
        let syncs_here = is_end || mode == FsyncMode::Always;
        let has_synced = self.collect_sync(syncs_here).await;
        if self.log.status().refuses {
            self.log.note_unwritten(&group, position, self.host.hasher());
        }
        let Some(file) = &mut self.file else {
            self.sealer.absorb(&group);
            self.keep(group);
            return position > self.synced;
        };
        if is_end {
            // Room that cannot be cut off does no harm: readers skip it.
            let _ = file.cut_room();
        }
        let is_due = !self.syncer.is_busy() && self.is_sync_due(mode, is_end, position);
        let handle = self.file.as_ref().filter(|_| is_due && !syncs_here).and_then(|file| self.syncer.handle(file));
        let sync = if is_due && handle.is_none() { Sync::Data } else { Sync::No };
        let writes = !group.is_empty() || sync == Sync::Data;
        if writes {
            self.write_records(group, position, (mode, sync), mode == FsyncMode::Always && !is_end).await;
        } else {
            self.spare = group;
        }
        if let Some(handle) = handle.filter(|_| self.file.is_some()) {
            self.last_sync_ns = time::monotonic_ns();
            self.syncer.begin(self.log.clone(), self.host.clone(), handle, position);
        }
        writes || has_synced
    }

    /// Takes the result of the background sync, if it has ended or the caller `waits`. Returns whether there was one.
    async fn collect_sync(&mut self, waits: bool) -> bool {
        match self.syncer.result(waits).await {
            None => return false,
            Some(Ok(position)) => self.synced = self.synced.max(position),
            Some(Err(failure)) => self.sync_failed(&failure).await,
        }
        true
    }

    /// Releases the replies that wait for what has been written and synced.
    fn announce(&self) {
        self.announce_up_to(self.sealer.position());
    }

    /// The same while the records from `written` on are sealed, but not in the file.
    fn announce_up_to(&self, written: u64) {
        if sim_hooks::is_on() && self.has_new_sync() {
            self.log.observer.report(LogFact::Synced(self.synced));
        }
        let event = WriterEvent::Written { appended: self.taken, written, synced: self.synced };
        self.log.tell_of_writer(event, self.core);
    }

    /// Whether the next announcement promises more of a file that a restart would load.
    fn has_new_sync(&self) -> bool {
        let status = self.log.status();
        let is_in_force = self.file.is_some() && status.stage == AofStage::On && !status.is_stalled;
        is_in_force && self.synced > self.log.kept(Promise::Synced)
    }

    /// Writes a group, and syncs it if that is due.
    async fn write_records(
        &mut self,
        mut group: Vec<u8>,
        position: u64,
        (mode, sync): (FsyncMode, Sync),
        wants_room: bool,
    ) {
        if !group.is_empty() {
            assert!(ends_with_mark(&group), "the stream's offset stands right before each seal");
            self.sealer.seal(&mut group, self.synced);
            self.vouched = self.synced;
            // Recovery checks the same from the other side: it trusts an offset only under a seal that fits.
            assert_eq!(self.sealer.position(), position, "the seal covers every byte that was appended");
        }
        let (began_ns, has_records) = (time::monotonic_ns(), !group.is_empty());
        self.append(group, sync, wants_room).await;
        let nanos = time::monotonic_ns() - began_ns;
        self.log.disk_speed.note(nanos, self.core.is_some());
        self.last_group_ns = began_ns + nanos;
        let is_beside_sync = self.syncer.is_busy();
        self.host.report(WriterReport::Wrote { nanos, has_records, mode, sync, is_beside_sync });
        if sync == Sync::Data {
            self.synced = position;
            self.last_sync_ns = time::monotonic_ns();
        }
    }

    /// How long the writer may sleep if no message comes. Whatever a core writes meanwhile is synced within a second, and the end
    /// of that sync is a message.
    pub fn next_tick(&self) -> Duration {
        let log = &self.log;
        let is_synced = self.synced == self.sealer.position();
        let has_chores = (is_synced && self.vouched != self.synced)
            || log.buffer_memory() > 2 * KEPT_WHILE_IDLE
            || log.has_backlog();
        let mode = log.status().mode;
        if mode == FsyncMode::Always || (has_chores && mode != FsyncMode::Off) {
            return TICK;
        }
        let awaits_sync = !is_synced && !matches!(mode, FsyncMode::No | FsyncMode::Off);
        let waited_ns = if awaits_sync { time::monotonic_ns() - self.last_sync_ns } else { 0 };
        Duration::from_nanos(SYNC_NS.saturating_sub(waited_ns)).max(TICK)
    }

    /// Whether all that was appended is written, synced and sealed.
    pub fn is_settled(&self) -> bool {
        self.log.queued_bytes() == 0 && self.synced == self.sealer.position() && self.vouched == self.synced
    }

    /// Whether nothing is queued and nothing was written for a `TICK`.
    pub fn is_idle(&self) -> bool {
        let idle_ns = time::monotonic_ns() - self.last_group_ns;
        self.log.queued_bytes() == 0 && u128::from(idle_ns) >= TICK.as_nanos()
    }

    /// Writes an empty seal if everything is synced and the last seal does not say so yet. No reply waits for it, so a failed
    /// write is retried at the next idle moment, and it is synced only when the file ends.
    pub async fn write_idle_seal(&mut self, sync: Sync) {
        if self.vouched == self.synced || self.synced != self.sealer.position() {
            return;
        }
        let Some(file) = &mut self.file else { return };
        let mut seal = std::mem::take(&mut self.spare);
        self.sealer.write_seal(&mut seal, self.synced);
        let (done, _) = append(file, seal, sync, false).await;
        match done.result {
            Ok(()) => self.vouched = self.synced,
            Err(Failure::Write(error)) => tracing::debug!(%error, "the append-only file did not take an idle seal"),
            Err(failure @ (Failure::Sync(_) | Failure::Poisoned(_))) => self.sync_failed(&failure).await,
        }
        self.keep(done.buffer);
    }

    /// Gives back the room that a burst has needed. The next group exchanges the two buffers, so two idle ticks free both.
    pub fn free_spare(&mut self) {
        self.spare.shrink_to(KEPT_WHILE_IDLE);
    }

    /// Keeps the buffer for reuse, and publishes the file's length.
    fn keep(&mut self, mut buffer: Vec<u8>) {
        buffer.clear();
        self.spare = if buffer.capacity() > KEPT { Vec::new() } else { buffer };
        self.host.report(WriterReport::Length(self.file.as_ref().map_or(0, LogFile::length)));
    }

    /// A file that ends (`is_end`) is synced even for an idle seal or a truncation, because only the last file may be torn.
    fn is_sync_due(&self, mode: FsyncMode, is_end: bool, position: u64) -> bool {
        let is_due = match mode {
            FsyncMode::Always => true,
            FsyncMode::EverySecond | FsyncMode::Write | FsyncMode::Deferred => {
                time::monotonic_ns() - self.last_sync_ns >= SYNC_NS
            }
            FsyncMode::No | FsyncMode::Off => false,
        };
        let is_wanted = self.log.wanted() > self.synced;
        let is_left = is_end && self.file.as_ref().is_some_and(LogFile::needs_sync);
        is_left || (is_due || is_end || is_wanted) && position > self.synced
    }
}
