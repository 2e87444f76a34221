//! Mistakes that the simulator plants in a single node.

plantable_mistakes! {
    /// A mistake in execution, scripts or persistence.
    NodeMistake {
        /// Replies do not wait for the log.
        EarlyReply => "early-reply",
        /// A commit without a lock ignores which database the log has selected.
        UnselectedWindow => "unselected-window",
        /// A read that shares its shard returns an expired key.
        SharedReadOfExpired => "shared-read-of-expired",
        /// A read does not wait for the write that it saw.
        UnheldRead => "unheld-read",
        /// Records that queued during a sync are announced as synced.
        EndAnnounced => "end-announced",
        /// A failed sync is taken for a good one.
        SyncErrorIgnored => "sync-error-ignored",
        /// A group that could not be written is given up, and its replies leave.
        WriteErrorIgnored => "write-error-ignored",
        /// Seals mark unsynced groups as synced.
        FalseVouching => "false-vouching",
        /// Records that are queued at a shutdown are not written.
        ForgottenLastGroup => "forgotten-last-group",
        /// Two records of the log change places.
        SwappedRecords => "swapped-records",
        /// A transaction's records are logged without MULTI and EXEC.
        SplitTransaction => "split-transaction",
        /// A torn tail is kept, and new records follow it.
        TailKept => "tail-kept",
        /// Recovery cuts one byte too many, which loses the last record.
        TailCutTooFar => "tail-cut-too-far",
        /// Recovery treats bytes in the kernel's cache as durable.
        Unsettled => "unsettled",
        /// Replay takes records whose checksum is wrong.
        TrustingReplay => "trusting-replay",
        /// Replay forgets when fields expire.
        ImmortalFields => "immortal-fields",
        /// Replay restarts each time to live.
        RelativeTimeToLive => "relative-ttl",
        /// Replay drops times to live, so expired keys return.
        ForgottenTimeToLive => "forgotten-ttl",
        /// EXEC ignores changes to watched keys.
        MissedWatch => "missed-watch",
        /// A client that queued at a shard now and then does not come back.
        LostWakeUp => "lost-wake-up",
        /// The newest waiter for a key is served first.
        Overtaking => "overtaking",
        /// A blocked client is never asked to retry.
        ForgottenRetry => "forgotten-retry",
        /// A blocked client gets its item before the pop is safe.
        HastyServing => "hasty-serving",
        /// The pop of a blocked client is not logged.
        UnloggedServing => "unlogged-serving",
        /// Only one waiter is served when several items arrive.
        ForgottenWaiter => "forgotten-waiter",
        /// Replies that still wait are given to the next connection with the buffers.
        MixedReplies => "mixed-replies",
        /// A slow reader's replies are made without end.
        UnboundedOutput => "unbounded-output",
        /// A push is dropped now and then.
        LostPush => "lost-push",
        /// A script's changes are logged without MULTI and EXEC.
        SplitScript => "split-script",
        /// A script lets go of its shards between two of its changes.
        EarlyRelease => "early-release",
        /// A script that has changed data begins again for want of a shard.
        RepeatedScript => "repeated-script",
        /// A script is killed although it has changed data.
        KilledWriter => "killed-writer",
        /// A script in the middle of its changes is ended by a shutdown.
        HalfAtShutdown => "half-at-shutdown",
        /// Libraries of functions are not logged.
        UnloggedLibrary => "unlogged-library",
        /// A reply that read several shards waits for the log position of the first one only.
        FirstShardOnly => "first-shard-only",
        /// The new file of a rewrite does not select the database again.
        ForgottenSelect => "forgotten-select",
        /// A rewrite from before `appendonly no` counts as the first base of the next `appendonly yes`.
        StaleRewrite => "stale-rewrite",
        /// Recovery continues another server's files with a start line that the next start refuses.
        ForeignStartLine => "foreign-start-line",
        /// An orderly stop does not wait for the first base after `appendonly yes`.
        StopWithoutBase => "stop-without-base",
        /// WAITAOF answers 1 before the first base is on the disk.
        EarlyWaitAof => "early-waitaof",
        /// Messages and keyspace events do not wait for the log.
        EarlyPush => "early-push",
        /// A restore to a moment that the files do not cover gives later data.
        LateRestore => "late-restore",
        /// A start with `appendonly yes` loads old append-only files although the snapshot is newer.
        StaleLogWins => "stale-log-wins",
        /// A step of SCAN that expires an awaited key leaves the key in the list of ready keys.
        ReadyKeysLeft => "ready-keys-left",
        /// A script forgets how much of the earlier replies was sent, so those bytes are sent again.
        ScriptResendsOutput => "script-resends-output",
        /// A hold keeps expired keys after the pause that asked for it has ended.
        StalePause => "stale-pause",
        /// A batch's writes get the durability that holds at the end of the batch.
        LatePromise => "late-promise",
        /// A command that waited does not count as its client's last write.
        UnfinishedWaiter => "unfinished-waiter",
        /// CLIENT UNPAUSE lets writes through during a stop.
        StopUsesPause => "stop-uses-pause",
        /// The queue of a snapshot counts as data, and so evicts keys.
        SnapshotEvicts => "snapshot-evicts",
        /// The half-loaded copy of a full sync counts as data, and so evicts keys after a promotion.
        CopyEvicts => "copy-evicts",
    }
}
