//! The run loop: admitted data commands that share one context and are counted together.
//!
//! Each command costs its handler and one reading of the cycle counter. A command with any unusual outcome, such as an
//! error or a woken client, ends the run, and the general path concludes it. `hold/plain.rs` feeds the loop from a connection,
//! and `primary/run.rs` from a primary's stream.

use crate::client::Client;
use crate::execution::handler::Outcome;
use crate::node::Node;
use simurgh_kernel::{sim_hooks, time};
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, DataCommand};
use simurgh_storage::{Context, Shards, effort};
use simurgh_store::facts::Executed;

/// A slower command ends the run, so that the latency monitor sees it and the next command gets a fresh time.
const UNNOTICED_NS: u64 = 100_000;

/// Where the requests of a run come from. Their bytes live for `'a`.
pub(crate) trait Source<'a> {
    type Request;

    /// Whether a request whose reply passes the buffer's end is left to the general path. Only reads can run twice.
    const REPEATS_LONG_REPLIES: bool = false;

    /// The command of a request that may be part of a run.
    fn command(request: &Self::Request) -> Option<DataCommand>;

    /// The hash of its argument 1, if that is known.
    fn first_hash(request: &Self::Request) -> Option<u64>;

    /// Its arguments and its bytes.
    fn parts(&self, request: &Self::Request) -> (Args<'a>, &'a [u8]);

    /// Moves on from `done`, which has taken `nanos`, to the first of `rest`. Returns nothing if the run must end.
    fn advance<const MAKES_WAY: bool>(
        &mut self,
        cx: &mut Context<'_>,
        node: &Node,
        done: &Self::Request,
        nanos: u64,
        rest: &[Self::Request],
    ) -> Option<()>;
}

/// A run: its bounds, and how far it has come.
pub(crate) struct Run<S> {
    pub source: S,
    /// From these values on, a request may belong in a command log, or output is due.
    slow_ns: u64,
    large_request: u64,
    reply_end: usize,
    tracks_latency: bool,
    /// Requests that have run and are counted.
    done: usize,
    /// The cycle counter after the last of them.
    ticks: u64,
}

impl<'a, S: Source<'a>> Run<S> {
    #[inline]
    pub fn begin(client: &Client, source: S) -> Self {
        let config = &client.session.live.config;
        let large_reply_end = client.reply.len().saturating_add(config.large_reply_bytes_least as usize);
        Self {
            source,
            slow_ns: config.slowlog_microseconds_least.unwrap_or(u64::MAX).min(UNNOTICED_NS / 1000) * 1000,
            large_request: config.large_request_bytes_least,
            reply_end: client.reply.due_at.min(large_reply_end),
            tracks_latency: config.latency_tracking,
            done: 0,
            ticks: client.batch.ticks,
        }
    }

    /// Executes requests while they are plain. Returns the outcome of the last request if it was unusual.
    ///
    /// With `MAKES_WAY`, clients of other shards could run meanwhile, so the run ends before a long command or one that wants a view.
    #[inline(always)]
    pub fn execute<const MAKES_WAY: bool>(
        &mut self,
        cx: &mut Context<'_>,
        node: &Node,
        requests: &[S::Request],
    ) -> Option<Outcome> {
        let (mut next, mut rest) = requests.split_first()?;
        loop {
            let command = S::command(next)?;
            let words_least = effort::words_least(command);
            let mut tally = node.stats.commands.tally(Command::Data(command), self.tracks_latency);
            while S::command(next) == Some(command) {
                let reply_start = cx.reply.len();
                let (args, raw) = self.source.parts(next);
                cx.first_hash = S::first_hash(next);
                if MAKES_WAY && args.len() >= words_least && effort::runs_apart(command, cx, &args) {
                    return None;
                }
                sim_hooks::take_time(|| effort::steps(command, cx, &args));
                let succeeded = simurgh_storage::execute(command, cx, &args, Some(raw));
                Executed::report(command, cx, &args, reply_start);
                let ticks = time::ticks();
                let nanos = time::ticks_to_ns(self.ticks, ticks);
                let is_small = (raw.len() as u64) < self.large_request && cx.reply.len() < self.reply_end;
                let is_cut = S::REPEATS_LONG_REPLIES && cx.reply.is_stopped();
                if !succeeded || is_cut || !is_small || nanos >= self.slow_ns || cx.effects.concern_others() {
                    std::hint::cold_path();
                    // The general path gets the command its other shards.
                    if cx.effects.lacking.take().is_some() || is_cut {
                        cx.reply.truncate(reply_start);
                        return None;
                    }
                    return Some(Outcome { reply_start, succeeded });
                }
                tally.add(nanos);
                self.ticks = ticks;
                self.done = self.done.wrapping_add(1);
                self.source.advance::<MAKES_WAY>(cx, node, next, nanos, rest)?;
                (next, rest) = rest.split_first()?;
            }
        }
    }

    /// A copy of its own, so that a server with one shard pays nothing for sliding and for long commands.
    #[inline(never)]
    pub fn execute_making_way(
        &mut self,
        cx: &mut Context<'_>,
        node: &Node,
        requests: &[S::Request],
    ) -> Option<Outcome> {
        self.execute::<true>(cx, node, requests)
    }

    /// Counts the run for its client, and concludes an unusual outcome. Returns the requests that have run.
    #[inline(always)]
    pub fn end<'r>(
        &self,
        client: &mut Client,
        requests: &'r [S::Request],
        unusual: Option<Outcome>,
        shards: &mut dyn Shards,
    ) -> &'r [S::Request] {
        let done = &requests[..self.done + usize::from(unusual.is_some())];
        let Some(last) = done.last() else { return done };
        let command = Command::Data(S::command(last).expect("a run has only plain commands"));
        client.shared.note_command(Some(command));
        client.batch.commands += done.len() as u64;
        client.batch.ticks = self.ticks;
        if let Some(outcome) = unusual {
            let (args, raw) = self.source.parts(last);
            client.conclude(command, &args, Some(raw), outcome, shards);
        }
        done
    }
}
