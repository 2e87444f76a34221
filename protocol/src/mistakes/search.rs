//! Mistakes that the simulator plants in search and in the rules of time series.

plantable_mistakes! {
    /// A mistake in the feed of indexes, in a query, in its parts in a cluster, or in keeping the rule of a time series.
    SearchMistake {
        /// A query takes the newest version, although changes are still queued.
        QueueNotAwaited => "queue-not-awaited",
        /// A version is made in the middle of a commit.
        CommitSplit => "commit-split",
        /// A hit is answered with its content from after the query's version.
        NewerContent => "newer-content",
        /// An index does not learn when its keys expire.
        ExpiryIgnored => "expiry-ignored",
        /// An answer does not wait for the log.
        AnswerUnheld => "answer-unheld",
        /// An answer does not wait until its node is confirmed as the primary.
        AnswerUnconfirmed => "answer-unconfirmed",
        /// An index answers before its build has passed all keys.
        HalfBuiltAnswers => "half-built-answers",
        /// An index outlives a full sync.
        OldIndexKept => "old-index-kept",
        /// A commit without a position in the log does not reach the indexes.
        NoFeedWithoutLog => "no-feed-without-log",
        /// A group also answers with its keys in slots that it does not serve.
        HiddenKeysCount => "hidden-keys-count",
        /// The target of a slot that moves key by key is asked before its source.
        TargetBeforeSource => "target-before-source",
        /// A group that does not answer is left out.
        SilentGroupSkipped => "silent-group-skipped",
        /// The journal of a large series takes a command that fires a rule, and replays it without the destination.
        JournalFiresRule => "journal-fires-rule",
        /// A migration sends a series as DUMP shows it, without its rules.
        MigrationDropsRule => "migration-drops-rule",
        /// A series is loaded without the open buckets of its rules.
        OpenBucketLost => "open-bucket-lost",
    }
}
