//! The access field of an entry: when it was last used (LRU) or how often (LFU), as Redis keeps both in 24 bits.
//!
//! ```text
//! LRU: [ seconds of Unix time, low 24 bits ]
//! LFU: [ minutes of Unix time, low 16 bits, of the last decay ][ logarithmic counter, 8 bits ]
//! density: [ minutes of the turnover clock, low 16 bits, of the last use ][ uses since it was stored, 8 bits ]
//! ```
//!
//! Under the policies `*-lrm` it has LRU's form, but only a change renews it (`storage/commands/src/execute.rs`).
//!
//! The counter grows with probability `1 / ((counter - 5) * lfu-log-factor + 1)` and loses one for every `lfu-decay-time`
//! minutes (<https://redis.io/docs/latest/develop/reference/eviction/>).

use crate::primitives::random::Random;
use crate::turnover::Turnover;

/// Bits of the access field.
const MASK: u32 = (1 << 24) - 1;
/// The counter that a fresh key starts with, so that it is not evicted at once.
const LFU_INITIAL: u32 = 5;

/// More uses do not count, so that a key that once was hot leaves in the end.
const USES_MAX: u32 = 31;
/// A key that was just used counts as idle for this long, so that uses and size tell such keys apart.
const IDLE_MINUTES_MIN: u64 = 8;
/// A key that was never used is worth this many times less than its one store would make it.
const NEWCOMER_PENALTY: u64 = 3;
/// With this [mercy](Turnover::mercy), a key that was never used is worth as much as one that was used once.
pub const MERCY_MAX: u64 = 4096;
/// A stamp up to this far ahead was made by another thread after the clock was read.
const AHEAD_MINUTES_MAX: u32 = 1024;

/// Which of these the field holds, by `maxmemory-policy`, with LFU's parameters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessPolicy {
    /// Least recently used.
    Lru,
    /// Least frequently used.
    Lfu {
        /// `lfu-log-factor`.
        log_factor: u32,
        /// `lfu-decay-time`, in minutes; 0 never decays.
        decay_minutes: u32,
    },
    /// Uses and the time of the last one.
    Density,
}

impl AccessPolicy {
    /// The time that the other functions take as `now_ms`.
    #[must_use]
    #[inline]
    pub fn clock_ms(self, wall_ms: i64, turnover: &Turnover) -> i64 {
        if self == Self::Density { wall_ms + turnover.lead_ms() } else { wall_ms }
    }

    /// The field of a key written now.
    #[must_use]
    pub fn fresh(self, now_ms: i64) -> u32 {
        match self {
            Self::Lru => lru_clock(now_ms),
            Self::Lfu { .. } => minutes(now_ms) << 8 | LFU_INITIAL,
            Self::Density => minutes(now_ms) << 8,
        }
    }

    /// [`AccessPolicy::used`] by the wall clock. Every lookup has a copy of this, so only LRU's case is inlined.
    #[must_use]
    #[inline(always)]
    pub fn used_at(&self, access: u32, wall_ms: i64, turnover: &Turnover, random: &mut Random) -> u32 {
        if *self == Self::Lru { lru_clock(wall_ms) } else { self.counted(access, wall_ms, turnover, random) }
    }

    #[inline(never)]
    fn counted(&self, access: u32, wall_ms: i64, turnover: &Turnover, random: &mut Random) -> u32 {
        self.used(access, self.clock_ms(wall_ms, turnover), || random.unit())
    }

    /// The field of a key used now; `random` decides whether LFU's counter grows.
    #[must_use]
    pub fn used(self, access: u32, now_ms: i64, random: impl FnOnce() -> f64) -> u32 {
        match self {
            Self::Lru => lru_clock(now_ms),
            Self::Lfu { log_factor, .. } => {
                let counter = self.frequency(access, now_ms);
                let base = counter.saturating_sub(LFU_INITIAL);
                let grows = counter < 255 && random() < 1.0 / (f64::from(base) * f64::from(log_factor) + 1.0);
                minutes(now_ms) << 8 | (counter + u32::from(grows))
            }
            Self::Density => minutes(now_ms) << 8 | (uses_of(access) + 1).min(USES_MAX),
        }
    }

    /// The field of a key that is restored now with this counter.
    #[must_use]
    pub fn restored(self, frequency: u8, now_ms: i64) -> u32 {
        lfu_of_frequency(if self == Self::Density { frequency.min(USES_MAX as u8) } else { frequency }, now_ms)
    }

    /// The counter of uses, after LFU's decay due by now.
    #[must_use]
    pub fn frequency(self, access: u32, now_ms: i64) -> u32 {
        let counter = access & 0xff;
        match self {
            Self::Density => uses_of(access),
            Self::Lru | Self::Lfu { decay_minutes: 0, .. } => counter,
            Self::Lfu { decay_minutes, .. } => {
                let elapsed = minutes(now_ms).wrapping_sub(access >> 8) & 0xffff;
                counter.saturating_sub(elapsed / decay_minutes)
            }
        }
    }
}

/// A larger counter is left from another policy, and says nothing.
fn uses_of(access: u32) -> u32 {
    Some(access & 0xff).filter(|uses| *uses <= USES_MAX).unwrap_or(1)
}

/// What a key of so many `bytes` costs for each hit that it promises, by its density field: the higher, the sooner it is evicted.
///
/// A key promises more hits the more it has had, and the more recent the last one is.
#[must_use]
pub fn cost_per_hit(access: u32, bytes: u64, now_ms: i64, mercy: u64) -> u64 {
    let elapsed = minutes(now_ms).wrapping_sub(access >> 8) & 0xffff;
    let idle = if elapsed > 0xffff - AHEAD_MINUTES_MAX { 0 } else { u64::from(elapsed) };
    let cost = bytes.saturating_mul((idle + IDLE_MINUTES_MIN) * u64::from(USES_MAX + 1));
    match uses_of(access) {
        0 => cost.saturating_mul(NEWCOMER_PENALTY * (MERCY_MAX - mercy) + mercy / 2) / MERCY_MAX,
        uses => cost / u64::from(uses + 1),
    }
}

/// Seconds that a key has not been used for, by its LRU field.
#[must_use]
pub fn idle_seconds(access: u32, now_ms: i64) -> u32 {
    lru_clock(now_ms).wrapping_sub(access) & MASK
}

/// The LRU field of a key last used `idle` seconds ago.
#[must_use]
pub fn lru_of_idle(idle: u32, now_ms: i64) -> u32 {
    lru_clock(now_ms).wrapping_sub(idle) & MASK
}

/// The LFU or density field with this counter, made now.
#[must_use]
pub fn lfu_of_frequency(frequency: u8, now_ms: i64) -> u32 {
    minutes(now_ms) << 8 | u32::from(frequency)
}

fn lru_clock(now_ms: i64) -> u32 {
    (now_ms as u64 / 1000) as u32 & MASK
}

fn minutes(now_ms: i64) -> u32 {
    (now_ms / 60_000) as u32 & 0xffff
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lfu_counts_logarithmically_and_decays() {
        let policy = AccessPolicy::Lfu { log_factor: 10, decay_minutes: 1 };
        let mut access = policy.fresh(0);
        access = policy.used(access, 0, || 0.99);
        assert_eq!(policy.frequency(access, 0), 6);
        access = policy.used(access, 0, || 0.5);
        assert_eq!(policy.frequency(access, 0), 6);
        assert_eq!(policy.frequency(access, 4 * 60_000), 2);
        assert_eq!(policy.frequency(access, 65_536 * 60_000), 6);
    }

    #[test]
    fn a_use_that_is_stamped_after_the_clock_was_read_is_not_the_oldest() {
        let used_at = |minute: i64| AccessPolicy::Density.used(0, minute * 60_000, || 0.0);
        let cost = |access| cost_per_hit(access, 100, 65_535 * 60_000, 0);
        assert_eq!(cost(used_at(65_537)), cost(used_at(65_535)));
        assert!(cost(used_at(65_534)) > cost(used_at(65_535)));
    }

    #[test]
    fn density_takes_no_idle_time_for_uses_and_bounds_a_restored_counter() {
        let policy = AccessPolicy::Density;
        assert_eq!(policy.frequency(AccessPolicy::Lru.fresh(200_000), 0), 1);
        assert_eq!(policy.frequency(policy.restored(200, 0), 0), USES_MAX);
    }

    #[test]
    fn idle_time_wraps() {
        assert_eq!(idle_seconds(lru_of_idle(100, 5_000), 5_000), 100);
    }
}
