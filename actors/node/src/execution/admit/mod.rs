//! Admission: every check that may refuse a command, in the order in which Redis makes them.
//!
//! The client's `Rules` choose the checks. A new rule is one flag in `SpecialCases` and one line in [`Admission::admit`].
//! Checks change no state, so a request may be checked twice. `refusal.rs` counts and answers refusals.

pub(super) mod cases;
pub mod container;
pub mod permission;
pub mod redirect;
pub(super) mod refusal;
pub mod residence;
pub(super) mod resident_reads;
pub mod revocation;
pub(super) mod role_rules;
pub(super) mod route_wait;
pub mod routing;
pub(super) mod runs;
pub(super) mod scripts;
mod slot_import;
pub(super) mod unwritten;
pub(super) mod user_limits;

use crate::client::Client;
use crate::client::incoming::{Incoming, Prepared};
use crate::client::output::Output;
use crate::client::rules::WriteChecks;
use crate::client::session::{ImportSession, Session};
use crate::client::state::{MemoryHeadroom, ScriptState};
use crate::client::transaction::Transaction;
use crate::execution::admit::cases::SpecialCases;
use crate::execution::admit::permission::check_permission;
use crate::execution::admit::redirect::{awaits_failover, check_redirect};
use crate::execution::admit::refusal::Refusal;
use crate::execution::admit::residence::Residence;
use crate::execution::admit::role_rules::{
    LOADING, check_freshness, check_from_primary, check_role, is_unhindered_primary, must_await_snapshot,
};
use crate::execution::admit::routing::Router;
use crate::execution::admit::unwritten::check_read;
use crate::execution::admit::user_limits::check_limits;
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits, Lookup, Origin, TableError, check_arity};
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::{Args, CommandError};
use simurgh_script_registry::intent::may_write;
use simurgh_storage::Effects;
use simurgh_store::control::pause::{Paused, clock_ms};

const SAVE_FAILED: CommandError = CommandError::Text(
    "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. Commands that may modify the \
     data set are disabled, because this instance is configured to report errors during writes if RDB snapshotting fails \
     (stop-writes-on-bgsave-error option). Please check the Redis logs for details about the RDB error.",
);

const OUT_OF_MEMORY: &str = "OOM command not allowed when used memory > 'maxmemory'.";

type Verdict = Result<(), CommandError>;

#[inline]
fn refuse_if(condition: bool, text: &'static str) -> Verdict {
    if condition { Err(CommandError::Text(text)) } else { Ok(()) }
}

/// The parts of a client that decide whether its command may run.
pub struct Admission<'a> {
    session: &'a Session,
    room: MemoryHeadroom,
    reply: &'a Output,
    script: &'a ScriptState,
    effects: &'a Effects,
}

impl<'a> Admission<'a> {
    #[inline(always)]
    pub fn of(client: &'a Client) -> Self {
        let Client { session, batch, reply, script, effects, .. } = client;
        Self { session, room: batch.headroom, reply, script, effects }
    }

    /// The command that a request names, if it exists, has the right number of arguments and is admitted.
    #[inline]
    pub(super) fn admit_request(&self, found: Lookup, args: &Args<'_>) -> Result<Command, Refusal> {
        let command = match found {
            Lookup::Found(command) => check_arity(command.spec(), args.len()).map(|()| command)?,
            Lookup::UnknownCommand if args.is(0, "POST") || args.is(0, "Host:") => return Err(Refusal::Http),
            // Not looked up again: the table still has the commands that `rename-command` has removed.
            Lookup::UnknownCommand => return Err(TableError::unknown_command(args).into()),
            Lookup::UnknownSubcommand(_) | Lookup::MissingSubcommand(_) => simurgh_protocol::command::resolve(args)?,
        };
        self.admit(command, args)?;
        Ok(command)
    }

    /// Whether a command with the right number of arguments may run now, or be queued by MULTI.
    pub fn admit(&self, command: Command, args: &Args<'_>) -> Verdict {
        self.admit_given(self.special_cases(), command, args)
    }

    /// As [`Admission::admit`], for cases that the caller has read. Other threads may have changed them since.
    #[inline]
    pub(super) fn admit_given(&self, cases: SpecialCases, command: Command, args: &Args<'_>) -> Verdict {
        let flags = command.spec().flags;
        match self.session.origin() {
            Origin::Script => self.check_script_call(command)?,
            Origin::Primary => return check_from_primary(command),
            Origin::Import => return ImportSession::of(self.session).admit(self, command, args),
            Origin::Client | Origin::Transaction | Origin::Replay | Origin::Timer => {}
        }
        if cases.is_empty() {
            return Ok(());
        }
        let for_request = |case| self.session.rules.checks_requests && cases.contains(case);
        refuse_if(
            for_request(SpecialCases::UNAUTHENTICATED) && !flags.contains(CommandFlags::NO_AUTH),
            "NOAUTH Authentication required.",
        )?;
        refuse_if(
            for_request(SpecialCases::QUEUING) && flags.contains(CommandFlags::NO_MULTI),
            "ERR Command not allowed inside a transaction",
        )?;
        if cases.contains(SpecialCases::RESTRICTED) {
            check_permission(self.session, command, args)?;
        }
        if cases.contains(SpecialCases::METERED) {
            check_limits(self.session, command, self.checks_writes())?;
        }
        if cases.contains(SpecialCases::ROLE)
            && let Some(router) = Router::of(self.session)
        {
            router.check(command, args)?;
        }
        if for_request(SpecialCases::ROLE) {
            check_redirect(self.session, command, args)?;
        }
        refuse_if(cases.contains(SpecialCases::OUT_OF_MEMORY) && self.needs_memory(command), OUT_OF_MEMORY)?;
        if cases.contains(SpecialCases::DISK_FAILING) {
            if self.begins_to_write(command) { self.check_disk()? } else { check_read(self.session, command, args)? }
        }
        if cases.contains(SpecialCases::ENGINE) && self.begins_to_write(command) {
            Residence(self.session).check_write(self.needs_memory(command))?;
        }
        let role_may_refuse = cases.contains(SpecialCases::ROLE) && !is_unhindered_primary(self.session);
        if role_may_refuse && self.begins_to_write(command) {
            check_role(self.session)?;
        }
        if for_request(SpecialCases::SUBSCRIBED) {
            self.check_subscriber(command)?;
        }
        if role_may_refuse {
            check_freshness(self.session, command)?;
        }
        refuse_if(
            for_request(SpecialCases::LOADING) && !flags.contains(CommandFlags::LOADING)
                || role_may_refuse && self.session.rules.checks_requests && must_await_snapshot(self.session, command),
            LOADING,
        )?;
        let uses_keys = flags.contains(CommandFlags::READONLY) || command.has(CommandTraits::REPLICATED);
        refuse_if(
            for_request(SpecialCases::MONITORED) && self.session.is_monitor && uses_keys,
            "ERR Replica can't interact with the keyspace",
        )
    }

    /// Whether memory, disk and role may refuse a write. A transaction or a script that has begun to write must be able to finish.
    fn checks_writes(&self) -> bool {
        match self.session.rules.write_checks {
            WriteChecks::EachRequest => true,
            WriteChecks::UntilFirstWrite => !self.script.has_written,
            WriteChecks::AsAWhole => false,
        }
    }

    /// Whether the command would be the first write of its request.
    fn begins_to_write(&self, command: Command) -> bool {
        let writes = command.spec().flags.contains(CommandFlags::WRITE);
        self.checks_writes() && (writes || self.session.transaction_run_by(command).is_some_and(Transaction::writes))
    }

    /// Whether the command is refused while memory is full.
    pub(super) fn needs_memory(&self, command: Command) -> bool {
        let grows = command.spec().flags.contains(CommandFlags::DENYOOM);
        match self.session.rules.write_checks {
            WriteChecks::EachRequest => {
                grows || self.session.transaction_run_by(command).is_some_and(Transaction::needs_memory)
            }
            WriteChecks::UntilFirstWrite => grows && self.script.rules.has_no_room && !self.script.has_written,
            WriteChecks::AsAWhole => false,
        }
    }

    /// Refuses a write while the append-only file or snapshots fail.
    pub(super) fn check_disk(&self) -> Verdict {
        if self.effects.is_halfway() {
            return Ok(());
        }
        if let Some(why) = self.session.node.store.log().refusal() {
            return Err(CommandError::Owned(format!("MISCONF Errors writing to the AOF file: {why}")));
        }
        if self.session.node.store.is_stopped_by_failed_save(&self.session.live.config) {
            Err(SAVE_FAILED)
        } else {
            Ok(())
        }
    }

    /// In RESP2 a subscriber could not tell the replies of most commands from messages.
    fn check_subscriber(&self, command: Command) -> Verdict {
        if self.reply.protocol() == Protocol::Resp3
            || command.has(CommandTraits::RUNS_SUBSCRIBED)
            || !self.session.shared.subscriptions.any()
        {
            return Ok(());
        }
        Err(CommandError::Owned(format!(
            "ERR Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context",
            command.spec().name
        )))
    }
}

/// Whether CLIENT PAUSE holds a request back. What would be refused anyway is refused at once.
#[inline]
pub fn is_held_back(session: &Session, incoming: &Incoming, next: &Prepared) -> bool {
    session.node.store.pause().at(clock_ms).is_some_and(|paused| waits_for_end_of(session, paused, incoming, next))
}

#[cold]
fn waits_for_end_of(session: &Session, paused: Paused, incoming: &Incoming, next: &Prepared) -> bool {
    let Lookup::Found(command) = next.found else { return false };
    let spec = command.spec();
    let is_refused = check_arity(spec, next.request.args_count).is_err()
        || (!session.authenticated && !spec.flags.contains(CommandFlags::NO_AUTH));
    if is_refused || session.is_monitor {
        return false;
    }
    // CLIENT LIST names the command that waits.
    session.shared.note_command(Some(command));
    match (paused, &session.transaction) {
        (Paused::All, _) => true,
        (Paused::Writes, _) if awaits_failover(session, command, &incoming.args(next)) => true,
        (Paused::Writes, Some(transaction)) if command == Command::EXEC => transaction.may_write(),
        (Paused::Writes, _) => may_write(&session.node.scripting, command, &incoming.args(next)),
    }
}
