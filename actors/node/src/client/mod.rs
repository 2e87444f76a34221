//! A client: all state of a connection except its socket.
//!
//! A client travels. If a shard is busy, the whole client joins that shard's queue, runs on the thread that holds the shard, and
//! returns through its inbox. A client is in one place at a time, so nothing is copied and no reply overtakes another.

use crate::client::incoming::LentIncoming;
use crate::client::output::OutputState;
use crate::client::rules::Rules;
use crate::client::state::{BatchState, HoldState, Outbox, ScriptState, SessionState};
use crate::client::transaction::Transaction;
use crate::client::wait::Pending;
use crate::node::Node;
use crate::registry::shared::ClientShared;
use simurgh_kernel::time;
use simurgh_protocol::command::{Command, Origin};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::resp::Limits;
use simurgh_protocol::shared_bytes::SHARED_BYTES_MIN;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_storage::{Effects, Random, Shards};
use simurgh_store::configuration::Live;
use simurgh_store::shard::hold::ShardJob;
use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

pub mod blocking;
pub mod caching;
pub mod deferred;
pub mod durability;
pub mod identity;
pub mod incoming;
pub mod label_query;
pub mod late_reply;
pub mod output;
pub mod reply_mode;
pub mod rules;
pub mod state;
pub mod transaction;
pub mod wait;

mod publish;
mod pushes;

/// Runs a command that is no data command. A pointer, because EXEC and scripts are such commands and execute others.
pub type Dispatch = fn(&mut Client, Command, &Args<'_>, &mut dyn Shards) -> Result<(), CommandError>;

/// A client.
pub struct Client {
    pub node: Arc<Node>,
    /// The part that other threads may read.
    pub shared: Arc<ClientShared>,
    pub dispatch: Dispatch,
    /// The configuration, as of `generation`.
    pub live: Arc<Live>,
    generation: u64,
    /// The rules for the command that runs now, or runs next.
    pub rules: &'static Rules,
    pub session: SessionState,
    pub incoming: LentIncoming,
    pub batch: BatchState,
    pub hold: HoldState,
    pub script: ScriptState,
    pub pending: Pending,
    /// What its commands have changed since the last commit.
    pub effects: Effects,
    pub outbox: Outbox,
    /// The replies that wait to be sent.
    pub reply: Reply,
    pub output: OutputState,
    pub random: Random,
}

impl std::fmt::Debug for Client {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Client({})", self.shared.id)
    }
}

impl Client {
    /// A client that has just connected.
    pub fn new(node: Arc<Node>, shared: Arc<ClientShared>, dispatch: Dispatch) -> Self {
        Self::with_rules(node, shared, dispatch, Rules::CLIENT)
    }

    /// The state for running commands under `rules`.
    pub(crate) fn with_rules(
        node: Arc<Node>,
        shared: Arc<ClientShared>,
        dispatch: Dispatch,
        rules: &'static Rules,
    ) -> Self {
        // The generation is read first, so a change between the two reads is noticed by the first batch.
        let (generation, live) = (node.configuration.generation(), node.configuration.current());
        shared.fixed_memory.fetch_add(size_of::<Self>(), Relaxed);
        let mut effects = Effects::default();
        effects.lazy_free = live.config.replication.lazy_free;
        let authenticated = !rules.checks_requests || live.settings.users.is_open();
        let mut reply = Reply::default();
        reply.set_watch(&node.store.memory.large_replies.watch());
        Self {
            rules,
            session: SessionState { authenticated, ..SessionState::default() },
            incoming: LentIncoming::default(),
            batch: BatchState { now_ms: time::wall_ms(), now_us: time::wall_us(), ..BatchState::default() },
            hold: HoldState::default(),
            script: ScriptState::default(),
            pending: Pending::default(),
            effects,
            outbox: Outbox::default(),
            reply,
            output: OutputState::default(),
            random: Random::new(node.store.seed ^ shared.id.wrapping_mul(0x9e37_79b9_7f4a_7c15)),
            dispatch,
            live,
            generation,
            node,
            shared,
        }
    }

    /// The client that comes back from a shard's queue.
    #[inline]
    pub fn from_job(job: Box<dyn ShardJob>) -> Box<Self> {
        (job as Box<dyn Any>).downcast().expect("only clients queue at shards")
    }

    /// The origin of the command that runs now.
    #[inline]
    pub fn origin(&self) -> Origin {
        self.rules.origin
    }

    /// The configuration in force for this batch.
    #[must_use]
    pub fn live(&self) -> &Arc<Live> {
        &self.live
    }

    /// The parser's current limits.
    pub fn limits(&self) -> Limits {
        let bulk_max = i64::try_from(self.live.storage_for(self.origin()).bulk_max).unwrap_or(i64::MAX);
        Limits { bulk_max, unauthenticated: !self.session.authenticated }
    }

    /// Whether a request is ready to run. Parses the next batch once the last one is done.
    #[inline(always)]
    pub fn has_request(&mut self) -> bool {
        if self.incoming.is_lent() && self.incoming.peek().is_none() {
            self.incoming.release();
            if self.incoming.buffer.is_empty() {
                return false;
            }
            self.parse();
        }
        self.incoming.peek().is_some()
    }

    /// Parses the next batch from the read buffer.
    #[inline(always)]
    pub fn parse(&mut self) {
        self.refresh();
        let limits = self.limits();
        if self.node.configuration.renames.is_empty() {
            self.incoming.parse(&self.node.store.layout, limits);
        } else {
            self.incoming.parse_renamed(&self.node.store.layout, limits, &self.node.configuration.renames);
        }
        if self.incoming.may_name_plugins(&self.node.scripting) {
            self.incoming.find_plugins(&self.node.scripting, &self.node.store.layout);
        }
        if self.incoming.buffer.len() >= Knob::SharedString.or(SHARED_BYTES_MIN) {
            self.effects.request = self.incoming.share_buffer();
        }
        let (wide, layout) = (&self.node.scripting.wide, &self.node.store.layout);
        if wide.has_any() {
            self.incoming.widen(layout, |args| wide.has(args, layout));
        }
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
        self.effects.lazy_free = self.live.config.replication.lazy_free;
        self.generation = generation;
        self.follow_user();
    }

    /// Whether the next request may be executed before the replies so far are sent.
    #[inline]
    pub(crate) fn may_continue(&self) -> bool {
        self.pending.wait.is_none()
            && self.pending.close.is_none()
            && self.pending.blocked.is_none()
            && self.reply.len() < self.output.end
    }

    /// Whether the client is in a blocking command.
    pub fn is_waiting(&self) -> bool {
        self.pending.blocked.is_some()
    }

    /// Bytes of what MULTI has queued.
    pub fn transaction_memory(&self) -> usize {
        self.session.transaction.as_ref().map_or(0, Transaction::memory)
    }
}
