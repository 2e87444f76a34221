//! The `maxmemory` of users: hands new prefixes to the shards, and counts the keys that are already there.

use super::{Effort, ShardMailbox, ShardMessage};
use crate::configuration::ActiveSettings;
use simurgh_kernel::lock::{Lock, LockGuard};
use simurgh_protocol::ShardSet;
use simurgh_protocol::acl::PrefixCounters;
use simurgh_protocol::knobs::Knob;
use simurgh_storage::Shard;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// Keys that one hold of a shard counts: a fraction of a millisecond.
const STEP_KEYS: usize = 4096;
/// Steps for each shard in one round of the timer.
const STEPS: usize = 32;

#[derive(Debug, Default)]
pub struct PrefixCount {
    /// A shard may have prefixes. Without any, the shards are left alone.
    is_active: AtomicBool,
    counted: Lock<Counted>,
}

/// The shards whose last step has found all their keys counted, and the prefixes that this holds for.
#[derive(Debug, Default)]
struct Counted {
    prefixes: Option<PrefixCounters>,
    shards: ShardSet,
}

impl PrefixCount {
    /// One round of the timer. The shards must have their data.
    pub async fn advance(self: &Arc<Self>, shards: &Arc<ShardMailbox>) {
        let configuration = &shards.context.configuration;
        if configuration.current().prefixes.is_empty() && !self.is_active.load(Relaxed) {
            return;
        }
        for index in 0..shards.context.layout.shards {
            shards.tell(index, ShardMessage::CountPrefixes(self.clone()), Effort::steps(STEPS)).await;
        }
        let live = configuration.current();
        let is_counted = self.counted_under(&live).shards == shards.all();
        live.are_prefixes_counted.store(is_counted, Relaxed);
        self.is_active.store(!live.prefixes.is_empty() || !is_counted, Relaxed);
    }

    /// Returns whether the shard has more keys to count.
    pub(super) fn step(&self, live: &Arc<ActiveSettings>, shard: &mut Shard) -> bool {
        let is_done = shard.count_prefixes(&live.prefixes, Knob::PrefixCountStep.or(STEP_KEYS));
        let counted = &mut self.counted_under(live).shards;
        if is_done {
            counted.insert(shard.index())
        } else {
            counted.remove(shard.index())
        }
        !is_done
    }

    /// The count begins anew if `live` has other prefixes.
    fn counted_under(&self, live: &Arc<ActiveSettings>) -> LockGuard<'_, Counted> {
        let mut counted = self.counted.lock();
        if !counted.prefixes.as_ref().is_some_and(|known| Arc::ptr_eq(known, &live.prefixes)) {
            *counted = Counted { prefixes: Some(live.prefixes.clone()), shards: ShardSet::EMPTY };
        }
        counted
    }
}
