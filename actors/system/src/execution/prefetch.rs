//! What is done for a batch as a whole before its requests are executed one by one: its shards are held, and the memory that it will
//! touch is asked for, so that the loads overlap.
//!
//! With several shards nearly every request of a pipeline needs another one than the request before it, and to take a shard and let it go
//! costs as much as to find a key. So a batch takes all of its shards at once, as long as nobody else wants any: cores that get in each
//! other's way hold what one request needs.

use crate::client::Client;
use crate::client::incoming::Incoming;
use crate::node::Node;
use crate::shards::ShardHold;
use crate::stream::log::Promise;
use simurgh_kernel::core::AbortOnUnwind;
use simurgh_protocol::ShardSet;

/// Fewer requests are no batch worth the trouble.
const REQUESTS_LEAST: usize = 4;

impl Client {
    /// The first pass over a batch when there are several shards. All that it needs are held at once, unless one is busy: for the whole
    /// batch where nobody else wants them, else for as long as it takes to ask for the memory. Whether requests were executed.
    pub(crate) fn run_ahead(&mut self, node: &Node) -> bool {
        let is_whole = self.incoming.waiting().len() >= REQUESTS_LEAST && self.pending.walking.is_none();
        if node.store.shards.count() == 1 || !is_whole || !self.may_continue() {
            return false;
        }
        let wanted = self.incoming.waiting().iter().fold(ShardSet::EMPTY, |set, next| set | next.placement.shards())
            - ShardSet::GATE;
        if wanted.is_empty() {
            return false;
        }
        let collisions = node.store.shards.collisions();
        // Scripts have to come through their gate, and are left for later.
        let Some(mut held) = node.store.shards.try_hold(wanted) else { return false };
        // Where replies may wait long for the disk, a read would wait for the changes of every shard that is held with its own.
        if self.promise().is_some_and(|promise| promise != Promise::Attempted)
            || node.contention.is_recent(collisions, self.batch.ticks)
        {
            self.prefetch(&self.incoming, &mut held);
            return false;
        }
        let _guard = AbortOnUnwind::new();
        self.batch.alone_since = Some(collisions);
        self.run_held(&mut held);
        self.batch.alone_since = None;
        true
    }

    /// Whether it holds more than its next request needs, and somebody else wants some of it.
    #[inline]
    pub(crate) fn is_in_the_way(&self) -> bool {
        self.batch.alone_since.is_some_and(|collisions| collisions != self.node.store.shards.collisions())
    }

    /// Asks for the memory that a batch will touch: buckets, then entries, each for all of its keys before the next, so that the loads
    /// overlap.
    pub(crate) fn prefetch(&self, incoming: &Incoming, held: &mut ShardHold<'_>) {
        let (set, layout) = (held.set(), &self.node.store.layout);
        let keys = || {
            let placed = incoming.ahead().iter().map(|hash| (layout.shard_of_hash(*hash), *hash));
            placed.filter(|(shard, _)| set.has(*shard))
        };
        for (shard, hash) in keys() {
            held.get(shard).database(self.session.database).prefetch_bucket(hash);
        }
        for (shard, hash) in keys() {
            held.get(shard).database(self.session.database).prefetch_entry(hash);
        }
    }
}
