//! Decides whether a pipeline that keeps waiting may ask for all its shards at once.
//!
//! That helps among requests that need many shards anyway. But such a hold makes other pipelines wait too, which would then do
//! the same, and the cores would take turns for ever. So these holds may use only a multiple of the time of the wide requests.

use simurgh_protocol::ShardSet;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

/// Requests with this many shards often meet each other.
const MANY_SHARDS: usize = 4;
const CREDIT_FACTOR: i64 = 3;
/// The bounds make the credit follow a change of the load within milliseconds.
const CREDIT_NS_MAX: i64 = 5_000_000;
const DEBT_NS_MAX: i64 = 200_000;

/// The time that is left for the holds of whole batches. Two cores may lose an update, which only shifts the estimate.
#[derive(Debug, Default)]
#[repr(align(64))]
pub struct WideCredit {
    credit_ns: AtomicI64,
}

impl WideCredit {
    pub fn allows_whole_batch(&self) -> bool {
        self.credit_ns.load(Relaxed) >= 0
    }

    /// Counts a hold that followed a wait: the shards that its first request `needed`, those that it `held`, and its time.
    pub fn note_hold(&self, needed: ShardSet, held: ShardSet, nanos: u64) {
        let nanos = nanos.min(CREDIT_NS_MAX as u64) as i64;
        let change = if needed.has(ShardSet::SCRIPT_LOCK_INDEX) || needed.count() >= MANY_SHARDS {
            nanos * CREDIT_FACTOR
        } else if held != needed {
            -nanos
        } else {
            return;
        };
        let credit_ns = self.credit_ns.load(Relaxed) + change;
        self.credit_ns.store(credit_ns.clamp(-DEBT_NS_MAX, CREDIT_NS_MAX), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holds_of_whole_batches_last_only_as_long_as_wide_requests_come() {
        let wide_credit = WideCredit::default();
        let one = ShardSet::one(0);
        let all = ShardSet::below(64);
        wide_credit.note_hold(one, all, 1000);
        wide_credit.note_hold(one, one, 1_000_000);
        assert!(!wide_credit.allows_whole_batch());
        wide_credit.note_hold(all, all, 1000);
        assert!(wide_credit.allows_whole_batch());
    }
}
