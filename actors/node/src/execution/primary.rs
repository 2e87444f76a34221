//! The commands of a primary on a replica. They are admitted and executed like a client's, with all shards held. Their replies
//! are dropped, and the change stream gets their bytes in place of their effects.

use crate::client::{Client, Dispatch};
use crate::execution::eviction::make_room;
use crate::execution::primary_run::PrimaryCommand;
use crate::execution::refusal::Refusal;
use crate::node::Node;
use crate::registry::shared::ClientShared;
use simurgh_kernel::rehearsal::ReplicationMistake;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, ConnectionCommand, Lookup, Origin, TableError, check_arity};
use simurgh_store::configuration::Live;
use simurgh_store::shards::{HeldShards, ShardHold};
use simurgh_store::stream::log::FsyncMode;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// The session of a replica's primary.
///
/// It has a client's state inside, because the primary is a client to all that observes commands: CLIENT LIST, MONITOR, SLOWLOG and
/// the statistics. Its stream may also run scripts and wake blocked readers, which a second executor would have to do alike.
pub struct PrimarySession {
    pub(super) client: Box<Client>,
}

impl PrimarySession {
    /// A session that goes on in `database`. `shared` is its entry in CLIENT LIST.
    pub fn new(node: Arc<Node>, shared: Arc<ClientShared>, dispatch: Dispatch, database: usize) -> Self {
        let mut client = Box::new(Client::new(node, shared, dispatch));
        client.session.authenticated = true;
        client.session.is_primary = true;
        client.session.database = database;
        Self { client }
    }

    /// The configuration in force for this batch.
    pub fn live(&self) -> &Live {
        &self.client.live
    }

    /// The core that runs the session.
    pub fn core(&self) -> usize {
        self.client.shared.core()
    }

    /// Prefetches the keys with these hashes.
    pub fn prefetch(&self, hashes: &[u64], held: &mut ShardHold<'_>) {
        self.client.prefetch(hashes, held);
    }

    /// No shard is held yet.
    pub fn begin_batch(&mut self) {
        self.client.begin_batch();
        self.client.follow_slot_stats();
        make_room(&self.client.node, &self.client.live);
        // The primary has accepted these values, whatever `proto-max-bulk-len` is here.
        if self.client.live.storage.bulk_max < simurgh_storage::LENGTH_MAX as u64 {
            Arc::make_mut(&mut self.client.live).storage.bulk_max = simurgh_storage::LENGTH_MAX as u64;
        }
    }

    pub fn begin_hold(&mut self) {
        self.client.begin_hold();
        self.client.effects.recording = self.client.node.store.log.mode() != FsyncMode::Off;
        // A key exists for the primary's commands until the primary deletes it.
        self.client.effects.shows_expired = !ReplicationMistake::ReplicaExpires.is_planted();
        (self.client.effects.keeps_expired, self.client.effects.is_importing) = (false, false);
        self.client.effects.rules =
            simurgh_storage::CommandRules::new(false, self.client.live.config.max_memory_policy.is_lrm())
                .with_engine(self.client.node.store.engine.is_some());
        self.client.batch.executing = Some(0);
    }

    /// Runs one command on the general path, and returns whether it succeeded.
    pub(super) fn run_one(&mut self, held: &mut ShardHold<'_>, next: &PrimaryCommand<'_>) -> bool {
        let &PrimaryCommand { ref args, raw, found, first_hash, .. } = next;
        match self.admit(found, args) {
            Ok(command @ Command::Connection(ConnectionCommand::Multi | ConnectionCommand::Exec)) => {
                if command == Command::EXEC {
                    self.client.effects.end_transaction();
                } else if !self.client.effects.is_in_transaction() {
                    self.client.effects.begin_transaction();
                }
                self.client.batch.commands += 1;
                self.client.conclude(command, args, Some(raw), (0, true), &mut HeldShards(held));
            }
            Ok(command) => self.client.execute(command, args, Some(raw), Some(first_hash), &mut HeldShards(held)),
            Err(refusal) => self.client.refuse(found, &refusal),
        }
        self.end_command(held, next)
    }

    /// Drops the reply of the command that has just run, and returns whether it succeeded.
    pub(super) fn end_command(&mut self, held: &mut ShardHold<'_>, done: &PrimaryCommand<'_>) -> bool {
        let has_failed = self.client.reply.bytes().starts_with(b"-");
        if has_failed {
            self.report_divergence(done.args.at(0));
        }
        self.client.reply.truncate(0);
        self.client.end_request(done.found, None);
        if !self.client.effects.ready.is_empty() && !self.client.effects.is_in_transaction() {
            self.serve_readers(held);
            self.begin_hold();
        }
        !has_failed
    }

    fn admit(&self, found: Lookup, args: &Args<'_>) -> Result<Command, Refusal> {
        let Lookup::Found(command) = found else { return Err(TableError::unknown_command(args).into()) };
        self.client.shared.last_command.store(command.index() as u32 + 1, Relaxed);
        check_arity(command.spec(), args.len())?;
        self.client.admit(Origin::Primary, command, args)?;
        Ok(command)
    }

    /// Waiting commands belong to ordinary clients: they may wait on, and they see no expired key.
    fn serve_readers(&mut self, held: &mut ShardHold<'_>) {
        self.client.batch.executing = None;
        self.client.choose_expiry();
        self.client.serve_ready(held);
    }

    #[cold]
    fn report_divergence(&self, name: &[u8]) {
        if let Some(error) = &self.client.effects.failed_load {
            tracing::error!(
                "{error}. The server stops, because it must not skip a command of its primary. Check the disk"
            );
            simurgh_kernel::core::abort_node();
        }
        let (errors, config) = (&self.client.node.stats.unexpected_error_replies, &self.client.live.config.replication);
        // A writable replica is meant to differ, so a local write must not be able to stop it.
        let stops = config.stops_on_error && config.is_read_only;
        errors.add(1);
        if errors.get() <= 16 || errors.get().is_power_of_two() || stops {
            tracing::error!(
                "The command '{}' from the primary failed after offset {}: {}. This replica may now differ from its primary; \
                 replica_dropped_writes in INFO counts such commands. A restart makes a full sync",
                name[..name.len().min(128)].escape_ascii(),
                self.client.node.store.stream.head().offset,
                String::from_utf8_lossy(&self.client.reply.bytes()[1..]).trim_end()
            );
        }
        if stops {
            tracing::error!("The server stops because propagation-error-behavior is not ignore");
            simurgh_kernel::core::abort_node();
        }
    }

    /// Commits the batch, whose bytes were `raw`.
    pub fn end_batch(&mut self, held: &mut ShardHold<'_>, raw: &[u8]) {
        self.client.effects.end_transaction();
        self.client.batch.executing = None;
        self.client.commit_relayed(held, raw);
        self.client.end_batch();
    }

    /// Ends a batch without passing on any of its changes. The keyspace still has them.
    pub fn discard_batch(&mut self, held: &mut ShardHold<'_>) {
        self.client.effects.end_transaction();
        self.client.effects.clear();
        self.client.session.database = self.client.node.store.stream.head().database as usize;
        self.end_batch(held, &[]);
    }
}
