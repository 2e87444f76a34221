//! The indexer: the supervised task that applies the queue of changes, and keeps the indexes tidy. It has a thread of its own.

use crate::{build, hints, housekeeping};
use simurgh_kernel::actor::{Actor, ActorProcessingErr, ActorRef};
use simurgh_kernel::core::{self, abort_on_panic};
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_protocol::rarely;
use simurgh_store::indexes::Indexes;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

/// About how long a step takes.
const STEP: Duration = Duration::from_micros(500);
/// While changes keep coming, the indexer looks for them at this interval instead of being woken for each.
const LOOK: Duration = Duration::from_millis(1);

/// The actor. Its argument is the node, whose data must be loaded.
pub struct Indexer;

/// Its one message, which it sends itself.
pub struct IndexerTick;

impl Actor for Indexer {
    type Msg = IndexerTick;
    type State = Arc<Node>;
    type Arguments = Arc<Node>;

    async fn pre_start(&self, myself: ActorRef<IndexerTick>, node: Arc<Node>) -> Result<Arc<Node>, ActorProcessingErr> {
        core::spawn(abort_on_panic(begin_builds(node.clone())));
        core::spawn(abort_on_panic(hints::run(node.clone())));
        core::spawn(abort_on_panic(housekeeping::run(node.clone())));
        if node.store.layout.hasher.is_for_cluster() {
            core::spawn(abort_on_panic(crate::cluster::catalog::follow_map(node.clone())));
        }
        myself.cast(IndexerTick)?;
        Ok(node)
    }

    async fn handle(
        &self,
        myself: ActorRef<IndexerTick>,
        _: IndexerTick,
        node: &mut Arc<Node>,
    ) -> Result<(), ActorProcessingErr> {
        let (indexes, memory) = (&node.store.indexes, &node.store.memory);
        rarely!(IndexerLagged if indexes.has_work(), time::sleep(50 * LOOK).await);
        let follow_limit =
            || indexes.backlog.set_memory_max(node.configuration.current().config.max_memory_bytes as usize);
        follow_limit();
        while indexes.step(memory) {
            follow_limit();
            core::rest_after(STEP).await;
            while indexes.is_wanted() {
                time::sleep(LOOK).await;
            }
        }
        await_work(indexes).await;
        Ok(myself.cast(IndexerTick)?)
    }
}

async fn await_work(indexes: &Indexes) {
    if time::timeout(LOOK, indexes.work.notified()).await.is_ok() {
        return;
    }
    indexes.is_idle.store(true, SeqCst);
    if !indexes.has_work() {
        indexes.work.notified().await;
    }
    indexes.is_idle.store(false, SeqCst);
}

/// Indexes that appear together share one walk over the keys.
async fn begin_builds(node: Arc<Node>) {
    let indexes = &node.store.indexes;
    loop {
        let changed = indexes.roster_changed.notified();
        let roster = indexes.roster();
        let unbuilt: Arc<[_]> = roster.members.iter().filter(|member| member.life.claim_walk()).cloned().collect();
        if !unbuilt.is_empty() {
            core::spawn(abort_on_panic(build::run(node.clone(), unbuilt)));
        }
        drop(roster);
        changed.await;
    }
}
