//! The log writer actor: the last stage of the pipeline, the only one that touches the log's files.
//!
//! It takes everything that has queued, ends it with a seal, hands it to the disk in one submission (with a sync where the mode
//! asks for one) and announces the position that is safe. While it waits for the disk the next group gathers, so one sync
//! serves all that wait.
//!
//! The seal of a group is made before the group is synced, so none but a later one can tell that it was. When nothing has come
//! for a moment, and at the end, an empty group's seal tells it: rot in what was the last group is then known from a torn write.
//!
//! Where replies wait and the disk is quick, the core whose clients have added something writes the group where it stands: another thread would
//! take longer to hear of it than the disk takes. A disk that is not is left to the writer's own thread, so that it holds up nobody.
//!
//! Where each group is synced, it goes into room that was laid out before (`room.rs` of the storage). At a file's end that is cut off.
//!
//! | module | subject |
//! | --- | --- |
//! | `files` | a new increment at a rewrite's cut, the manifest at an orderly stop |
//! | `syncer` | syncs beside the writes, in every mode but `always` |
//! | `failures` | writes and syncs that the disk refuses |

mod failures;
mod files;
mod syncer;

use self::syncer::Syncer;
use crate::persistence::Store;
use crate::persistence::gathering::{Gathering, while_more_comes};
use crate::stream::log::{LogCut, Mode, Taken};
use simurgh_kernel::actor::{Actor, ActorProcessingErr, ActorRef};
use simurgh_kernel::core::AbortOnUnwind;
use simurgh_kernel::disk::{Done, Failure, LogFile, Sync};
use simurgh_kernel::rehearsal::{Mistake, has};
use simurgh_kernel::sync::Mutex;
use simurgh_kernel::time;
use simurgh_storage::aof::room;
use simurgh_storage::aof::seal::Sealer;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// How often the writer looks where no reply waits for it.
const TICK: Duration = Duration::from_millis(50);
/// The same while there is no log.
const TICK_OFF: Duration = Duration::from_secs(1);
/// How long between two syncs of `everysec`.
const SYNC_NS: u64 = 1_000_000_000;
/// Buffers above this are not kept for reuse.
const KEPT: usize = 4 << 20;

/// The log writer; each message is one turn: wait for records, write a group of them.
pub(crate) struct LogWriter;

/// Messages of the log writer. Records do not come as messages but in the log's buffer: one wake-up serves a whole group.
pub(crate) enum LogMessage {
    /// Write what has queued.
    Write,
}

/// The files and where they stand.
pub(crate) struct Writing {
    store: Arc<Store>,
    /// Without a file, records are dropped: the next base will hold their effects.
    file: Option<LogFile>,
    /// The cut behind the group that is being written.
    cut: Option<LogCut>,
    syncer: Syncer,
    /// The disk has had space for that file's room.
    has_space: bool,
    sealer: Sealer,
    spare: Vec<u8>,
    synced: u64,
    /// What the last seal in the file says was synced.
    vouched: u64,
    last_sync_ns: u64,
    /// When the last group was written.
    last_group_ns: u64,
    /// A core writes, not the writer's own thread.
    is_here: bool,
    gathering: Gathering,
}

/// Shared by the writer and the cores, one of which writes at a time.
pub(crate) type SharedWriting = Arc<Mutex<Writing>>;

/// Runs on each core: writes what its clients have added, or tells the writer that there is something.
pub(crate) async fn write_for(writing: SharedWriting, store: Arc<Store>, core: usize) {
    loop {
        store.log.appended(core).await;
        if store.log.mode() != Mode::Off && store.log.is_disk_quick() && !store.log.refuses() {
            while_more_comes(&store.log).await;
            if writing.lock().await.write_here().await {
                continue;
            }
        }
        store.log.writer.notify_one();
    }
}

impl Actor for LogWriter {
    type Msg = LogMessage;
    type State = SharedWriting;
    type Arguments = SharedWriting;

    async fn pre_start(
        &self,
        myself: ActorRef<LogMessage>,
        writing: SharedWriting,
    ) -> Result<SharedWriting, ActorProcessingErr> {
        myself.cast(LogMessage::Write)?;
        Ok(writing)
    }

    async fn handle(
        &self,
        myself: ActorRef<LogMessage>,
        LogMessage::Write: LogMessage,
        shared: &mut SharedWriting,
    ) -> Result<(), ActorProcessingErr> {
        // Half a group written and a writer that goes on would be a lie.
        let _guard = AbortOnUnwind::new();
        let mut writing = shared.lock().await;
        let store = writing.store.clone();
        let is_last = store.shutdown.connections_gone();
        while !is_last && store.log.mode() == Mode::Always && writing.should_wait() {
            time::moment().await;
        }
        let wrote = writing.write_group(is_last).await;
        if is_last && !wrote {
            writing.write_idle_seal(Sync::Data).await;
            writing.close().await;
            writing.syncer.stop();
            store.persistence.log_closed.notify_one();
            return Ok(());
        }
        drop(writing);
        let tick = if store.log.mode() == Mode::Off { TICK_OFF } else { TICK };
        // Going on at once would take the cores' groups from them in small pieces.
        let leaves_to_cores = !is_last && store.log.mode() != Mode::Always && store.log.is_disk_quick();
        if (!wrote || leaves_to_cores) && time::timeout(tick, store.log.writer.notified()).await.is_err() {
            let mut writing = shared.lock().await;
            if writing.is_idle() {
                writing.write_idle_seal(Sync::No).await;
            }
        }
        Ok(myself.cast(LogMessage::Write)?)
    }
}

/// Appends to a log's file, and writes behind it what has to be there. How many bytes that was.
async fn append(file: &mut LogFile, mut bytes: Vec<u8>, sync: Sync, wants_room: bool) -> (Done, usize) {
    let room = room::lay_out(&mut bytes, file.length(), file.extent(), wants_room);
    (file.append_with_room(bytes, room, sync).await, room)
}

impl Writing {
    /// For a log that stands where `sealer` does. Recovery has synced and vouched for all of it.
    pub(crate) fn new(store: Arc<Store>, file: Option<LogFile>, sealer: Sealer) -> Self {
        store.persistence.aof_size.store(file.as_ref().map_or(0, LogFile::length), Ordering::Relaxed);
        store.aof_loaded(file.is_some());
        let (synced, now_ns) = (sealer.position(), time::monotonic_ns());
        Self {
            store,
            file,
            cut: None,
            syncer: Syncer::new(),
            has_space: true,
            sealer,
            spare: Vec::new(),
            synced,
            vouched: synced,
            last_sync_ns: now_ns,
            last_group_ns: now_ns,
            is_here: false,
            gathering: Gathering::default(),
        }
    }

    /// Writes what has queued on the caller's thread, if the disk will not hold that up for long. Whether it did.
    async fn write_here(&mut self) -> bool {
        // Ending a file takes several syncs.
        if self.store.log.is_cut() {
            return false;
        }
        let _guard = AbortOnUnwind::new();
        self.is_here = true;
        self.write_group(false).await;
        self.is_here = false;
        true
    }

    /// Whether the writer's next group should wait a moment for those who were answered with the last one.
    fn should_wait(&mut self) -> bool {
        self.gathering.waits(self.store.log.appends(), time::monotonic_ns())
    }

    /// Writes and, if due, syncs what has queued; whether there was anything to do.
    async fn write_group(&mut self, is_last: bool) -> bool {
        // Read before the records are taken, so that a file is closed with all that preceded `appendonly no`.
        let life = self.store.log.life();
        self.resume(life);
        let (began_ns, adders) = (time::monotonic_ns(), self.gathering.take(self.store.log.appends()));
        let Taken { group, position, cut } = self.store.log.take(std::mem::take(&mut self.spare));
        // Read afterwards, so that a record made under `always` is synced.
        let mode = self.store.log.mode();
        if is_last && has(Mistake::ForgottenLastGroup) {
            return false;
        }
        let is_cut = cut.is_some();
        self.cut = cut;
        let did = self.store(group, position, mode, is_last || is_cut || !life.has_file()).await;
        if !life.has_file() {
            self.file = None;
        }
        if self.file.is_none() {
            (self.synced, self.vouched) = (position, position);
        }
        if did {
            self.announce();
            let now_ns = time::monotonic_ns();
            self.gathering.answer(adders, self.store.log.appends(), now_ns - began_ns, now_ns);
        }
        if let Some(cut) = self.cut.take() {
            self.switch(cut).await;
        }
        if is_cut {
            // The records behind the cut are still in the buffer.
            self.store.log.writer.notify_one();
        }
        did || is_cut
    }

    /// Puts a group into the file, which ends with it if `is_end`. Returns whether a position has moved.
    async fn store(&mut self, group: Vec<u8>, position: u64, mode: Mode, is_end: bool) -> bool {
        let syncs_here = is_end || mode == Mode::Always;
        let has_synced = self.collect_sync(syncs_here).await;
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
            self.write_records(group, position, (mode, sync), mode == Mode::Always && !is_end).await;
        } else {
            self.spare = group;
        }
        if let Some(handle) = handle.filter(|_| self.file.is_some()) {
            self.last_sync_ns = time::monotonic_ns();
            self.syncer.begin(self.store.clone(), handle, position);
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
        if self.store.log.is_stalled() {
            return self.store.log.announce_attempt(self.sealer.position());
        }
        self.store.log.note_synced(self.synced);
        self.store.log.announce(self.sealer.position());
    }

    /// Writes a group, and syncs it if that is due.
    async fn write_records(&mut self, mut group: Vec<u8>, position: u64, (mode, sync): (Mode, Sync), wants_room: bool) {
        if !group.is_empty() {
            self.sealer.seal(&mut group, self.synced);
            self.vouched = self.synced;
            debug_assert_eq!(self.sealer.position(), position);
        }
        let (began_ns, has_records) = (time::monotonic_ns(), !group.is_empty());
        self.append(group, sync, wants_room).await;
        let nanos = time::monotonic_ns() - began_ns;
        self.store.stats.log_ns.add(nanos);
        self.store.log.note_disk(nanos, self.is_here);
        self.last_group_ns = began_ns + nanos;
        self.tell_latency(nanos, has_records, mode, sync);
        if sync == Sync::Data || has(Mistake::FalseVouching) {
            self.synced = position;
            self.last_sync_ns = time::monotonic_ns();
        }
    }

    /// LATENCY's events, by Redis's names. A write and its sync are one submission here, so either's time is that of both; what
    /// queued meanwhile was delayed by as much.
    fn tell_latency(&self, nanos: u64, has_records: bool, mode: Mode, sync: Sync) {
        let store = &self.store;
        if has_records {
            store.stats.note_latency(&store.configuration, "aof-write", nanos);
        }
        match (sync, mode) {
            (Sync::Data, Mode::Always) => store.stats.note_latency(&store.configuration, "aof-fsync-always", nanos),
            (Sync::Data, Mode::Off | Mode::No | Mode::EverySecond | Mode::Write) => {
                store.stats.note_latency(&store.configuration, "aof-write-pending-fsync", nanos);
            }
            (Sync::No, _) if self.syncer.is_busy() => {
                store.stats.note_latency(&store.configuration, "aof-write-pending-fsync", nanos)
            }
            (Sync::No, _) => store.stats.note_latency(&store.configuration, "aof-write-alone", nanos),
        }
    }

    /// Whether nothing waits to be written, and nothing has come for a moment.
    fn is_idle(&self) -> bool {
        let idle_ns = time::monotonic_ns() - self.last_group_ns;
        self.store.log.backlog() == 0 && u128::from(idle_ns) >= TICK.as_nanos()
    }

    /// Tells in the file that everything in it was synced, unless the last seal does already or it was not. On a full disk the
    /// next idle moment tries again: nobody waits for it. It need not be synced: until the kernel has written it to the
    /// disk, the group before it has just been. (Before another file follows this one, it is: see `is_sync_due`.)
    async fn write_idle_seal(&mut self, sync: Sync) {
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
            Err(failure @ (Failure::Sync(_) | Failure::Poisoned(_))) => {
                self.sync_failed(&failure).await;
            }
        }
        self.keep(done.buffer);
    }

    /// The buffer serves again, and the file has its new length.
    fn keep(&mut self, mut buffer: Vec<u8>) {
        buffer.clear();
        self.spare = if buffer.capacity() > KEPT { Vec::new() } else { buffer };
        self.store.persistence.aof_size.store(self.file.as_ref().map_or(0, LogFile::length), Ordering::Relaxed);
    }

    /// At a file's end (`is_end`) everything in it is synced, also what no record is: an idle seal, or a write that was cut back. A
    /// file with another behind it must not be found torn.
    fn is_sync_due(&self, mode: Mode, is_end: bool, position: u64) -> bool {
        let is_due = match mode {
            Mode::Always => true,
            Mode::EverySecond | Mode::Write => time::monotonic_ns() - self.last_sync_ns >= SYNC_NS,
            Mode::No | Mode::Off => false,
        };
        let is_wanted = self.store.log.wanted() > self.synced;
        let is_left = is_end && self.file.as_ref().is_some_and(LogFile::needs_sync);
        is_left || (is_due || is_end || is_wanted) && position > self.synced
    }
}
