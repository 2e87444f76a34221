//! The admission rules of replication: what a replica refuses, and when a primary has too few replicas.

use crate::client::Client;
use crate::client::wait::Wait;
use simurgh_protocol::CommandError;
use simurgh_protocol::command::{Command, CommandFlags, CommandTraits, Origin, Senders};
use simurgh_scripting::ScriptFlags;
use simurgh_store::stream::commitment::CopyState;
use simurgh_store::stream::log::Promise;
use simurgh_store::stream::old_data::OldData;
use std::sync::atomic::Ordering::{Acquire, Relaxed};

const READ_ONLY: CommandError = CommandError::Text("READONLY You can't write against a read only replica.");
const NO_REPLICAS: CommandError = CommandError::Text("NOREPLICAS Not enough good replicas to write.");
const LINK_DOWN: CommandError =
    CommandError::Text("MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.");
const LAGGING: CommandError =
    CommandError::Text("MASTERDOWN This replica may be further behind than replica-max-lag-ms allows.");
const NOT_IN_STEP: CommandError =
    CommandError::Text("MASTERDOWN This node is not in step with a primary of its group. See GROUP STATUS.");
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
pub(super) fn is_unhindered_primary(client: &Client) -> bool {
    let replication = &client.node.store.replication;
    !replication.is_replica()
        && !replication.awaits_base.load(Acquire)
        && client.live.config.replication.replicas_min == 0
        && replication.old_data.get() == OldData::Served
}

impl Client {
    /// Whether any rule of this file or of `routing.rs` may refuse a command.
    #[inline]
    pub(super) fn has_role_rules(&self) -> bool {
        let replication = &self.node.store.replication;
        replication.is_replica() | replication.awaits_base.load(Relaxed) | self.live.config.restricts_primary
    }

    /// Delays the EXEC with which Sentinel promotes this replica, once. Any other REPLICAOF NO ONE leaves the primary alone.
    #[inline(never)]
    pub(super) fn begins_switchover(&mut self) -> bool {
        let Some(transaction) = &mut self.session.transaction else { return false };
        let is_sentinel = |name: &[u8]| name.starts_with(b"sentinel-") && name.ends_with(b"-cmd");
        let begins = self.node.store.replication.is_replica()
            && !self.node.store.commitment.is_in_group()
            && !(transaction.is_aborted || transaction.has_waited)
            && transaction.commands().next().is_some_and(|(command, args)| {
                matches!(command.spec().name, "replicaof" | "slaveof") && args.is(1, "NO") && args.is(2, "ONE")
            })
            && self.session.watch.is_empty()
            && is_sentinel(&self.shared.texts().name);
        if begins {
            (transaction.has_waited, self.pending.wait) = (true, Some(Wait::Switchover));
        }
        begins
    }

    /// Whether this node takes a write in its role.
    #[cold]
    pub(super) fn check_role(&self) -> Result<(), CommandError> {
        let (store, config) = (&self.node.store, &self.live.config.replication);
        if store.replication.is_replica() {
            return if config.is_read_only { Err(READ_ONLY) } else { Ok(()) };
        }
        // A crash would bring back the data from before the sync, without this write.
        if store.awaits_base() {
            return Err(NO_BASE);
        }
        if store.replication.peers().good(config.lag_seconds_max) < config.replicas_min {
            Err(NO_REPLICAS)
        } else {
            Ok(())
        }
    }

    /// Refuses a command for which a replica's data is too old. A transaction or script is judged once, when it begins.
    pub(super) fn check_freshness(&self, command: Command) -> Result<(), CommandError> {
        if self.is_stale() {
            self.check_stale(command)?;
        }
        if self.rules.checks_requests
            && self.lags()
            && self.commands_run_by(command).any(|command| self.uses_data(command))
        {
            return Err(self.redirect().unwrap_or(LAGGING));
        }
        if self.rules.checks_requests
            && !self.may_see_copy()
            && self
                .commands_run_by(command)
                .any(|command| self.uses_data(command) || command.has(CommandTraits::REVEALS_FUNCTIONS))
        {
            return Err(self.redirect().unwrap_or(NOT_IN_STEP));
        }
        Ok(())
    }

    fn uses_data(&self, command: Command) -> bool {
        command.spec().flags.contains(CommandFlags::READONLY)
            || command.has(CommandTraits::RUNS_SCRIPT)
            || command.has(CommandTraits::REVEALS_KEYS)
    }

    /// Whether this node's data is good enough for the client. Only a replica in a group has doubts.
    pub(super) fn may_see_copy(&self) -> bool {
        let store = &self.node.store;
        !(store.commitment.is_in_group() && store.replication.is_replica())
            || match store.commitment.copy() {
                CopyState::Unknown => false,
                CopyState::Doubtful => self.promise() < Some(Promise::Quorum),
                CopyState::Current => true,
            }
    }

    /// Whether `repl-diskless-load` refuses the command until the primary's snapshot is loaded.
    pub(super) fn must_await_snapshot(&self, command: Command) -> bool {
        let old_data = self.node.store.replication.old_data.get();
        old_data != OldData::Served
            && self.commands_run_by(command).any(|command| old_data.refuses(command.spec().flags))
    }

    /// Whether `replica-max-lag-ms` refuses reads now.
    pub(super) fn lags(&self) -> bool {
        let (replication, max) = (&self.node.store.replication, self.live.config.replication.read_lag_ms_max);
        max > 0 && replication.is_replica() && replication.lag_ms().is_none_or(|lag| lag > max)
    }

    /// The command, and those of the transaction if it is EXEC.
    pub(super) fn commands_run_by(&self, command: Command) -> impl Iterator<Item = Command> {
        let queued = self.transaction_run_by(command).into_iter().flat_map(|transaction| transaction.commands());
        queued.map(|(command, _)| command).chain([command])
    }

    /// Whether `replica-serve-stale-data no` refuses reads now.
    fn is_stale(&self) -> bool {
        !self.live.config.replication.serves_stale_data && self.node.store.replication.peers().is_link_down()
    }

    /// On a stale replica, refuses the commands that lack the flag `stale`. A transaction is judged as a whole.
    #[cold]
    fn check_stale(&self, command: Command) -> Result<(), CommandError> {
        let mut commands = self.commands_run_by(command);
        if self.origin() == Origin::Transaction
            || commands.all(|command| command.spec().flags.contains(CommandFlags::STALE))
        {
            return Ok(());
        }
        Err(if self.origin() == Origin::Script {
            CommandError::Text("ERR Can not execute the command on a stale replica")
        } else {
            LINK_DOWN
        })
    }

    /// The same rules for a script as a whole.
    pub(super) fn check_script_role(&self, flags: ScriptFlags) -> Result<(), CommandError> {
        if flags.no_cluster && self.live.config.cluster.is_some() {
            return Err(CommandError::Text("ERR Can not run script on cluster, 'no-cluster' flag is set."));
        }
        if flags.are_given && !flags.no_writes {
            self.check_role()?;
        }
        if self.is_stale() && !(flags.are_given && flags.allow_stale) { Err(LINK_DOWN) } else { Ok(()) }
    }
}
