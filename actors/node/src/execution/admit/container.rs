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

/// The allocator is asked each time that a request has added so much.
const MEASURED_STEP_BYTES: usize = 512 << 10;

const CONTAINER_FULL: &str =
    "OOM command not allowed when its script or transaction has filled the container's memory.";

/// Whether the container has room for a further command of the request that holds `shards`.
///
/// After one refusal all later writes are refused, because they may delete what that write should have copied.
#[inline]
pub fn check_container(client: &mut Client, command: Command, shards: &mut dyn Shards) -> Verdict {
    let Some(container) = client.live().settings.container else { return Ok(()) };
    let is_write = command.has(CommandTraits::REPLICATED);
    // A storage engine has a check of its own.
    if is_write && client.node.store.engine().is_none() {
        let is_full = has_filled(client, container, shards) && command.spec().flags.contains(CommandFlags::DENYOOM);
        client.script.growth.has_filled_container |= is_full;
    }
    refuse_if(client.script.growth.has_filled_container && is_write, CONTAINER_FULL)
}

#[inline(never)]
fn has_filled(client: &mut Client, container: ContainerMemory, shards: &mut dyn Shards) -> bool {
    let gauge = client.node.store.memory();
    let held = shards.held() - ShardSet::SCRIPT_LOCK;
    let mut data_bytes = 0;
    let mut net_bytes = 0;
    for index in held.iter() {
        let bytes = gauge.unpublished_bytes(shards.view(index));
        data_bytes += bytes.max(0).cast_unsigned();
        net_bytes += bytes;
    }
    // The commit copies the records into the log's buffer.
    let record_bytes = client.effects.memory();
    // What the request has deleted may be only holes, so its net growth says too little. The allocator knows.
    let growth = &mut client.script.growth;
    growth.added_bytes += (net_bytes - std::mem::replace(&mut growth.net_bytes, net_bytes)).max(0).cast_unsigned();
    if growth.added_bytes >= growth.measured_at_bytes + MEASURED_STEP_BYTES {
        growth.measured_at_bytes = growth.added_bytes;
        let is_at_brink = (gauge.needed_page_bytes(container) + record_bytes) as u64 > container.brink_bytes();
        growth.is_at_brink = is_at_brink && growth.added_bytes as u64 > container.spare_bytes();
    }
    growth.is_at_brink || data_bytes + 2 * record_bytes > gauge.room_in(container)
}
