//! The append-only file as connections see it: a buffer of records, and the positions that are safe.
//!
//! ```text
//! position   ... written and safe ...|... being written ...|... in the buffer ...|
//!                                  safe                                       end
//! ```
//!
//! Records are appended while their shards are held, so they have the order in which the commands ran. A reply waits until its
//! position is safe. The log writer decides when to sync.

mod append;
mod buffer;
mod message;
mod pacer;
mod promise;
mod quorum;
mod stage;
#[cfg(test)]
mod tests;

pub(crate) use buffer::{LogCut, NextIncrement, RecordGroup, StreamBefore};
pub use message::{ClosedAof, LogMessage};
pub use pacer::Pacer;
pub use promise::mode_of;
pub use promise::{DurabilityLevel, FsyncMode, Promise};
pub(crate) use stage::AofEvent;
pub use stage::AofStage;

use crate::news::{News, Topic};
use crate::stream::backoff::Backoff;
use buffer::AofBuffer;
use crossbeam_utils::CachePadded;
use simurgh_kernel::actor::Mailbox;
use simurgh_kernel::lock::Lock;
use simurgh_kernel::sync::{Notify, oneshot};
use simurgh_protocol::planted;
use simurgh_storage::aof::mark::StreamMark;
use simurgh_storage::aof::seal::TIME_UNKNOWN;
use simurgh_storage::snapshot::SnapshotPlan;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::task::{Poll, Waker};

/// Connections stop reading while the buffer is larger than this, so a slow disk cannot exhaust memory.
pub const CONGESTED_BYTES: usize = 256 << 20;
/// A disk that takes no longer than this for a group is quick.
pub(crate) const QUICK_NS: u64 = 1_000_000;
/// The most groups that are left to the writer's thread before a core tries the disk again.
const LEFT_MAX: u32 = 1024;

/// The waiting connections of one core.
#[derive(Default)]
#[repr(align(64))]
struct CoreWaiters {
    wakers: Lock<Vec<(u64, Promise, Waker)>>,
    relay: Notify,
    /// Something was appended that replies wait for.
    appended: Notify,
    /// The core's task was told so, and has not begun to act on it.
    is_told: AtomicBool,
}

impl CoreWaiters {
    #[inline]
    fn tell(&self) {
        if !self.is_told.swap(true, Ordering::AcqRel) {
            self.appended.notify_one();
        }
    }
}

/// Figures of the buffer that can be read without its lock. Each append writes them, so they have a cache line of their own.
#[derive(Default)]
#[repr(align(64))]
struct BufferFill {
    appends: AtomicU64,
    queued_bytes: AtomicU64,
    capacity: AtomicU64,
}

/// The state that connections and the log writer share.
#[derive(Default)]
pub struct AofLog {
    mode: AtomicU8,
    /// The mode, with `QUORUM_BIT` in a group whose replies wait for a quorum.
    promise_bits: AtomicU8,
    /// Whether a quorum has ever been the default. Replies from that time may still wait.
    has_promised_quorum: AtomicBool,
    /// In a group: everything before this position is committed, and every round up to this one is confirmed.
    committed: AtomicU64,
    confirmed: AtomicU64,
    stage: Lock<AofStage>,
    buffer: CachePadded<Lock<AofBuffer>>,
    /// Everything before this position is written, or was refused by the disk.
    attempted: AtomicU64,
    safe: AtomicU64,
    /// Everything before this position is on the disk.
    synced: AtomicU64,
    /// The highest position for which a sync was requested.
    wanted: AtomicU64,
    /// The syncs with which the writer has begun new increments. They move no position.
    switch_syncs: AtomicU64,
    /// `aof-timestamp-enabled`.
    has_timestamps: AtomicBool,
    fill: BufferFill,
    /// The buffer is larger than `CONGESTED_BYTES`. Every read from a socket asks, so this changes seldom.
    is_congested: AtomicBool,
    pub(crate) writer: Mailbox<LogMessage>,
    news: Arc<News>,
    /// The groups that are left to the writer's thread before a core writes one itself.
    left_to_writer: Lock<Backoff<LEFT_MAX>>,
    /// Whether that number is zero.
    is_disk_quick: AtomicBool,
    /// The cores wait for processors.
    is_crowded: AtomicBool,
    /// Memory of the buffer that is being written.
    capacity_taken: AtomicU64,
    waiting: Vec<CoreWaiters>,
    refusal: Lock<Option<String>>,
    refuses: AtomicBool,
    is_stalled: AtomicBool,
}

impl AofLog {
    /// For a node with `cores` connection cores.
    #[must_use]
    pub fn new(cores: usize, news: Arc<News>) -> Self {
        let waiting = (0..cores).map(|_| CoreWaiters::default()).collect();
        Self { news, waiting, is_disk_quick: AtomicBool::new(true), ..Self::default() }
    }

    /// The state of the append-only file.
    pub fn stage(&self) -> AofStage {
        *self.stage.lock()
    }

    /// Applies an event to that state, and returns the state before it.
    pub(crate) fn advance(&self, event: AofEvent) -> AofStage {
        let mut stage = self.stage.lock();
        let before = *stage;
        *stage = before.after(event);
        self.writer.send_once(LogMessage::ModeChanged);
        self.news.announce(Topic::State);
        before
    }

    /// The current mode.
    #[must_use]
    #[inline]
    pub fn mode(&self) -> FsyncMode {
        FsyncMode::from_bits(self.mode.load(Ordering::Acquire))
    }

    /// Changes what replies promise from now on.
    pub fn set_mode(&self, mode: FsyncMode) {
        let mode = self.mode_in_group(mode);
        self.mode.store(mode as u8, Ordering::Release);
        self.promise_bits.update(Ordering::AcqRel, Ordering::Acquire, |bits| bits & promise::QUORUM_BIT | mode as u8);
        self.writer.send_once(LogMessage::ModeChanged);
    }

    /// Whether the time is written before the first record of each second.
    pub fn set_timestamps(&self, tells: bool) {
        self.has_timestamps.store(tells, Ordering::Relaxed);
    }

    /// The file that is appended to has timestamps: the next record gets a new one, or the mark that they end.
    pub fn continue_timestamps(&self) {
        self.buffer.lock().second = TIME_UNKNOWN + 1;
    }

    /// Whether the last records stand under a timestamp.
    pub(crate) fn ends_with_timestamps(&self) -> bool {
        self.buffer.lock().second != TIME_UNKNOWN
    }

    /// Sets the position that recovery has reached.
    pub fn begin_at(&self, position: u64) {
        self.buffer.lock().end = position;
        self.attempted.store(position, Ordering::Release);
        self.safe.store(position, Ordering::Release);
        self.synced.store(position, Ordering::Release);
    }

    /// Sends later records to a new file. All shards are held. The receiver yields that file once the old one is synced.
    pub(crate) fn cut(
        &self,
        starts: bool,
        plan: Arc<SnapshotPlan>,
    ) -> oneshot::Receiver<Result<NextIncrement, String>> {
        let switched = self.buffer.lock().begin_cut(starts, plan);
        self.writer.send_once(LogMessage::Cut);
        switched
    }

    /// Drops the cut of a cancelled rewrite, which then stops waiting for the writer.
    pub(crate) fn drop_needless_cut(&self) {
        self.buffer.lock().cut.take_if(|cut| cut.is_needless());
    }

    /// Takes the records for the current file, and leaves `spare` in their place.
    pub(crate) fn take(&self, spare: Vec<u8>) -> RecordGroup {
        let mut buffer = self.buffer.lock();
        let taken = buffer.take(spare);
        if self.is_congested() && buffer.bytes.len() <= CONGESTED_BYTES {
            self.is_congested.store(false, Ordering::Relaxed);
            self.news.announce(Topic::Log);
        }
        self.fill.queued_bytes.store(buffer.bytes.len() as u64, Ordering::Relaxed);
        self.fill.capacity.store(buffer.bytes.capacity() as u64, Ordering::Relaxed);
        self.capacity_taken.store(taken.group.capacity() as u64, Ordering::Relaxed);
        taken
    }

    /// The change stream has moved without a change of data. The writer's next round stores its offset.
    pub(super) fn note_mark(&self, mark: StreamMark) {
        if self.mode() != FsyncMode::Off {
            self.buffer.lock().skip_to(mark);
        }
    }

    /// Waits until the records so far and the stream's offset are written, or the disk refuses them.
    pub async fn flush(&self) {
        let position = self.position_after_mark();
        self.writer.send_once(LogMessage::Appended);
        self.news.until(Topic::Log, || self.safe() >= position || self.refuses()).await;
    }

    /// Waits on `core` until this node's own file keeps the promise of `appendfsync` up to `position`.
    pub async fn until_kept(&self, core: usize, position: u64) {
        self.until_promised(core, Promise::of(self.mode(), None), position).await;
    }

    /// Waits on `core` until a promise is kept up to `position`.
    pub async fn until_promised(&self, core: usize, promise: Option<Promise>, position: u64) {
        let Some(promise) = promise else { return };
        let mut has_waker = false;
        poll_fn(|cx| {
            if self.kept(promise) < position && !std::mem::replace(&mut has_waker, true) {
                self.wake_when_kept(core, promise, position, cx.waker());
                if matches!(promise, Promise::Synced | Promise::Quorum) {
                    self.want_synced(core, position);
                }
            }
            if self.kept(promise) < position { Poll::Pending } else { Poll::Ready(()) }
        })
        .await;
    }

    /// The position after the last record.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.buffer.lock().end
    }

    /// The number of appends so far.
    pub(crate) fn appends(&self) -> u64 {
        self.fill.appends.load(Ordering::Relaxed)
    }

    /// Whether the disk is taken to be quick enough for a core to wait for it.
    pub(crate) fn is_disk_quick(&self) -> bool {
        self.is_disk_quick.load(Ordering::Relaxed)
    }

    /// Notes how long a group took, on a core (`is_here`) or on the writer's thread. The writer's time includes waiting for a
    /// processor, so only a slow write on a core counts against the disk.
    pub(crate) fn note_disk(&self, nanos: u64, is_here: bool) {
        let mut backoff = self.left_to_writer.lock();
        match (nanos <= QUICK_NS, is_here) {
            (true, _) => backoff.succeed(),
            (false, true) => backoff.fail(),
            (false, false) => backoff.pass(),
        }
        self.is_disk_quick.store(backoff.is_over(), Ordering::Relaxed);
    }

    /// Whether a cut is waiting for the writer.
    pub(crate) fn is_cut(&self) -> bool {
        self.buffer.lock().cut.is_some()
    }

    /// Bytes that wait to be written.
    #[must_use]
    pub fn queued_bytes(&self) -> usize {
        self.fill.queued_bytes.load(Ordering::Relaxed) as usize
    }

    /// Whether so much waits that connections should stop reading.
    #[must_use]
    #[inline]
    pub fn is_congested(&self) -> bool {
        self.is_congested.load(Ordering::Relaxed)
    }

    /// Memory of its buffers, in bytes.
    #[must_use]
    pub fn memory(&self) -> usize {
        let capacities =
            [&self.fill.capacity, &self.capacity_taken].map(|bytes| bytes.load(Ordering::Relaxed) as usize);
        capacities.into_iter().filter(|bytes| *bytes > 0).map(simurgh_storage::size_class).sum()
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

    /// A number that grows whenever a sync of the log writer ends. It tells a slow disk from one that hangs.
    #[must_use]
    pub fn sync_progress(&self) -> u64 {
        self.synced() + self.switch_syncs.load(Ordering::Relaxed)
    }

    /// Notes one of the syncs that a new increment needs.
    pub(crate) fn note_switch_sync(&self) {
        self.switch_syncs.fetch_add(1, Ordering::Relaxed);
    }

    /// How far a promise is kept. It never goes back.
    #[must_use]
    #[inline]
    pub fn kept(&self, promise: Promise) -> u64 {
        match promise {
            Promise::Attempted => self.attempted.load(Ordering::Acquire),
            Promise::InForce => self.safe(),
            Promise::Synced => self.synced(),
            Promise::Quorum => self.committed.load(Ordering::Acquire),
            Promise::Confirmed => self.confirmed.load(Ordering::Acquire),
        }
    }

    /// Asks for a sync of everything before `position`, without waiting for the mode's own time.
    pub fn want_synced(&self, core: usize, position: u64) {
        self.wanted.fetch_max(position, Ordering::AcqRel);
        // In `always` the sync is on its way.
        if self.mode() != FsyncMode::Always {
            self.waiting[core].tell();
        }
    }

    /// The highest position for which a sync was requested.
    pub fn wanted(&self) -> u64 {
        self.wanted.load(Ordering::Acquire)
    }

    /// Notes that everything before `position` is synced. The next announcement wakes the waiting connections.
    pub(crate) fn note_synced(&self, position: u64) {
        planted!(EndAnnounced, let position = self.end());
        self.synced.fetch_max(position, Ordering::AcqRel);
    }

    /// Announces that everything before `position` is safe. `core` is the caller's, if it runs on one.
    pub(crate) fn announce(&self, position: u64, core: Option<usize>) {
        planted!(EndAnnounced, let position = self.end());
        self.safe.fetch_max(position, Ordering::AcqRel);
        self.attempted.fetch_max(position, Ordering::AcqRel);
        self.wake_waiting(core);
    }

    /// Wakes the connections whose positions have been reached. `core` is the caller's, if it runs on one.
    pub fn wake_waiting(&self, core: Option<usize>) {
        if let Some(core) = core {
            self.wake_kept(core);
        }
        self.wake_relays();
    }

    /// Announces that everything before `position` is written or was refused by the disk.
    pub(crate) fn announce_attempt(&self, position: u64) {
        self.attempted.fetch_max(position, Ordering::AcqRel);
        self.wake_relays();
    }

    fn wake_relays(&self) {
        self.news.announce(Topic::Log);
        // Waking a thread is expensive. A connection that starts to wait after this check reads the position itself.
        let is_kept = |(position, promise, _): &(u64, Promise, Waker)| *position <= self.kept(*promise);
        for core in self.waiting.iter().filter(|core| core.wakers.lock().iter().any(is_kept)) {
            core.relay.notify_one();
        }
    }

    /// Wakes a connection of `core` once a promise is kept up to `position`. Ask once for a position, and look at [`AofLog::kept`] again
    /// afterwards: it may have been kept meanwhile.
    pub fn wake_when_kept(&self, core: usize, promise: Promise, position: u64, waker: &Waker) {
        self.waiting[core].wakers.lock().push((position, promise, waker.clone()));
    }

    /// Ready after this core's clients have appended and its other ready tasks have run, so one write serves them all.
    pub(crate) async fn appended(&self, core: usize) {
        self.waiting[core].appended.notified().await;
        // Acquires the records and `wanted` from callers that found the flag set.
        self.waiting[core].is_told.swap(false, Ordering::AcqRel);
    }

    /// Runs on each core: wakes its connections whose position has become safe. One wake-up crosses threads for all of them.
    pub(crate) async fn relay(&self, core: usize) {
        loop {
            self.waiting[core].relay.notified().await;
            self.wake_kept(core);
        }
    }

    fn wake_kept(&self, core: usize) {
        let mut wakers = self.waiting[core].wakers.lock();
        let kept = wakers.extract_if(.., |(position, promise, _)| *position <= self.kept(*promise));
        kept.for_each(|(.., waker)| waker.wake());
    }

    /// Whether writes are refused because the append-only file fails.
    #[must_use]
    #[inline]
    pub fn refuses(&self) -> bool {
        self.refuses.load(Ordering::Acquire)
    }

    /// Whether promised records were lost with their file. No position becomes safe until a new base holds them.
    pub fn is_stalled(&self) -> bool {
        self.is_stalled.load(Ordering::Acquire)
    }

    /// Begins or ends a stall.
    pub(crate) fn set_stalled(&self, is_stalled: bool) {
        self.is_stalled.store(is_stalled, Ordering::Release);
    }

    /// Why writes are refused.
    #[must_use]
    pub fn refusal(&self) -> Option<String> {
        self.refusal.lock().clone()
    }

    /// Refuses writes, or allows them again.
    pub(crate) fn set_refusal(&self, refusal: Option<String>) {
        self.refuses.store(refusal.is_some(), Ordering::Release);
        *self.refusal.lock() = refusal;
        self.news.announce(Topic::State);
    }
}
