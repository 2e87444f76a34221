//! Marks on rare conditions. The simulator counts them, and a campaign fails on one that never came. Other builds contain only
//! their names. They live in this crate because the pure crates above it have such conditions too.
//!
//! ```
//! use simurgh_protocol::{rarely, sometimes};
//!
//! fn is_ready(rounds: u32) -> bool {
//!     sometimes!(FencedFarBehind if rounds == 8);
//!     rarely!(ImportPutOff, return false);
//!     true
//! }
//!
//! assert!(is_ready(8));
//! ```

/// States that some timeline gets here, with the condition true if there is one.
#[cfg(not(madsim))]
#[macro_export]
macro_rules! sometimes {
    ($mark:ident $(if $condition:expr)?) => {{
        let _ = $crate::marks::Mark::$mark;
    }};
}

/// Counts the mark if the condition holds.
#[cfg(madsim)]
#[macro_export]
macro_rules! sometimes {
    ($mark:ident $(if $condition:expr)?) => {
        if true $(&& $condition)? {
            $crate::marks::Mark::$mark.note();
        }
    };
}

/// States an outcome that is legal here but rare, so that the simulator can inject it. The action is as in
/// [`planted!`](crate::planted), but every promise must hold in spite of it.
#[cfg(not(madsim))]
#[macro_export]
macro_rules! rarely {
    ($mark:ident $(if $condition:expr)?, $($action:tt)+) => {
        let _ = $crate::marks::Mark::$mark;
    };
}

/// Runs the action if the condition holds, and the timeline draws the outcome.
#[cfg(madsim)]
#[macro_export]
macro_rules! rarely {
    ($mark:ident, let $variable:ident = $rare:expr) => {
        let $variable = if $crate::marks::Mark::$mark.is_injected() { $rare } else { $variable };
    };
    ($mark:ident $(if $condition:expr)?, $action:expr) => {
        if $($condition &&)? $crate::marks::Mark::$mark.is_injected() {
            $action;
        }
    };
}

macro_rules! marks {
    ($($name:ident = $text:literal,)*) => {
        /// A rare condition or outcome. Search for its name to find its place.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Mark {
            $(#[doc = $text] $name,)*
        }

        impl Mark {
            /// The description of each mark.
            pub const ALL: &[&str] = &[$($text,)*];
        }
    };
}

marks! {
    TornTail = "recovery cut a torn tail",
    Settled = "recovery wrote again what was not known to be synced",
    SyncErrorInGroupCommit = "a sync failed while more had queued behind it",
    Refusal = "the log refused writes and took them again",
    Queued = "a job queued at a busy shard",
    QueuedTask = "background work queued at a busy shard",
    GaveWay = "a waiter gave way during a long hold",
    SentHome = "a queued client took its shards to its own core",
    AwaitedEviction = "a request waited for a shard to evict from",
    RetryOfWaiter = "a waiting command was told to try again by itself",
    OutputPause = "a slow reader's requests had to wait",
    OutputLimit = "a client was cut by its output limit",
    UnsentReply = "a connection ended with replies that waited for the log",
    ScriptTurn = "a script let others have their turn",
    ScriptAgain = "a script began again with all shards",
    ScriptWait = "a script waited for a shard that it had not named",
    ReservedTaken = "a reserved shard was taken from its waiter",
    LongCommand = "a long command ran on a worker thread",
    WidenedHold = "a hold took the shards of later requests too",
    SharedRead = "a read shared its shards",
    SharedReadRepeated = "a shared read met an expiry, and ran again",
    TimersSlept = "the timers of an idle node slept",
    SlidHold = "a hold moved on to another shard",
    MovedConnection = "a connection moved to another core",
    Preempted = "a core was preempted at a shard",
    CommandTookTime = "time passed while a command held its shards",
    FileAbandoned = "a failing append-only file was given up for a new base",
    SwitchFailed = "the log writer could not begin a new increment",
    RewriteCancelled = "a rewrite was cancelled",
    WaiterOfOtherDatabase = "a client served a waiter of another database",
    DirectoryFailed = "a file could not be created, renamed or deleted, or its directory synced",
    NoSyncHandle = "no descriptor was free for a sync in the background",
    UnlockedCommit = "a commit took no lock",
    WriteLeftToWriter = "a core left its records to the log writer",
    NextShardBusy = "a hold found its next shard busy",
    ContinuedFromFile = "a replica continued from the append-only file",
    ContinuationRefused = "a replica could not continue its stream",
    TakeoverInDoubt = "the target of a FAILOVER did not answer",
    BatchPutOff = "a replica put off a batch as if its disk were behind",
    BatchParsedAhead = "a replica applied a batch that another core had parsed",
    HandshakeBroken = "a link broke between a request of the handshake and its answer",
    BatchAbandoned = "a member took back a batch that had failed",
    RaftSnapshot = "a node got the map as a snapshot of Raft",
    TailUndone = "a member undid the end of its log by fetching keys",
    UndoRepeated = "an undo needed more keys than it had fetched",
    LogRewound = "a member dropped the end of its log and went on from its own files",
    LoadedAgain = "a member needed the data that it had dropped from memory",
    EpochsCaughtUp = "a member continued across several epochs",
    ExportInterrupted = "the source of a running migration became the primary again",
    FailoverAborted = "a FAILOVER was aborted, or ran out of time, while writes waited",
    Unloaded = "a member dropped its data from memory",
    ElectionOfSeveralSets = "an election had to cover several sets of members",
    PreferredNodeBehind = "the preferred node of an election had a shorter log than the winner",
    FencedFarBehind = "a migration raised its fence although the target was far behind",
    FailedAfterFence = "a migration failed after it had raised its fence",
    FlushAtSource = "a flush was aimed at the source of a migration",
    ImportPutOff = "the target of a migration was not ready",
    ExportStepFailed = "a step of a migration failed after it had taken effect",
    TargetFarBehind = "the target of a migration was far behind",
    PurgeInterrupted = "a purge of leftovers had to begin again",
    CheckpointUndone = "a stored checkpoint could not be installed",
    FlushInCheckpoint = "a database was flushed during a checkpoint",
    StringPaged = "a string went over to pages",
    LeftoversSwept = "the leftovers of a sorted set were deleted",
    PendingPagesLoaded = "a stream was loaded with its pending entries in pages",
    HistoryChanged = "a late sample or a removal changed the pages of a series",
    IndexerLagged = "the indexer fell behind",
    WriterAwaitedIndexes = "a writer waited for the indexes",
    QueryAwaitedVersion = "a query waited for the indexer",
    BuiltInHold = "an index was built inside a transaction",
    QueryBeganAgain = "a query began again because a hit had changed",
    OldCopyUsed = "a query answered with the old copy of a changed key",
    SlotsAskedAgain = "the coordinator of a query asked for slots again",
    BothSidesAsked = "a query asked both groups of a slot that moves key by key",
}

#[cfg(madsim)]
mod simulated {
    use super::Mark;
    use std::cell::{Cell, RefCell};

    type Injector = Box<dyn FnMut(Mark) -> bool>;
    type Watcher = fn(&'static str);

    thread_local! {
        static COUNTS: RefCell<[u64; Mark::ALL.len()]> = const { RefCell::new([0; Mark::ALL.len()]) };
        static INJECTOR: RefCell<Option<Injector>> = const { RefCell::new(None) };
        static WATCHER: Cell<Watcher> = const { Cell::new(|_| {}) };
    }

    impl Mark {
        /// Counts it, and tells the watcher.
        pub fn note(self) {
            COUNTS.with_borrow_mut(|counts| counts[self as usize] += 1);
            WATCHER.get()(Self::ALL[self as usize]);
        }

        /// Gives `watcher` the description of each mark, at the moment at which it comes.
        pub fn watch(watcher: Watcher) {
            WATCHER.set(watcher);
        }

        /// Draws whether the outcome happens now, and counts it if so.
        #[must_use]
        pub fn is_injected(self) -> bool {
            let is_injected = INJECTOR.with_borrow_mut(|injector| injector.as_mut().is_some_and(|draw| draw(self)));
            if is_injected {
                self.note();
            }
            is_injected
        }

        /// Lets `draw` decide each rare outcome of this timeline.
        pub fn inject_by(draw: impl FnMut(Self) -> bool + 'static) {
            INJECTOR.set(Some(Box::new(draw)));
        }

        /// The description and the count of each mark that has come.
        pub fn counts() -> impl Iterator<Item = (&'static str, u64)> {
            let counts = COUNTS.with_borrow(|counts| *counts);
            Self::ALL.iter().copied().zip(counts).filter(|(_, count)| *count > 0)
        }
    }
}
