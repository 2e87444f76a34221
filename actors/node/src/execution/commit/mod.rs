//! Commit: the only place that passes changes on. It runs while the changed shards are still held.
//!
//! | receiver | when | function |
//! | --- | --- | --- |
//! | client-side caches, keyspace events | after each command, because pushes stand between replies | `announce` |
//! | waiting commands, the memory gauge | after each request, so the next request sees the result | `commit_request` |
//! | change stream, snapshots, counters | once for a hold | `Node::commit` |
//! | search indexes | behind that, because they need its position | `commit_to_indexes` |
//!
//! A shard sets the flags of WATCH itself, as part of the change (`Shard::key_changed`).

pub mod blocking;
mod endings;
mod flush;
mod local_expiry;
pub(super) mod owed_turns;

use crate::client::Client;
use crate::client::reply_holds::ReplyHolds;
use crate::execution::admit::Admission;
use crate::execution::admit::cases::SpecialCases;
use crate::execution::commit::blocking::deliver_served;
use crate::execution::commit::endings::assert_committed;
use crate::execution::commit::flush::await_saved_flush;
use crate::node::Node;
use crate::observers::pubsub::Publisher;
use crate::observers::{Author, Heard, NO_CLIENT};
use simurgh_kernel::sim_hooks::report_fact;
use simurgh_kernel::time;
use simurgh_log::{Embargo, Promise, RecordReach, each_changed_key};
use simurgh_protocol::command::{Categories, Command, Origin};
use simurgh_protocol::{ShardSet, planted, sometimes};
use simurgh_storage::{Effects, Shards};
use simurgh_store::configuration::ActiveSettings;
use simurgh_store::facts::Recorded;
use simurgh_store::indexes::IndexWait;
use simurgh_store::shard::context::Committer;
use simurgh_store::shard::hold::{HeldShards, ShardHold};
use std::num::NonZeroU64;

impl Node {
    /// Appends the records to the stream, and marks the held shards with their position. Returns that position, if there
    /// were records. `core` is the core that will wait for it.
    #[inline(always)]
    fn commit(
        &self,
        effects: &mut Effects,
        shards: &mut (impl Shards + ?Sized),
        core: usize,
        now_ms: i64,
    ) -> Option<u64> {
        let changes = effects.take_changes();
        if changes > 0 {
            self.stats.changes.add(changes);
        }
        if !effects.has_records() {
            return None;
        }
        let position = self.store.log().append(core, effects, now_ms);
        report_fact(|| Recorded { records: effects.runs().flat_map(|(_, run)| run).copied().collect(), position });
        if self.store.replication().is_replica() {
            self.note_local_writes(effects, shards);
        }
        let are_keys_noted =
            self.store.log().status().durability.waits_for_members() && self.note_keys(effects, shards, position);
        effects.clear();
        for index in (shards.held() - ShardSet::SCRIPT_LOCK).iter() {
            if are_keys_noted {
                shards.shard(index).log_position = position;
            } else {
                shards.shard(index).note_records(position);
            }
        }
        Some(position)
    }

    /// Marks the keys that the records name with their position. Returns whether no other key has changed.
    #[inline(never)]
    fn note_keys(&self, effects: &Effects, shards: &mut (impl Shards + ?Sized), position: u64) -> bool {
        let (layout, held) = (self.store.layout(), shards.held());
        // A word that is only taken for a key may belong to any shard.
        let mut note = |hash| {
            if held.has(layout.shard_of_hash(hash)) {
                shards.shard(layout.shard_of_hash(hash)).note_record_of(hash, position);
            }
        };
        planted!(UnheldKey, return true);
        effects.runs().all(|(_, run)| each_changed_key(run, &layout.hasher, &mut note) == RecordReach::NamedKeys)
    }

    /// Updates the memory gauge with the sizes of the `changed` shards. `max` is `maxmemory`.
    #[inline(never)]
    pub(super) fn commit_memory(&self, shards: &mut dyn Shards, changed: ShardSet, max: usize) {
        let memory = self.store.memory();
        memory.note_growth(changed.iter().map(|index| memory.publish_in_steps(shards.shard(index), max)).sum());
    }

    /// Tells storage which effects have a receiver. A shard must be held: recording is switched on with all shards held.
    #[inline]
    pub(crate) fn prepare_effects(&self, effects: &mut Effects) {
        effects.recording = self.store.log().records_changes();
        effects.watching = self.observers.tracking.is_active();
    }
}

impl Committer for Node {
    fn prepare(&self, effects: &mut Effects) {
        self.prepare_effects(effects);
    }

    fn commit_change(&self, live: &ActiveSettings, effects: &mut Effects, shards: &mut dyn Shards, index: usize) {
        self.commit(effects, shards, 0, time::wall_ms());
        if self.store.indexes().is_fed() {
            self.store.indexes().commit(shards);
        }
        let shard = shards.shard(index);
        if effects.has_news() {
            let (embargo, mut for_prefixes) = (Embargo::new(self.store.log().promise(None)), Vec::new());
            embargo.settle(shard.log_position);
            let runner = Publisher { embargo: Some(embargo), ..Publisher::NODE };
            let author = Author { origin: Origin::Timer, client: NO_CLIENT, runner };
            self.observers.announce(live, effects, &author, &mut for_prefixes);
            self.observers.broadcast(&live.config, &mut for_prefixes, NO_CLIENT);
        }
        for ready in effects.ready.drain(..) {
            self.retry_first_waiter(shard, ready.database, &ready.key);
        }
        self.store.memory().publish(shard);
        assert_committed(effects);
    }

    fn has_listeners(&self) -> bool {
        self.observers.has_listeners()
    }
}

impl Client {
    /// Sends the invalidations and keyspace events of a command that `sender` sent and whose reply begins at `mark`.
    #[inline]
    pub(super) fn announce(&mut self, mark: usize, sender: u64) {
        if self.effects.has_news() {
            self.announce_news(mark, sender);
        }
    }

    #[cold]
    fn announce_news(&mut self, mark: usize, sender: u64) {
        let author = Author { origin: self.origin(), client: sender, runner: self.publisher() };
        let live = &self.session.live;
        match self.node.observers.announce(live, &mut self.effects, &author, &mut self.outbox.changed_keys) {
            Heard::Nothing => {}
            Heard::Flush if author.origin == Origin::Client && !self.reply.mode.is_silent() => {
                self.reply.take_pushes_at(&self.session, &self.pending, mark)
            }
            Heard::Flush | Heard::Change => self.reply.pushes.expect(),
        }
    }

    /// Sends the keys that the batch has changed so far to the clients that track by prefix.
    #[cold]
    pub(super) fn broadcast_changes(&mut self) {
        if self.node.observers.broadcast(&self.session.live.config, &mut self.outbox.changed_keys, self.shared.id) {
            self.take_pushes();
        }
    }

    /// Serves the commands that a request has made ready, and updates the memory gauge. `confined_to` names the only shards
    /// that the request may have changed, if those are known.
    #[inline]
    pub(super) fn commit_request(&mut self, held: &mut ShardHold<'_>, mut confined_to: Option<ShardSet>) {
        if !self.effects.ready.is_empty() {
            self.serve_ready(held);
            confined_to = None;
        }
        if self.session.live.config.max_memory_bytes > 0 {
            let changed = confined_to.map_or(held.set(), |own| own & held.set());
            self.node.commit_memory(&mut HeldShards(held), changed, self.session.live.config.max_memory_bytes as usize);
        }
    }

    /// Commits in the middle of a hold, for example before the cut of a snapshot.
    pub fn commit_so_far(&mut self, shards: &mut dyn Shards) {
        self.commit_upheaval(shards);
        self.commit_flush();
        if let Some(position) = self.node.commit(&mut self.effects, shards, self.shared.core(), self.batch.now_ms) {
            self.session.durability.logged(position);
        }
    }

    /// Tells the indexes of a flush or a SWAPDB, before a snapshot takes their definitions. All shards are held then.
    #[inline]
    fn commit_upheaval(&mut self, shards: &mut dyn Shards) {
        if self.effects.upheaval.is_some() {
            catch_up_indexes(self, shards);
        }
    }

    /// Tells the snapshots of a FLUSHALL. Nothing waits for a reply to the primary's stream.
    #[inline]
    fn commit_flush(&mut self) {
        if self.effects.take_flushed_all() {
            self.hold.has_flushed |= self.node.store.flushed_all() && !self.session.rules.is_relayed;
        }
    }

    /// Commits a batch from the primary, with all shards held. The stream gets `raw`, and the append-only file the effects.
    pub(super) fn commit_relayed(&mut self, held: &mut ShardHold<'_>, raw: &[u8]) {
        let (store, relayed) = (&self.node.store, (raw, self.session.database));
        let position = store.log().append_relayed(self.shared.core(), &self.effects, self.batch.now_ms, relayed);
        self.effects.clear();
        for index in held.set().iter() {
            held.get(index).note_records(position);
            store.memory().publish(held.get(index));
        }
        self.end_hold(held);
    }

    /// Passes PUBLISH or SPUBLISH on to replicas. Sentinel publishes its hello at every server itself; in the stream of a demoted
    /// primary it would force a full sync.
    pub fn commit_message(&mut self, words: &[&[u8]; 3], shards: &dyn Shards) {
        let store = &self.node.store;
        if !store.log().has_backlog() || store.replication().is_replica() || words[1] == b"__sentinel__:hello" {
            return;
        }
        // A message keeps its place among uncommitted writes. As a first record it must not let writes pass a failing disk.
        let may_write =
            !shards.held().is_empty() && !Admission::of(self).special_cases().contains(SpecialCases::DISK_FAILING);
        if self.effects.has_records() || (self.effects.is_in_transaction() && may_write) {
            self.effects.record(self.session.database, words);
        } else {
            store.log().append_transient(Some(self.session.database), words);
        }
    }

    /// The commit of [`Client::end_hold`]. The hold's replies wait for the position that they depend on.
    pub(super) fn commit(&mut self, held: &mut ShardHold<'_>) {
        let reply_start = self.hold.reply_start;
        self.announce(self.reply.len(), self.shared.id);
        if !self.outbox.changed_keys.is_empty() && !self.continues_with_other_shards(held) {
            self.broadcast_changes();
        }
        self.reply.follow_up(&self.session, &self.pending);
        self.commit_upheaval(&mut HeldShards(held));
        self.commit_flush();
        // A write that has waived the quorum goes without it, unless another reply follows in this hold.
        let is_waived = |promise: &Promise| promise.needs_members() && self.hold.chosen_until == Some(self.reply.len());
        let promise = self.session.promise().filter(|promise| !is_waived(promise)).max(self.hold.promise);
        planted!(EarlyReply, let promise = None);
        let is_keyless = self.hold.keyless == Some((reply_start, self.reply.len()));
        let has_written = self.effects.has_uncommitted_changes();
        let change = self.node.commit(&mut self.effects, &mut HeldShards(held), self.shared.core(), self.batch.now_ms);
        if self.node.store.indexes().is_fed() {
            commit_to_indexes(self, held);
        }
        let mut needed = 0;
        if change.is_some() || (promise.is_some() && !is_keyless) {
            let seen = change.unwrap_or_else(|| self.position_read(held, promise));
            planted!(UnheldRead if change.is_none(), let seen = 0);
            needed = seen.max(self.hold.waits_for);
            if let Some(walking) = &mut self.pending.walking {
                walking.seen_position = walking.seen_position.max(needed);
            }
            // The reply of a view is written later, behind the same position.
            if let Some(promise) = promise.filter(|_| self.reply.len() > reply_start || self.pending.has_view) {
                if !ReplyHolds::is_kept(&self.session, promise, needed) {
                    let key = if change.is_none() { self.only_key_read() } else { None };
                    self.reply.holds.add_unkept(&self.session, reply_start, needed, promise, key);
                }
                if promise.needs_members() {
                    self.hold_for_group(needed, change.is_some(), promise);
                }
            }
        }
        if std::mem::take(&mut self.hold.has_flushed) {
            await_saved_flush(self);
        }
        if let Some(position) = change {
            debug_assert!(
                (held.set() - ShardSet::SCRIPT_LOCK).iter().all(|index| held.get(index).log_position == position),
                "a read of any changed shard waits for the change"
            );
            self.session.durability.logged(position);
            // A key that merely expires under a read is no change.
            if has_written && self.pending.throttled.is_none() {
                self.pending.throttled = self.node.store.log().throttle.wait_after_write();
            }
            planted!(LatePromise if self.session.transaction.is_none(), self.session.durability.end_next());
        }
        if !self.outbox.served.is_empty() {
            deliver_served(&self.node, &mut self.outbox, needed);
        }
        self.reply.pushes.settle(&self.session, Some(held));
    }

    /// Adds what the hold's replies need in a group, besides their `promise` up to `position`.
    fn hold_for_group(&mut self, position: u64, has_changed: bool, promise: Promise) {
        let start = self.hold.reply_start;
        // The acknowledgements of a write confirm the primary too.
        if !has_changed {
            self.reply.holds.add_confirmation(&self.session, start, promise);
        } else if self.hold.needs_aof || self.session.durability.needs_aof() {
            // A majority may do without this node's file.
            self.reply.holds.add_for_file(&self.session, start, position);
        }
    }

    /// The position of the last change that a hold without changes may have seen.
    #[inline]
    fn position_read(&self, held: &mut ShardHold<'_>, promise: Option<Promise>) -> u64 {
        // A command that the hold has served may have read other keys.
        if promise.is_some_and(Promise::needs_members)
            && self.outbox.served.is_empty()
            && let Some(hash) = self.only_key_read().map(NonZeroU64::get)
            && held.set().iter().eq([self.node.store.layout().shard_of_hash(hash)])
        {
            return held.get(self.node.store.layout().shard_of_hash(hash)).log_position_of(hash);
        }
        HeldShards(held).last_position()
    }

    /// The hash of the only key that the hold's replies can show, if that is known without any effort.
    #[inline]
    fn only_key_read(&self) -> Option<NonZeroU64> {
        self.incoming.only_key().filter(|_| !self.hold.has_retried).and_then(NonZeroU64::new)
    }
}

/// Gives the indexes what a hold of all shards has changed so far. Only that hold's commands see it before its commit.
#[cold]
pub fn catch_up_indexes(client: &mut Client, shards: &mut dyn Shards) {
    let indexes = client.node.store.indexes();
    let flush = client.effects.upheaval.take().and_then(|upheaval| indexes.follow_upheaval(upheaval, shards));
    client.hold.index_wait = flush.or(client.hold.index_wait);
    if indexes.is_fed() {
        indexes.catch_up(shards);
    }
}

/// A transaction has queued `command`. If that reads an index, the client waits for the indexer now, while it holds no shard.
#[inline(never)]
pub(super) fn await_indexes_before_exec(client: &mut Client, command: Command) {
    let indexes = client.node.store.indexes();
    if command.spec().categories.contains(Categories::SEARCH) && !client.session.rules.is_relayed && indexes.is_behind()
    {
        let indexes = indexes.clone();
        client.pending.wait_for(async move { indexes.drain().await });
    }
}

fn await_indexes(client: &mut Client, wait: IndexWait) {
    let indexes = client.node.store.indexes().clone();
    client.pending.wait_for(async move { indexes.backlog.wait(wait).await });
}

#[inline(never)]
fn commit_to_indexes(client: &mut Client, held: &mut ShardHold<'_>) {
    let backlog = client.node.store.indexes().commit(&mut HeldShards(held));
    let Some(wait) = client.hold.index_wait.take().or(backlog).filter(|_| !client.session.rules.is_relayed) else {
        return;
    };
    if client.pending.blocked.is_none() {
        sometimes!(WriterAwaitedIndexes);
        await_indexes(client, wait);
    }
}
