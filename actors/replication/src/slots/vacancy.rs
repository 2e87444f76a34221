//! Asks the target of a migration, before that begins, whether the slots are empty there.
//!
//! In version 3 of the protocol the map cannot note that a target has refused, so it takes the target's own keys for leftovers of
//! the migration. This file goes when that version does.

use super::target_link::expect_ok;
use crate::outgoing::{request_until_ready, sign_in_at_target};
use simurgh_cluster::SlotSet;
use simurgh_cluster::group::NodeId;
use simurgh_node::Node;

/// Fails if `target` has keys in `slots`, or does not answer.
pub async fn check_vacancy(node: &Node, target: NodeId, slots: &SlotSet) -> Result<(), String> {
    let routes = node.slots.routes().ok_or("this node has left the cluster")?;
    let address = routes.assignment.map.nodes.get(&target).ok_or("the target has gone")?.address.for_clients();
    let failed = |error| format!("cannot reach the target {address}: {error}");
    let ends: Vec<String> = slots.ranges().flat_map(|(first, last)| [first, last]).map(|it| it.to_string()).collect();
    let words: Vec<&str> =
        ["CLUSTER", "SYNCSLOTS", "VACANT"].into_iter().chain(ends.iter().map(String::as_str)).collect();
    let mut socket = sign_in_at_target(node, &address).await.map_err(failed)?;
    let line = request_until_ready(node, &mut socket, &words).await.map_err(failed)?;
    // A node of 0.3.0 does not know the question.
    if line == b"-ERR syntax error" { Ok(()) } else { expect_ok(&line) }
}
