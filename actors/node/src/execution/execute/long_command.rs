//! Finds the long commands and transactions. A worker thread runs them, so that their core serves other clients meanwhile.
//!
//! A client goes through these states of `RunsOn`:
//!
//! ```text
//! Core ──the next request is long──> WorkerNext ──its own shards are held──> Worker ──the request ends──> WorkerDone
//!   ^                                                                                                         │
//!   └──────────────────────────────────────────── the hold ends ──────────────────────────────────────────────┘
//! ```
//!
//! The hold that finds the request ends before it, because it may have other shards too. A script stays on its core, and waits
//! in its fiber while a worker runs its long command.

use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use crate::client::state::RunsOn;
use crate::client::transaction::Transaction;
use crate::execution::admit::residence::database_after;
use crate::execution::execute::suspension::note_wait;
use crate::execution::execute::view::may_take_view;
use crate::execution::handler::HandlerCall;
use crate::execution::needs::may_be_long;
use simurgh_kernel::fiber;
use simurgh_protocol::command::{Command, CommandTraits, Lookup};
use simurgh_storage::{Context, Shards, effort};
use simurgh_store::shard::hold::{HeldShards, ShardHold};

/// Whether the queued commands are long together, and can all run on a worker. Each is estimated on the data from before EXEC.
fn is_long_transaction(transaction: &Transaction, cx: &mut Context<'_>) -> bool {
    let mut steps = 0_usize;
    for (command, args) in transaction.commands() {
        if let Command::Data(command) = command {
            if steps < effort::long_steps() {
                steps = steps.saturating_add(effort::steps(command, cx, &args));
            }
        } else if command.has(CommandTraits::RUNS_ON_WORKER) {
            cx.database = database_after(command, &args, cx.database, cx.layout.databases);
        } else {
            return false;
        }
    }
    steps >= effort::long_steps()
}

#[inline(never)]
fn is_long_request(client: &mut Client, incoming: &Incoming, next: &Prepared, held: &mut ShardHold<'_>) -> bool {
    let shards = &mut HeldShards(held);
    if let Lookup::Found(Command::Data(command)) = next.found {
        let args = incoming.args(next);
        return client.session.transaction.is_none()
            && !may_take_view(client, command)
            && client.with_context(shards, next.placement.first_hash(), |cx| effort::is_long(command, cx, &args));
    }
    let Some(transaction) = client.session.transaction.take() else { return false };
    let is_long =
        !transaction.is_aborted && client.with_context(shards, None, |cx| is_long_transaction(&transaction, cx));
    client.session.transaction = Some(transaction);
    is_long
}

impl Client {
    /// Whether the next request has to wait for a worker. If so, the caller must end the hold.
    #[inline]
    pub(crate) fn needs_worker(&mut self, incoming: &Incoming, next: &Prepared, held: &mut ShardHold<'_>) -> bool {
        // With one shard nobody could be served meanwhile.
        let is_long = self.node.store.layout().shards > 1
            && may_be_long(incoming, next)
            && self.batch.runs_on == RunsOn::Core
            && self.session.authenticated
            && is_long_request(self, incoming, next, held);
        if is_long {
            self.batch.runs_on = RunsOn::WorkerNext;
            self.node.stats.long_commands.add(1);
        }
        is_long
    }
}

/// Runs a data command of a script, or of a transaction with a script. Returns whether it succeeded.
#[inline]
pub(super) fn execute_in_fiber(client: &mut Client, call: &HandlerCall<'_>, shards: &mut dyn Shards) -> bool {
    let is_long = client.node.store.layout().shards > 1
        && call.args.len() >= effort::words_least(call.command)
        && client.with_context(shards, call.first_hash, |cx| effort::is_long(call.command, cx, call.args));
    if is_long {
        client.node.stats.long_commands.add(1);
        note_wait(shards.held());
        return fiber::compute(|| call.run(client, shards));
    }
    call.run(client, shards)
}
