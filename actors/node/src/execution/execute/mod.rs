//! Execution of one admitted command whose shards are held.

pub(super) mod long_command;
mod partners;
pub(super) mod request;
pub(super) mod run;
pub mod suspension;
mod view;
mod walk;

use crate::client::Client;
use crate::execution::admit::residence::Residence;
use crate::execution::admit::unwritten::is_spared;
use crate::execution::admit::user_limits::{meter, narrow_reply};
use crate::execution::execute::long_command::execute_in_fiber;
use crate::execution::handler::{HandlerCall, Outcome};
use simurgh_kernel::time;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits};
use simurgh_storage::Shards;
use std::sync::atomic::Ordering::Relaxed;

impl Client {
    /// Whether the command has done nothing yet, and runs again after a wait or with more shards.
    #[inline]
    fn runs_again(&self) -> bool {
        self.pending.repeats_request() || self.effects.lacking.is_some()
    }

    /// Runs an admitted command. `raw` is the request as received, if it may join the stream unchanged.
    pub fn execute(
        &mut self,
        command: Command,
        args: &Args<'_>,
        raw: Option<&[u8]>,
        first_hash: Option<u64>,
        shards: &mut dyn Shards,
    ) {
        if self.hold.is_spared {
            self.hold.is_spared = is_spared(&self.session, command, args);
        }
        let mark = self.reply.len();
        let outer_end = self.session.identity.is_metered.then(|| narrow_reply(&self.session, &mut self.reply, command));
        let succeeded = if let Command::Data(command) = command {
            if Command::Data(command).has(CommandTraits::LISTS_KEYS) {
                self.effects.listable = self.session.readable_keys(Command::Data(command), self.session.database);
            }
            self.batch.commands += 1;
            let call = HandlerCall { command, args, raw, first_hash };
            if self.script.in_turns { execute_in_fiber(self, &call, shards) } else { call.run(self, shards) }
        } else {
            self.dispatch(command, args, shards)
        };
        outer_end.into_iter().for_each(|end| self.reply.give_up_at(end));
        if self.script.attempt.is_abandoned() || self.runs_again() {
            if self.effects.lacking.is_some() {
                assert!(self.session.exec_length.is_none(), "EXEC holds all that it needs");
                self.reply.truncate(mark);
            }
            self.batch.commands -= 1;
        } else {
            let succeeded = meter(&self.session, &mut self.reply, command, args, mark, succeeded);
            self.conclude(command, args, raw, Outcome { reply_start: mark, succeeded }, shards);
        }
    }

    /// Runs the handler of a command about clients or the server, and returns whether it succeeded.
    fn dispatch(&mut self, command: Command, args: &Args<'_>, shards: &mut dyn Shards) -> bool {
        let mark = self.reply.len();
        self.shared.measured_buffers.store(u64::MAX, Relaxed);
        self.publish_commands();
        self.batch.commands += 1;
        // Only such a command can weaken the promise.
        self.keep_promise();
        let started = self.pending.deferred.as_ref().map_or(self.batch.ticks, |deferred| deferred.began_ticks);
        let loaded =
            if self.node.store.layout().tier.is_some() { Residence::load(self, command, args, shards) } else { Ok(()) };
        let result = loaded.and_then(|()| (self.dispatch)(self, command, args, shards));
        // The time of EXEC or a script includes that of its commands.
        self.batch.ticks = started;
        self.script.errors.settle(&self.node.stats, command);
        if let Some(late) = &mut self.pending.late {
            late.command = Some(command);
        }
        if let Err(error) = &result {
            self.reply.truncate(mark);
            error.reply(&mut self.reply);
        }
        // Operators need these most when the group has no quorum, and a member needs the refusal of its PSYNC to try again.
        if self.node.store.log().status().is_in_group
            && (command.spec().flags.contains(CommandFlags::ADMIN) || command.has(CommandTraits::REPORTS_FIGURES))
        {
            self.note_keyless(mark);
        }
        result.is_ok()
    }

    /// The work that follows a handler: waiting, announcing, counting.
    #[inline]
    pub(super) fn conclude(
        &mut self,
        command: Command,
        args: &Args<'_>,
        raw: Option<&[u8]>,
        Outcome { reply_start: mark, succeeded }: Outcome,
        shards: &mut dyn Shards,
    ) {
        let mut attached = 0;
        if std::mem::take(&mut self.effects.has_unusual_reply) {
            attached = self.reply.attached_after(mark);
            self.reply.due_at = self.reply.due_at.saturating_sub(attached);
            if let Command::Data(command) = command
                && let Some(block) = self.effects.block.take()
            {
                self.begin_wait(command, args, block, shards);
            }
        }
        if !succeeded {
            self.node.stats.count_error(&self.reply.bytes()[mark.min(self.reply.len())..]);
        }
        let is_write = || command.spec().flags.contains(CommandFlags::WRITE) && self.effects.changed();
        if self.session.notes_writes() && succeeded && is_write() && !self.is_waiting() {
            self.session.note_write();
        }
        self.announce(mark, self.shared.id);
        if self.session.caching.tracks_reads {
            self.session.remember_keys(&mut self.reply.pushes, command, args);
        }
        // A command begins where the one before it ended, so each reads the cycle counter once.
        let started = std::mem::replace(&mut self.batch.ticks, time::ticks());
        let reply_bytes = self.reply.len().saturating_sub(mark) + attached;
        self.called((command, args, raw), reply_bytes, time::ticks_to_ns(started, self.batch.ticks), succeeded);
    }
}
