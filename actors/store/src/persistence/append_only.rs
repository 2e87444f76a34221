//! Switching the append-only file on and off. Its states are in `actors/log/src/positions/stage.rs`.

use super::snapshotter::SnapshotJob;
use crate::news::Topic;
use crate::persistence::Store;
use crate::shard::AllShards;
use simurgh_log::{AofEvent, AofStage, FsyncMode, LogEvent, StreamEvent, mode_of};
use std::sync::atomic::Ordering;

impl Store {
    /// Loading has ended. Applies `appendonly` and `appendfsync`, which CONFIG SET may have changed meanwhile.
    pub(crate) fn aof_loaded(&self, has_file: bool) {
        let _alone = self.configuration.changing.lock();
        let live = self.configuration.current();
        self.log.tell(LogEvent::File(AofEvent::Loaded { has_file }));
        self.log.tell(LogEvent::File(if live.config.append_only { AofEvent::Enabled } else { AofEvent::Disabled }));
        self.log.tell(LogEvent::ModeSet(if has_file { mode_of(&live.config) } else { FsyncMode::Off }));
    }

    /// Schedules the first rewrite. A rewrite under way has no increment, so it is cancelled.
    pub fn enable_aof(&self, _all: &AllShards<'_>) {
        self.snapshots.cancel(SnapshotJob::Rewrite);
        self.log.tell(LogEvent::File(AofEvent::Enabled));
    }

    /// Stops recording; the log writer syncs and closes its file. No request may be halfway through its commit.
    pub fn disable_aof(&self, _all: &AllShards<'_>) {
        self.snapshots.cancel(SnapshotJob::Rewrite);
        self.log.tell(LogEvent::File(AofEvent::Disabled));
        self.log.tell(LogEvent::ModeSet(FsyncMode::Off));
    }

    /// Whether the log gets timestamps from now on.
    pub fn set_timestamps(&self, is_on: bool) {
        self.log.tell_stream(StreamEvent::TimestampsSet(is_on));
        self.files.kept.note_timestamps(is_on);
    }

    /// Waits for the base that the append-only file lacks, and begins it if need be. Returns false if it cannot be written.
    pub async fn finish_base(&self) -> bool {
        let mut has_tried = false;
        let is_finished = loop {
            let changed = self.news.next(Topic::State);
            match self.log.status().stage {
                AofStage::Loading | AofStage::Off | AofStage::On => break true,
                AofStage::Failed if has_tried || self.is_unloaded() => break false,
                AofStage::Opening | AofStage::Starting => has_tried = true,
                AofStage::Scheduled | AofStage::Failed => {
                    self.snapshots.cancel(SnapshotJob::Save);
                    self.snapshots.cancel(SnapshotJob::FullSync);
                    let mut held = self.shards.suspend().await;
                    has_tried = self.log.status().stage.lacks_base()
                        && self.begin_snapshot(&mut held, SnapshotJob::Rewrite).is_some();
                }
            }
            if !self.snapshots.hurries.swap(true, Ordering::Relaxed) {
                self.news.announce(Topic::State);
            }
            changed.await;
        };
        self.snapshots.hurries.store(false, Ordering::Relaxed);
        is_finished
    }
}
