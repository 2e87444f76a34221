//! When a checkpoint is due, and when writes wait for it. The limits bound the memory that cannot be dropped, and the log that a
//! restart replays.

use super::StorageEngine;
use super::checkpointer::CheckpointMessage;
use super::grace::FlushGrace;
use crate::news::Topic;
use crate::persistence::Store;
use crate::persistence::snapshotter::SnapshotHandles;
use simurgh_kernel::time;
use simurgh_protocol::config::Config;
use simurgh_protocol::config::MaxMemoryPolicy;
use simurgh_protocol::knobs::Knob;
use simurgh_storage::cold::Backlog;
use std::sync::atomic::Ordering::Relaxed;

const CHANGED_KEYS_MAX: u64 = 100_000;
const WRITTEN_BYTES_MAX: u64 = 64 << 20;
/// Messages make the log grow, and change no key.
const INCREMENT_BYTES_MAX: u64 = 4 * WRITTEN_BYTES_MAX;
/// A small `maxmemory` lowers both limits, because a checkpoint needs a copy of each value, and some 400 bytes beside it.
const MEMORY_PER_CHANGED_KEY: u64 = 3072;
const MEMORY_PER_WRITTEN_BYTE: u64 = 8;
/// They fall no further than for this `maxmemory`.
const MEMORY_MIN: u64 = 8 << 20;
/// The longest pause after a failed checkpoint is 2 to the power of this, in tenths of a second.
const RETRY_DOUBLINGS_MAX: u64 = 7;

/// How much room the cache has.
#[derive(Clone, Copy)]
enum Cache {
    Roomy,
    /// Three quarters of `maxmemory` are used.
    Short,
    /// No clean entry is left to drop.
    Starved,
}

fn paced_memory(config: &Config) -> u64 {
    if config.max_memory_bytes == 0 { u64::MAX } else { config.max_memory_bytes.max(MEMORY_MIN) }
}

/// The written bytes that make a checkpoint due.
pub(super) fn written_bytes_max(config: &Config) -> u64 {
    WRITTEN_BYTES_MAX.min(paced_memory(config) / MEMORY_PER_WRITTEN_BYTE)
}

/// Whether the backlog has reached `times` its limits.
#[inline]
fn reaches(backlog: Backlog, config: &Config, cache: Cache, times: u64) -> bool {
    // One large value that changes all the time would make each checkpoint due at once.
    let bytes = backlog.pinned_bytes.saturating_sub(backlog.largest_bytes) + backlog.written_bytes;
    let needed_bytes = match cache {
        Cache::Roomy => 0,
        Cache::Short => bytes,
        Cache::Starved => bytes + backlog.largest_bytes,
    };
    let exceeds_share = |bytes: u64, limit: u64, share: u64| limit > 0 && bytes > limit / share * times;
    let memory = paced_memory(config);
    backlog.keys >= Knob::CheckpointKeys.or(CHANGED_KEYS_MAX.min(memory / MEMORY_PER_CHANGED_KEY)) * times
        || backlog.written_bytes >= written_bytes_max(config) * times
        || exceeds_share(needed_bytes, config.max_memory_bytes, 8)
        || exceeds_share(bytes, config.engine_max_bytes, 16)
}

/// Whether the settings allow evicting keys for `engine-max-size`.
fn may_evict(config: &Config) -> bool {
    config.max_memory_policy != MaxMemoryPolicy::NoEviction && !config.import_mode
}

impl StorageEngine {
    /// Whether the next checkpoint is overdue, so that writes wait for its cut.
    #[inline]
    pub fn is_behind(&self, config: &Config) -> bool {
        let cache = if self.is_starved.load(Relaxed) { Cache::Starved } else { Cache::Roomy };
        let backlog = if self.is_failing() { self.unstored_backlog() } else { self.tier.backlog() };
        reaches(backlog, config, cache, 2)
    }

    /// The backlog together with that of a running checkpoint. A retry may fail too, so its cut makes no room for writes.
    #[cold]
    fn unstored_backlog(&self) -> Backlog {
        let taken = self.taken_backlog.lock();
        let later = self.tier.backlog();
        Backlog {
            keys: taken.keys + later.keys,
            pinned_bytes: taken.pinned_bytes + later.pinned_bytes,
            largest_bytes: taken.largest_bytes.max(later.largest_bytes),
            written_bytes: taken.written_bytes + later.written_bytes,
        }
    }

    /// Gives the backlog to the checkpoint that makes its cut.
    pub(super) fn take_backlog(&self) -> Backlog {
        self.state.lock().has_outdated_quota = false;
        let mut taken = self.taken_backlog.lock();
        *taken = self.tier.take_backlog();
        *taken
    }

    /// The checkpoint has ended. Its backlog returns unless it is stored.
    pub(super) fn settle_backlog(&self, is_stored: bool) {
        let mut taken = self.taken_backlog.lock();
        if !is_stored {
            self.tier.add_backlog(*taken);
        }
        *taken = Backlog::default();
    }

    /// Whether writes wait for a checkpoint or for eviction.
    #[inline]
    pub fn delays_writes(&self, config: &Config) -> bool {
        let awaits_eviction =
            self.is_far_too_large.load(Relaxed) && self.is_evicting.load(Relaxed) && !self.is_full.load(Relaxed);
        awaits_eviction || self.is_behind(config)
    }

    /// Whether writes wait for the end of a checkpoint, or are refused until then.
    pub(in crate::persistence) fn is_awaited(&self, config: &Config) -> bool {
        self.hinders_writes(config) || self.is_starved.load(Relaxed)
    }

    /// Whether the data exceeds `engine-max-size`.
    pub fn is_too_large(&self, config: &Config) -> bool {
        self.excess_bytes(config) > 0
    }

    fn excess_bytes(&self, config: &Config) -> u64 {
        if config.engine_max_bytes == 0 { 0 } else { self.data_bytes().saturating_sub(config.engine_max_bytes) }
    }

    /// Follows the size that a checkpoint has measured. Returns true if the timer should try to evict keys.
    pub fn review_size(&self, config: &Config) -> bool {
        let excess_bytes = self.excess_bytes(config);
        self.is_far_too_large.store(excess_bytes > config.engine_max_bytes / 4, Relaxed);
        let wants_eviction = excess_bytes > 0 && may_evict(config);
        if !wants_eviction {
            self.is_full.store(excess_bytes > 0, Relaxed);
        }
        wants_eviction
    }

    /// Writes that are far over the limit wait from now on, until [`StorageEngine::end_eviction`].
    pub fn begin_eviction(&self) {
        self.is_evicting.store(true, Relaxed);
    }

    /// After a round that was `in_vain`, writes that add data are refused.
    pub fn end_eviction(&self, config: &Config, in_vain: bool) {
        self.is_full.store(in_vain && self.is_too_large(config), Relaxed);
        self.is_evicting.store(false, Relaxed);
    }

    /// Eviction has helped, or may help soon, so no write is refused.
    pub fn trust_eviction(&self) {
        self.is_full.store(false, Relaxed);
    }

    /// Whether the data was too large when that was last judged, and eviction did not help.
    pub fn is_full(&self) -> bool {
        self.is_full.load(Relaxed)
    }

    /// Whether writes that add data are refused. A flush or a higher limit ends that at once.
    pub fn refuses_growth(&self, config: &Config) -> bool {
        self.is_full.load(Relaxed) && self.is_too_large(config)
    }

    /// Whether a write may have to wait or be refused.
    #[inline]
    pub fn hinders_writes(&self, config: &Config) -> bool {
        self.is_full.load(Relaxed) || self.is_disk_short() || self.delays_writes(config)
    }

    /// Why writes are refused, if checkpoints fail and no more changes can be kept in memory.
    pub fn refusal(&self, config: &Config) -> Option<String> {
        (self.is_failing() && self.is_behind(config)).then(|| self.state.lock().failure.clone())
    }

    /// Whether the last checkpoint has failed.
    pub fn is_failing(&self) -> bool {
        self.is_failing.load(Relaxed)
    }

    /// Waits until writes may go on, or are refused.
    pub async fn catch_up(&self, store: &Store) {
        self.figures.delayed_writes.fetch_add(1, Relaxed);
        self.checkpointer.send_once(CheckpointMessage::BeginDue);
        // A checkpoint that waits for its commit stops doing so once writes need it.
        store.news.announce(Topic::Log);
        let may_go_on = || !self.delays_writes(&store.configuration.current().config);
        store.news.until(Topic::Engine, || may_go_on() || self.is_failing() || store.shutdown.is_asked()).await;
    }

    pub(super) fn is_checkpoint_due(&self, handles: &SnapshotHandles) -> bool {
        let (live, now_ms, backlog) = (handles.folder.configuration.current(), time::wall_ms(), self.tier.backlog());
        let is_wanted = self.state.lock().is_wanted;
        let has_outdated_quota = self.state.lock().has_outdated_quota;
        let lacks_root = self.root().is_none();
        let grace = self.flush_grace(&handles.folder);
        let is_memory_short = handles.memory.used() as u64 > live.config.max_memory_bytes / 4 * 3;
        let cache = if is_memory_short { Cache::Short } else { Cache::Roomy };
        let is_needed =
            backlog.keys > 0 && (self.is_starved.load(Relaxed) || self.is_full.load(Relaxed) || self.is_disk_short());
        let state = handles.folder.snapshots.status();
        let pause_ms =
            state.rewrites.failures.checked_sub(1).map_or(0, |doublings| 100 << doublings.min(RETRY_DOUBLINGS_MAX));
        let is_time = match grace {
            FlushGrace::NoFlush => {
                has_outdated_quota || state.is_save_point_met(&live.config, handles.changes(), now_ms)
            }
            FlushGrace::Lasts => false,
            FlushGrace::Over => true,
        };
        let is_asked = is_wanted || state.rewrite_scheduled || handles.folder.log.status().stage.lacks_base();
        let is_useful = lacks_root
            || is_needed
            || is_time
            || handles.folder.files.aof_size.load(Relaxed) > INCREMENT_BYTES_MAX
            || self.is_behind(&live.config)
            || reaches(backlog, &live.config, cache, 1);
        state.checkpoint.is_none()
            && now_ms.abs_diff(state.rewrites.tried_ms) >= pause_ms
            && (is_asked || (is_useful && !handles.folder.log.status().may_be_cut))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_protocol::config::ConfigValues;

    #[test]
    fn one_large_value_makes_a_checkpoint_due_only_once_nothing_else_can_be_dropped() {
        let config = Config { max_memory_bytes: 32 << 20, ..ConfigValues::default().config() };
        let one = Backlog { keys: 1, pinned_bytes: 10 << 20, largest_bytes: 10 << 20, written_bytes: 50 };
        assert!(!reaches(one, &config, Cache::Short, 1));
        assert!(reaches(one, &config, Cache::Starved, 1));
        assert!(reaches(Backlog { keys: 2, pinned_bytes: 15 << 20, ..one }, &config, Cache::Short, 1));
    }
}
