//! Puts off a rewrite that is due by Redis's rule of growth, but is not worth its cost yet.
//!
//! By growth alone, a small and busy cache rewrites all the time, and data that is being filled is written again at each doubling.
//! So a rewrite waits until it would shorten a restart by seconds, for a minute at most, and only while the disk has ample room.

use simurgh_protocol::config::Config;

const DELAY_MS_MAX: u64 = 60_000;
/// A rewrite is worth its cost once it shortens a replay by this much.
const SAVED_MS_MIN: u64 = 5_000;
/// The speed of a replay on a slow processor.
const REPLAYED_BYTES_PER_MS: u64 = 200_000;
const REPLAYED_CHANGES_PER_MS: u64 = 1_000;
/// The file grows further only while the disk has room for so many more of its size.
const FREE_FACTOR_MIN: u64 = 8;
/// An operator who has changed `auto-aof-rewrite-percentage` or `auto-aof-rewrite-min-size` gets exactly that rule.
const DEFAULT_RULE: (u64, u64) = (100, 64 << 20);

/// An append-only file that has grown.
#[derive(Clone, Copy, Debug)]
pub(super) struct GrownLog {
    pub bytes: u64,
    /// The changes since its base.
    pub changes: u64,
    /// The memory of the data, which a new base seldom exceeds.
    pub data_bytes: u64,
    /// The room on its disk.
    pub free_bytes: u64,
    /// For how long its rewrite has been put off.
    pub delayed_ms: u64,
}

impl GrownLog {
    pub fn may_wait(&self, config: &Config) -> bool {
        (config.auto_rewrite_percentage, config.auto_rewrite_bytes_least) == DEFAULT_RULE
            && self.delayed_ms < DELAY_MS_MAX
            && self.free_bytes / FREE_FACTOR_MIN >= self.bytes
            && self.saved_ms() < SAVED_MS_MIN
    }

    /// The time of a replay, times the share of the file that a rewrite would drop.
    fn saved_ms(&self) -> u64 {
        let replay_ms = self.bytes / REPLAYED_BYTES_PER_MS + self.changes / REPLAYED_CHANGES_PER_MS;
        replay_ms.saturating_mul(self.bytes.saturating_sub(self.data_bytes)) / self.bytes.max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_protocol::config::ConfigValues;

    const CACHE: GrownLog =
        GrownLog { bytes: 65 << 20, changes: 200_000, data_bytes: 8 << 20, free_bytes: 100 << 30, delayed_ms: 0 };

    #[test]
    fn a_rewrite_waits_until_it_shortens_a_replay() {
        let config = ConfigValues::default().config();
        assert!(CACHE.may_wait(&config));
        assert!(!GrownLog { bytes: 1 << 30, ..CACHE }.may_wait(&config));
        assert!(!GrownLog { bytes: 150 << 20, changes: 5_000_000, ..CACHE }.may_wait(&config));
        assert!(GrownLog { bytes: 4 << 30, data_bytes: 4 << 30, ..CACHE }.may_wait(&config));
    }

    #[test]
    fn a_minute_a_small_disk_or_a_chosen_rule_ends_the_wait() {
        let mut config = ConfigValues::default().config();
        assert!(!GrownLog { delayed_ms: 60_000, ..CACHE }.may_wait(&config));
        assert!(!GrownLog { free_bytes: 500 << 20, ..CACHE }.may_wait(&config));
        config.auto_rewrite_bytes_least = 32 << 20;
        assert!(!CACHE.may_wait(&config));
    }
}
