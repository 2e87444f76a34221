//! Asks the target of a migration, before that begins, whether the slots are empty there.
//!
//! In version 3 of the protocol the map cannot note that a target has refused, so it takes the target's own keys for leftovers of
//! the migration. This file goes when that version does.

use crate::outgoing::{request, sign_in, timeout_of};
use simurgh_cluster::SlotSet;
use simurgh_cluster::group::NodeId;
use simurgh_kernel::time;
use simurgh_node::Node;
use std::time::Duration;

/// The pause before a target with an older map is asked again.
const RETRY: Duration = Duration::from_millis(10);

/// Fails if `target` has keys in `slots`, or does not answer.
pub async fn check_vacancy(node: &Node, target: NodeId, slots: &SlotSet) -> Result<(), String> {
    let routes = node.slots.routes().ok_or("this node has left the cluster")?;
    let address = routes.assignment.map.nodes.get(&target).ok_or("the target has gone")?.address.for_clients();
    let failed = |error| format!("cannot reach the target {address}: {error}");
    let ends: Vec<String> = slots.ranges().flat_map(|(first, last)| [first, last]).map(|it| it.to_string()).collect();
    let words: Vec<&str> =
        ["CLUSTER", "SYNCSLOTS", "VACANT"].into_iter().chain(ends.iter().map(String::as_str)).collect();
    let (mut socket, began_ns) = (sign_in(node, &address).await.map_err(failed)?, time::monotonic_ns());
    loop {
        let (line, _) = request(node, &mut socket, &words).await.map_err(failed)?;
        // A node of 0.3.0 does not know the question.
        if line == b"+OK" || line == b"-ERR syntax error" {
            return Ok(());
        }
        if !line.starts_with(b"-TRYAGAIN") || Duration::from_nanos(time::monotonic_ns() - began_ns) > timeout_of(node) {
            return Err(format!("the target answered: {}", String::from_utf8_lossy(line.get(1..).unwrap_or_default())));
        }
        time::sleep(RETRY).await;
    }
}
