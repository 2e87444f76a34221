//! Work for a batch as a whole: its shards are held together, and the memory that it will touch is prefetched.
//!
//! With several shards nearly every request of a pipeline needs another shard than the one before it, and taking a shard costs
//! as much as finding a key. So a batch takes all of its shards at once, unless cores compete for them.

use crate::client::Client;
use crate::client::incoming::Incoming;
use crate::node::Node;
use crate::shards::ShardHold;
use crate::shards::placement::Placement;
use crate::stream::log::Promise;
use simurgh_kernel::core::AbortOnUnwind;
use simurgh_protocol::ShardSet;
use simurgh_storage::BucketHint;

/// Smaller batches take their shards request by request.
const REQUESTS_LEAST: usize = 4;
/// Keys whose loads overlap; more than a processor has under way at once.
const PREFETCHED_TOGETHER: usize = u64::BITS as usize;

impl Client {
    /// Runs as much of the batch as possible in one hold of idle shards. Never waits, and leaves scripts for later.
    #[inline]
    pub(super) fn run_ahead(&mut self, node: &Node) {
        let (waiting, shards) = (self.incoming.waiting(), &node.store.shards);
        if !self.may_continue() || node.scripting.running.is_busy() {
            return;
        }
        if waiting.len() >= REQUESTS_LEAST && shards.count() > 1 {
            self.run_with_all_its_shards(node);
        } else if let Some(Placement::Key(key)) = waiting.first().map(|next| &next.placement)
            && self.session.transaction.is_none()
            && let Some(held) = &mut shards.try_hold_one(key.shard())
        {
            let _guard = AbortOnUnwind::new();
            self.run_held(held);
        }
    }

    fn run_with_all_its_shards(&mut self, node: &Node) {
        let mut wanted = ShardSet::EMPTY;
        for next in self.incoming.waiting() {
            match &next.placement {
                Placement::Key(key) => wanted.insert(key.shard()),
                Placement::Shards(set) => wanted |= *set - ShardSet::GATE,
            }
        }
        let collisions = node.store.shards.collisions();
        let Some(held) = &mut node.store.shards.try_hold(wanted).filter(|_| !wanted.is_empty()) else { return };
        // Where replies wait long for the disk, a read must not wait for the changes of every shard that the batch holds.
        if self.promise().is_some_and(|promise| promise != Promise::Attempted)
            || node.contention.is_recent(collisions, self.batch.ticks)
        {
            return self.prefetch(&self.incoming, held);
        }
        let _guard = AbortOnUnwind::new();
        self.batch.alone_since = Some(collisions);
        self.run_held(held);
        self.batch.alone_since = None;
    }

    /// Whether the client holds the shards of its whole batch, and another job has found a shard busy since.
    #[inline]
    pub(super) fn is_in_the_way(&self) -> bool {
        self.batch.alone_since.is_some_and(|collisions| collisions != self.node.store.shards.collisions())
    }

    /// Prefetches the buckets of the batch's keys and then their entries, so that the loads overlap.
    #[inline(never)]
    pub(super) fn prefetch(&self, incoming: &Incoming, held: &mut ShardHold<'_>) {
        let (shard, layout, database) = (held.states(), &self.node.store.layout, self.session.database);
        for hashes in incoming.ahead().chunks(PREFETCHED_TOGETHER) {
            let mut hints = [BucketHint::default(); PREFETCHED_TOGETHER];
            for (hint, &hash) in hints.iter_mut().zip(hashes) {
                if let Some(shard) = shard(layout.shard_of_hash(hash)) {
                    *hint = shard.database(database).prefetch_bucket(hash);
                }
            }
            // In a full table, up to a quarter of the keys lie in a chained bucket and need a further round.
            let mut chained = 0u64;
            for (index, (hint, &hash)) in hints.iter_mut().zip(hashes).enumerate() {
                if let Some(next) = hint.prefetch_entry(hash) {
                    (*hint, chained) = (next, chained | 1 << index);
                }
            }
            while chained != 0 {
                let index = chained.trailing_zeros() as usize;
                chained &= chained - 1;
                hints[index].prefetch_entry(hashes[index]);
            }
        }
    }
}
