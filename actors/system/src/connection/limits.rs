//! The limits on a client's buffers.
//!
//! - **Query buffer**: an unfinished request plus the commands queued by MULTI, up to `client-query-buffer-limit`.
//! - **Output**: unsent replies, up to `client-output-buffer-limit`. As in Redis, a reply beyond the hard limit is not
//!   sent, and the size of Redis's fixed reply buffer is not counted. The soft limit applies to the bytes left after a
//!   send.
//! - **Before authentication**: 1 KiB of output, so that a client without the password cannot fill memory (CVE-2025-21605).
//! - **All clients together**: `maxmemory-clients`; the largest is disconnected first, by powers of two as in Redis. A container
//!   that runs out of memory does the same.
//!
//! Redis keeps executing for a client that does not read. Here execution pauses at 1 MiB of pending output: requests
//! stay in the read buffer and the socket until the client reads again. With a configured limit, execution continues
//! until that limit disconnects the client. Pushes cannot be paused, so subscribers have their own limit. Monitors use
//! it too if normal clients have none.

use simurgh_kernel::time;
use simurgh_log::Promise;
use simurgh_node::Node;
use simurgh_node::client::Client;
use simurgh_node::client::output::OUTPUT_UNCOUNTED;
use simurgh_node::registry::limits::output_limit;
use simurgh_node::registry::line::line;
use simurgh_node::registry::shared::ClientShared;
use simurgh_protocol::config::{ContainerMemory, MaxMemoryPolicy};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// Without a limit, a client's memory is recounted only after it changes by this much.
const COUNTED_STEP: u64 = 64 * 1024;
/// More empty room in a reply buffer is given back as soon as the reply has to wait, so it must not close the client.
const COUNTED_ROOM_MAX: usize = 64 * 1024;
/// Input that is not measured when it comes, but when nothing is left to execute.
const INPUT_UNMEASURED: usize = 64 * 1024;
/// How much of the buffer a log line shows.
const SHOWN: usize = 64;

/// Before a send: whether the pending output is within the limit.
#[inline]
pub(crate) fn may_send(node: &Node, client: &Client) -> bool {
    (client.reply.waiting() <= OUTPUT_UNCOUNTED && !client.reply.is_stopped()) || may_send_much(node, client)
}

#[inline(never)]
fn may_send_much(node: &Node, client: &Client) -> bool {
    let (shared, waiting) = (&client.shared, client.reply.waiting().saturating_sub(OUTPUT_UNCOUNTED));
    let limit = output_limit(
        &client.live().config,
        client.session.is_monitor,
        shared.subscriptions.any(),
        client.session.has_ever_authenticated(),
    );
    let exceeded = client.reply.is_stopped() || (limit.hard_bytes > 0 && waiting as u64 > limit.hard_bytes);
    if exceeded {
        client.reply.publish(&client.shared);
        let of_all = client.live().clients_bytes_max as u64;
        if client.reply.is_stopped() && of_all > 0 && (limit.hard_bytes == 0 || of_all < limit.hard_bytes) {
            node.clients().note_eviction(shared);
        } else {
            node.clients().note_output_cut(shared);
        }
    }
    !exceeded
}

/// After a send: whether the remaining output is within the limits.
#[inline]
pub(crate) fn check_output(node: &Node, client: &Client) -> bool {
    let waiting = client.reply.waiting() as u64;
    if waiting == 0 && client.shared.output.load(Relaxed) == 0 {
        return true;
    }
    client.reply.publish(&client.shared);
    client.shared.has_ever_authenticated.store(client.session.has_ever_authenticated(), Relaxed);
    measure(node, client);
    node.clients().may_stay(client.live(), &client.shared)
}

/// Memory of a client's buffers.
#[inline(always)]
fn buffers_of(client: &Client) -> u64 {
    let replies = client.reply.capacity().min(client.reply.len() + client.reply.attached_bytes() + COUNTED_ROOM_MAX);
    (client.incoming.memory() + replies + client.session.transaction_memory()) as u64
}

/// Memory of a client: itself, its buffers and what belongs to it.
fn memory_of(client: &Client, buffers: u64) -> u64 {
    let fixed = client.shared.memory_beside();
    (fixed + client.shared.inbox.pushed()) as u64 + buffers
}

/// Updates the client's share of the total client memory.
#[inline(always)]
pub(crate) fn measure(node: &Node, client: &Client) {
    let shared = &client.shared;
    if shared.close_asap.load(Relaxed) {
        return;
    }
    let max = client.live().clients_bytes_max;
    // Data commands change nothing but the buffers, and those seldom.
    let buffers = buffers_of(client);
    if max == 0 && buffers.abs_diff(shared.measured_buffers.load(Relaxed)) < COUNTED_STEP / 2 {
        return;
    }
    recount(node, client, buffers, max);
}

#[inline(never)]
fn recount(node: &Node, client: &Client, buffers: u64, max: i64) {
    let shared = &client.shared;
    shared.measured_buffers.store(buffers, Relaxed);
    let memory = memory_of(client, buffers);
    let step = if max > 0 { 1 } else { COUNTED_STEP };
    if memory.abs_diff(shared.counted_memory.load(Relaxed)) < step {
        return;
    }
    let before = shared.counted_memory.swap(memory, Relaxed);
    let sum = node.clients().memory.fetch_add(memory as i64 - before as i64, Relaxed) + memory as i64 - before as i64;
    if max > 0 && sum > max {
        node.clients().evict_clients(max);
    }
    if let Some(container) = client.live().settings.container
        && memory > before
    {
        keep_within_container(node, client, container, sum);
    }
}

/// Closes the largest clients before their buffers, which take `sum` bytes, make the kernel kill the process.
#[cold]
fn keep_within_container(node: &Node, client: &Client, container: ContainerMemory, sum: i64) {
    // What a request brings is soon in the keyspace and in the log too.
    let input = client.incoming.pending_bytes() + client.incoming.wanted_room() + client.session.transaction_memory();
    let copies = 2 * input as i64;
    let spare = container.spare_bytes() as i64;
    let Some(allocator) = node.store().memory().allocator.filter(|_| sum + copies > spare) else { return };
    let config = &client.live().config;
    // A cache makes room for the buffers themselves.
    let evicts = config.max_memory_policy != MaxMemoryPolicy::NoEviction && !config.is_max_memory_implied;
    let evicted = if evicts { sum.min(spare) } else { 0 };
    let excess = (allocator.page_bytes)() as i64 + copies - evicted - container.brink_bytes() as i64;
    if excess > 0 {
        node.clients().evict_clients((sum - excess).max(spare - copies).max(spare / 3));
    }
}

/// Whether the memory of all clients together has a limit, and so every byte of a client's counts.
pub(crate) fn counts_all(client: &Client) -> bool {
    client.live().clients_bytes_max > 0
}

/// Whether newly received input is within the limits. Requests that are held back count when they run.
#[inline(always)]
pub(crate) fn check_arrived(node: &Node, client: &mut Client) -> bool {
    let is_little = client.incoming.buffer.len() <= INPUT_UNMEASURED && !counts_all(client);
    if is_little || client.is_waiting() || client.incoming.peek().is_some() {
        return true;
    }
    client.publish_input();
    check_buffers(node, client)
}

/// Publishes an idle client's figures. Returns whether its query buffer is within the limit.
#[inline(always)]
pub(crate) fn check_buffers(node: &Node, client: &mut Client) -> bool {
    let (pending, queued) = (client.incoming.pending_bytes(), client.session.transaction_memory());
    let shared = &client.shared;
    measure(node, client);
    let max = client.live().config.client_query_buffer_bytes_max;
    // The source of a migration sends some types in one request, however large the value is.
    if (pending + queued) as u64 <= max || client.session.import.is_some() {
        return true;
    }
    node.stats().client_query_buffer_limit_disconnections.add(1);
    let buffer = &client.incoming.buffer;
    let shown = buffer[buffer.len() - pending..][..pending.min(SHOWN)].escape_ascii().to_string();
    let line = line(shared);
    tracing::warn!("Closing client that reached max query buffer length: {line} (qbuf initial bytes: '{shown}')");
    false
}

/// Closes a connection whose peer has left, if its replies still wait for the group after some time. Without a majority they wait
/// for ever, and such connections would fill `maxclients`.
pub(super) async fn close_unless_kept(node: Arc<Node>, client: Arc<ClientShared>, (promise, position): (Promise, u64)) {
    time::sleep(2 * Duration::from_millis(node.configuration().current().config.group_timeout_ms)).await;
    if node.store().log().kept(promise) < position {
        client.kill();
    }
}
