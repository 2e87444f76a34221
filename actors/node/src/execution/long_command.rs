//! Runs a long command or transaction on a worker thread, so that its core serves the clients of other shards meanwhile.
//!
//! ```text
//! Here ──the next request is long──> Due ──its own shards are held──> Away ──the request ends──> Done ──the hold ends──> Here
//! ```
//!
//! The hold that finds the request ends before it, because it may have other shards too. A script stays on its core, and waits
//! in its fiber while a worker runs its long command.

use super::execute::HandlerCall;
use super::residence::database_after;
use super::script::turns::note_wait;
use super::view::may_take_view;
use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use crate::client::state::RunsOn;
use crate::client::transaction::Transaction;
use crate::long_jobs::{JobKind, Standing};
use simurgh_kernel::core::{self, AbortOnUnwind};
use simurgh_kernel::{blocking, fiber, time};
use simurgh_protocol::command::{Command, CommandTraits, Lookup};
use simurgh_protocol::sometimes;
use simurgh_storage::{Context, Shards, effort};
use simurgh_store::shard::hold::{HeldShards, ShardHold};

/// Whether a request needs an estimate.
#[inline]
pub(super) fn may_be_long(incoming: &Incoming, next: &Prepared) -> bool {
    let Lookup::Found(command) = next.found else { return false };
    let Command::Data(data) = command else { return command == Command::EXEC };
    // A walk takes turns by itself.
    incoming.args(next).len() >= effort::words_least(data) && !command.has(CommandTraits::WALKS_KEYSPACE)
}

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
    pub(super) fn needs_worker(&mut self, incoming: &Incoming, next: &Prepared, held: &mut ShardHold<'_>) -> bool {
        // With one shard nobody could be served meanwhile.
        let is_long = self.node.store.layout.shards > 1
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
    let is_long = client.node.store.layout.shards > 1
        && call.args.len() >= effort::words_least(call.command)
        && client.with_context(shards, call.first_hash, |cx| effort::is_long(call.command, cx, call.args));
    if is_long {
        client.node.stats.long_commands.add(1);
        note_wait(shards.held());
        return fiber::compute(|| call.run(client, shards));
    }
    call.run(client, shards)
}

/// Takes the client and its shards to a worker. The client returns through its inbox.
#[cold]
pub(super) fn run_on_worker(mut client: Box<Client>, held: &mut ShardHold<'_>) {
    sometimes!(LongCommand);
    let node = client.node.clone();
    let needed = client.incoming.peek().map(|next| client.shards_wanted(next));
    let detached = held.detach_part(needed.unwrap_or_default());
    let shards = detached.set();
    let place = node.long_jobs.lane(&client.shared, JobKind::Command).take_place();
    client.batch.standing = Standing::HasHadPlace;
    let work = move || {
        let _guard = AbortOnUnwind::new();
        let node = client.node.clone();
        let mut held = node.locks.attach(detached);
        node.store.shards.context.last_visits.publish(&mut held);
        (client.batch.runs_on, client.batch.ticks) = (RunsOn::Worker, time::ticks());
        client.batch.limited_since = None;
        client.run_held(&mut held);
        client.batch.runs_on = RunsOn::Core;
        node.store.shards.context.last_visits.withdraw(shards);
        (client, held.detach())
    };
    core::spawn(core::abort_on_panic(async move {
        node.locks.note_long(shards);
        let (client, detached) = blocking::compute(work).await;
        drop(place);
        // Releasing runs the queued clients. A script among them needs a thread that outlives it.
        drop(node.locks.attach(detached));
        client.shared.clone().inbox.give_back(client);
    }));
}
