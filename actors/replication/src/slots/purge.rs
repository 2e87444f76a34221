//! Deletes leftovers: the keys of slots that have left the group, or whose migration to it has failed.
//!
//! The map lists such slots until their deletion is committed, so a new primary goes on where the last one stopped.

use crate::CORE;
use simurgh_cluster::SlotSet;
use simurgh_cluster::group::{MapChange, Order};
use simurgh_kernel::sim_hooks::report_fact;
use simurgh_kernel::{core, time};
use simurgh_log::{Promise, Wish};
use simurgh_node::Node;
use simurgh_protocol::rarely;
use simurgh_storage::slot_for;
use simurgh_store::facts::Purged;
use simurgh_store::news::Topic;
use simurgh_store::shard::ShardMessage;
use simurgh_store::shard::contents::{Purge, PurgeWarrant};
use std::sync::Arc;
use std::time::Duration;

/// The pause after a purge. Slots that move key by key leave one at a time, and one entry should serve many.
const REST: Duration = Duration::from_millis(100);

/// The leftovers that a primary can be done with.
struct Due {
    epoch: u64,
    deleted: SlotSet,
    /// Their keys stay, because no other node is known to have them.
    spared: SlotSet,
}

fn due(node: &Node) -> Option<Due> {
    let (routes, start) = node.slots().routes().zip(node.store().log().progress().led)?;
    let leftovers = &routes.group().filter(|_| routes.assignment.group == start.group)?.leftovers;
    let view = node.group().view().filter(|_| !leftovers.is_empty())?;
    let spared = view.orphaned(leftovers).union(&leftovers.intersection(&node.slots().strays()));
    let deleted = view.deletable(leftovers).without(&spared);
    (!deleted.is_empty() || !spared.is_empty()).then_some(Due { epoch: start.epoch, deleted, spared })
}

/// The slots that the primary of an epoch has begun to delete.
struct Warrant<'a> {
    node: &'a Node,
    slots: &'a SlotSet,
    epoch: u64,
}

impl Warrant<'_> {
    fn is_due(&self) -> bool {
        due(self.node).is_some_and(|due| due.epoch == self.epoch && self.slots.without(&due.deleted).is_empty())
    }
}

impl PurgeWarrant for Warrant<'_> {
    fn allows_step(&self) -> bool {
        self.is_due() && !self.node.store().puts_off_changes() && !self.node.store().is_engine_behind()
    }
}

/// Runs for as long as the node does.
pub(crate) async fn run(node: Arc<Node>) {
    loop {
        node.group().until(|| due(&node).is_some()).await;
        if let Some(Due { epoch, deleted, spared }) = due(&node)
            && purge(&node, &deleted, epoch).await.is_some()
        {
            let slots = deleted.union(&spared);
            // After a refusal the slots are still listed, and this runs again.
            let _ = node.group().order(Order::Change(vec![MapChange::NotePurged { epoch, slots }])).await;
        }
        time::sleep(REST).await;
    }
}

/// Returns `None` if the epoch ends before the deletions are committed, or the proof that the keys are elsewhere.
async fn purge(node: &Node, slots: &SlotSet, epoch: u64) -> Option<()> {
    let store = node.store();
    let leads = || store.log().progress().led.filter(|start| start.epoch == epoch).map(drop);
    let warrant = Warrant { node, slots, epoch };
    for index in 0..store.layout().shards {
        let own = slots.iter().filter(|slot| store.layout().shard_of_slot(slot_for(*slot)) == index).collect();
        let mut purge = Purge { warrant: &warrant, slots: own, failure: None };
        while !purge.slots.is_empty() {
            store.until_ready_for_changes().await;
            store.shards().ask_steps(index, usize::MAX, ShardMessage::Purge(&mut purge)).await;
            if !warrant.is_due() {
                return None;
            }
            if let Some((error, slot)) = purge.failure.take().zip(purge.slots.last()) {
                tracing::warn!("The keys of slot {slot} cannot be deleted yet: {error}");
                return None;
            }
            core::yield_now().await;
        }
    }
    rarely!(PurgeInterrupted, return None);
    let position = store.log().head().file_position;
    store.log().want(CORE, Wish::Committed(position));
    // Until the epoch itself is committed, a member with a longer log can win an election and bring such keys back.
    let is_committed = || store.log().progress().committed.is_some() && store.log().kept(Promise::Quorum) >= position;
    store.news().until(Topic::Log, || leads().is_none() || is_committed()).await;
    leads().inspect(|()| report_fact(|| Purged { epoch, position }))
}
