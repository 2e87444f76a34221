//! Deletes leftovers: the keys of slots that have left the group, or whose migration to it has failed.
//!
//! The map lists such slots until their deletion is committed, so a new primary goes on where the last one stopped.

use simurgh_cluster::group::{MapChange, Order};
use simurgh_cluster::{HashSlot, SlotSet};
use simurgh_kernel::core;
use simurgh_kernel::rehearsal::testify;
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_protocol::rarely;
use simurgh_storage::slot_for;
use simurgh_store::facts::Purged;
use simurgh_store::shards::stint::Stint;
use simurgh_store::stream::log::Promise;
use std::sync::Arc;
use std::time::Duration;

/// The core of the role's actor.
const CORE: usize = 0;
/// How often a wait looks again.
const LOOK: Duration = Duration::from_millis(2);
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
    let (routes, start) = node.slots.routes().zip(node.store.commitment.led())?;
    let leftovers = &routes.group().filter(|_| routes.assignment.group == start.group)?.leftovers;
    let view = node.group.view().filter(|_| !leftovers.is_empty())?;
    let spared = view.orphaned(leftovers).union(&leftovers.intersection(&node.slots.strays()));
    let deleted = view.deletable(leftovers).without(&spared);
    (!deleted.is_empty() || !spared.is_empty()).then_some(Due { epoch: start.epoch, deleted, spared })
}

/// Runs for as long as the node does.
pub(super) async fn run(node: Arc<Node>) {
    loop {
        node.group.until(|| due(&node).is_some()).await;
        if let Some(Due { epoch, deleted, spared }) = due(&node)
            && purge(&node, &deleted, epoch).await.is_some()
        {
            let slots = deleted.union(&spared);
            // After a refusal the slots are still listed, and this runs again.
            let _ = node.group.order(Order::Change(vec![MapChange::NotePurged { epoch, slots }])).await;
        }
        time::sleep(REST).await;
    }
}

/// Returns `None` if the epoch ends before the deletions are committed, or the proof that the keys are elsewhere.
async fn purge(node: &Node, slots: &SlotSet, epoch: u64) -> Option<()> {
    let store = &node.store;
    let leads = || store.commitment.led().filter(|start| start.epoch == epoch).map(drop);
    for index in 0..store.layout.shards {
        let mut own: Vec<HashSlot> =
            slots.iter().filter(|slot| store.layout.shard_of_slot(slot_for(*slot)) == index).collect();
        let mut stint = Stint::new(&store.shards);
        while !own.is_empty() {
            let held = stint.hold(index).await;
            leads()?;
            while own.pop_if(|slot| held.get(index).keys_in_slot(*slot) == 0).is_some() {}
            let Some(&slot) = own.last() else { break };
            due(node).filter(|due| due.deleted.contains(slot))?;
            let is_behind = store.engine.as_ref().is_some_and(|it| it.is_behind(&node.configuration.current().config));
            if store.puts_off_changes() || is_behind {
                stint.end();
                time::sleep(LOOK).await;
                continue;
            }
            let mut discarded = Vec::new();
            let live = node.configuration.current();
            let removed = node.change_in_background(&live, held, index, |shard, effects| {
                shard.remove_from_slot(slot, effects, &mut discarded)
            });
            if !discarded.is_empty() {
                store.discard(discarded);
            }
            if let Err(error) = removed {
                tracing::warn!("The keys of slot {slot} cannot be deleted yet: {error}");
                return None;
            }
            if !stint.goes_on() {
                core::yield_now().await;
            }
        }
    }
    rarely!(PurgeInterrupted, return None);
    let position = store.stream.head().file_position;
    store.log.sync_soon(CORE, position);
    // Until the epoch itself is committed, a member with a longer log can win an election and bring such keys back.
    while store.commitment.committed().is_none() || store.log.kept(Promise::Quorum) < position {
        leads()?;
        time::sleep(LOOK).await;
    }
    leads().inspect(|()| testify(|| Purged { epoch, position }))
}
