//! One request on the general path: it is admitted, and then queued, refused, put off or executed.

use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use crate::client::reply_mode::ReplyMode;
use crate::client::state::{Lack, ScriptAttempt};
use crate::client::transaction::end_watch;
use crate::execution::admit::Admission;
use crate::execution::admit::permission::note_refusal;
use crate::execution::admit::refusal::Refusal;
use crate::execution::admit::residence::Residence;
use crate::execution::admit::route_wait::route_again;
use crate::execution::admit::unwritten::is_spared;
use crate::execution::commit::await_indexes_before_exec;
use crate::execution::execute::partners::widens_transaction;
use crate::execution::execute::view::{self, may_take_view};
use crate::execution::handler::HandlerCall;
use simurgh_protocol::command::{Command, CommandTraits, Lookup};
use simurgh_protocol::{Args, CommandError, ShardSet};
use simurgh_script_registry::intent::{declares_writes, may_write};
use simurgh_storage::Shards;
use simurgh_store::shard::placement::Placement;

/// How far a request has come within a hold.
#[must_use]
pub(crate) enum Step {
    /// It is answered or refused, or has become a waiter of its keys. The caller ends it.
    Done,
    /// It has left a `Wait`: for an election, its cold keys, the indexes, a switchover, a census or its search.
    Waits,
    /// It has changed nothing, and runs again once it also has these shards, or the script lock.
    Lacks(ShardSet),
    /// It is a script that has met a busy shard before its first effect. It runs again with all shards.
    Restarts,
    /// It is EXEC, and its transaction now asks for more shards than are held.
    Widened,
    /// It is a walk with further steps.
    Walks,
}

impl Step {
    #[inline]
    pub fn is_done(&self) -> bool {
        matches!(self, Self::Done)
    }
}

impl Client {
    /// Admits and executes the next request, or takes the next step of its walk.
    #[inline(never)]
    pub(crate) fn run_request(&mut self, incoming: &Incoming, next: &Prepared, shards: &mut dyn Shards) -> Step {
        let args = incoming.args(next);
        // Each step begins anew, because earlier replies may have been sent since the last one.
        self.reply.step_mode(ReplyMode::begin);
        if self.pending.walking.is_none() {
            self.shared.note_command(next.found.command());
            let mut admission = Admission::of(self).admit_request(next.found, &args);
            if matches!(
                admission,
                Err(Refusal::Command(
                    CommandError::ClusterDown | CommandError::SlotInTransit | CommandError::SlotIsMoving
                ))
            ) {
                let Some(routed) = route_again(self, next.found, &args, shards) else { return Step::Waits };
                admission = routed;
            }
            match admission.and_then(|command| Ok(Residence::check_fetched(self).map(|()| command)?)) {
                Ok(command) if self.session.queues(command) => {
                    self.queue(command, &args, &next.placement);
                    await_indexes_before_exec(self, command);
                }
                Ok(command)
                    if self.node.store.layout().tier.is_some()
                        && Residence::begins_wait(self, command, &args, shards) =>
                {
                    return Step::Waits;
                }
                Ok(Command::EXEC) if widens_transaction(self, &args, shards) => return Step::Widened,
                Ok(command) if command.has(CommandTraits::WALKS_KEYSPACE) && self.begins_walk(command, &args) => {}
                Ok(Command::Data(command)) if may_take_view(self, command) => {
                    let raw = incoming.raw(next);
                    let call = HandlerCall { command, args: &args, raw, first_hash: next.placement.first_hash() };
                    return if view::begin(self, &call, shards) { Step::Done } else { Step::Waits };
                }
                Ok(command) => {
                    self.execute(command, &args, incoming.raw(next), next.placement.first_hash(), shards);
                    if self.node.store.layout().tier.is_some() {
                        Residence::wait_after_pop(self, command);
                    }
                }
                Err(refusal) => self.refuse_request(next.found, &args, &refusal, shards),
            }
        }
        self.step_after_command(next.found, &args, shards)
    }

    /// Turns what the command has left behind into the request's step.
    #[inline(always)]
    fn step_after_command(&mut self, found: Lookup, args: &Args<'_>, shards: &mut dyn Shards) -> Step {
        if let ScriptAttempt::Abandoned(lack) = std::mem::take(&mut self.script.attempt) {
            self.script.attempt = ScriptAttempt::Repeated(lack);
            return match lack {
                Lack::ScriptLock => Step::Lacks(ShardSet::SCRIPT_LOCK),
                Lack::Shards if !self.pending.has_wait() => Step::Restarts,
                Lack::Shards | Lack::Indexes => Step::Waits,
            };
        }
        if let Some(partners) = self.effects.lacking.take() {
            Step::Lacks(*partners)
        } else if self.pending.repeats_request() {
            Step::Waits
        } else if self.pending.walking.is_some() && !self.walk_on(found, args, shards) {
            Step::Walks
        } else {
            Step::Done
        }
    }

    #[cold]
    fn refuse_request(&mut self, found: Lookup, args: &Args<'_>, refusal: &Refusal, shards: &mut dyn Shards) {
        self.pending.fetched = None;
        note_refusal(&self.session, found, args, refusal);
        self.refuse(found, refusal);
        // The reply tells that a key is missing, so it waits as that of a read does.
        if matches!(refusal, Refusal::Command(CommandError::Routing(text)) if text.starts_with("ASK")) {
            self.hold.keyless = None;
        }
        if matches!(found, Lookup::Found(Command::EXEC)) {
            end_watch(self, shards);
        }
    }

    #[inline(never)]
    pub(crate) fn queue(&mut self, command: Command, args: &Args<'_>, placement: &Placement) {
        let selected = self.session.acl_request(command, args).selected_database();
        let (Some(transaction), node) = (&mut self.session.transaction, &self.node) else { return };
        transaction.database = selected.or(transaction.database);
        // Within a transaction, these could neither wait for more shards nor begin again.
        let roaming = CommandTraits::RUNS_SCRIPT | CommandTraits::WALKS_KEYSPACE | CommandTraits::TAKES_CENSUS;
        let needs_all = command.spec().traits.intersects(roaming);
        let mut shards = if needs_all { node.locks.all() } else { placement.shards() };
        // Messages reach the replicas as one transaction only from a hold.
        let follows_others = command.has(CommandTraits::REPLICATED) && transaction.len() > 0;
        if follows_others && (shards | transaction.shards()).is_empty() && node.store.log().has_backlog() {
            shards.insert(0);
        }
        let may_write = transaction.may_write() || may_write(&node.scripting, command, args);
        transaction.push(command, args, &self.effects.request, shards, may_write);
        if !transaction.writes() && declares_writes(&node.scripting, command, args) {
            transaction.note_write();
        }
        self.reply.simple("QUEUED");
    }
}

/// As [`Client::run_request`], while the log refuses writes.
#[cold]
pub(crate) fn run_beside_unwritten(
    client: &mut Client,
    incoming: &Incoming,
    next: &Prepared,
    shards: &mut dyn Shards,
) -> Step {
    let start = client.reply.len();
    let earlier = client.hold.keyless;
    client.hold.is_spared =
        matches!(next.found, Lookup::Found(command) if is_spared(&client.session, command, &incoming.args(next)));
    let step = client.run_request(incoming, next, shards);
    if std::mem::take(&mut client.hold.is_spared) {
        client.hold.keyless = earlier;
        client.note_keyless(start);
    } else if !step.is_done() {
        // A step of a walk or a view adds no reply yet, but that reply will wait for what this hold has seen.
        client.hold.keyless = None;
    }
    step
}
