//! Runs a batch of reads on shards that other cores may read at the same time.
//!
//! A writer blocks until such a run ends. So once a client has met a writer, its runs are short for a while. Whatever a run cannot
//! do is left to an ordinary hold: a busy shard, a long command or reply, a key that has expired.

use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use crate::client::state::{MemoryHeadroom, RunsOn};
use crate::execution::admit::runs::admit_shared;
use crate::execution::execute::run::{Run, Source};
use crate::execution::hold::prefetch::{PREFETCHED_TOGETHER, prefetch_in};
use crate::execution::hold::wide_hold::{may_hold_widely, shards_of};
use crate::execution::needs::WIDE_NS_MAX;
use crate::node::Node;
use simurgh_kernel::sim_hooks;
use simurgh_protocol::command::{Command, CommandTraits, DataCommand};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::{Args, ShardSet, planted, sometimes};
use simurgh_storage::{Class, Context, Shards, SharedLookups};
use simurgh_store::shard::hold::SharedShards;

/// The requests in a run of a client that has met a writer.
const CAUTIOUS_REQUESTS: usize = 8;
/// A run copies no more than this, which takes about as long as a wide hold may.
const REPLY_BYTES_MAX: usize = 512 << 10;

/// Runs the client's batch as far as it can share its shards. A batch with any other request is left alone. Returns whether
/// the rest should try again after the core's other clients.
#[inline]
pub(super) fn run_shared(client: &mut Client, node: &Node) -> bool {
    let shares = |next: &Prepared| next.plain.is_some_and(|it| Command::Data(it).has(CommandTraits::SHARES_SHARDS));
    node.locks.count() > 1
        && client.incoming.waiting().iter().all(shares)
        && may_share(client, node)
        && run_reads(client, node)
}

fn may_share(client: &Client, node: &Node) -> bool {
    client.batch.runs_on == RunsOn::Core
        && client.batch.headroom == MemoryHeadroom::Unknown
        && !client.reply.is_stopped()
        && client.session.transaction.is_none()
        && node.store.layout().tier.is_none()
        && !node.scripting.running.is_busy()
        && !client.session.live.storage.events.meets(Class::KEY_MISS)
}

#[inline(never)]
fn run_reads(client: &mut Client, node: &Node) -> bool {
    let requests_max = match client.batch.contention.begin_batch() {
        _ if !may_hold_widely(&client.session) => 1,
        true => Knob::WholeBatch.or(PREFETCHED_TOGETHER),
        false => CAUTIOUS_REQUESTS,
    };
    let memory_max = client.session.live.config.max_memory_bytes as usize;
    let mut has_waited = false;
    // Looking at the memory may take shards, which the owner of a share must not do.
    while client.may_continue()
        && !client.incoming.waiting().is_empty()
        && (memory_max == 0 || !node.store.exceeds_memory(memory_max))
    {
        let waiting = client.incoming.waiting();
        let count = waiting.len().min(requests_max);
        let wanted = shards_of(&waiting[..count]);
        sim_hooks::may_be_preempted();
        let Some(share) = node.locks.share(client.shared.core(), wanted) else { break };
        if waiting[0].placement.is_within(&share.set()) {
            has_waited = false;
            if !sim_hooks::without_stops(|| run_once(client, node, SharedShards(share), count)) {
                break;
            }
        } else if std::mem::replace(&mut has_waited, true) {
            let mut until_ns = client.incoming.stands_aside_until_ns;
            let stands_aside = node.convoys.stands_aside(&waiting[0].placement, &mut until_ns);
            client.incoming.stands_aside_until_ns = until_ns;
            return stands_aside;
        } else {
            drop(share);
            node.locks.await_sharing(wanted);
        }
    }
    false
}

/// Runs up to `count` requests. Returns whether any has run.
#[inline]
fn run_once(client: &mut Client, node: &Node, mut shards: SharedShards<'_>, count: usize) -> bool {
    let admitted = admit_shared(client, shards.held()).min(count);
    if admitted == 0 || node.owed_turns.any() {
        return false;
    }
    sometimes!(SharedRead);
    client.begin_hold();
    let mut incoming = std::mem::take(&mut client.incoming);
    let requests = &incoming.waiting()[..admitted];
    if incoming.ahead().len() > 1 {
        prefetch(client, &incoming, requests, &shards);
    }
    let reads =
        Reads { incoming: &incoming, shared: shards.held(), left_ns: WIDE_NS_MAX, lookups: SharedLookups::default() };
    let mut run = Run::begin(client, reads);
    client.effects.sharing = Some(SharedLookups::default());
    let outer_end = client.reply.end();
    let end = outer_end.min(client.reply.len() + Knob::OutputStep.or(REPLY_BYTES_MAX));
    client.reply.give_up_at(end);
    let unusual =
        client.with_context_and_node(&mut shards, None, |cx, node| run.execute_making_way(cx, node, requests));
    client.reply.give_up_at(outer_end);
    // A read that runs again counts its hits then. Only the uses of its keys count twice.
    let lookups = client.effects.sharing.take().filter(|_| unusual.is_some()).unwrap_or(run.source.lookups);
    client.effects.has_unusual_reply &= unusual.is_some();
    node.stats.shared_hits.add(lookups.hits.into());
    node.stats.shared_misses.add(lookups.misses.into());
    let done = run.end(client, requests, unusual, &mut shards);
    if let Some(last) = done.last().filter(|_| unusual.is_some()) {
        client.end_request(last.found, None);
    }
    let done = done.len();
    incoming.advance_by(done);
    client.incoming = incoming;
    let seen = lookups.position;
    planted!(UnheldRead, let seen = 0);
    client.hold.wait_for_position(seen);
    // The share lasts until here, so that the node's role cannot change before the replies know what they wait for.
    client.end_hold(&mut node.locks.hold_nothing());
    if shards.0.take_awaited() {
        client.batch.contention.note_collision();
    }
    done > 0
}

#[inline(never)]
fn prefetch(client: &Client, incoming: &Incoming, requests: &[Prepared], shards: &SharedShards<'_>) {
    let shard = |index| shards.0.get(index);
    if incoming.is_fresh()
        && (requests.len() == incoming.waiting().len() || requests[0].placement.first_hash().is_none())
    {
        return prefetch_in(&client.session, incoming.ahead(), shard);
    }
    let mut hashes = [0; PREFETCHED_TOGETHER];
    let mut count = 0;
    for hash in requests.iter().filter_map(|next| next.placement.first_hash()) {
        hashes[count] = hash;
        count += 1;
    }
    prefetch_in(&client.session, &hashes[..count], shard);
}

/// The requests of a connection, within the bounds of one share.
struct Reads<'a> {
    incoming: &'a Incoming,
    shared: ShardSet,
    /// The time that is left to the share.
    left_ns: u64,
    /// Those of the requests that are done.
    lookups: SharedLookups,
}

impl<'a> Source<'a> for Reads<'a> {
    type Request = Prepared;

    const REPEATS_LONG_REPLIES: bool = true;

    #[inline(always)]
    fn command(request: &Prepared) -> Option<DataCommand> {
        request.plain
    }

    #[inline(always)]
    fn first_hash(request: &Prepared) -> Option<u64> {
        request.placement.first_hash()
    }

    #[inline(always)]
    fn parts(&self, request: &Prepared) -> (Args<'a>, &'a [u8]) {
        self.incoming.plain_parts(request)
    }

    #[inline(always)]
    fn advance<const MAKES_WAY: bool>(
        &mut self,
        cx: &mut Context<'_>,
        _node: &Node,
        _done: &Prepared,
        nanos: u64,
        rest: &[Prepared],
    ) -> Option<()> {
        self.lookups = cx.effects.sharing?;
        self.left_ns = self.left_ns.checked_sub(nanos)?;
        rest.first()?.placement.is_within(&self.shared).then_some(())
    }
}
