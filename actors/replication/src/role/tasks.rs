//! The work that the role's actor can only order. It runs commands or replaces all data, so it needs the whole node.

use crate::LinkError;
use simurgh_cluster::SlotSet;
use simurgh_kernel::actor::ChildTask;
use simurgh_log::HostFuture;

/// `crate::node_tasks` has the node behind this.
pub(crate) trait NodeTasks: Send + Sync {
    /// Starts the link that the present role asks for, and returns it with its epoch. `None` if the node follows no primary.
    fn start_link(&self) -> Option<(u64, ChildTask)>;

    /// Starts to send the slots of the migration `number`.
    fn start_export(&self, number: u64, is_interrupted: bool) -> ChildTask;

    /// Starts the task that deletes the keys of slots which have left. It runs for as long as the node does.
    fn start_purge(&self);

    /// Runs SUNSUBSCRIBE for the clients of shard channels outside the `owned` slots.
    fn end_subscriptions(&self, owned: &SlotSet);

    /// Loads the files of an unloaded member, or else stops the node. Fails if the node is stopping anyway.
    fn load_member(&self) -> HostFuture<'_, Result<(), LinkError>>;

    /// Takes back the part of a batch that ran before one of its commands failed. The append-only file has none of it.
    fn restore_copy(&self) -> HostFuture<'_, ()>;
}
