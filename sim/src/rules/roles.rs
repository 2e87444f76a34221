//! Rules for changes of a node's role, and for migrations.

use std::sync::atomic::Ordering::Relaxed;

use simurgh_cluster::group::ClusterMap;
use simurgh_storage::blocking::WaiterState;
use simurgh_system::Node;
use simurgh_system::facts::GroupFact;

use super::Verdict;

/// The waits last for as long as a FAILOVER can be aborted, and in a cluster until the election has ended.
pub fn judge_demotion(node: &Node) -> Verdict {
    if node.store().replication().peers().role().is_failing_over() || node.store().layout().hasher.is_for_cluster() {
        return Ok(());
    }
    for client in node.clients().all().iter().filter(|client| !client.waits_to_read()) {
        if client.waiter().is_some_and(|waiter| waiter.state() == WaiterState::Waiting) {
            return Err(format!("R1: client {} still waits to write, although the node is demoted", client.id));
        }
    }
    if node.store().log().status().is_in_group { judge_closing(node) } else { Ok(()) }
}

/// A reply that waits for a quorum must never be sent, because a later epoch may drop its write.
fn judge_closing(node: &Node) -> Verdict {
    for client in node.clients().all().iter() {
        if ![&client.close_asap, &client.is_primary, &client.outlasts_role].iter().any(|flag| flag.load(Relaxed)) {
            return Err(format!("R2: client {} stays connected to a group's former primary", client.id));
        }
    }
    Ok(())
}

pub fn judge_group(fact: &GroupFact) -> Verdict {
    let GroupFact::Stepped { view, .. } = fact else { return Ok(()) };
    view.map.as_deref().map_or(Ok(()), judge_migrations)
}

fn judge_migrations(map: &ClusterMap) -> Verdict {
    let primary_of = |group| Some(map.groups.get(&group)?.current_reign()?.primary);
    for (number, migration) in map.running_migrations() {
        if primary_of(migration.from).zip(primary_of(migration.to)) != Some(migration.primaries) {
            return Err(format!("M1: migration {number} outlives one of its two primaries"));
        }
    }
    Ok(())
}
