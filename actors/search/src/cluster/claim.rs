//! Which of the slots that it is asked for a node can answer.

use super::wire::{Share, Side, Slots};
use simurgh_cluster::OpenSlot;
use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_node::execution::admit::routing;
use simurgh_protocol::{CommandError, HashSlot, SlotSet};
use simurgh_search::Definition;

const NEEDS_OTHERS: CommandError = CommandError::Text(
    "CROSSSLOT This query needs slots that this node does not serve, so it cannot run in a transaction or script",
);

/// The slots that a node has served since some moment. A version from then on has all their keys, for as long as the claim holds.
pub(crate) struct Claim {
    pub slots: SlotSet,
    /// The version of the routes, and the epoch of the node's role.
    since: (Option<u64>, u64),
}

fn state_of(node: &Node) -> (Option<u64>, u64) {
    (node.slots().routes().map(|routes| routes.version), node.store().replication().epoch())
}

impl Claim {
    /// `reads_replica` says that a client has asked this very node, and may read its copy.
    pub fn stake(node: &Node, share: &Share, reads_replica: bool) -> Self {
        let since = state_of(node);
        let routes = node.slots().routes().filter(|_| reads_replica || !node.store().replication().is_replica());
        let served = routes.and_then(|routes| {
            let (group, ownership) = (routes.group()?, &routes.ownership);
            let open = |only_imports: bool| -> SlotSet {
                let is_meant = |state: &OpenSlot<_>| !only_imports || matches!(state, OpenSlot::Importing(_));
                group.open.iter().filter(|(_, state)| is_meant(state)).map(|(slot, _)| *slot).collect()
            };
            let slots = match share.side {
                Side::Owner => group.slots.without(&open(false)),
                Side::Source => group.slots.clone(),
                Side::Target => group.slots.without(&open(false)).union(&open(true)),
            };
            Some(slots.without(&ownership.frozen))
        });
        Self { slots: served.unwrap_or_default().intersection(&share.slots.0), since }
    }

    pub fn holds(&self, node: &Node) -> bool {
        self.since == state_of(node)
    }
}

/// Whether this node is a replica of a cluster that the client may read.
pub(crate) fn reads_replica(client: &Client) -> bool {
    client.node.slots().routes().is_some_and(|routes| routing::reads_replica(&client.session, &routes))
}

/// The slots that the keys of an index can have. A prefix with a hash tag has one.
pub(crate) fn slots_of(definition: &Definition) -> SlotSet {
    let slot_of = |prefix: &Vec<u8>| {
        let tag = &prefix[prefix.iter().position(|byte| *byte == b'{')? + 1..];
        (tag.iter().position(|byte| *byte == b'}')? > 0).then(|| HashSlot::of_key(prefix))
    };
    definition.prefixes().iter().map(slot_of).collect::<Option<_>>().unwrap_or_else(SlotSet::all)
}

/// The slots that a query in a transaction or script reads. `None` outside a cluster. It fails if another group would have to answer.
pub(crate) fn slots_in_hold(client: &Client, definition: &Definition) -> Result<Option<SlotSet>, CommandError> {
    if client.live().config.cluster.is_none() {
        return Ok(None);
    }
    let routes =
        client.node.slots().routes().filter(|it| !it.assignment.is_cluster_down).ok_or(CommandError::ClusterDown)?;
    let wanted = slots_of(definition).intersection(&routes.assignment.map.assigned_slots());
    let share = Share { slots: Slots(wanted), side: Side::Owner };
    let claim = Claim::stake(&client.node, &share, reads_replica(client));
    if claim.slots == share.slots.0 { Ok(Some(claim.slots)) } else { Err(NEEDS_OTHERS) }
}
