//! One call of a data command's handler: the context that it gets, and how it has ended.

use crate::client::Client;
use crate::client::rules::Expiry;
use crate::node::Node;
use simurgh_kernel::sim_hooks;
use simurgh_protocol::command::DataCommand;
use simurgh_protocol::{Args, planted};
use simurgh_storage::{CommandRules, Context, Shards};
use simurgh_store::facts::Executed;
use std::sync::atomic::Ordering::Relaxed;

/// How a handler has ended.
#[derive(Clone, Copy)]
pub(crate) struct Outcome {
    /// Where its reply begins.
    pub reply_start: usize,
    pub succeeded: bool,
}

/// One call of a data command's handler. Only a run (`execute/run.rs`) calls handlers in another way.
pub(crate) struct HandlerCall<'a> {
    pub command: DataCommand,
    pub args: &'a Args<'a>,
    /// The request as received, if it may join the stream unchanged.
    pub raw: Option<&'a [u8]>,
    pub first_hash: Option<u64>,
}

impl<'a> HandlerCall<'a> {
    /// A call that has no received request.
    pub fn new(command: DataCommand, args: &'a Args<'a>) -> Self {
        Self { command, args, raw: None, first_hash: None }
    }

    /// Returns whether the handler succeeded.
    #[inline]
    pub fn run(&self, client: &mut Client, shards: &mut dyn Shards) -> bool {
        client.with_context(shards, self.first_hash, |cx| {
            sim_hooks::take_time(|| simurgh_storage::effort::steps(self.command, cx, self.args));
            let reply_start = cx.reply.len();
            let succeeded = simurgh_storage::execute(self.command, cx, self.args, self.raw);
            Executed::report(self.command, cx, self.args, reply_start);
            succeeded
        })
    }
}

impl Client {
    /// Sets how the next commands treat expired and deleted keys, and access fields.
    #[inline]
    pub fn choose_expiry(&mut self) {
        let effects = &mut self.effects;
        match self.session.rules.expiry {
            Expiry::ByNode => {
                // A replica leaves expiry to its primary, as `import-mode` does to its source.
                effects.is_importing =
                    self.session.live.config.import_mode | self.node.store.replication().is_replica();
                effects.keeps_expired = effects.is_importing || self.node.store.pause().stops_expiry();
                effects.shows_expired = effects.is_importing && self.shared.is_import_source.load(Relaxed);
            }
            Expiry::ByPrimary => {
                effects.is_importing = false;
                effects.keeps_expired = false;
                effects.shows_expired = true;
                planted!(ReplicaExpires, effects.shows_expired = false);
            }
            Expiry::BySource => {
                effects.is_importing = true;
                effects.keeps_expired = true;
                effects.shows_expired = true;
            }
        }
        effects.lazy_free = self.session.live.config.replication.lazy_free;
        let stamps_changes = self.session.live.config.max_memory_policy.is_lrm();
        let writes_expire = effects.is_importing || effects.keeps_expired;
        effects.rules =
            CommandRules::new(writes_expire, stamps_changes).with_engine(self.node.store.layout().tier.is_some());
    }

    /// Builds the context for a data command.
    pub fn with_context<R>(
        &mut self,
        shards: &mut dyn Shards,
        first_hash: Option<u64>,
        with: impl FnOnce(&mut Context<'_>) -> R,
    ) -> R {
        self.with_context_and_node(shards, first_hash, |cx, _| with(cx))
    }

    /// The same, with the node at hand.
    #[inline(always)]
    pub(super) fn with_context_and_node<R>(
        &mut self,
        shards: &mut dyn Shards,
        first_hash: Option<u64>,
        with: impl FnOnce(&mut Context<'_>, &Node) -> R,
    ) -> R {
        let mut cx = Context {
            origin: self.origin(),
            reply: &mut self.reply,
            effects: &mut self.effects,
            database: self.session.database,
            now_ms: self.batch.now_ms,
            settings: self.session.live.storage_for(self.session.rules.origin),
            layout: self.node.store.layout(),
            random: &mut self.random,
            first_hash,
            no_touch: self.session.no_touch,
            discarded: &mut self.outbox.discarded,
            copy: None,
            shards,
        };
        let result = with(&mut cx, &self.node);
        if !self.outbox.discarded.is_empty() {
            self.node.store.reaper().discard(std::mem::take(&mut self.outbox.discarded));
        }
        result
    }
}
