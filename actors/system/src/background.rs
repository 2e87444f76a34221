//! Changes that no client makes: expiry by the timer, and eviction.

use crate::configuration::Live;
use crate::embargo::Embargo;
use crate::log::{Mode, Promise};
use crate::node::Node;
use crate::pubsub::Publisher;
use simurgh_storage::{Effects, Shard};

impl Node {
    /// Changes a held shard, and passes the effects on: to the append-only file, client-side caches, subscribers of
    /// keyspace events, waiting commands and the count of memory.
    pub(crate) fn change_in_background<R>(
        &self,
        live: &Live,
        shard: &mut Shard,
        change: impl FnOnce(&mut Shard, &mut Effects) -> R,
    ) -> R {
        let mut effects = Effects::new(self.log.mode() != Mode::Off);
        effects.watching = self.tracking.is_active();
        let result = change(shard, &mut effects);
        if effects.has_records() {
            shard.log_position = self.log.append(0, &effects, simurgh_kernel::time::wall_ms());
        }
        if effects.has_news() {
            self.tell_touched(&live.config, &mut effects);
            let embargo = Embargo::new(Promise::of(self.log.mode(), None));
            embargo.settle(shard.log_position);
            self.tell_events(live, &mut effects, &Publisher { client: 0, embargo: Some(embargo) });
        }
        for ready in &effects.ready {
            self.retry_first_waiter(shard, ready.database, &ready.key);
        }
        self.memory.publish(shard);
        result
    }
}
