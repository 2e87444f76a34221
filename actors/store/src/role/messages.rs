//! The messages of the role's actor (`actors/replication/src/role`), for the code below it.

use simurgh_cluster::group::{Assignment, SlotAssignment};
use simurgh_cluster::role::RoleEvent;
use simurgh_kernel::sync::oneshot;

/// What has happened.
pub enum RoleMessage {
    /// The node has another primary or none, or a FAILOVER has begun.
    RoleChanged,
    /// A replica has begun a full sync, so the stream has a backlog.
    BacklogStarted,
    /// A member has applied a part of a batch and could not finish it.
    BatchAbandoned,
    /// A PING may be due, or the next look of a FAILOVER.
    Tick,
    /// The link of this epoch has asked the target of a FAILOVER to take over. It goes on once the sender is dropped.
    TakeoverAnswered(u64, RoleEvent, oneshot::Sender<()>),
    /// The group has decided what this node does.
    DutyAssigned(Assignment),
    /// In cluster mode: the map has changed, or the node has left its cluster.
    SlotsAssigned(Option<SlotAssignment>),
    /// The outcome of a client's order. It passes through here, so that the client's next command sees all earlier messages done.
    Answer(oneshot::Sender<Result<(), String>>, Result<(), String>),
}
