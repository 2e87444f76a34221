//! Mistakes that the simulator plants in a group.

plantable_mistakes! {
    /// A mistake that can be planted in every node of a timeline.
    GroupMistake {
        /// What an earlier epoch has left counts as committed once enough members have it.
        EarlierEpochCommits => "earlier-epoch-commits",
        /// The member that is furthest ahead commits alone.
        UnsortedPositions => "unsorted-positions",
        /// A member counts for a full sync before the new files are whole.
        AckBeforeBase => "ack-before-base",
        /// A member drops its data before a full sync is whole.
        DataDroppedEarly => "data-dropped-early",
        /// A read waits for a round of confirmation that began before the read.
        RoundReused => "round-reused",
        /// A new primary answers reads before its epoch has committed anything.
        ReadBeforeCommit => "read-before-commit",
        /// A member empties its data when it becomes the primary.
        PromotionEmpties => "promotion-empties",
        /// The append-only file is not rewritten after a full sync, which leaves a gap after a crash.
        GapAfterSnapshot => "gap-after-snapshot",
        /// An election asks only the newest set of members.
        NewestMembersOnly => "newest-members-only",
        /// A request that was sent again is applied twice.
        RepeatedRequest => "repeated-request",
        /// Messages leave before the state that they rest on is saved.
        SentBeforeSaved => "sent-before-saved",
        /// A member acknowledges what it has received, not what it has synced.
        AckReceived => "ack-received",
        /// The primary counts itself up to the end of its buffer.
        PrimaryCountsBuffer => "primary-counts-buffer",
        /// A member's log names the new epoch before it has a byte of it.
        EpochAheadOfData => "epoch-ahead-of-data",
        /// A node that hears of an election promises, and keeps following the old primary.
        PromiseKeepsLink => "promise-keeps-link",
        /// A former primary keeps the records that nobody else has.
        PartedLogKept => "parted-log-kept",
        /// A member that cuts its log back loads the records behind the fork too.
        CutKeepsEnd => "cut-keeps-end",
        /// It drops the whole group of records in which the fork lies.
        CutAtMark => "cut-at-mark",
        /// It stays in the epoch that it has cut, so that its log ends earlier than it once did.
        CutStaysInEpoch => "cut-stays-in-epoch",
        /// A member that undoes its tail deletes the keys of that tail, and does not take the primary's values.
        UndoRestoresNothing => "undo-restores-nothing",
        /// A member that has dropped its data from memory goes on without loading it again.
        StaysUnloaded => "stays-unloaded",
        /// A part of the stream that the files did not yield is skipped.
        GapInStream => "gap-in-stream",
        /// A member behind the oldest kept byte never gets a full sync.
        NoFullSync => "no-full-sync",
        /// A primary that has crashed goes on leading its epoch.
        LeadsAfterCrash => "leads-after-crash",
        /// An election needs one promise too few.
        OnePromiseTooFew => "one-promise-too-few",
        /// The longest log wins, whatever its epoch.
        LongestLogWins => "longest-log-wins",
        /// Reads are not confirmed.
        UnconfirmedReads => "unconfirmed-reads",
        /// A node from an old copy of its folder keeps its id.
        OldCopyTrusted => "old-copy-trusted",
        /// A member shows its clients what is not committed.
        MemberShowsUncommitted => "member-shows-uncommitted",
        /// A link to the primary needs a fresh answer of the name server.
        NamesForgotten => "names-forgotten",
        /// A copy of a folder at another address takes the addresses of its map for true.
        CopyDialsOriginal => "copy-dials-original",
        /// The ends of the logs are saved only when the map changes.
        EndsNeverRefreshed => "ends-never-refreshed",
    }
}
