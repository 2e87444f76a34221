//! Stops a script or a transaction that would make the kernel kill its container.
//!
//! Such a request is admitted as a whole, and may then add any amount. It is stopped only at the brink, and only if it has added much
//! itself. So the small requests beside it stay whole. They are judged once, at their first write, because many of them fill a container too.

use super::{Verdict, refuse_if};
use crate::client::Client;
use simurgh_protocol::ShardSet;
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits};
use simurgh_protocol::config::ContainerMemory;
use simurgh_storage::Shards;

/// A request is small while the allocator's pages have grown by less.
const SMALL_BYTES_MAX: usize = 1 << 20;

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
    let added_of = |index| gauge.unpublished_bytes(shards.view(index)).max(0).cast_unsigned();
    // The commit copies the records into the log's buffer.
    let record_bytes = client.effects.memory();
    let added_bytes = held.iter().map(added_of).sum::<usize>() + 2 * record_bytes;
    // What the request has deleted or moved may be only holes, so its net growth says too little. The allocator knows.
    let page_bytes = gauge.needed_page_bytes(container);
    let is_at_brink = (page_bytes + record_bytes) as u64 > container.brink_bytes();
    let growth = &mut client.script.growth;
    let lowest = growth.lowest_page_bytes.get_or_insert_with(|| {
        // Buffers for replicas may take the pages to the brink too, but a cache then goes on taking writes.
        growth.began_overfull = is_at_brink && gauge.overfills(container);
        page_bytes
    });
    *lowest = page_bytes.min(*lowest);
    let is_small = page_bytes - *lowest < SMALL_BYTES_MAX;
    (is_at_brink && (growth.began_overfull || !is_small)) || added_bytes > gauge.room_in(container)
}
