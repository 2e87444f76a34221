//! The commands of a primary on a replica. They are admitted and executed like a client's, with all shards held. Their replies
//! are dropped, and the change stream gets their bytes in place of their effects.

pub mod keys;
pub mod run;

use crate::client::rules::Rules;
use crate::client::{Client, Dispatch};
use crate::execution::admit::Admission;
use crate::execution::admit::refusal::Refusal;
use crate::execution::eviction::make_room;
use crate::execution::handler::Outcome;
use crate::execution::hold::prefetch::prefetch;
use crate::execution::primary::run::{CommandLookup, PrimaryCommand};
use crate::node::Node;
use crate::registry::shared::ClientShared;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, ConnectionCommand, Lookup, TableError, check_arity};
use simurgh_store::configuration::ActiveSettings;
use simurgh_store::shard::AllShards;
use simurgh_store::shard::hold::{HeldShards, ShardHold};
use simurgh_store::verdict::{Verdict, is_dropped};
use std::sync::Arc;

/// The session of a replica's primary.
///
/// Its commands run under [`Rules::PRIMARY`]. They share the state of [`Client`] with all others, because CLIENT LIST,
/// MONITOR, SLOWLOG and the statistics show them, and because they wake blocked readers.
pub struct PrimarySession {
    client: Box<Client>,
    /// The commands that have failed since the link last took them.
    pub dropped: Verdict,
}

impl PrimarySession {
    /// A session that goes on in `database`. `shared` is its entry in CLIENT LIST.
    pub fn new(node: Arc<Node>, shared: Arc<ClientShared>, dispatch: Dispatch, database: usize) -> Self {
        let mut client = Box::new(Client::with_rules(node, shared, dispatch, Rules::PRIMARY));
        client.session.database = database;
        Self { client, dropped: Verdict::default() }
    }

    /// The configuration in force for this batch.
    pub fn live(&self) -> &ActiveSettings {
        &self.client.session.live
    }

    /// The core that runs the session.
    pub fn core(&self) -> usize {
        self.client.shared.core()
    }

    /// Prefetches the keys with these hashes.
    pub fn prefetch(&self, hashes: &[u64], all: &mut AllShards<'_>) {
        let held = all.for_requests(&self.client.node.locks);
        prefetch(&self.client.session, hashes, held);
    }

    /// No shard is held yet. A primary's regular PING leaves an idle node asleep.
    pub fn begin_batch(&mut self, commands: &[CommandLookup]) {
        let is_ping =
            |lookup: &CommandLookup| lookup.found.command() == Some(Command::Connection(ConnectionCommand::Ping));
        if commands.iter().all(is_ping) {
            self.client.begin_quiet_batch();
        } else {
            self.client.begin_batch();
        }
        self.client.session.follow_slot_stats();
        make_room(&self.client.node, &self.client.session.live);
    }

    pub fn begin_hold(&mut self) {
        self.client.begin_hold();
    }

    /// Runs one command on the general path, and returns whether it succeeded.
    fn run_one(&mut self, held: &mut ShardHold<'_>, next: &PrimaryCommand<'_>) -> bool {
        let &PrimaryCommand { ref args, raw, lookup: CommandLookup { found, first_hash, .. } } = next;
        self.client.shared.note_command(found.command());
        match self.admit(found, args) {
            Ok(command @ Command::Connection(ConnectionCommand::Multi | ConnectionCommand::Exec)) => {
                if command == Command::EXEC {
                    self.client.end_transaction();
                } else if !self.client.effects.is_in_transaction() {
                    self.client.effects.begin_transaction();
                }
                self.client.batch.commands += 1;
                self.client.conclude(
                    command,
                    args,
                    Some(raw),
                    Outcome { reply_start: 0, succeeded: true },
                    &mut HeldShards(held),
                );
            }
            Ok(command) => self.client.execute(command, args, Some(raw), Some(first_hash), &mut HeldShards(held)),
            Err(refusal) => self.client.refuse(found, &refusal),
        }
        self.end_command(held, next)
    }

    /// Drops the reply of the command that has just run, and returns whether it succeeded.
    fn end_command(&mut self, held: &mut ShardHold<'_>, done: &PrimaryCommand<'_>) -> bool {
        let reply = self.client.reply.bytes();
        let has_failed = reply.starts_with(b"-") && is_dropped(done.args.at(0), reply);
        if has_failed {
            self.report_divergence(done.args.at(0));
            self.dropped.add_write(self.client.session.database as u32, &done.args, self.client.reply.bytes());
        }
        self.client.reply.truncate(0);
        self.client.end_request(done.lookup.found, None);
        if !self.client.effects.ready.is_empty() && !self.client.effects.is_in_transaction() {
            self.serve_readers(held);
            self.begin_hold();
        }
        !has_failed
    }

    fn admit(&self, found: Lookup, args: &Args<'_>) -> Result<Command, Refusal> {
        let Lookup::Found(command) = found else { return Err(TableError::unknown_command(args).into()) };
        check_arity(command.spec(), args.len())?;
        Admission::of(&self.client).admit(command, args)?;
        Ok(command)
    }

    /// Waiting commands belong to ordinary clients: they may wait on, and they see no expired key.
    fn serve_readers(&mut self, held: &mut ShardHold<'_>) {
        self.client.session.rules = Rules::CLIENT;
        self.client.choose_expiry();
        self.client.serve_ready(held);
        self.client.session.rules = Rules::PRIMARY;
    }

    #[cold]
    fn report_divergence(&self, name: &[u8]) {
        if let Some(error) = &self.client.effects.failed_load {
            tracing::error!(
                "{error}. The server stops, because it must not skip a command of its primary. Check the disk"
            );
            simurgh_kernel::core::abort_node();
        }
        let (errors, config) =
            (&self.client.node.stats.unexpected_error_replies, &self.client.session.live.config.replication);
        // A writable replica is meant to differ, so a local write must not be able to stop it.
        let stops = config.stops_on_error && config.is_read_only;
        errors.add(1);
        if errors.get() <= 16 || errors.get().is_power_of_two() || stops {
            tracing::error!(
                "The command {} from the primary failed after offset {}: '{}'. This replica may now differ from its primary; \
                 replica_dropped_writes in INFO counts such commands. A restart makes a full sync",
                name[..name.len().min(128)].escape_ascii(),
                self.client.node.store.log().head().offset,
                String::from_utf8_lossy(&self.client.reply.bytes()[1..]).trim_end()
            );
        }
        if stops {
            tracing::error!("The server stops because propagation-error-behavior is not ignore");
            simurgh_kernel::core::abort_node();
        }
    }

    /// Commits the batch, whose bytes were `raw`.
    pub fn end_batch(&mut self, all: &mut AllShards<'_>, raw: &[u8]) {
        let held = all.for_requests(&self.client.node.locks);
        self.client.end_transaction();
        self.client.commit_relayed(held, raw);
        self.client.end_batch();
    }

    /// Ends a batch without passing on any of its changes. The keyspace still has them.
    pub fn discard_batch(&mut self, all: &mut AllShards<'_>) {
        self.client.end_transaction();
        self.client.effects.clear();
        self.client.session.database = self.client.node.store.log().head().database as usize;
        self.end_batch(all, &[]);
    }
}
