//! Mistakes that the simulator plants in the migration of slots.

plantable_mistakes! {
    /// A mistake that can be planted in every node of a timeline.
    MigrationMistake {
        /// The source serves the slots until it learns of their new owner.
        NoFence => "no-fence",
        /// Reads go on behind the fence.
        ReadsPassFence => "reads-pass-fence",
        /// The changes between the last mark and the fence are not sent.
        TailNotSent => "tail-not-sent",
        /// The source lifts the fence while it does not know whether the owner has changed.
        FenceLiftedInDoubt => "fence-lifted-in-doubt",
        /// The target answers a mark before its group has committed the keys.
        MarkBeforeCommit => "mark-before-commit",
        /// An election does not end a migration, so its last entry may be applied behind a failover.
        OutlivesElection => "outlives-election",
        /// The changes that are made during the snapshot are dropped.
        ChangesDuringSnapshotLost => "changes-during-snapshot-lost",
        /// The stream's SELECT is not passed on.
        SelectDropped => "select-dropped",
        /// The keys of a failed migration stay at the target, and the next one adds to them.
        LeftoversKept => "leftovers-kept",
        /// Arriving keys expire at the target, although the source has since kept them.
        ArrivingKeysExpire => "arriving-keys-expire",
        /// Clients that wait for a key of a slot that has left go on waiting.
        WaitersKept => "waiters-kept",
        /// A node that has been removed from its cluster lets CLUSTER RESET erase its keys.
        LastCopyErased => "last-copy-erased",
        /// After CLUSTER SETSLOT NODE, the former owner deletes the keys that have not moved.
        UnmovedKeysPurged => "unmoved-keys-purged",
    }
}
