//! Mistakes that the simulator plants, to prove that its judges find them. Other builds contain only their names.
//!
//! Each judge has one. It is a variant of [`Mistake`], and one or more [`planted!`](crate::planted) statements in the server. Search
//! for its name to find them. They live in this crate because the pure crates above it have such mistakes too.

/// Plants a mistake beside the right code. Deleting the statement leaves that code as it should be.
///
/// ```
/// use simurgh_protocol::planted;
///
/// fn next_round(sent: u64) -> Option<u64> {
///     let round = sent + 1;
///     // `let` gives an existing variable a wrong value.
///     planted!(UnconfirmedReads, let round = round - 1);
///     // Any other action just runs. Mistakes can share an action, and it can have a condition.
///     planted!(EarlyReply | UnheldRead if sent == 0, return None);
///     Some(round)
/// }
///
/// assert_eq!(next_round(0), Some(1));
/// ```
///
/// Only the simulator's build compiles the condition and the action. So write the whole path of an item that the right
/// code does not import.
#[cfg(not(madsim))]
#[macro_export]
macro_rules! planted {
    ($($mistake:ident)|+ $(if $condition:expr)?, $($action:tt)+) => {
        $(let _ = $crate::mistakes::Mistake::$mistake;)+
    };
}

/// Runs the action if this timeline has one of the mistakes, and the condition holds.
#[cfg(madsim)]
#[macro_export]
macro_rules! planted {
    ($($mistake:ident)|+ $(if $condition:expr)?, let $variable:ident = $wrong:expr) => {
        let is_wrong = ($($crate::mistakes::Mistake::$mistake.is_planted())||+) $(&& $condition)?;
        let $variable = if is_wrong { $wrong } else { $variable };
    };
    ($($mistake:ident)|+ $(if $condition:expr)?, $action:expr) => {
        let is_wrong = ($($crate::mistakes::Mistake::$mistake.is_planted())||+) $(&& $condition)?;
        if is_wrong {
            $action;
        }
    };
}

/// Declares the mistakes, each with its name on the command line.
macro_rules! mistakes {
    ($($(#[$about:meta])* $variant:ident => $name:literal,)*) => {
        /// A mistake that every node of a timeline makes.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Mistake {
            $($(#[$about])* $variant,)*
        }

        impl Mistake {
            /// Each with its name on the command line.
            pub const ALL: &[(Self, &'static str)] = &[$((Self::$variant, $name),)*];
        }
    };
}

mistakes! {
    /// Replies do not wait for the log.
    EarlyReply => "early-reply",
    /// A read does not wait for the write that it saw.
    UnheldRead => "unheld-read",
    /// Under a quorum, a read of a key does not wait for that key's last change.
    UnheldKey => "unheld-key",
    /// Replay drops times to live, so expired keys return.
    ForgottenTimeToLive => "forgotten-ttl",
    /// The newest waiter for a key is served first.
    Overtaking => "overtaking",
    /// Only one waiter is served when several items arrive.
    ForgottenWaiter => "forgotten-waiter",
    /// Replies that still wait are given to the next connection with the buffers.
    MixedReplies => "mixed-replies",
    /// A slow reader's replies are made without end.
    UnboundedOutput => "unbounded-output",
    /// A push is dropped now and then.
    LostPush => "lost-push",
    /// A script lets go of its shards between two of its changes.
    EarlyRelease => "early-release",
    /// A start with `appendonly yes` loads old append-only files although the snapshot is newer.
    StaleLogWins => "stale-log-wins",
    /// A batch's writes get the durability that holds at the end of the batch.
    LatePromise => "late-promise",
    /// A read that shares its shard returns an expired key.
    SharedReadOfExpired => "shared-read-of-expired",
    /// EXEC ignores changes to watched keys.
    MissedWatch => "missed-watch",
    /// The pop of a blocked client is not logged.
    UnloggedServing => "unlogged-serving",
    /// A transaction's records are logged without MULTI and EXEC.
    SplitTransaction => "split-transaction",
    /// Readers of a replica get in between the commands of a transaction.
    HalfTransaction => "half-transaction",
    /// A replica judges expiry by its own clock when it applies the stream.
    ReplicaExpires => "replica-expires",
    /// An election needs one promise too few.
    OnePromiseTooFew => "one-promise-too-few",
    /// Reads are not confirmed.
    UnconfirmedReads => "unconfirmed-reads",
    /// With `replicated`, a member acknowledges what it has not written yet.
    UnwrittenAck => "unwritten-ack",
    /// A node whose machine has restarted vouches for its log.
    TrustedReboot => "trusted-reboot",
    /// A successor does not wait for the end of its predecessor's lease.
    EarlySuccessor => "early-successor",
    /// Members keep a lease no longer than the primary uses it, as if all clocks ran alike.
    NoDriftMargin => "no-drift-margin",
    /// The clock for leases stands still while its machine is suspended.
    SuspendedClock => "suspended-clock",
    /// With `replicated`, the primary of a pair goes on with one copy before the voters have agreed.
    UnagreedSingleCopy => "unagreed-single-copy",
    /// With `replicated`, a member that does not answer is never dropped.
    EndlessPatience => "endless-patience",
    /// A primary reads by a lease that has ended.
    EndlessLease => "endless-lease",
    /// A link to the primary needs a fresh answer of the name server.
    NamesForgotten => "names-forgotten",
    /// A copy of a folder at another address takes the addresses of its map for true.
    CopyDialsOriginal => "copy-dials-original",
    /// The changes between the last mark and the fence are not sent.
    TailNotSent => "tail-not-sent",
    /// A node that has been removed from its cluster lets CLUSTER RESET erase its keys.
    LastCopyErased => "last-copy-erased",
    /// A key that changes during a checkpoint counts as clean behind it.
    ChangedMarkedClean => "changed-marked-clean",
    /// A query takes the newest version, although changes are still queued.
    QueueNotAwaited => "queue-not-awaited",
    /// A series is loaded without the open buckets of its rules.
    OpenBucketLost => "open-bucket-lost",
}

#[cfg(madsim)]
thread_local! {
    static PLANTED: std::cell::Cell<Option<Mistake>> = const { std::cell::Cell::new(None) };
}

impl Mistake {
    /// Its name on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        Self::ALL[self as usize].1
    }

    /// Whether this timeline has the mistake.
    #[cfg(madsim)]
    #[inline]
    #[must_use]
    pub fn is_planted(self) -> bool {
        PLANTED.get() == Some(self)
    }

    /// Makes it the one mistake of this timeline.
    #[cfg(madsim)]
    pub fn plant(self) {
        PLANTED.set(Some(self));
    }
}
