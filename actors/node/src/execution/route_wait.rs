//! Holds a request during an election or the last step of a migration, because several client libraries give up at the first
//! `-CLUSTERDOWN` or `-TRYAGAIN`.

use crate::client::Client;
use crate::client::state::RouteState;
use crate::node::Node;
use simurgh_cluster::group::GroupView;
use simurgh_kernel::time;
use simurgh_protocol::CommandError;
use std::sync::atomic::Ordering::Acquire;
use std::time::Duration;

#[derive(Debug)]
pub struct RouteWait;

fn state_of(node: &Node) -> RouteState {
    let view = node.group.view();
    let targets_in =
        |view: &GroupView| Some(view.map.as_ref()?.groups.keys().filter_map(|id| view.target_in(*id)).count());
    RouteState {
        version: node.slots.routes().map_or(0, |routes| routes.version),
        targets: view.as_deref().and_then(targets_in),
        is_primary: !node.store.replication.is_replica(),
        hears_majority: view.is_some_and(|view| view.hears_majority()),
    }
}

/// A node that begins alone needs a moment to lead its cluster. Tools use it as soon as it answers PING.
fn is_about_to_lead(node: &Node) -> bool {
    let is_alone =
        |view: &GroupView| view.timeout_ms == 0 || (view.map.is_some() && view.nodes.len() + view.others.len() == 1);
    node.store.replication.is_replica()
        && !node.store.loading.is_loading.load(Acquire)
        && node.group.view().is_some_and(|it| is_alone(&it))
}

/// How many times `group-timeout-ms` a request waits. The nodes of a new cluster spend the first on electing Raft's leader,
/// and only then choose their first primaries.
fn timeouts_to_wait(node: &Node) -> u32 {
    let is_new = |view: &GroupView| Some(view.map.as_ref()?.groups.get(&view.id)?.reign.is_none());
    if node.group.view().is_some_and(|view| is_new(&view) == Some(true)) { 5 } else { 1 }
}

impl RouteWait {
    /// Whether the client should wait before its refused request is tried again. It waits in vain only once until something
    /// changes, so that a long pipeline fails soon.
    #[cold]
    pub(super) fn is_due(client: &Client, error: &CommandError) -> bool {
        let state = state_of(&client.node);
        let may_end = *error == CommandError::SlotInTransit || state.hears_majority || is_about_to_lead(&client.node);
        may_end && client.session.awaited_in_vain != Some(state)
    }

    /// Whether a question about the cluster should wait for the node's start.
    pub(super) fn is_starting(client: &Client) -> bool {
        is_about_to_lead(&client.node) && Self::is_due(client, &CommandError::ClusterDown)
    }

    /// Whether a write without keys, such as FT.CREATE, should wait: CLUSTER SLOTS names this node, but it does not lead yet.
    pub(super) fn awaits_own_election(client: &Client) -> bool {
        let is_shown =
            |view: &GroupView| Some(view.map.as_ref()?.groups.get(&view.id)?.shown_primary()? == view.own_id);
        client.node.store.replication.is_replica()
            && client.node.group.view().is_some_and(|view| is_shown(&view) == Some(true))
            && Self::is_due(client, &CommandError::ClusterDown)
    }

    /// Notes what the refusal of a request will rest on. It is read first, so that no change is missed.
    pub(super) fn observe(client: &Client) -> RouteState {
        state_of(&client.node)
    }

    /// Waits until the state is no longer `seen`. Returns false if the patience ends first.
    pub async fn until_changed(node: &Node, seen: RouteState) -> bool {
        let timeout = Duration::from_millis(node.configuration.current().config.group_timeout_ms);
        time::timeout(timeout * timeouts_to_wait(node), node.group.until(|| state_of(node) != seen)).await.is_ok()
    }
}
