//! Stops a script or a transaction that would make the kernel kill its container.
//!
//! Such a request is admitted as a whole, and may then add any amount. It is stopped only at the brink, and only if it has added much
//! itself. So the small requests beside it stay whole.

use super::{Verdict, refuse_if};
use crate::client::Client;
use simurgh_protocol::ShardSet;
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits};
use simurgh_protocol::config::ContainerMemory;
use simurgh_storage::Shards;

const CONTAINER_FULL: &str =
    "OOM command not allowed when its script or transaction has filled the container's memory.";

/// Whether the container has room for a further command of the request that holds `shards`.
///
/// After one refusal all later writes are refused, because they may delete what that write should have copied.
#[inline]
pub fn check_container(client: &mut Client, command: Command, shards: &mut dyn Shards) -> Verdict {
    let Some(container) = client.live().settings.container else { return Ok(()) };
    // A storage engine has a check of its own.
    if command.spec().flags.contains(CommandFlags::DENYOOM) && client.node.store.engine().is_none() {
        let is_full = has_filled(client, container, shards);
        client.script.has_filled_container |= is_full;
    }
    refuse_if(client.script.has_filled_container && command.has(CommandTraits::REPLICATED), CONTAINER_FULL)
}

#[inline(never)]
fn has_filled(client: &Client, container: ContainerMemory, shards: &mut dyn Shards) -> bool {
    let gauge = client.node.store.memory();
    let held = shards.held() - ShardSet::SCRIPT_LOCK;
    let data_bytes: usize = held.iter().map(|index| gauge.unpublished_bytes(shards.view(index))).sum();
    // The commit copies the records into the log's buffer.
    data_bytes + 2 * client.effects.memory() > gauge.room_in(container)
}
