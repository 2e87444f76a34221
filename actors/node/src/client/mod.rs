//! A client: all state of a connection except its socket.
//!
//! Its parts own their state: the [`Session`], the input (`incoming.rs`), the [`Output`] and the waits ([`Pending`]). Only the steps
//! that run a command take the whole client.
//!
//! A client travels. If a shard is busy, the whole client joins that shard's queue, runs on the thread that holds the shard, and
//! returns through its inbox. A client is in one place at a time, so nothing is copied and no reply overtakes another.

use crate::client::incoming::LentIncoming;
use crate::client::output::Output;
use crate::client::rules::Rules;
use crate::client::session::Session;
use crate::client::state::{BatchState, HoldState, Outbox, ScriptState};
use crate::client::wait::Pending;
use crate::node::Node;
use crate::registry::shared::ClientShared;
use crate::registry::tracking_mode::TrackingFlags;
use simurgh_kernel::time;
use simurgh_protocol::command::{Command, Origin};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::shared_bytes::SHARED_BYTES_MIN;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_storage::{Effects, Random, Shards};
use simurgh_store::configuration::ActiveSettings;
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
pub mod reply_holds;
pub mod reply_mode;
pub mod rules;
pub mod session;
pub mod state;
pub mod transaction;
pub mod wait;

mod pushes;

/// Runs a command that is no data command. A pointer, because EXEC and scripts are such commands and execute others.
pub type Dispatch = fn(&mut Client, Command, &Args<'_>, &mut dyn Shards) -> Result<(), CommandError>;

/// A client.
pub struct Client {
    pub node: Arc<Node>,
    /// The part that other threads may read.
    pub shared: Arc<ClientShared>,
    pub dispatch: Dispatch,
    pub session: Session,
    pub incoming: LentIncoming,
    pub batch: BatchState,
    pub hold: HoldState,
    pub script: ScriptState,
    pub pending: Pending,
    /// What its commands have changed since the last commit.
    pub effects: Effects,
    pub outbox: Outbox,
    pub reply: Output,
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
        shared.fixed_memory.fetch_add(size_of::<Self>(), Relaxed);
        let mut reply = Reply::default();
        reply.set_watch(&node.store.memory().large_replies.watch());
        Self {
            session: Session::new(node.clone(), shared.clone(), rules),
            incoming: LentIncoming::default(),
            batch: BatchState { now_ms: time::wall_ms(), now_us: time::wall_us(), ..BatchState::default() },
            hold: HoldState::default(),
            script: ScriptState::default(),
            pending: Pending::default(),
            effects: Effects::default(),
            outbox: Outbox::default(),
            reply: Output::new(reply),
            random: node.store.shards().context.random_for(shared.id),
            dispatch,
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
        self.session.rules.origin
    }

    /// The configuration in force for this batch.
    #[must_use]
    pub fn live(&self) -> &Arc<ActiveSettings> {
        &self.session.live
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
        self.session.refresh();
        let limits = self.session.limits();
        if self.node.configuration.renames.is_empty() {
            self.incoming.parse(self.node.store.layout(), limits);
        } else {
            self.incoming.parse_renamed(self.node.store.layout(), limits, &self.node.configuration.renames);
        }
        if self.incoming.has_marked_names() {
            self.incoming.settle_spellings(self.shared.is_import_source.load(std::sync::atomic::Ordering::Relaxed));
        }
        if self.incoming.may_name_plugins(&self.node.scripting) {
            self.incoming.find_plugins(&self.node.scripting, self.node.store.layout());
        }
        if self.incoming.buffer.len() >= Knob::SharedString.or(SHARED_BYTES_MIN) {
            self.effects.request = self.incoming.share_buffer();
        }
        let (wide, layout) = (&self.node.scripting.wide, self.node.store.layout());
        if wide.has_any() {
            self.incoming.widen(layout, |args| wide.has(args, layout));
        }
    }

    /// Whether the next request may be executed before the replies so far are sent.
    #[inline]
    pub(crate) fn may_continue(&self) -> bool {
        !self.pending.has_wait()
            && self.session.close.is_none()
            && self.pending.blocked.is_none()
            && self.reply.len() < self.reply.due_at
    }

    /// Whether the client is in a blocking command.
    pub fn is_waiting(&self) -> bool {
        self.pending.blocked.is_some()
    }

    /// Marks the reply at `begin` as independent of the keyspace.
    pub fn note_keyless(&mut self, begin: usize) {
        let begin = self.hold.keyless.filter(|(_, end)| *end == begin).map_or(begin, |(before, _)| before);
        self.hold.keyless = Some((begin, self.reply.len()));
    }

    /// Puts the pushes from the inbox behind the replies so far. Not within a command.
    pub fn take_pushes(&mut self) {
        self.reply.take_pushes(&self.session, &self.pending);
    }

    /// Sends pending invalidations, from eviction or a full table, before the next command's reply.
    #[inline]
    pub(crate) fn tell_before(&mut self) {
        if self.node.observers.tracking.is_active() {
            std::hint::cold_path();
            self.node.observers.shrink_table(&self.session.live.config, b"", self.shared.id);
            if self.shared.tracking.get().has(TrackingFlags::ON) {
                self.take_pushes();
            }
        }
    }

    /// Decides whether storage notes changed keys. Call it after every shard that is taken: until that moment another
    /// client may have begun to track and read a key there.
    #[inline]
    pub fn notice_trackers(&mut self) {
        self.effects.watching = self.node.observers.tracking.is_active();
    }

    /// Copies the client's figures to the registry. Called after each batch, and before a command reads them there.
    #[inline(always)]
    pub fn publish(&self) {
        self.session.publish();
        self.reply.publish(&self.shared);
    }

    /// Updates the shared figures of the input buffer.
    #[inline(always)]
    pub fn publish_input(&self) {
        let (shared, shown) = (&self.shared, self.incoming.shown_bytes());
        shared.query_buffer.store(shown as u64, Relaxed);
        shared.query_buffer_free.store((self.incoming.memory() - shown) as u64, Relaxed);
    }

    /// Adds the commands executed since the last time to the counters that others read.
    pub(crate) fn publish_commands(&mut self) {
        let commands = std::mem::take(&mut self.batch.commands);
        if commands > 0 {
            self.node.stats.total_commands_processed.add(commands);
            simurgh_kernel::core::note_work(commands);
            // Only this client writes the counter, so no atomic addition is needed.
            let shared = &self.shared.commands;
            shared.store(shared.load(Relaxed) + commands, Relaxed);
        }
    }
}
