//! Lets the shards evict as if they had one pool of candidates.
//!
//! Eviction visits the shards in turn, and each knows only its own keys. So a shard that has only hot keys would lose them while others
//! have cold ones. Instead each visit notes the rank of the shard's best candidate, and the shard gives up only keys that are about as
//! good as those of the latest visits.

use std::sync::atomic::{AtomicI64, AtomicU64, AtomicUsize, Ordering::Relaxed};

/// So many visits are compared.
pub const VISITS: usize = 32;
/// A shard may be one place further from the best visit for so many of its keys.
const KEYS_PER_PLACE: usize = 16;

/// The ranks of the best candidates at the latest visits.
#[derive(Debug, Default)]
pub struct RecentRanks {
    ranks: [AtomicU64; VISITS],
    next: AtomicUsize,
    /// The second of the latest pass of eviction.
    second: AtomicI64,
}

impl RecentRanks {
    /// Notes a visit to a shard with so many `keys`, and returns the rank that it has to meet. Among shards with a few keys, most may
    /// have no cold one, so only the best counts. Among large shards the median does, which wastes at most every second visit.
    pub fn standard_after(&self, rank: u64, keys: usize) -> u64 {
        self.ranks[self.next.fetch_add(1, Relaxed) % VISITS].store(rank, Relaxed);
        let mut ranks = self.ranks.each_ref().map(|rank| rank.load(Relaxed));
        *ranks.select_nth_unstable(VISITS - 1 - (keys / KEYS_PER_PLACE).min(VISITS / 2)).1
    }

    /// A pass of eviction begins. Keys age by the second, so the first visits of each second only look.
    pub fn begin_pass(&self, now_ms: i64) {
        if self.second.load(Relaxed) != now_ms / 1000 {
            self.second.store(now_ms / 1000, Relaxed);
            self.ranks.iter().for_each(|rank| rank.store(u64::MAX, Relaxed));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_shard_must_match_the_best_visit_and_a_large_one_the_median() {
        let ranks = RecentRanks::default();
        ranks.begin_pass(5000);
        assert!((1..VISITS as u64).all(|rank| ranks.standard_after(rank, 3) == u64::MAX));
        assert_eq!(ranks.standard_after(0, 3), 31);
        assert_eq!(ranks.standard_after(1, 5000), 15);
    }
}
