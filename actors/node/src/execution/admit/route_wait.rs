//! Holds a request during an election or the last step of a migration, because several client libraries give up at the first
//! `-CLUSTERDOWN` or `-TRYAGAIN`.

use crate::client::Client;
use crate::client::session::{RouteState, Session};
use crate::client::wait::{Attendant, GivenUp};
use crate::execution::admit::Admission;
use crate::execution::admit::refusal::Refusal;
use crate::execution::admit::routing::Router;
use crate::node::Node;
use simurgh_cluster::group::GroupView;
use simurgh_kernel::time;
use simurgh_protocol::command::{Command, Lookup};
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use std::pin::pin;
use std::time::Duration;

pub(super) struct RouteWait;

fn state_of(node: &Node) -> RouteState {
    let view = node.group.view();
    let targets_in =
        |view: &GroupView| Some(view.map.as_ref()?.groups.keys().filter_map(|id| view.target_in(*id)).count());
    RouteState {
        version: node.slots.routes().map_or(0, |routes| routes.version),
        targets: view.as_deref().and_then(targets_in),
        is_primary: !node.store.replication().is_replica(),
        hears_majority: view.is_some_and(|view| view.hears_majority()),
    }
}

/// A node that begins alone needs a moment to lead its cluster. Tools use it as soon as it answers PING.
fn is_about_to_lead(node: &Node) -> bool {
    let is_alone =
        |view: &GroupView| view.timeout_ms == 0 || (view.map.is_some() && view.nodes.len() + view.others.len() == 1);
    node.store.replication().is_replica()
        && !node.store.loading().is_loading()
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
    pub(crate) fn is_due(session: &Session, error: &CommandError) -> bool {
        let state = state_of(&session.node);
        let may_end = *error == CommandError::SlotInTransit || state.hears_majority || is_about_to_lead(&session.node);
        may_end && session.awaited_in_vain != Some(state)
    }

    /// Whether a question about the cluster should wait for the node's start.
    pub(super) fn is_starting(session: &Session) -> bool {
        is_about_to_lead(&session.node) && Self::is_due(session, &CommandError::ClusterDown)
    }

    /// Whether a write without keys, such as FT.CREATE, should wait: CLUSTER SLOTS names this node, but it does not lead yet.
    pub(super) fn awaits_own_election(session: &Session) -> bool {
        let is_shown =
            |view: &GroupView| Some(view.map.as_ref()?.groups.get(&view.id)?.shown_primary()? == view.own_id);
        session.node.store.replication().is_replica()
            && session.node.group.view().is_some_and(|view| is_shown(&view) == Some(true))
            && Self::is_due(session, &CommandError::ClusterDown)
    }
}

/// Admits a request whose slot is moving, or has no primary for now. Returns `None` if the client waits first.
#[cold]
pub(crate) fn route_again(
    client: &mut Client,
    found: Lookup,
    args: &Args<'_>,
    shards: &mut dyn Shards,
) -> Option<Result<Command, Refusal>> {
    // The state is read before the refusal that rests on it, so that no change is missed.
    let seen = state_of(&client.node);
    let mut admission = Admission::of(client).admit_request(found, args);
    if let (Err(Refusal::Command(CommandError::SlotIsMoving)), Lookup::Found(command)) = (&admission, found) {
        let routed = Router::of(&client.session)
            .map_or(Ok(()), |router| router.check_with_keys(command, args, client.batch.now_ms, shards));
        client.session.is_routed = true;
        admission = routed.map_err(Refusal::from).and_then(|()| Admission::of(client).admit_request(found, args));
        client.session.is_routed = false;
    }
    if let Err(Refusal::Command(error @ (CommandError::ClusterDown | CommandError::SlotInTransit))) = &admission
        && RouteWait::is_due(&client.session, error)
    {
        client.pending.wait_and_repeat(move |connection| Box::pin(until_changed(connection, seen)));
        return None;
    }
    Some(admission)
}

/// Waits until the state is no longer `seen`, or the patience ends.
async fn until_changed(connection: &mut dyn Attendant, seen: RouteState) -> Option<()> {
    let node = connection.client().node.clone();
    let patience =
        Duration::from_millis(node.configuration.current().config.group_timeout_ms) * timeouts_to_wait(&node);
    let changed = pin!(time::timeout(patience, node.group.until(|| state_of(&node) != seen)));
    if connection.attend(changed, GivenUp::WhenInputEnds).await?.is_err() {
        connection.client().session.awaited_in_vain = Some(seen);
    }
    Some(())
}
