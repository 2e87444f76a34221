//! Mistakes in replication, which only the simulator's timelines with several nodes can find.

plantable_mistakes! {
    /// A mistake that can be planted in every node of a timeline.
    ReplicationMistake {
        /// The stream follows a snapshot's mark before the replica has acknowledged.
        StreamBeforeAck => "stream-before-ack",
        /// A `#` line enters the stream.
        AnnotationInStream => "annotation-in-stream",
        /// A keep-alive newline follows the snapshot.
        NewlineInStream => "newline-in-stream",
        /// A replica does not count PING in its offset.
        UncountedPing => "uncounted-ping",
        /// PSYNC asks for the last byte that the replica has.
        PsyncOffByOne => "psync-off-by-one",
        /// Neither a snapshot nor the stream after it names the database.
        NoSelectAfterCut => "no-select-after-cut",
        /// A partial resync begins with an extra SELECT.
        SelectAfterContinue => "select-after-continue",
        /// An old replica gets a snapshot version that it cannot read.
        UnreadableSnapshot => "unreadable-snapshot",
        /// A full sync announces offset 0.
        ZeroOffset => "zero-offset",
        /// A replica forgets the stream's database when it reconnects.
        ForgottenDatabase => "forgotten-database",
        /// A replica judges expiry by its own clock when it applies the stream.
        ReplicaExpires => "replica-expires",
        /// A replica drops its data before the snapshot is whole.
        EarlySwap => "early-swap",
        /// The append-only file is not rewritten after a full sync.
        StaleFile => "stale-file",
        /// A primary keeps its id after a crash.
        ReusedId => "reused-id",
        /// A promoted replica keeps the id of its former primary.
        PromotionKeepsId => "promotion-keeps-id",
        /// The previous id is accepted beyond the offset at which it ended.
        EndlessSecondId => "endless-second-id",
        /// WAIT counts replicas that are behind.
        WaitCountsLagging => "wait-counts-lagging",
        /// Readers of a replica get in between the commands of a transaction.
        HalfTransaction => "half-transaction",
        /// FAILOVER promotes a replica that has not caught up.
        StaleFailoverTarget => "stale-failover-target",
        /// A read is redirected to the target of a FAILOVER before the target is the primary.
        EarlyRedirect => "early-redirect",
        /// PFCOUNT on a replica lets the replica expire that key by itself.
        ReadExpires => "read-expires",
        /// A replica that has flushed its data for a full sync sends a snapshot to its own replica.
        EmptySnapshot => "empty-snapshot",
        /// A replica acknowledges writes before its first base is on the disk.
        AckWithoutBase => "ack-without-base",
    }
}
