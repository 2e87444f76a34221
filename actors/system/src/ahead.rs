//! What is done for a batch as a whole before its requests are executed one by one: its shards are held, and the memory that it will
//! touch is asked for, so that the loads overlap.
//!
//! With several shards nearly every request of a pipeline needs another one than the request before it, and to take a shard and let it go
//! costs as much as to find a key. So a batch takes all of its shards at once, as long as nobody else wants any: cores that get in each
//! other's way hold what one request needs.

use crate::client::Client;
use crate::log::Promise;
use crate::node::Node;
use crate::request::{Incoming, all};
use simurgh_kernel::core::AbortOnUnwind;
use simurgh_kernel::mailbox::Held;
use simurgh_kernel::time;
use simurgh_storage::Shard;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};

/// Fewer requests are no batch worth the trouble.
const REQUESTS_LEAST: usize = 4;
/// Who has met others keeps to single requests for so long, in nanoseconds: to meet them again costs some microseconds.
const COMPANY_NS: u64 = 10_000_000;

/// When somebody has last found a shard busy.
#[derive(Debug, Default)]
pub(crate) struct Company {
    /// How many such collisions there had been.
    seen: AtomicU32,
    /// The cycle counter when the last of them was noticed.
    noticed: AtomicU64,
}

impl Company {
    /// Whether there is any at this reading of the cycle counter, after so many collisions.
    fn is_there(&self, collisions: u32, ticks: u64) -> bool {
        if self.seen.load(Relaxed) != collisions {
            self.seen.store(collisions, Relaxed);
            self.noticed.store(ticks, Relaxed);
        }
        let noticed = self.noticed.load(Relaxed);
        noticed != 0 && time::ticks_to_ns(noticed, ticks) < COMPANY_NS
    }
}

impl Client {
    /// The first pass over a batch when there are several shards. All that it needs are held at once, unless one is busy: for the whole
    /// batch where nobody else wants them, else for as long as it takes to ask for the memory. Whether requests were executed.
    pub(crate) fn run_ahead(&mut self, node: &Node) -> bool {
        let is_whole = self.incoming.waiting().len() >= REQUESTS_LEAST && self.walking.is_none();
        if node.shards.count() == 1 || !is_whole || !self.may_continue() {
            return false;
        }
        let wanted = self.incoming.waiting().iter().fold(0, |set, next| set | next.shards) & all(&node.layout);
        if wanted == 0 {
            return false;
        }
        let collisions = node.shards.collisions();
        // Scripts have to come through their gate, and are left for later.
        let Some(mut held) = node.shards.try_hold(wanted) else { return false };
        // Where replies may wait long for the disk, a read would wait for the changes of every shard that is held with its own.
        if self.promise().is_some_and(|promise| promise != Promise::Attempted)
            || node.company.is_there(collisions, self.ticks)
        {
            self.prefetch(&self.incoming, &mut held);
            return false;
        }
        let _guard = AbortOnUnwind::new();
        self.alone_since = Some(collisions);
        self.run_held(&mut held);
        self.alone_since = None;
        true
    }

    /// Whether it holds more than its next request needs, and somebody else wants some of it.
    #[inline]
    pub(crate) fn is_in_the_way(&self) -> bool {
        self.alone_since.is_some_and(|collisions| collisions != self.node.shards.collisions())
    }

    /// Asks for the memory that a batch will touch: buckets, then entries, each for all of its keys before the next, so that the loads
    /// overlap.
    pub(crate) fn prefetch(&self, incoming: &Incoming, held: &mut Held<'_, Shard, Self>) {
        let (set, layout) = (held.set(), &self.node.layout);
        let keys = || {
            let placed = incoming.ahead().iter().map(|hash| (layout.shard_of_hash(*hash), *hash));
            placed.filter(|(shard, _)| set & (1 << shard) != 0)
        };
        for (shard, hash) in keys() {
            held.get(shard).database(self.database).prefetch_bucket(hash);
        }
        for (shard, hash) in keys() {
            held.get(shard).database(self.database).prefetch_entry(hash);
        }
    }
}

#[cfg(all(test, not(madsim)))]
mod tests {
    use super::*;

    #[test]
    fn company_is_there_for_a_while_after_somebody_was_met() {
        time::prepare();
        let (company, begin) = (Company::default(), time::ticks());
        assert!(!company.is_there(0, begin));
        assert!(company.is_there(1, begin), "somebody has just been met");
        assert!(company.is_there(1, begin + 1), "and may still be there");
        let mut later = begin;
        while time::ticks_to_ns(begin, later) < COMPANY_NS {
            later += 1_000_000;
        }
        assert!(!company.is_there(1, later), "nobody was met for long");
        assert!(company.is_there(2, later));
    }
}
