//! The short path: a run of ordinary data commands, admitted and counted together.
//!
//! No data command changes a [`SpecialCases`] flag, so one look at the flags admits the whole run. Each request then costs its
//! handler and one reading of the cycle counter. A request with any unusual outcome, such as an error or a woken client,
//! ends the run, and the general path concludes it.

use super::cases::SpecialCases;
use super::long_command::may_be_long;
use super::residence::Residence;
use super::resident_reads::ResidentReads;
use super::routing::Router;
use super::slide::Slide;
use super::wide_hold::WIDE_NS_MAX;
use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use crate::client::state::{Asking, Room};
use crate::node::Node;
use simurgh_kernel::rehearsal::ReplicationMistake;
use simurgh_kernel::time;
use simurgh_protocol::ShardSet;
use simurgh_protocol::command::{Command, Origin};
use simurgh_protocol::config::Config;
use simurgh_storage::Context;
use simurgh_storage::effort;
use simurgh_store::shards::{HeldShards, ShardHold};
use std::slice;
use std::sync::atomic::Ordering::Relaxed;

/// Cases that matter to `admit` alone. With these, each request is admitted by itself and still takes the short path.
const ADMISSION_ONLY: SpecialCases = SpecialCases::DISK_FAILING
    .union(SpecialCases::SUBSCRIBED)
    .union(SpecialCases::RESTRICTED)
    .union(SpecialCases::ROLE);

/// A slower command ends the run, so that the latency monitor sees it and the next command gets a fresh time.
const UNNOTICED_NS: u64 = 100_000;

/// The time from which a command leaves the short path.
#[inline]
pub(super) fn slow_ns(config: &Config) -> u64 {
    config.slowlog_microseconds_least.unwrap_or(u64::MAX).min(UNNOTICED_NS / 1000) * 1000
}

/// A run: its bounds, and how far it has come.
struct PlainRun {
    held: ShardSet,
    /// The time that is left to a wide hold.
    left_ns: u64,
    slide: Option<Slide>,
    /// From these values on, a request may belong in a command log, or output is due.
    slow_ns: u64,
    large_request: u64,
    reply_end: usize,
    /// `maxmemory`; 0 for none.
    memory_max: usize,
    tracks_latency: bool,
    /// Requests that have run and are counted.
    done: usize,
    /// The cycle counter behind the last of them.
    ticks: u64,
}

impl Client {
    /// Runs the next request and its successors on the short path. The caller has checked that the first may run in this
    /// hold. Returns false if that request needs the general path.
    #[inline]
    pub(super) fn run_plain(&mut self, incoming: &mut Incoming, held: &mut ShardHold<'_>) -> bool {
        let requests = self.admit_plain(incoming, held);
        let mut run = self.begin_run(held);
        let unusual = self.with_context_and_node(&mut HeldShards(held), None, |cx, node| {
            if cx.layout.shards > 1 {
                run.execute_on_several_shards(cx, node, incoming, requests)
            } else {
                run.execute::<false>(cx, node, incoming, requests)
            }
        });
        if let Some(slide) = &run.slide {
            self.batch.slides = false;
            self.wait_for_position(slide.seen_position);
        }
        let count = run.done + usize::from(unusual.is_some());
        if self.batch.skips_loads {
            ResidentReads(self).end(&requests[..count], held);
        }
        let Some(last @ Prepared { plain: Some(command), .. }) = requests[..count].last() else { return false };
        let command = Command::Data(*command);
        self.shared.last_command.store(command.index() as u32 + 1, Relaxed);
        self.batch.commands += count as u64;
        (self.batch.ticks, self.batch.room) = (run.ticks, Room::Unknown);
        if let Some(outcome) = unusual {
            self.conclude(command, &incoming.args(last), incoming.raw(last), outcome, &mut HeldShards(held));
            self.end_request(last.found, Some((held, last.placement.shards())));
        }
        incoming.advance_by(count);
        true
    }

    /// The next requests, as far as the plain ones among them are admitted.
    #[inline]
    fn admit_plain<'a>(&mut self, incoming: &'a Incoming, held: &mut ShardHold<'_>) -> &'a [Prepared] {
        let cases = self.special_cases();
        if cases.is_empty() {
            incoming.waiting()
        } else if cases.contains(SpecialCases::ENGINE) {
            self.admit_resident(incoming, held, cases - SpecialCases::ENGINE)
        } else {
            self.admit_in_case(incoming, held.set(), cases)
        }
    }

    #[inline(always)]
    fn admit_in_case<'a>(&self, incoming: &'a Incoming, held: ShardSet, cases: SpecialCases) -> &'a [Prepared] {
        if cases == SpecialCases::RESTRICTED
            && let permitted @ [_, ..] = self.plainly_permitted(incoming, held)
        {
            permitted
        } else if ADMISSION_ONLY.contains(cases) && !ReplicationMistake::ReadExpires.is_planted() {
            self.admit_by_rules(incoming, held, cases)
        } else {
            &[]
        }
    }

    /// With a storage engine, a run also ends at a request with a cold key.
    #[inline(never)]
    fn admit_resident<'a>(
        &mut self,
        incoming: &'a Incoming,
        held: &mut ShardHold<'_>,
        cases: SpecialCases,
    ) -> &'a [Prepared] {
        // The general path keeps fetched keys pinned on the way to a worker. Unpinned, they could go cold before every attempt.
        if self.pending.fetched.is_some() && incoming.peek().is_some_and(|next| may_be_long(incoming, next)) {
            return &[];
        }
        let admitted =
            if cases.is_empty() { incoming.waiting() } else { self.admit_in_case(incoming, held.set(), cases) };
        let ready = match ResidentReads(self).begin(admitted, incoming, held) {
            [] => Residence(self).ready(admitted, incoming, held),
            reads => reads,
        };
        if !ready.is_empty() {
            self.pending.fetched = None;
        }
        ready
    }

    /// A function of its own, so that a node without such rules pays nothing for them.
    #[inline(never)]
    fn admit_by_rules<'a>(&self, incoming: &'a Incoming, held: ShardSet, cases: SpecialCases) -> &'a [Prepared] {
        let router = Router::of(self).filter(|_| cases == SpecialCases::ROLE);
        match router.as_ref().map(|router| router.plainly_served(incoming.waiting(), held)) {
            Some(served @ [_, ..]) => served,
            Some([]) | None => self.admit_each(incoming, held, router),
        }
    }

    #[inline(never)]
    fn admit_each<'a>(&self, incoming: &'a Incoming, held: ShardSet, router: Option<Router<'_>>) -> &'a [Prepared] {
        // Only the general path ends ASKING.
        if self.session.asking != Asking::No {
            return &[];
        }
        let import = self.session.import.as_ref().filter(|import| import.check_running(self).is_ok());
        let is_admitted = |next: &&Prepared| {
            next.plain.filter(|_| next.placement.is_within(&held)).is_some_and(|command| {
                router.as_ref().is_some_and(|router| !router.plainly_served(slice::from_ref(next), held).is_empty())
                    || import.is_some_and(|import| import.covers(&next.placement))
                    || self.admit(Origin::Client, Command::Data(command), &incoming.args(next)).is_ok()
            })
        };
        let waiting = incoming.waiting();
        &waiting[..waiting.iter().take_while(is_admitted).count()]
    }

    #[inline]
    fn begin_run(&self, held: &ShardHold<'_>) -> PlainRun {
        let config = &self.live.config;
        PlainRun {
            held: held.set_with_gate(),
            left_ns: if self.batch.wide_since.is_some() { WIDE_NS_MAX } else { u64::MAX },
            slide: self.batch.slides.then(|| Slide::new(&self.node)),
            slow_ns: slow_ns(config),
            large_request: config.large_request_bytes_least,
            reply_end: self.output.end.min(self.reply.len().saturating_add(config.large_reply_bytes_least as usize)),
            memory_max: config.max_memory_bytes as usize,
            tracks_latency: config.latency_tracking,
            done: 0,
            ticks: self.batch.ticks,
        }
    }
}

impl PlainRun {
    /// Executes requests while they are plain. If the last one had an unusual outcome, it is not counted, and the result is
    /// the start of its reply and whether it succeeded.
    #[inline(always)]
    fn execute<const HAS_SEVERAL_SHARDS: bool>(
        &mut self,
        cx: &mut Context<'_>,
        node: &Node,
        incoming: &Incoming,
        requests: &[Prepared],
    ) -> Option<(usize, bool)> {
        let (mut next, mut rest) = requests.split_first()?;
        loop {
            let command = next.plain?;
            let words_least = effort::words_least(command);
            let mut tally = node.stats.commands.tally(Command::Data(command), self.tracks_latency);
            while next.plain == Some(command) {
                let (mark, (args, raw)) = (cx.reply.len(), incoming.plain_parts(next));
                cx.first_hash = next.placement.first_hash();
                if HAS_SEVERAL_SHARDS && args.len() >= words_least && effort::is_long(command, cx, &args) {
                    return None;
                }
                let succeeded = simurgh_storage::execute(command, cx, &args, Some(raw));
                let ticks = time::ticks();
                let nanos = time::ticks_to_ns(self.ticks, ticks);
                let is_small = (raw.len() as u64) < self.large_request && cx.reply.len() < self.reply_end;
                if !succeeded || !is_small || nanos >= self.slow_ns || cx.effects.concern_others() {
                    std::hint::cold_path();
                    return Some((mark, succeeded));
                }
                tally.add(nanos);
                (self.ticks, self.done) = (ticks, self.done.wrapping_add(1));
                if self.memory_max > 0 && self.fills_memory(cx, node, next) {
                    return None;
                }
                if !rest.first()?.placement.is_within(&self.held) {
                    self.slide.as_mut().filter(|_| HAS_SEVERAL_SHARDS)?.step(cx, node, &mut self.held, next, rest)?;
                }
                (next, rest) = rest.split_first()?;
                if HAS_SEVERAL_SHARDS {
                    self.left_ns = self.left_ns.checked_sub(nanos)?;
                }
            }
        }
    }

    /// A copy of its own, so that a server with one shard pays nothing for sliding and for long commands.
    #[inline(never)]
    fn execute_on_several_shards(
        &mut self,
        cx: &mut Context<'_>,
        node: &Node,
        incoming: &Incoming,
        requests: &[Prepared],
    ) -> Option<(usize, bool)> {
        self.execute::<true>(cx, node, incoming, requests)
    }

    /// Whether the request that has just run leaves more than `maxmemory` in use.
    #[inline]
    fn fills_memory(&self, cx: &mut Context<'_>, node: &Node, request: &Prepared) -> bool {
        node.commit_memory(cx.shards, request.placement.shards(), self.memory_max);
        node.store.memory.used() > self.memory_max
    }
}
