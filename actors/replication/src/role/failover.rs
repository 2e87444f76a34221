//! The wait of a FAILOVER for its target. Writes wait, so the offset stands still.

use super::change::change_role;
use super::handles::RoleHandles;
use simurgh_cluster::role::{FailoverOrder, Role, RoleEvent};
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use simurgh_store::news::Topic;
use simurgh_store::role::RoleMessage;
use std::sync::Arc;

/// Tells the machine when a replica has reached the offset, or the time is over.
pub(super) async fn advance_failover(role: &RoleHandles) {
    let held = role.shards.suspend().await;
    let Role::Fenced(order) = role.replication.peers().role().clone() else { return };
    let is_late = order.deadline_ns.is_some_and(|deadline_ns| time::monotonic_ns() >= deadline_ns);
    match caught_up(role, &order).map(RoleEvent::TargetReady).or(is_late.then_some(RoleEvent::FailoverTimedOut)) {
        Some(event) => change_role(role, &held, event),
        None => role.acks.request(role.log.head().last_write),
    }
}

/// Lets the role's actor look again at the next news of a replica, or at the deadline.
pub(super) async fn watch_failover(role: Arc<RoleHandles>, order: FailoverOrder) {
    let news = role.news.next(Topic::Replicas);
    // A replica may have acknowledged since the actor's last look.
    if caught_up(&role, &order).is_none() {
        time::until_deadline(order.deadline_ns, news).await;
    }
    role.state.mailbox().send_once(RoleMessage::Tick);
}

/// A replica that may take over, and has the whole stream.
fn caught_up(role: &RoleHandles, order: &FailoverOrder) -> Option<HostPort> {
    let offset = role.log.head().offset;
    let peers = role.replication.peers();
    peers
        .complete()
        .filter(|replica| replica.address.port != 0)
        .filter(|replica| order.target.as_ref().is_none_or(|target| target.is_same(&replica.address)))
        .find(|replica| replica.applied == offset)
        .map(|replica| replica.address.clone())
}
