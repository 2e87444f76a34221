//! A client's session: who it is, what its commands have chosen, and the rules that they run under.
//!
//! It has no buffers and no waits, so a function that takes only the session cannot reply or run a command.

use crate::client::caching::CachingState;
use crate::client::durability::Durability;
use crate::client::identity::ClientIdentity;
use crate::client::rules::Rules;
use crate::client::transaction::{Transaction, WatchedKeys};
use crate::node::Node;
use crate::registry::shared::ClientShared;
use simurgh_cluster::SlotSet;
use simurgh_cluster::group::{ClusterMap, GroupId, MapChange};
use simurgh_log::Promise;
use simurgh_protocol::Args;
use simurgh_protocol::acl::AclRequest;
use simurgh_protocol::command::{Command, CommandTraits, Origin};
use simurgh_protocol::resp::Limits;
use simurgh_store::configuration::ActiveSettings;
use simurgh_store::role::ReplicaCandidate;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

pub struct Session {
    pub(crate) node: Arc<Node>,
    pub(crate) shared: Arc<ClientShared>,
    /// The configuration, as of `generation`.
    pub live: Arc<ActiveSettings>,
    generation: u64,
    /// The rules for the command that runs now, or runs next.
    pub rules: &'static Rules,
    /// The connection is closing.
    pub close: Option<Close>,
    /// Within EXEC, the number of its commands.
    pub exec_length: Option<usize>,
    /// The changes of the cluster that the running EXEC has gathered, and the map that they will make.
    pub map_changes: Option<Box<(Vec<MapChange>, ClusterMap)>>,
    /// SELECT.
    pub database: usize,
    /// The client may do more than authenticate.
    pub authenticated: bool,
    pub identity: ClientIdentity,
    /// CLIENT NO-TOUCH.
    pub no_touch: bool,
    pub is_monitor: bool,
    pub is_subscriber: bool,
    /// Set from the first REPLCONF on.
    pub replica: Option<Box<ReplicaCandidate>>,
    /// Between MULTI and EXEC.
    pub transaction: Option<Transaction>,
    pub watch: WatchedKeys,
    pub durability: Durability,
    pub caching: CachingState,
    pub asking: Asking,
    /// The running request's keys have been looked up for its route.
    pub is_routed: bool,
    /// In cluster mode, the state in which a request has last waited for a route until its time was up.
    pub awaited_in_vain: Option<RouteState>,
    /// The client is the source of a migration to this node.
    pub import: Option<Box<ImportSession>>,
}

impl Session {
    pub(super) fn new(node: Arc<Node>, shared: Arc<ClientShared>, rules: &'static Rules) -> Self {
        // The generation is read first, so a change between the two reads is noticed by the first batch.
        let generation = node.configuration.generation();
        let live = node.configuration.current();
        Self {
            authenticated: !rules.checks_requests || live.settings.users.is_open(),
            node,
            shared,
            live,
            generation,
            rules,
            close: None,
            exec_length: None,
            map_changes: None,
            database: 0,
            identity: ClientIdentity::default(),
            no_touch: false,
            is_monitor: false,
            is_subscriber: false,
            replica: None,
            transaction: None,
            watch: WatchedKeys::default(),
            durability: Durability::default(),
            caching: CachingState::default(),
            asking: Asking::No,
            is_routed: false,
            awaited_in_vain: None,
            import: None,
        }
    }

    /// The origin of the command that runs now.
    #[inline]
    pub fn origin(&self) -> Origin {
        self.rules.origin
    }

    /// The parser's current limits.
    pub fn limits(&self) -> Limits {
        let bulk_max = i64::try_from(self.live.storage_for(self.origin()).bulk_max).unwrap_or(i64::MAX);
        Limits { bulk_max, unauthenticated: !self.authenticated }
    }

    /// Adopts a newer configuration, if there is one.
    #[inline]
    pub fn refresh(&mut self) {
        let generation = self.node.configuration.generation();
        if generation != self.generation {
            self.adopt_configuration(generation);
        }
    }

    #[cold]
    fn adopt_configuration(&mut self, generation: u64) {
        self.live = self.node.configuration.current();
        self.generation = generation;
        self.follow_user();
    }

    /// The promise for this client's replies, from the server's mode and its own choice.
    pub fn promise(&self) -> Option<Promise> {
        self.node.store.log().promise(self.durability.in_force())
    }

    /// Whether MULTI queues the command.
    #[inline]
    pub(crate) fn queues(&self, command: Command) -> bool {
        self.transaction.is_some() && !command.has(CommandTraits::RUNS_IN_MULTI)
    }

    /// The client's transaction, if the command is EXEC.
    pub(crate) fn transaction_run_by(&self, command: Command) -> Option<&Transaction> {
        self.transaction.as_ref().filter(|_| command == Command::EXEC)
    }

    /// The command, and those of the transaction if it is EXEC.
    pub(crate) fn commands_run_by(&self, command: Command) -> impl Iterator<Item = Command> {
        let queued = self.transaction_run_by(command).into_iter().flat_map(|transaction| transaction.commands());
        queued.map(|(command, _)| command).chain([command])
    }

    /// Bytes of what MULTI has queued.
    pub fn transaction_memory(&self) -> usize {
        self.transaction.as_ref().map_or(0, Transaction::memory)
    }

    /// A request in the database that it will run in: a queued SELECT counts for the commands queued behind it.
    pub fn acl_request<'a>(&self, command: Command, args: &Args<'a>) -> AclRequest<'a> {
        let queued = self.transaction.as_ref().and_then(|transaction| transaction.database);
        let database = queued.unwrap_or(self.database);
        AclRequest { command, args: *args, database, databases: self.node.store.layout().databases }
    }

    /// Closes the connection once the replies so far are sent, unless it closes at once.
    pub fn close_after_reply(&mut self) {
        self.close.get_or_insert(Close::AfterReply);
    }

    /// Copies the session's figures to the registry, where CLIENT LIST reads them.
    #[inline(always)]
    pub(crate) fn publish(&self) {
        let shared = &self.shared;
        shared.database.store(self.database as u32, Relaxed);
        // A script outside EXEC shows as an empty transaction.
        let running = self.exec_length.or((self.origin() == Origin::Script).then_some(0));
        let queued = running.or(self.transaction.as_ref().map(Transaction::len));
        shared.multi.store(queued.map_or(-1, |count| count as i64), Relaxed);
        shared.multi_memory.store(self.transaction_memory() as u64, Relaxed);
        shared.watch.store(self.watch.len() as u32, Relaxed);
        shared.watched_memory.store(self.watch.memory() as u64, Relaxed);
    }
}

/// How a connection ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Close {
    /// Once everything written so far has been sent.
    AfterReply,
    /// At once.
    Now,
}

/// ASKING, which holds for the next request, or for the next transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Asking {
    #[default]
    No,
    /// The running request is ASKING itself.
    Sent,
    InForce,
}

impl Asking {
    pub fn after_request(self, is_in_transaction: bool) -> Self {
        if self == Self::Sent || (self == Self::InForce && is_in_transaction) { Self::InForce } else { Self::No }
    }
}

/// What decides where a request in cluster mode is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RouteState {
    /// The version of the node's routes.
    pub version: u64,
    /// The number of groups that a redirect can name.
    pub targets: Option<usize>,
    pub is_primary: bool,
    pub hears_majority: bool,
}

/// A migration that a client brings (`execution/admit/slot_import.rs`).
#[derive(Debug)]
pub struct ImportSession {
    pub cluster: GroupId,
    pub number: u64,
    pub slots: SlotSet,
    /// How often the shards had been flushed when it began.
    pub flushes: u64,
}
