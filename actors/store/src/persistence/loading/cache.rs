//! With a storage engine: keeps the cold keys that a replay reads within `maxmemory`.

use simurgh_storage::Shard;
use simurgh_storage::cold::Tier;
use std::sync::atomic::Ordering::Relaxed;

/// The clean entries in one worker's shards.
pub(super) struct LoadCache {
    /// By how much the shards may grow between two trims. 0 without `maxmemory`.
    room_bytes: usize,
    /// What the last trim has left: the changed keys.
    kept_bytes: usize,
    reads_seen: u64,
}

impl LoadCache {
    /// The cache of one of `workers`.
    pub fn new(memory_max: u64, workers: usize) -> Self {
        let room_bytes = usize::try_from(memory_max).unwrap_or(usize::MAX).div_ceil(4 * workers);
        Self { room_bytes, kept_bytes: 0, reads_seen: 0 }
    }

    /// Drops all clean entries once the room is used up.
    pub fn trim(&mut self, tier: &Tier, shards: &mut [Shard]) {
        let reads = tier.cold_reads.load(Relaxed);
        if self.room_bytes == 0 || std::mem::replace(&mut self.reads_seen, reads) == reads {
            return;
        }
        let bytes_of = |shards: &[Shard]| shards.iter().map(Shard::content_bytes).sum::<usize>();
        // Each trim looks at the changed keys too, so the room grows with them.
        if bytes_of(shards) > self.kept_bytes + self.room_bytes.max(self.kept_bytes / 4) {
            shards.iter_mut().for_each(|shard| _ = shard.drop_all(&mut Vec::new()));
            self.kept_bytes = bytes_of(shards);
        }
    }
}
