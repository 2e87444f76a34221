//! The log's stream, as those who write to it see it: one buffer that records join in order, and the position that is safe.
//!
//! ```text
//! position   ... written and safe ...|... being written ...|... in the buffer ...|
//!                                  safe                                       end
//! ```
//!
//! A record joins while its shards are held, so the order of the stream is an order in which the commands really ran. A reply
//! carries its condition: the position that must be safe before it leaves. When a sync is due and who waits for it are separate:
//! the log writer decides the first, each connection the second.

mod life;
mod promise;
#[cfg(test)]
mod tests;

pub(crate) use life::{Event, Life};
pub(crate) use promise::mode_of;
pub use promise::{Mode, Promise};

use crate::stream::backoff::Backoff;
use simurgh_kernel::rehearsal::{Mistake, has};
use simurgh_kernel::sync::{Notify, oneshot};
use simurgh_storage::Effects;
use simurgh_storage::aof::manifest::ManifestFile;
use simurgh_storage::aof::seal::TIME_UNKNOWN;
use simurgh_storage::snapshot::SnapshotPlan;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Waker;

/// Bytes in the buffer from which connections stop reading until the writer has caught up: a slow disk is answered with
/// back-pressure, not with memory.
pub const CONGESTED_BYTES: usize = 256 << 20;
/// A disk that takes no longer than this for a group is quick.
pub(crate) const QUICK_NS: u64 = 1_000_000;
/// At most so many groups are left to the writer's thread before the disk is tried again.
const LEFT_MAX: u32 = 1024;

/// The increment that takes the records behind a cut.
#[derive(Clone, Debug)]
pub(crate) struct Switched {
    pub increment: ManifestFile,
    /// The manifest on the disk names it. Otherwise it still has its temporary name.
    pub is_named: bool,
}

/// A position at which the log goes on in a new file.
#[derive(Debug)]
pub(crate) struct LogCut {
    /// Bytes of the buffer that belong to the file before it.
    at: usize,
    /// The new file begins a data set that is not yet on the disk: no manifest is to name it.
    pub starts: bool,
    /// Told of the new file.
    pub answer: oneshot::Sender<Result<Switched, String>>,
    /// The snapshot of the rewrite that made the cut.
    plan: Arc<SnapshotPlan>,
}

impl LogCut {
    /// Whether its rewrite was cancelled and the records behind it may stay in the old file.
    pub fn is_needless(&self) -> bool {
        !self.starts && self.plan.is_cancelled()
    }
}

/// What waits to be written.
pub(crate) struct Taken {
    pub group: Vec<u8>,
    /// The position behind it.
    pub position: u64,
    /// What follows belongs to a new file.
    pub cut: Option<LogCut>,
}

#[derive(Debug, Default)]
struct Stream {
    buffer: Vec<u8>,
    /// Position of the end of the buffer.
    end: u64,
    /// The database that the last record left selected.
    database: Option<usize>,
    cut: Option<LogCut>,
    /// The second that was told last.
    second: u64,
}

/// What one core's connections wait for.
#[derive(Default)]
struct Waiting {
    wakers: Mutex<Vec<(u64, Promise, Waker)>>,
    relay: Notify,
    /// Something was appended that replies wait for.
    appended: Notify,
}

impl Waiting {
    fn wakers(&self) -> MutexGuard<'_, Vec<(u64, Promise, Waker)>> {
        self.wakers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Adds records to the buffer.
#[inline]
fn add(buffer: &mut Vec<u8>, bytes: &[u8]) {
    if has(Mistake::SwappedRecords) && buffer.starts_with(b"*") && !buffer.starts_with(b"*2\r\n$6\r\nSELECT") {
        buffer.splice(..0, bytes.iter().copied());
    } else if has(Mistake::SplitTransaction) && bytes.starts_with(b"*1\r\n$5\r\nMULTI\r\n") {
        let records = &bytes[b"*1\r\n$5\r\nMULTI\r\n".len()..];
        buffer.extend_from_slice(records.strip_suffix(b"*1\r\n$4\r\nEXEC\r\n").unwrap_or(records));
    } else {
        buffer.extend_from_slice(bytes);
    }
}

/// The log as the data path sees it.
pub struct Log {
    mode: AtomicU8,
    life: Mutex<Life>,
    stream: Mutex<Stream>,
    /// Everything before this position is written, or was refused by the disk.
    attempted: AtomicU64,
    safe: AtomicU64,
    /// Everything before this position is on the disk.
    synced: AtomicU64,
    /// Somebody waits until everything before this position is on the disk.
    wanted: AtomicU64,
    /// Whether the time is written into the log (`aof-timestamp-enabled`).
    tells_time: AtomicBool,
    /// The writer has been told that there is something, and has not looked yet.
    told: AtomicBool,
    /// How often something has been added; whoever counts holds the stream.
    appends: AtomicU64,
    /// Wakes the writer.
    pub(crate) writer: Notify,
    /// How many groups are left to the writer's own thread before a core writes one again where it stands.
    left_to_writer: Mutex<Backoff<LEFT_MAX>>,
    /// That there are none.
    is_disk_quick: AtomicBool,
    /// Bytes in the buffer at the last look.
    backlog: AtomicU64,
    /// Memory of the buffer, and of the one that is being written.
    capacity: AtomicU64,
    capacity_taken: AtomicU64,
    waiting: Vec<Waiting>,
    refusal: Mutex<Option<String>>,
    refuses: AtomicBool,
    is_stalled: AtomicBool,
}

impl std::fmt::Debug for Log {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Log({:?}, safe {})", self.mode(), self.safe())
    }
}

impl Log {
    /// A log without a writer, for a node with `cores` cores of connections.
    #[must_use]
    pub fn new(cores: usize) -> Self {
        Self {
            mode: AtomicU8::new(Mode::Off as u8),
            life: Mutex::new(Life::Loading),
            stream: Mutex::default(),
            attempted: AtomicU64::new(0),
            safe: AtomicU64::new(0),
            synced: AtomicU64::new(0),
            wanted: AtomicU64::new(0),
            tells_time: AtomicBool::new(false),
            told: AtomicBool::new(false),
            appends: AtomicU64::new(0),
            writer: Notify::new(),
            left_to_writer: Mutex::default(),
            is_disk_quick: AtomicBool::new(true),
            backlog: AtomicU64::new(0),
            capacity: AtomicU64::new(0),
            capacity_taken: AtomicU64::new(0),
            waiting: (0..cores).map(|_| Waiting::default()).collect(),
            refusal: Mutex::new(None),
            refuses: AtomicBool::new(false),
            is_stalled: AtomicBool::new(false),
        }
    }

    fn stream(&self) -> MutexGuard<'_, Stream> {
        self.stream.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The state of the append-only file.
    pub(crate) fn life(&self) -> Life {
        *self.life.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Applies an event to that state, and returns the state before it.
    pub(crate) fn advance(&self, event: Event) -> Life {
        let mut life = self.life.lock().unwrap_or_else(PoisonError::into_inner);
        let before = *life;
        *life = before.after(event);
        self.writer.notify_one();
        before
    }

    /// What replies promise now.
    #[must_use]
    #[inline]
    pub fn mode(&self) -> Mode {
        Mode::from_bits(self.mode.load(Ordering::Acquire))
    }

    /// Changes what replies promise from now on.
    pub fn set_mode(&self, mode: Mode) {
        self.mode.store(mode as u8, Ordering::Release);
        self.writer.notify_one();
    }

    /// Whether the time is written before the first record of each second.
    pub fn set_tells_time(&self, tells: bool) {
        self.tells_time.store(tells, Ordering::Relaxed);
    }

    /// The file that is appended to has timestamps: the next record gets a new one, or the mark that they end.
    pub fn continue_timestamps(&self) {
        self.stream().second = TIME_UNKNOWN + 1;
    }

    /// Begins the stream at `position`, which is safe.
    pub(crate) fn begin_at(&self, position: u64) {
        let mut stream = self.stream();
        stream.end = position;
        stream.database = None;
        stream.cut = None;
        stream.buffer.clear();
        self.attempted.store(position, Ordering::Release);
        self.safe.store(position, Ordering::Release);
        self.synced.store(position, Ordering::Release);
    }

    /// Adds records to the stream, in the order in which they were made; returns the position behind them. The shards that they
    /// changed must still be held. `core` is the one whose client did it, `now_ms` the time that its commands saw.
    pub fn append(&self, core: usize, effects: &Effects, now_ms: i64) -> u64 {
        let (end, waiting) = {
            let mut stream = self.stream();
            let before = stream.buffer.len();
            if self.tells_time.load(Ordering::Relaxed) {
                let second = u64::try_from(now_ms).unwrap_or(0) / 1000;
                if second > stream.second {
                    simurgh_storage::aof::seal::write_second(&mut stream.buffer, second);
                    stream.second = second;
                }
            } else if stream.second != TIME_UNKNOWN {
                // Otherwise what follows would pass for a part of the last second that was written.
                simurgh_storage::aof::seal::write_second(&mut stream.buffer, TIME_UNKNOWN);
                stream.second = TIME_UNKNOWN;
            }
            for (database, bytes) in effects.runs() {
                if stream.database != Some(database) {
                    let number = database.to_string();
                    let words: [&[u8]; 2] = [b"SELECT", number.as_bytes()];
                    simurgh_protocol::resp::encode_command(&mut stream.buffer, words.into_iter());
                    stream.database = Some(database);
                }
                add(&mut stream.buffer, bytes);
            }
            stream.end += (stream.buffer.len() - before) as u64;
            self.capacity.store(stream.buffer.capacity() as u64, Ordering::Relaxed);
            self.appends.store(self.appends.load(Ordering::Relaxed) + 1, Ordering::Relaxed);
            (stream.end, stream.buffer.len())
        };
        self.backlog.store(waiting as u64, Ordering::Relaxed);
        if self.refuses() {
            // An expiry must not hold up reads until the writer's next attempt.
            self.attempted.fetch_max(end, Ordering::AcqRel);
        }
        if !self.told.swap(true, Ordering::AcqRel) {
            self.waiting[core].appended.notify_one();
        }
        end
    }

    /// Everything from here on belongs to a new file; all shards are held. Tells which, once the records before it are on the disk.
    pub(crate) fn cut(&self, starts: bool, plan: Arc<SnapshotPlan>) -> oneshot::Receiver<Result<Switched, String>> {
        let (answer, switched) = oneshot::channel();
        let mut stream = self.stream();
        let at = stream.buffer.len();
        // The new file needs a timestamp of its own. If it cannot begin, the old one still needs its timestamps ended.
        stream.second = stream.second.min(TIME_UNKNOWN + 1);
        stream.cut = Some(LogCut { at, starts, answer, plan });
        // The new file's reader begins with no database chosen.
        if !has(Mistake::ForgottenSelect) {
            stream.database = None;
        }
        drop(stream);
        self.writer.notify_one();
        switched
    }

    /// Drops the cut of a cancelled rewrite, which then stops waiting for the writer.
    pub(crate) fn drop_needless_cut(&self) {
        self.stream().cut.take_if(|cut| cut.is_needless());
    }

    /// Takes everything that waits to be written to the file of now, leaving `spare` in its place.
    pub(crate) fn take(&self, spare: Vec<u8>) -> Taken {
        // Acquires `wanted` from a caller of `want_synced` that found the flag set.
        self.told.swap(false, Ordering::AcqRel);
        let mut stream = self.stream();
        let mut group = std::mem::replace(&mut stream.buffer, spare);
        let mut position = stream.end;
        let cut = stream.cut.take();
        if let Some(cut) = &cut {
            position -= (group.len() - cut.at) as u64;
            stream.buffer.extend_from_slice(&group[cut.at..]);
            group.truncate(cut.at);
        }
        self.backlog.store(stream.buffer.len() as u64, Ordering::Relaxed);
        self.capacity.store(stream.buffer.capacity() as u64, Ordering::Relaxed);
        self.capacity_taken.store(group.capacity() as u64, Ordering::Relaxed);
        Taken { group, position, cut }
    }

    /// The database that the last record left chosen; the first if there is none.
    pub(crate) fn database(&self) -> u32 {
        self.stream().database.map_or(0, |database| database as u32)
    }

    /// Position of the end of the stream.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.stream().end
    }

    /// How often clients have added something.
    pub(crate) fn appends(&self) -> u64 {
        self.appends.load(Ordering::Relaxed)
    }

    /// Whether the disk is taken to be quick enough for a core to wait for it.
    pub(crate) fn is_disk_quick(&self) -> bool {
        self.is_disk_quick.load(Ordering::Relaxed)
    }

    /// Notes how long a group took: one that a core has written where it stood (`is_here`), or one of the writer's own thread. How long that
    /// thread waited for a processor is in its time, so being slow there tells nothing of the disk: after some groups a core tries
    /// again, and each time in vain doubles their number. One writes at a time.
    pub(crate) fn note_disk(&self, nanos: u64, is_here: bool) {
        let mut backoff = self.left_to_writer.lock().unwrap_or_else(PoisonError::into_inner);
        match (nanos <= QUICK_NS, is_here) {
            (true, _) => backoff.succeed(),
            (false, true) => backoff.fail(),
            (false, false) => backoff.pass(),
        }
        self.is_disk_quick.store(backoff.is_over(), Ordering::Relaxed);
    }

    /// Whether the stream is about to go on in a new file.
    pub(crate) fn is_cut(&self) -> bool {
        self.stream().cut.is_some()
    }

    /// Bytes that wait to be written.
    #[must_use]
    pub fn backlog(&self) -> usize {
        self.backlog.load(Ordering::Relaxed) as usize
    }

    /// Memory of its buffers, in bytes.
    #[must_use]
    pub fn memory(&self) -> usize {
        (self.capacity.load(Ordering::Relaxed) + self.capacity_taken.load(Ordering::Relaxed)) as usize
    }

    /// Everything before this position is safe in the mode in force.
    #[must_use]
    #[inline]
    pub fn safe(&self) -> u64 {
        self.safe.load(Ordering::Acquire)
    }

    /// Everything before this position is on the disk.
    #[must_use]
    pub fn synced(&self) -> u64 {
        self.synced.load(Ordering::Acquire)
    }

    /// How far a promise is kept. It never goes back.
    #[must_use]
    #[inline]
    pub fn kept(&self, promise: Promise) -> u64 {
        match promise {
            Promise::Attempted => self.attempted.load(Ordering::Acquire),
            Promise::InForce => self.safe(),
            Promise::Synced => self.synced(),
        }
    }

    /// Asks for a sync of everything before `position`, without waiting for the mode's own time.
    pub fn want_synced(&self, core: usize, position: u64) {
        self.wanted.fetch_max(position, Ordering::AcqRel);
        // In `always` the sync is on its way. If the flag is set, the writer reads `wanted` after it has cleared the flag.
        if self.mode() != Mode::Always && !self.told.swap(true, Ordering::AcqRel) {
            self.waiting[core].appended.notify_one();
        }
    }

    /// Up to where somebody waits for a sync.
    pub(crate) fn wanted(&self) -> u64 {
        self.wanted.load(Ordering::Acquire)
    }

    /// Notes that everything before `position` is on the disk; who waits hears of it with what is announced next.
    pub(crate) fn note_synced(&self, position: u64) {
        let position = if has(Mistake::EndAnnounced) { self.end() } else { position };
        self.synced.fetch_max(position, Ordering::AcqRel);
    }

    /// Announces that everything before `position` is safe.
    pub(crate) fn announce(&self, position: u64) {
        let position = if has(Mistake::EndAnnounced) { self.end() } else { position };
        self.safe.fetch_max(position, Ordering::AcqRel);
        self.announce_attempt(position);
    }

    /// Announces that everything before `position` is written or was refused by the disk.
    pub(crate) fn announce_attempt(&self, position: u64) {
        self.attempted.fetch_max(position, Ordering::AcqRel);
        // Another thread is dear to wake. Who begins to wait behind this look sees by itself how far it is safe.
        for core in self.waiting.iter().filter(|core| !core.wakers().is_empty()) {
            core.relay.notify_one();
        }
    }

    /// Wakes a connection of `core` once a promise is kept up to `position`. Ask once for a position, and look at [`Log::kept`] again
    /// afterwards: it may have been kept meanwhile.
    pub fn wake_when_kept(&self, core: usize, promise: Promise, position: u64, waker: &Waker) {
        self.waiting[core].wakers().push((position, promise, waker.clone()));
    }

    /// Ready when clients of this core have added something that replies wait for, and everything else that is ready on this core has had
    /// its turn: so one write and one sync serve all of it.
    pub(crate) async fn appended(&self, core: usize) {
        self.waiting[core].appended.notified().await;
    }

    /// Runs on each core: wakes its connections whose position has become safe. One wake-up crosses threads for all of them.
    pub(crate) async fn relay(&self, core: usize) {
        let waiting = &self.waiting[core];
        loop {
            waiting.relay.notified().await;
            let mut ready = Vec::new();
            waiting.wakers().retain(|(position, promise, waker)| {
                let is_kept = *position <= self.kept(*promise);
                if is_kept {
                    ready.push(waker.clone());
                }
                !is_kept
            });
            ready.into_iter().for_each(Waker::wake);
        }
    }

    /// Whether writes are refused because the log cannot take them.
    #[must_use]
    #[inline]
    pub fn refuses(&self) -> bool {
        self.refuses.load(Ordering::Acquire)
    }

    /// Whether promised records were lost with their file. No position becomes safe until a new base holds them.
    pub(crate) fn is_stalled(&self) -> bool {
        self.is_stalled.load(Ordering::Acquire)
    }

    /// Begins or ends a stall.
    pub(crate) fn set_stalled(&self, is_stalled: bool) {
        self.is_stalled.store(is_stalled, Ordering::Release);
    }

    /// Why writes are refused.
    #[must_use]
    pub fn refusal(&self) -> Option<String> {
        self.refusal.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Refuses writes, or allows them again.
    pub(crate) fn set_refusal(&self, refusal: Option<String>) {
        self.refuses.store(refusal.is_some(), Ordering::Release);
        *self.refusal.lock().unwrap_or_else(PoisonError::into_inner) = refusal;
    }
}
