//! The short path of a connection: feeds its plain requests to the run loop, for as long as the hold has their shards.

use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use crate::client::state::MemoryHeadroom;
use crate::execution::admit::resident_reads::ResidentReads;
use crate::execution::admit::runs::admit_run;
use crate::execution::execute::run::{Run, Source};
use crate::execution::hold::slide::Slide;
use crate::execution::needs::WIDE_NS_MAX;
use crate::node::Node;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::{Args, ShardSet};
use simurgh_storage::Context;
use simurgh_store::shard::hold::{HeldShards, ShardHold};

/// Runs the next request and its successors on the short path. The caller has checked that the first may run in this hold.
/// Returns false if that request needs the general path.
#[inline]
pub(super) fn run_plain(client: &mut Client, incoming: &mut Incoming, held: &mut ShardHold<'_>) -> bool {
    let requests = admit_run(client, incoming, held);
    let mut run = Run::begin(client, Pipeline::new(client, incoming, held));
    let unusual = client.with_context_and_node(&mut HeldShards(held), None, |cx, node| {
        if cx.layout.shards > 1 {
            run.execute_making_way(cx, node, requests)
        } else {
            run.execute::<false>(cx, node, requests)
        }
    });
    if let Some(slide) = &run.source.slide {
        client.batch.slides = false;
        client.hold.wait_for_position(slide.seen_position);
    }
    let done = run.end(client, requests, unusual, &mut HeldShards(held));
    if client.batch.skips_loads {
        ResidentReads(client).end(done, held);
    }
    let Some(last) = done.last() else { return false };
    client.batch.headroom = MemoryHeadroom::Unknown;
    if unusual.is_some() {
        client.end_request(last.found, Some((held, last.placement.shards())));
    }
    incoming.advance_by(done.len());
    true
}

/// The requests of a connection, within the bounds of one hold.
struct Pipeline<'a> {
    incoming: &'a Incoming,
    held: ShardSet,
    /// The time that is left to the hold.
    left_ns: u64,
    slide: Option<Slide>,
    /// `maxmemory`; 0 for none.
    memory_max: usize,
}

impl<'a> Pipeline<'a> {
    #[inline]
    fn new(client: &Client, incoming: &'a Incoming, held: &ShardHold<'_>) -> Self {
        Self {
            incoming,
            held: held.set_with_script_lock(),
            left_ns: if client.batch.limited_since.is_some() { WIDE_NS_MAX } else { u64::MAX },
            slide: client.batch.slides.then(|| Slide::new(&client.node)),
            memory_max: client.session.live.config.max_memory_bytes as usize,
        }
    }

    /// Whether the request that has just run leaves more than `maxmemory` in use.
    #[inline]
    fn fills_memory(&self, cx: &mut Context<'_>, node: &Node, request: &Prepared) -> bool {
        node.commit_memory(cx.shards, request.placement.shards(), self.memory_max);
        node.store.memory().used() > self.memory_max
    }
}

impl<'a> Source<'a> for Pipeline<'a> {
    type Request = Prepared;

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
        node: &Node,
        done: &Prepared,
        nanos: u64,
        rest: &[Prepared],
    ) -> Option<()> {
        if self.memory_max > 0 && self.fills_memory(cx, node, done) {
            return None;
        }
        if !rest.first()?.placement.is_within(&self.held) {
            self.slide.as_mut().filter(|_| MAKES_WAY)?.step(cx, node, &mut self.held, done, rest)?;
        }
        if MAKES_WAY {
            self.left_ns = self.left_ns.checked_sub(nanos)?;
        }
        Some(())
    }
}
