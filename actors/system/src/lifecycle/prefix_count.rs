//! The timer's part in the `maxmemory` of users: it hands new prefixes to the shards, and counts the keys that are already there.

use simurgh_kernel::lock::{Lock, LockGuard};
use simurgh_node::Node;
use simurgh_node::execution::chore::Chore;
use simurgh_protocol::ShardSet;
use simurgh_protocol::knobs::Knob;
use simurgh_store::configuration::Live;
use simurgh_store::shards::ShardHold;
use simurgh_store::shards::chores::ChoreKind;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed};

/// Keys that one hold of a shard counts: a fraction of a millisecond.
const STEP_KEYS: usize = 4096;
/// Steps for each shard in one round of the timer.
const STEPS: usize = 32;

#[derive(Debug, Default)]
pub(super) struct PrefixCount {
    /// A shard may have prefixes. Without any, the shards are left alone.
    is_active: bool,
    progress: Arc<Lock<Progress>>,
}

/// The shards whose last step has found all their keys counted, and the settings that this holds for.
#[derive(Debug, Default)]
struct Progress {
    live: Option<Arc<Live>>,
    counted: ShardSet,
}

/// Locks the progress, which begins anew if `live` has other prefixes.
fn progress_under<'a>(progress: &'a Lock<Progress>, live: &Arc<Live>) -> LockGuard<'a, Progress> {
    let mut progress = progress.lock();
    if !progress.live.as_ref().is_some_and(|known| Arc::ptr_eq(&known.prefixes, &live.prefixes)) {
        *progress = Progress { live: Some(live.clone()), counted: ShardSet::EMPTY };
    }
    progress
}

impl PrefixCount {
    pub async fn advance(&mut self, node: &Arc<Node>) {
        if node.configuration.current().prefixes.is_empty() && !self.is_active {
            return;
        }
        let progress = self.progress.clone();
        let step = move |node: &Node, held: &mut ShardHold<'_>, index: usize| {
            let live = node.configuration.current();
            let is_done = held.get(index).count_prefixes(&live.prefixes, Knob::PrefixCountStep.or(STEP_KEYS));
            let counted = &mut progress_under(&progress, &live).counted;
            if is_done && !node.store.loading.is_loading.load(Acquire) {
                counted.insert(index);
            } else {
                counted.remove(index);
            }
            !is_done
        };
        Chore { kind: ChoreKind::PrefixCount, steps: STEPS, step }.sweep(node).await;
        let live = node.configuration.current();
        let is_counted = progress_under(&self.progress, &live).counted == node.store.shards.all();
        live.are_prefixes_counted.store(is_counted, Relaxed);
        self.is_active = !live.prefixes.is_empty() || !is_counted;
    }
}
