//! The commands of a primary on a replica. They are admitted and executed like a client's, with all shards held. Their replies
//! are dropped, and the change stream gets their bytes in place of their effects.

use crate::client::Client;
use crate::execution::eviction::make_room;
use crate::execution::primary_run::PrimaryCommand;
use crate::execution::refusal::Refusal;
use crate::shards::{HeldShards, ShardHold};
use crate::stream::log::FsyncMode;
use simurgh_kernel::rehearsal::ReplicationMistake;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, ConnectionCommand, Lookup, Origin, TableError, check_arity};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

impl Client {
    /// No shard is held yet.
    pub(crate) fn begin_primary_batch(&mut self) {
        self.begin_batch();
        make_room(&self.node, &self.live);
        // The primary has accepted these values, whatever `proto-max-bulk-len` is here.
        if self.live.storage.bulk_max < simurgh_storage::LENGTH_MAX as u64 {
            Arc::make_mut(&mut self.live).storage.bulk_max = simurgh_storage::LENGTH_MAX as u64;
        }
    }

    pub(crate) fn begin_primary_hold(&mut self) {
        self.begin_hold();
        self.effects.recording = self.node.store.log.mode() != FsyncMode::Off;
        // A key exists for the primary's commands until the primary deletes it.
        self.effects.shows_expired = !ReplicationMistake::ReplicaExpires.is_planted();
        (self.effects.keeps_expired, self.effects.is_importing) = (false, false);
        self.effects.rules = simurgh_storage::CommandRules::new(false, self.live.config.max_memory_policy.is_lrm());
        self.batch.executing = Some(0);
    }

    /// Runs one command on the general path, and returns whether it succeeded.
    pub(super) fn run_one_from_primary(&mut self, held: &mut ShardHold<'_>, next: &PrimaryCommand<'_>) -> bool {
        let &PrimaryCommand { ref args, raw, found, first_hash, .. } = next;
        match self.admit_from_primary(found, args) {
            Ok(command @ Command::Connection(ConnectionCommand::Multi | ConnectionCommand::Exec)) => {
                if command == Command::EXEC {
                    self.effects.end_transaction();
                } else if !self.effects.is_in_transaction() {
                    self.effects.begin_transaction();
                }
                self.batch.commands += 1;
                self.conclude(command, args, Some(raw), (0, true), &mut HeldShards(held));
            }
            Ok(command) => self.execute(command, args, Some(raw), Some(first_hash), &mut HeldShards(held)),
            Err(refusal) => self.refuse(found, &refusal),
        }
        self.end_from_primary(held, next)
    }

    /// Drops the reply of the command that has just run, and returns whether it succeeded.
    pub(super) fn end_from_primary(&mut self, held: &mut ShardHold<'_>, done: &PrimaryCommand<'_>) -> bool {
        let has_failed = self.reply.bytes().starts_with(b"-");
        if has_failed {
            self.report_divergence(done.args.at(0));
        }
        self.reply.truncate(0);
        self.end_request(done.found, None);
        if !self.effects.ready.is_empty() && !self.effects.is_in_transaction() {
            self.serve_readers(held);
            self.begin_primary_hold();
        }
        !has_failed
    }

    fn admit_from_primary(&self, found: Lookup, args: &Args<'_>) -> Result<Command, Refusal> {
        let Lookup::Found(command) = found else { return Err(TableError::unknown_command(args).into()) };
        self.shared.last_command.store(command.index() as u32 + 1, Relaxed);
        check_arity(command.spec(), args.len())?;
        self.admit(Origin::Primary, command, args)?;
        Ok(command)
    }

    /// Waiting commands belong to ordinary clients: they may wait on, and they see no expired key.
    fn serve_readers(&mut self, held: &mut ShardHold<'_>) {
        self.batch.executing = None;
        self.choose_expiry();
        self.serve_ready(held);
    }

    #[cold]
    fn report_divergence(&self, name: &[u8]) {
        let (errors, config) = (&self.node.stats.unexpected_error_replies, &self.live.config.replication);
        // A writable replica is meant to differ, so a local write must not be able to stop it.
        let stops = config.stops_on_error && config.is_read_only;
        errors.add(1);
        if errors.get() <= 16 || errors.get().is_power_of_two() || stops {
            tracing::error!(
                "The command '{}' from the primary failed after offset {}: {}. This replica may now differ from its primary; \
                 replica_dropped_writes in INFO counts such commands. A restart makes a full sync",
                name[..name.len().min(128)].escape_ascii(),
                self.node.store.stream.head().offset,
                String::from_utf8_lossy(&self.reply.bytes()[1..]).trim_end()
            );
        }
        if stops {
            tracing::error!("The server stops because propagation-error-behavior is not ignore");
            simurgh_kernel::core::abort_node();
        }
    }

    /// Commits the batch, whose bytes were `raw`.
    pub(crate) fn end_primary_batch(&mut self, held: &mut ShardHold<'_>, raw: &[u8]) {
        self.effects.end_transaction();
        self.batch.executing = None;
        self.commit_relayed(held, raw);
        self.end_batch();
    }
}
