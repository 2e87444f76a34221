//! The short path for a primary's commands: feeds its ordinary data commands to the run loop.

use crate::execution::execute::run::{Run, Source};
use crate::execution::primary::PrimarySession;
use crate::node::Node;
use simurgh_protocol::command::{Command, DataCommand, Lookup, check_arity};
use simurgh_protocol::{Args, planted};
use simurgh_storage::Context;
use simurgh_store::shard::AllShards;
use simurgh_store::shard::hold::HeldShards;

/// What is known of a command of the primary's stream before any shard is held.
#[derive(Clone, Copy, Debug)]
pub struct CommandLookup {
    pub found: Lookup,
    /// The hash of argument 1, which nearly always is the key.
    pub first_hash: u64,
    /// Set for a data command with a valid number of arguments.
    plain: Option<DataCommand>,
}

impl CommandLookup {
    #[inline]
    pub fn new(node: &Node, args: &Args<'_>) -> Self {
        let found = node.configuration.renames.lookup_recorded(args.at(0), args.get(1));
        let plain = match found {
            Lookup::Found(command @ Command::Data(data)) if check_arity(command.spec(), args.len()).is_ok() => {
                Some(data)
            }
            Lookup::Found(_) | Lookup::UnknownCommand | Lookup::UnknownSubcommand(_) | Lookup::MissingSubcommand(_) => {
                None
            }
        };
        Self { found, first_hash: node.store.layout().hasher.key(args.get(1).unwrap_or_default()).hash, plain }
    }
}

/// A command of the primary's stream.
pub struct PrimaryCommand<'a> {
    pub args: Args<'a>,
    pub raw: &'a [u8],
    pub lookup: CommandLookup,
}

/// A batch of the primary's stream. It holds all shards, and no limit ends it.
struct PrimaryStream;

impl<'a> Source<'a> for PrimaryStream {
    type Request = PrimaryCommand<'a>;

    #[inline(always)]
    fn command(request: &Self::Request) -> Option<DataCommand> {
        request.lookup.plain
    }

    #[inline(always)]
    fn first_hash(request: &Self::Request) -> Option<u64> {
        Some(request.lookup.first_hash)
    }

    #[inline(always)]
    fn parts(&self, request: &Self::Request) -> (Args<'a>, &'a [u8]) {
        (request.args, request.raw)
    }

    #[inline(always)]
    fn advance<const MAKES_WAY: bool>(
        &mut self,
        cx: &mut Context<'_>,
        _node: &Node,
        _done: &Self::Request,
        _nanos: u64,
        _rest: &[Self::Request],
    ) -> Option<()> {
        cx.reply.truncate(0);
        Some(())
    }
}

impl PrimarySession {
    /// Runs at least the first of `commands`. Returns how many have run, and whether the last of them succeeded.
    pub fn run(&mut self, all: &mut AllShards<'_>, commands: &[PrimaryCommand<'_>]) -> (usize, bool) {
        let held = all.for_requests(&self.client.node.locks);
        if commands[0].lookup.plain.is_none()
            || self.client.node.observers.monitors.has_any()
            || self.client.session.identity.is_metered
        {
            return (1, self.run_one(held, &commands[0]));
        }
        planted!(HalfTransaction, let commands = &commands[..1]);
        let client = &mut *self.client;
        let mut run = Run::begin(client, PrimaryStream);
        let unusual = client
            .with_context_and_node(&mut HeldShards(held), None, |cx, node| run.execute::<false>(cx, node, commands));
        let done = run.end(client, commands, unusual, &mut HeldShards(held));
        debug_assert!(
            done.iter().all(|next| self.admit(next.lookup.found, &next.args).is_ok()),
            "a run has a refused command"
        );
        (done.len(), self.end_command(held, &done[done.len() - 1]))
    }
}
