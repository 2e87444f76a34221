//! The part of admission that asks the user's permissions and limits, and the metering of commands that have run.

use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use crate::client::rules::WriteChecks;
use crate::execution::accounting::encoded_bytes;
use simurgh_kernel::time;
use simurgh_protocol::acl::{AclRequest, AclUser, Denial, DenialReason, UserLimits};
use simurgh_protocol::command::{Categories, Command, CommandFlags, CommandTraits, Lookup, Origin};
use simurgh_protocol::{Args, CommandError, ShardSet};
use simurgh_storage::blocking::Waiter;
use std::fmt::Display;

const DENIED: &str = "NOPERM ";
const DENIED_IN_SCRIPT: &str = "ERR ACL failure in script: ";

impl Client {
    /// A request in the database that it will run in: a queued SELECT counts for the commands queued behind it.
    pub fn acl_request<'a>(&self, command: Command, args: &Args<'a>) -> AclRequest<'a> {
        let queued = self.session.transaction.as_ref().and_then(|transaction| transaction.database);
        let database = queued.unwrap_or(self.session.database);
        AclRequest { command, args: *args, database, databases: self.node.store.layout.databases }
    }

    /// The next plain requests within `held`, as far as the user's quick test allows them.
    #[inline(never)]
    pub(super) fn plainly_permitted<'a>(&self, incoming: &'a Incoming, held: ShardSet) -> &'a [Prepared] {
        let (Some(user), waiting) = (self.session.identity.user.as_deref(), incoming.waiting()) else { return &[] };
        // The run checks the shards itself. Checking them here only avoids testing requests again in every later hold.
        let holds_batch = self.node.store.layout.shards == 1;
        let words = incoming.plain_words();
        let is_permitted = |next: &&Prepared| {
            let command = next.plain.filter(|_| holds_batch || next.placement.is_within(&held)).map(Command::Data);
            command.is_some_and(|command| {
                user.plainly_allows(command, || words.at(next.request.args_from.wrapping_add(1)))
            })
        };
        &waiting[..waiting.iter().take_while(is_permitted).count()]
    }

    /// Refuses what the user may not do.
    #[inline]
    pub(super) fn check_permission(&self, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
        match &self.session.identity.user {
            Some(user) if !user.plainly_allows(command, || args.at(1)) => self.check_in_full(user, command, args),
            Some(user) => {
                debug_assert!(self.check_in_full(user, command, args).is_ok(), "the user's quick test allows too much");
                Ok(())
            }
            None => Ok(()),
        }
    }

    #[inline(never)]
    fn check_in_full(&self, user: &AclUser, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
        let request = self.acl_request(command, args);
        user.check(&request).map_err(|denial| self.denial_error(denial, &request))?;
        // Redis reports this one when SORT runs, and the rest of a transaction goes on.
        if self.queues(command) { Ok(()) } else { user.check_sort(&request) }
    }

    /// Admission has refused a command with `error`. Records that if the user's permissions or limits were the reason.
    #[cold]
    pub fn note_refusal(&self, found: Lookup, args: &Args<'_>, error: &dyn Display) {
        let (Lookup::Found(command), Some(user)) = (found, &self.session.identity.user) else { return };
        let (request, error) = (self.acl_request(command, args), error.to_string());
        user.limits.count_refusal(&error);
        if (error.starts_with(DENIED) || error.starts_with(DENIED_IN_SCRIPT))
            && let Err(denial) = user.check(&request)
        {
            self.record_denial(denial, &request);
        }
    }

    /// Answers a waiting command that has lost its permission.
    pub(super) fn refuse_waiter(&mut self, waiter: &Waiter, denial: Denial) {
        let request = self.acl_request(Command::Data(waiter.command), &waiter.args());
        let error = self.denial_error(denial, &request);
        self.refuse(Lookup::Found(request.command), &error.into());
        self.record_denial(denial, &request);
    }

    fn record_denial(&self, denial: Denial, request: &AclRequest<'_>) {
        let stats = &self.node.stats;
        match denial.reason {
            DenialReason::Database => stats.acl_access_denied_db.add(1),
            DenialReason::Command => stats.acl_access_denied_cmd.add(1),
            DenialReason::Key => stats.acl_access_denied_key.add(1),
            DenialReason::Channel => stats.acl_access_denied_channel.add(1),
        }
        self.record_refusal(denial.reason.name(), denial.object(request), self.user_name());
    }

    #[cold]
    fn denial_error(&self, denial: Denial, request: &AclRequest<'_>) -> CommandError {
        if self.origin() == Origin::Transaction {
            return CommandError::Owned(denial.at_exec());
        }
        let code = if self.origin() == Origin::Script { DENIED_IN_SCRIPT } else { DENIED };
        CommandError::repeats(code, &denial.brief(self.user_name(), request), "")
    }

    fn user_limits(&self) -> Option<&UserLimits> {
        Some(&self.session.identity.user.as_ref()?.limits)
            .filter(|limits| limits.is_set() && self.session.authenticated)
    }

    /// Refuses a command while the user is over a limit. A transaction or script that has begun to write runs to its end.
    pub(super) fn check_limits(&self, command: Command) -> Result<(), CommandError> {
        let Some(limits) = self.user_limits() else { return Ok(()) };
        let queued = self.session.transaction.as_ref().filter(|_| command == Command::EXEC);
        let grows =
            command.spec().flags.contains(CommandFlags::DENYOOM) || queued.is_some_and(|queued| queued.needs_memory());
        let checks_writes = match self.rules.write_checks {
            WriteChecks::EachRequest => true,
            WriteChecks::UntilFirstWrite => !self.script.has_written,
            WriteChecks::AsAWhole => false,
        };
        if checks_writes {
            if grows {
                limits.check_memory()?;
            } else if self.commands_run_by(command).any(|command| command.has(CommandTraits::MAY_GROW)) {
                limits.check_memory_reserve()?;
            }
        }
        // Without commands such as MULTI and SELECT, the requests behind them in a pipeline would mean something else.
        let is_exempt = command.spec().categories.intersects(Categories::TRANSACTION | Categories::CONNECTION);
        if self.rules.checks_requests && !is_exempt { limits.check_rates(time::monotonic_ns()) } else { Ok(()) }
    }

    /// Applies limits and the audit trail to a command whose reply begins at `mark`. Returns whether it still has succeeded.
    #[inline(never)]
    pub(super) fn meter(&mut self, command: Command, args: &Args<'_>, mark: usize, succeeded: bool) -> bool {
        let succeeded = succeeded && self.limit_reply(command, mark);
        if let Some(limits) = self.user_limits() {
            // EXEC's commands have been counted one by one, and a script's commands do not cross the network.
            let is_traffic = command != Command::EXEC && self.origin() != Origin::Script;
            let bytes = if is_traffic { encoded_bytes(args) + self.reply.size_from(mark) } else { 0 };
            limits.charge(bytes as u64, time::monotonic_ns());
        }
        if self.node.audit.as_ref().is_some_and(|trail| trail.covers(command)) {
            self.audit("command", |line| line.command(&self.acl_request(command, args), succeeded));
        }
        succeeded
    }

    /// Applies limits to the reply of a command that has waited. The command itself was metered when it began to wait. Returns
    /// false if the reply is now an error.
    pub(super) fn meter_late_reply(&mut self, command: Command, mark: usize) -> bool {
        let is_kept = self.limit_reply(command, mark);
        if let Some(limits) = self.user_limits() {
            limits.charge_bytes(self.reply.size_from(mark) as u64, time::monotonic_ns());
        }
        is_kept
    }

    fn reply_limits(&self, command: Command) -> Option<&UserLimits> {
        self.user_limits().filter(|_| command.spec().flags.contains(CommandFlags::READONLY))
    }

    /// Ends the buffer where the command's reply would exceed its user's limit. Returns the end that it had.
    #[inline(never)]
    pub(super) fn narrow_reply(&mut self, command: Command) -> usize {
        let (outer_end, most) = (self.reply.end(), self.reply_limits(command).and_then(UserLimits::reply_bytes_max));
        let own_end = most.and_then(|most| self.reply.len().checked_add(usize::try_from(most).ok()?));
        self.reply.give_up_at(own_end.map_or(outer_end, |end| end.min(outer_end)));
        outer_end
    }

    /// Replaces a reply that is too long by an error. The reply of a write stays: it may hold the only copy of popped data.
    fn limit_reply(&mut self, command: Command, mark: usize) -> bool {
        let limits = self.reply_limits(command);
        // If the buffer has a nearer end, the client is closed for that.
        let is_own_end = |most: u64| most < self.reply.end().saturating_sub(mark) as u64;
        let is_cut =
            self.reply.has_stopped_since(mark) && limits.and_then(|it| it.reply_bytes_max()).is_some_and(is_own_end);
        let bytes = if is_cut { u64::MAX } else { self.reply.size_from(mark) as u64 };
        let Some(Err(error)) = limits.map(|limits| limits.check_reply(bytes)) else { return true };
        self.reply.truncate(mark);
        error.reply(&mut self.reply);
        false
    }
}
