//! Mistakes that the simulator plants in checkpoints and cold keys.

plantable_mistakes! {
    /// A mistake that can be planted in every node of a timeline.
    EngineMistake {
        /// A key that changes during a checkpoint counts as clean behind it.
        ChangedMarkedClean => "changed-marked-clean",
        /// A deleted key is looked up in the engine before its checkpoint.
        DeletionForgotten => "deletion-forgotten",
        /// A fetch is installed although the key was written meanwhile.
        LateFetchInstalled => "late-fetch-installed",
        /// A checkpoint takes a value from after its cut.
        ValueFromAfterCut => "value-from-after-cut",
        /// The keys of a failed checkpoint count as clean.
        FailedCheckpointReleased => "failed-checkpoint-released",
        /// The manifest drops the old increments before the batch is stored.
        IncrementsDroppedEarly => "increments-dropped-early",
        /// A flushed database gets its old space again.
        SpaceReused => "space-reused",
        /// A walk returns a key from the engine that memory has deleted.
        DeletedKeyListed => "deleted-key-listed",
        /// A failed read counts as an absent key.
        FailedReadAbsent => "failed-read-absent",
        /// A key that a script has not declared is not loaded.
        UndeclaredKeySkipped => "undeclared-key-skipped",
        /// A snapshot takes a changed key from the engine.
        SnapshotOfOldValue => "snapshot-of-old-value",
        /// A large value keeps its journal over a change that the journal lacks.
        JournalWithGap => "journal-with-gap",
        /// EXEC begins although one of its keys cannot be read.
        ExecWithoutKeys => "exec-without-keys",
    }
}
