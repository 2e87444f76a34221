//! The short path for a primary's commands: a run of ordinary data commands shares one context, as in `plain.rs`.

use super::plain::slow_ns;
use super::primary::PrimarySession;
use crate::node::Node;
use simurgh_kernel::rehearsal::ReplicationMistake;
use simurgh_kernel::time;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, DataCommand, Lookup, check_arity};
use simurgh_storage::Context;
use simurgh_store::shards::{HeldShards, ShardHold};
use std::sync::atomic::Ordering::Relaxed;

/// A command of the primary's stream, looked up ahead of its turn.
pub struct PrimaryCommand<'a> {
    pub args: Args<'a>,
    pub raw: &'a [u8],
    pub found: Lookup,
    /// The hash of argument 1, which nearly always is the key.
    pub first_hash: u64,
    /// Set for a data command with a valid number of arguments.
    plain: Option<DataCommand>,
}

impl<'a> PrimaryCommand<'a> {
    #[inline]
    pub fn new(node: &Node, args: Args<'a>, raw: &'a [u8]) -> Self {
        let found = node.configuration.renames.lookup_recorded(args.at(0), args.get(1));
        let plain = match found {
            Lookup::Found(command @ Command::Data(data)) if check_arity(command.spec(), args.len()).is_ok() => {
                Some(data)
            }
            Lookup::Found(_) | Lookup::UnknownCommand | Lookup::UnknownSubcommand(_) | Lookup::MissingSubcommand(_) => {
                None
            }
        };
        Self { args, raw, found, first_hash: node.store.layout.hasher.key(args.get(1).unwrap_or_default()).hash, plain }
    }
}

/// A run: its bounds, and how far it has come.
struct PrimaryRun {
    /// From these values on, a command may belong in a command log.
    slow_ns: u64,
    large_bytes: u64,
    tracks_latency: bool,
    /// Commands that have run and are counted.
    done: usize,
    /// The cycle counter behind the last of them.
    ticks: u64,
}

impl PrimaryRun {
    /// Executes commands while they are plain. If the last one had an unusual outcome, it is not counted, and the result is
    /// whether it succeeded.
    fn execute(&mut self, cx: &mut Context<'_>, node: &Node, commands: &[PrimaryCommand<'_>]) -> Option<bool> {
        for equal in commands.chunk_by(|one, other| one.plain == other.plain) {
            let command = equal[0].plain?;
            let mut tally = node.stats.commands.tally(Command::Data(command), self.tracks_latency);
            for next in equal {
                cx.first_hash = Some(next.first_hash);
                let succeeded = simurgh_storage::execute(command, cx, &next.args, Some(next.raw));
                let ticks = time::ticks();
                let nanos = time::ticks_to_ns(self.ticks, ticks);
                let is_small = (next.raw.len().max(cx.reply.len()) as u64) < self.large_bytes;
                if !succeeded || !is_small || nanos >= self.slow_ns || cx.effects.concern_others() {
                    return Some(succeeded);
                }
                cx.reply.truncate(0);
                tally.add(nanos);
                (self.ticks, self.done) = (ticks, self.done + 1);
            }
        }
        None
    }
}

impl PrimarySession {
    /// Runs at least the first of `commands`. Returns how many have run, and whether the last of them succeeded.
    pub fn run(&mut self, held: &mut ShardHold<'_>, commands: &[PrimaryCommand<'_>]) -> (usize, bool) {
        if commands[0].plain.is_none()
            || self.client.node.observers.monitors.has_any()
            || self.client.session.identity.is_metered
        {
            return (1, self.run_one(held, &commands[0]));
        }
        let commands = if ReplicationMistake::HalfTransaction.is_planted() { &commands[..1] } else { commands };
        let config = &self.client.live.config;
        let mut run = PrimaryRun {
            slow_ns: slow_ns(config),
            large_bytes: config.large_request_bytes_least.min(config.large_reply_bytes_least),
            tracks_latency: config.latency_tracking,
            done: 0,
            ticks: self.client.batch.ticks,
        };
        let unusual =
            self.client.with_context_and_node(&mut HeldShards(held), None, |cx, node| run.execute(cx, node, commands));
        let count = run.done + usize::from(unusual.is_some());
        let last = &commands[count - 1];
        let command = Command::Data(last.plain.expect("a run has only plain commands"));
        self.client.shared.last_command.store(command.index() as u32 + 1, Relaxed);
        self.client.batch.commands += count as u64;
        self.client.batch.ticks = run.ticks;
        if let Some(succeeded) = unusual {
            self.client.conclude(command, &last.args, Some(last.raw), (0, succeeded), &mut HeldShards(held));
        }
        (count, self.end_command(held, last))
    }
}
