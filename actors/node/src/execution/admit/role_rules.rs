//! The admission rules of replication: what a replica refuses, and when a primary has too few replicas.

use crate::client::session::Session;
use crate::execution::admit::redirect::redirect;
use simurgh_log::{CopyState, Log, Promise};
use simurgh_protocol::CommandError;
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits, Origin, Senders};
use simurgh_protocol::config::GroupDurability;
use simurgh_store::persistence::old_data::OldData;

const READ_ONLY: CommandError = CommandError::Text("READONLY You can't write against a read only replica.");
const NO_REPLICAS: CommandError = CommandError::Text("NOREPLICAS Not enough good replicas to write.");
pub(super) const LINK_DOWN: CommandError =
    CommandError::Text("MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.");
const LAGGING: CommandError =
    CommandError::Text("MASTERDOWN This replica may be further behind than replica-max-lag-ms allows.");
const NOT_IN_STEP: CommandError =
    CommandError::Text("MASTERDOWN This node is not in step with a primary of its group. See GROUP STATUS.");
pub(super) const LOADING: &str = "LOADING Redis is loading the dataset in memory";
const NO_BASE: CommandError = CommandError::Text("LOADING the append-only file is being rewritten after a full sync");

/// A primary changes data, functions and scripts, and publishes. It cannot administer its replicas.
pub(super) fn check_from_primary(command: Command) -> Result<(), CommandError> {
    if command.may_come_from(Senders::PRIMARY) {
        Ok(())
    } else {
        Err(CommandError::Text("ERR this command is not accepted from a primary"))
    }
}

/// Whether the node is a primary on which no rule of this file refuses a command. `admit` skips these rules then,
/// and a run of commands asks once for all of them.
#[inline]
pub(super) fn is_unhindered_primary(session: &Session) -> bool {
    let store = &session.node.store;
    !store.replication().is_replica()
        && !store.may_await_base()
        && session.live.config.replication.replicas_min == 0
        && store.old_data().get() == OldData::Served
}

/// Whether any rule of this file or of `routing.rs` may refuse a command.
#[inline]
pub(super) fn has_role_rules(session: &Session) -> bool {
    let store = &session.node.store;
    store.replication().is_replica() | store.may_await_base() | session.live.config.restricts_primary
}

/// Whether this node takes a write in its role.
#[cold]
pub(crate) fn check_role(session: &Session) -> Result<(), CommandError> {
    let (store, config) = (&session.node.store, &session.live.config.replication);
    if store.replication().is_replica() {
        return if config.is_read_only { Err(READ_ONLY) } else { Ok(()) };
    }
    // A crash would bring back the data from before the sync, without this write.
    if store.awaits_base() {
        return Err(NO_BASE);
    }
    let lacks_replicas = config.replicas_min > 0
        && (store.replication().peers().good(config.lag_seconds_max) < config.replicas_min
            || has_gone_alone(store.log()));
    if lacks_replicas { Err(NO_REPLICAS) } else { Ok(()) }
}

/// A replica that has stopped being a member may still have its link.
fn has_gone_alone(log: &Log) -> bool {
    log.status().durability == GroupDurability::Replicated && !log.progress().leads_others
}

/// Refuses a command for which a replica's data is too old. A transaction or script is judged once, when it begins.
pub(super) fn check_freshness(session: &Session, command: Command) -> Result<(), CommandError> {
    if is_stale(session) {
        check_stale(session, command)?;
    }
    if session.rules.checks_requests && lags(session) && session.commands_run_by(command).any(uses_data) {
        return Err(redirect(session).unwrap_or(LAGGING));
    }
    if session.rules.checks_requests
        && !may_see_copy(session)
        && session
            .commands_run_by(command)
            .any(|command| uses_data(command) || command.has(CommandTraits::REVEALS_FUNCTIONS))
    {
        return Err(redirect(session).unwrap_or(NOT_IN_STEP));
    }
    Ok(())
}

fn uses_data(command: Command) -> bool {
    command.spec().flags.contains(CommandFlags::READONLY)
        || command.has(CommandTraits::RUNS_SCRIPT)
        || command.has(CommandTraits::REVEALS_KEYS)
}

/// Whether this node's data is good enough for the client. Only a replica in a group has doubts.
pub(super) fn may_see_copy(session: &Session) -> bool {
    let store = &session.node.store;
    !(store.log().status().is_in_group && store.replication().is_replica())
        || match store.log().status().copy {
            CopyState::Unknown => false,
            CopyState::Doubtful => !session.promise().is_some_and(Promise::needs_members),
            CopyState::Current => true,
        }
}

/// Whether the command is refused until the primary's snapshot is loaded.
pub(super) fn must_await_snapshot(session: &Session, command: Command) -> bool {
    let old_data = session.node.store.old_data().get();
    old_data != OldData::Served && session.commands_run_by(command).any(|command| old_data.refuses(command))
}

/// Whether `replica-max-lag-ms` refuses reads now.
pub(super) fn lags(session: &Session) -> bool {
    let (replication, max) = (session.node.store.replication(), session.live.config.replication.read_lag_ms_max);
    max > 0 && replication.is_replica() && replication.lag_ms().is_none_or(|lag| lag > max)
}

/// Whether `replica-serve-stale-data no` refuses reads now.
pub(super) fn is_stale(session: &Session) -> bool {
    !session.live.config.replication.serves_stale_data && session.node.store.replication().peers().is_link_down()
}

/// On a stale replica, refuses the commands that lack the flag `stale`. A transaction is judged as a whole.
#[cold]
fn check_stale(session: &Session, command: Command) -> Result<(), CommandError> {
    let mut commands = session.commands_run_by(command);
    if session.origin() == Origin::Transaction
        || commands.all(|command| command.spec().flags.contains(CommandFlags::STALE))
    {
        return Ok(());
    }
    Err(if session.origin() == Origin::Script {
        CommandError::Text("ERR Can not execute the command on a stale replica")
    } else {
        LINK_DOWN
    })
}
