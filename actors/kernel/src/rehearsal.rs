//! Hooks for the simulator. Planted *mistakes* prove that its judges find bugs. *Points* mark code that a campaign must
//! reach.
//!
//! Only the simulator's build can plant a mistake; everywhere else [`has`] is a constant `false` and its branch is not compiled.

mod replication;

pub use replication::ReplicationMistake;
pub use simurgh_protocol::knobs;

/// Instructions in one slice of a simulated script. Short slices give as many turns as long ones, for less processor time.
pub const SLICE: u32 = 2000;

/// A mistake that can be planted in the node. Search for its name to find its effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mistake {
    /// Replies do not wait for the log.
    EarlyReply,
    /// A read does not wait for the write that it saw.
    UnheldRead,
    /// Records that queued during a sync are announced as synced.
    EndAnnounced,
    /// A failed sync is taken for a good one.
    SyncErrorIgnored,
    /// A group that could not be written is given up, and its replies leave.
    WriteErrorIgnored,
    /// Seals mark unsynced groups as synced.
    FalseVouching,
    /// Records that are queued at a shutdown are not written.
    ForgottenLastGroup,
    /// Two records of the log change places.
    SwappedRecords,
    /// A transaction's records are logged without MULTI and EXEC.
    SplitTransaction,
    /// A torn tail is kept, and new records follow it.
    TailKept,
    /// Recovery cuts one byte too many, which loses the last record.
    TailCutTooFar,
    /// Recovery treats bytes in the kernel's cache as durable.
    Unsettled,
    /// Replay restarts each time to live.
    RelativeTimeToLive,
    /// Replay drops times to live, so expired keys return.
    ForgottenTimeToLive,
    /// EXEC ignores changes to watched keys.
    MissedWatch,
    /// A client that queued at a shard now and then does not come back.
    LostWakeUp,
    /// The newest waiter for a key is served first.
    Overtaking,
    /// A blocked client is never asked to retry.
    ForgottenRetry,
    /// A blocked client gets its item before the pop is safe.
    HastyServing,
    /// Replies that still wait are given to the next connection with the buffers.
    MixedReplies,
    /// A slow reader's replies are made without end.
    UnboundedOutput,
    /// A push is dropped now and then.
    LostPush,
    /// A script's changes are logged without MULTI and EXEC.
    SplitScript,
    /// A script lets go of its shards between two of its changes.
    EarlyRelease,
    /// A script that has changed data begins again for want of a shard.
    RepeatedScript,
    /// A script is killed although it has changed data.
    KilledWriter,
    /// A script in the middle of its changes is ended by a shutdown.
    HalfAtShutdown,
    /// Libraries of functions are not logged.
    UnloggedLibrary,
    /// A reply that read several shards waits for the log position of the first one only.
    FirstShardOnly,
    /// The new file of a rewrite does not select the database again.
    ForgottenSelect,
    /// A rewrite from before `appendonly no` counts as the first base of the next `appendonly yes`.
    StaleRewrite,
    /// Recovery continues another server's files with a start line that the next start refuses.
    ForeignStartLine,
    /// An orderly stop does not wait for the first base after `appendonly yes`.
    StopWithoutBase,
    /// WAITAOF answers 1 before the first base is on the disk.
    EarlyWaitAof,
    /// Messages and keyspace events do not wait for the log.
    EarlyPush,
    /// A restore to a moment that the files do not cover gives later data.
    LateRestore,
    /// A start with `appendonly yes` loads old append-only files although the snapshot is newer.
    StaleLogWins,
    /// A step of SCAN that expires an awaited key leaves the key in the list of ready keys.
    ReadyKeysLeft,
    /// A script hides the replies that wait, so a refusal inside it miscounts them.
    ScriptHidesOutput,
    /// A hold keeps expired keys after the pause that asked for it has ended.
    StalePause,
    /// A batch's writes get the durability that holds at the end of the batch.
    LatePromise,
    /// A command that waited does not count as its client's last write.
    UnfinishedWaiter,
    /// CLIENT UNPAUSE lets writes through during a stop.
    StopUsesPause,
    /// The queue of a snapshot counts as data, and so evicts keys.
    SnapshotEvicts,
    /// The half-loaded copy of a full sync counts as data, and so evicts keys after a promotion.
    CopyEvicts,
}

impl Mistake {
    /// Each with the word that names it.
    pub const ALL: [(Self, &'static str); 45] = [
        (Self::EarlyReply, "early-reply"),
        (Self::UnheldRead, "unheld-read"),
        (Self::EndAnnounced, "end-announced"),
        (Self::SyncErrorIgnored, "sync-error-ignored"),
        (Self::WriteErrorIgnored, "write-error-ignored"),
        (Self::FalseVouching, "false-vouching"),
        (Self::ForgottenLastGroup, "forgotten-last-group"),
        (Self::SwappedRecords, "swapped-records"),
        (Self::SplitTransaction, "split-transaction"),
        (Self::TailKept, "tail-kept"),
        (Self::TailCutTooFar, "tail-cut-too-far"),
        (Self::Unsettled, "unsettled"),
        (Self::RelativeTimeToLive, "relative-ttl"),
        (Self::ForgottenTimeToLive, "forgotten-ttl"),
        (Self::MissedWatch, "missed-watch"),
        (Self::LostWakeUp, "lost-wake-up"),
        (Self::Overtaking, "overtaking"),
        (Self::ForgottenRetry, "forgotten-retry"),
        (Self::HastyServing, "hasty-serving"),
        (Self::MixedReplies, "mixed-replies"),
        (Self::UnboundedOutput, "unbounded-output"),
        (Self::LostPush, "lost-push"),
        (Self::SplitScript, "split-script"),
        (Self::EarlyRelease, "early-release"),
        (Self::RepeatedScript, "repeated-script"),
        (Self::KilledWriter, "killed-writer"),
        (Self::HalfAtShutdown, "half-at-shutdown"),
        (Self::UnloggedLibrary, "unlogged-library"),
        (Self::FirstShardOnly, "first-shard-only"),
        (Self::ForgottenSelect, "forgotten-select"),
        (Self::StaleRewrite, "stale-rewrite"),
        (Self::ForeignStartLine, "foreign-start-line"),
        (Self::StopWithoutBase, "stop-without-base"),
        (Self::EarlyWaitAof, "early-waitaof"),
        (Self::EarlyPush, "early-push"),
        (Self::LateRestore, "late-restore"),
        (Self::StaleLogWins, "stale-log-wins"),
        (Self::ReadyKeysLeft, "ready-keys-left"),
        (Self::ScriptHidesOutput, "script-hides-output"),
        (Self::StalePause, "stale-pause"),
        (Self::LatePromise, "late-promise"),
        (Self::UnfinishedWaiter, "unfinished-waiter"),
        (Self::StopUsesPause, "stop-uses-pause"),
        (Self::SnapshotEvicts, "snapshot-evicts"),
        (Self::CopyEvicts, "copy-evicts"),
    ];
}

/// A place in the node's code that is not reached on every day.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Point {
    /// Recovery cut a torn tail.
    TornTail,
    /// Recovery rewrote bytes that the previous process left unsynced.
    Settled,
    /// A sync failed while more had queued behind it.
    SyncErrorInGroupCommit,
    /// The log refused writes, and took them again.
    Refusal,
    /// A job queued at a busy actor.
    Queued,
    /// A task waited in the queue for actors.
    QueuedTask,
    /// A waiter left its actors to others during a long hold.
    GaveWay,
    /// A queued client took its shards to its own core.
    SentHome,
    /// A request waited for a busy shard to evict from.
    AwaitedEviction,
    /// A blocked command was asked to retry.
    RetryOfWaiter,
    /// A reader was so slow that its requests had to wait.
    OutputPause,
    /// A client was cut by its output limit.
    OutputLimit,
    /// A reply waited for the log longer than its connection lived.
    UnsentReply,
    /// A script let others have their turn.
    ScriptTurn,
    /// A script began again with all shards, because one that it had not named was busy.
    ScriptAgain,
    /// A script that had changed data waited for a shard that it had not named.
    ScriptWait,
    /// An actor was taken from the waiter that it was reserved for.
    ReservedTaken,
    /// A long command ran on a worker thread.
    LongCommand,
    /// A hold took the shards of later requests too.
    WidenedHold,
    /// A hold moved on to another shard.
    SlidHold,
    /// A connection moved to another core.
    MovedConnection,
}

impl Point {
    /// Every point with its description.
    pub const ALL: [(Self, &'static str); 21] = [
        (Self::TornTail, "recovery cut a torn tail"),
        (Self::Settled, "recovery wrote again what was not known to be synced"),
        (Self::SyncErrorInGroupCommit, "a sync failed while more had queued behind it"),
        (Self::Refusal, "the log refused writes and took them again"),
        (Self::Queued, "a job queued at a busy shard"),
        (Self::QueuedTask, "background work queued at a busy shard"),
        (Self::GaveWay, "a waiter gave way during a long hold"),
        (Self::SentHome, "a queued client took its shards to its own core"),
        (Self::AwaitedEviction, "a request waited for a shard to evict from"),
        (Self::RetryOfWaiter, "a waiting command was told to try again by itself"),
        (Self::OutputPause, "a slow reader's requests had to wait"),
        (Self::OutputLimit, "a client was cut by its output limit"),
        (Self::UnsentReply, "a connection ended with replies that waited for the log"),
        (Self::ScriptTurn, "a script let others have their turn"),
        (Self::ScriptAgain, "a script began again with all shards"),
        (Self::ScriptWait, "a script waited for a shard that it had not named"),
        (Self::ReservedTaken, "a reserved shard was taken from its waiter"),
        (Self::LongCommand, "a long command ran on a worker thread"),
        (Self::WidenedHold, "a hold took the shards of later requests too"),
        (Self::SlidHold, "a hold moved on to another shard"),
        (Self::MovedConnection, "a connection moved to another core"),
    ];
}

/// A planted source of nondeterminism. It proves that comparing two runs of a seed detects one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Leak {
    /// Entropy is drawn from the operating system.
    Entropy,
    /// Wall time is read from the machine that the simulation runs on.
    Clock,
}

impl Leak {
    /// Each with the word that names it.
    pub const ALL: [(Self, &'static str); 2] = [(Self::Entropy, "entropy"), (Self::Clock, "clock")];
}

#[cfg(not(madsim))]
mod mode {
    use super::{Mistake, Point};

    /// Never: nothing is planted outside the simulator.
    #[inline(always)]
    #[must_use]
    pub const fn has(_mistake: Mistake) -> bool {
        false
    }

    /// Never, outside the simulator.
    #[inline(always)]
    #[must_use]
    pub const fn is_on() -> bool {
        false
    }

    /// Does nothing outside the simulator.
    #[inline(always)]
    pub const fn reached(_point: Point) {}

    /// Does nothing outside the simulator.
    #[inline(always)]
    pub fn testify<T: 'static>(_fact: impl FnOnce() -> T) {}
}

#[cfg(madsim)]
mod mode {
    use std::any::Any;
    use std::cell::{Cell, RefCell};
    use std::collections::BTreeMap;

    use super::{Leak, Mistake, Point};

    type Judge = Box<dyn FnMut(&dyn Any)>;

    thread_local! {
        static JUDGE: RefCell<Option<Judge>> = const { RefCell::new(None) };
        static LEAKING: Cell<Option<Leak>> = const { Cell::new(None) };
        static PLANTED: Cell<Option<Mistake>> = const { Cell::new(None) };
        static REACHED: RefCell<BTreeMap<Point, u64>> = const { RefCell::new(BTreeMap::new()) };
    }

    /// Whether the mistake is planted in this timeline.
    #[must_use]
    pub fn has(mistake: Mistake) -> bool {
        PLANTED.get() == Some(mistake)
    }

    /// Whether this is a simulated timeline, where limits that are for large things hold for small ones.
    #[must_use]
    pub const fn is_on() -> bool {
        true
    }

    /// Counts that the point was reached.
    pub fn reached(point: Point) {
        REACHED.with_borrow_mut(|points| *points.entry(point).or_default() += 1);
    }

    /// Shows the timeline's judge a fact, at the moment at which it becomes true.
    pub fn testify<T: 'static>(fact: impl FnOnce() -> T) {
        JUDGE.with_borrow_mut(|judge| judge.iter_mut().next().map(|judge| judge(&fact())));
    }

    /// Sets the judge of [`testify`]. For the simulator alone.
    pub fn set_judge(judge: impl FnMut(&dyn Any) + 'static) {
        JUDGE.set(Some(Box::new(judge)));
    }

    /// Plants a mistake, or none. For the simulator alone.
    pub fn plant(mistake: Option<Mistake>) {
        PLANTED.set(mistake);
    }

    /// Lets the real world in. For the simulator alone.
    pub fn leak(leak: Leak) {
        LEAKING.set(Some(leak));
    }

    /// Whether the real world gets in this way.
    pub(crate) fn leaks(leak: Leak) -> bool {
        LEAKING.get() == Some(leak)
    }

    /// How often each point was reached.
    #[must_use]
    pub fn points() -> BTreeMap<Point, u64> {
        REACHED.with_borrow(Clone::clone)
    }
}

pub use mode::*;
