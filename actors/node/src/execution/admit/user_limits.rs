//! A user's limits on memory, rates and replies: their check, and the metering of commands that have run.

use crate::client::session::Session;
use crate::execution::request_size::encoded_bytes;
use simurgh_kernel::time;
use simurgh_protocol::acl::UserLimits;
use simurgh_protocol::command::{Categories, Command, CommandFlags, CommandTraits, Origin};
use simurgh_protocol::{Args, CommandError, Reply};

fn user_limits(session: &Session) -> Option<&UserLimits> {
    Some(&session.identity.user.as_ref()?.limits).filter(|limits| limits.is_set() && session.authenticated)
}

/// Refuses a command while the user is over a limit. Its memory counts only with `checks_writes`.
pub(super) fn check_limits(session: &Session, command: Command, checks_writes: bool) -> Result<(), CommandError> {
    let Some(limits) = user_limits(session) else { return Ok(()) };
    let queued = session.transaction_run_by(command);
    let grows =
        command.spec().flags.contains(CommandFlags::DENYOOM) || queued.is_some_and(|queued| queued.needs_memory());
    if checks_writes {
        if grows {
            limits.check_memory()?;
        } else if session.commands_run_by(command).any(|command| command.has(CommandTraits::MAY_GROW)) {
            limits.check_memory_reserve()?;
        }
    }
    // Without commands such as MULTI and SELECT, the requests behind them in a pipeline would mean something else.
    let is_exempt = command.spec().categories.intersects(Categories::TRANSACTION | Categories::CONNECTION);
    if session.rules.checks_requests && !is_exempt { limits.check_rates(time::monotonic_ns()) } else { Ok(()) }
}

/// Applies limits and the audit trail to a command whose reply begins at `mark`. Returns whether it still has succeeded.
#[inline]
pub(crate) fn meter(
    session: &Session,
    reply: &mut Reply,
    command: Command,
    args: &Args<'_>,
    mark: usize,
    succeeded: bool,
) -> bool {
    if !session.identity.is_metered {
        return succeeded;
    }
    std::hint::cold_path();
    let succeeded = succeeded && limit_reply(session, reply, command, mark);
    if let Some(limits) = user_limits(session) {
        // EXEC's commands have been counted one by one, and a script's commands do not cross the network.
        let is_traffic = command != Command::EXEC && session.origin() != Origin::Script;
        let bytes = if is_traffic { encoded_bytes(args) + reply.size_from(mark) } else { 0 };
        limits.charge(bytes as u64, time::monotonic_ns());
    }
    if session.node.audit.as_ref().is_some_and(|trail| trail.covers(command)) {
        let outcome = (reply.len() > mark).then_some(succeeded);
        session.audit("command", |line| line.command(&session.acl_request(command, args), outcome));
    }
    succeeded
}

/// Applies limits to the reply of a command that has waited. The command itself was metered when it began to wait. Returns
/// false if the reply is now an error.
pub(crate) fn meter_late_reply(session: &Session, reply: &mut Reply, command: Command, mark: usize) -> bool {
    let is_kept = limit_reply(session, reply, command, mark);
    if let Some(limits) = user_limits(session) {
        limits.charge_bytes(reply.size_from(mark) as u64, time::monotonic_ns());
    }
    is_kept
}

fn reply_limits(session: &Session, command: Command) -> Option<&UserLimits> {
    user_limits(session).filter(|_| command.spec().flags.contains(CommandFlags::READONLY))
}

/// Ends the buffer where the command's reply would exceed its user's limit. Returns the end that it had.
#[inline(never)]
pub(crate) fn narrow_reply(session: &Session, reply: &mut Reply, command: Command) -> usize {
    let (outer_end, most) = (reply.end(), reply_limits(session, command).and_then(UserLimits::reply_bytes_max));
    let own_end = most.and_then(|most| reply.len().checked_add(usize::try_from(most).ok()?));
    reply.give_up_at(own_end.map_or(outer_end, |end| end.min(outer_end)));
    outer_end
}

/// Replaces a reply that is too long by an error. The reply of a write stays: it may hold the only copy of popped data.
fn limit_reply(session: &Session, reply: &mut Reply, command: Command, mark: usize) -> bool {
    let limits = reply_limits(session, command);
    // If the buffer has a nearer end, the client is closed for that.
    let is_own_end = |most: u64| most < reply.end().saturating_sub(mark) as u64;
    let is_cut = reply.has_stopped_since(mark) && limits.and_then(|it| it.reply_bytes_max()).is_some_and(is_own_end);
    let bytes = if is_cut { u64::MAX } else { reply.size_from(mark) as u64 };
    let Some(Err(error)) = limits.map(|limits| limits.check_reply(bytes)) else { return true };
    reply.truncate(mark);
    error.reply(reply);
    false
}
