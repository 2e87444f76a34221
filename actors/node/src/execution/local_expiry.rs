//! Expiry of the keys that clients write on a replica with `replica-read-only no`. The primary sends no DEL for them.
//!
//! Each such key is noted with its expiry. If the key later has another expiry, the primary has written it and will delete it.

use crate::execution::chore::Chore;
use crate::node::Node;
use simurgh_kernel::core;
use simurgh_kernel::time;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, CommandFlags, KeyFlags, Lookup, keys, lookup};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::number::parse_i64;
use simurgh_storage::aof::record::{self, Parsed, RecordLimits};
use simurgh_storage::cold::Need;
use simurgh_storage::expiry::remove_expired;
use simurgh_storage::{Effects, Shards};
use simurgh_store::shards::ShardHold;
use simurgh_store::shards::chores::ChoreKind;
use simurgh_store::stream::peers::LocalKey;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

/// Keys in one step. A round ends after `STEPS`, or once a step finds less than a quarter of its keys gone.
const STEP_KEYS: usize = 256;
const STEPS: usize = 64;

impl Node {
    /// Notes the expiry of each key that the records of a local write have changed.
    #[cold]
    pub(super) fn note_local_writes(&self, effects: &Effects, shards: &mut (impl Shards + ?Sized)) {
        if !self.store.stream.is_relay() {
            return;
        }
        let mut ranges = Vec::new();
        for (database, mut records) in effects.runs() {
            while let Parsed::Complete { length } = record::parse(records, &RecordLimits::default(), &mut ranges) {
                let args = Args::new(records, &ranges);
                if let Lookup::Found(command) = lookup(args.at(0), args.get(1))
                    && command.spec().flags.contains(CommandFlags::WRITE)
                {
                    let database = destination(command, &args).unwrap_or(database);
                    for key in
                        keys(command.spec(), &args).iter().flatten().filter(|key| !key.flags.contains(KeyFlags::RO))
                    {
                        self.note_local_key(LocalKey { database, name: args.at(key.index).into() }, shards);
                    }
                }
                records = &records[length..];
                ranges.clear();
            }
        }
    }

    pub(super) fn note_local_key(&self, local: LocalKey, shards: &mut (impl Shards + ?Sized)) {
        let key = self.store.layout.hasher.key(&local.name);
        let index = self.store.layout.shard_of(&key);
        if !shards.held().has(index) {
            return;
        }
        match shards.shard(index).database(local.database).get(&key).and_then(|entry| entry.expires_at()) {
            Some(at) => self.store.replication.local_expiries().insert(local, at),
            None => self.store.replication.local_expiries().remove(&local),
        };
    }

    /// One round over the noted keys after `cursor`.
    pub async fn expire_local_keys(self: &Arc<Self>, cursor: &mut Option<LocalKey>) {
        for _ in 0..STEPS {
            let after = (cursor.take().map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
            let keys: Vec<_> = self
                .store
                .replication
                .local_expiries()
                .range(after)
                .take(Knob::LocalExpiryStep.or(STEP_KEYS))
                .map(|(key, _)| key.clone())
                .collect();
            *cursor = keys.get(Knob::LocalExpiryStep.or(STEP_KEYS) - 1).cloned();
            if self.expire_by_shard(keys) < Knob::LocalExpiryStep.or(STEP_KEYS) / 4 {
                return;
            }
            core::yield_now().await;
        }
    }

    /// Returns how many of the keys are no longer noted. The keys of a busy shard are left to a chore.
    fn expire_by_shard(self: &Arc<Self>, keys: Vec<LocalKey>) -> usize {
        let layout = &self.store.layout;
        let mut by_shard: BTreeMap<usize, Vec<LocalKey>> = BTreeMap::new();
        for key in keys {
            by_shard.entry(layout.shard_of(&layout.hasher.key(&key.name))).or_default().push(key);
        }
        let mut gone = 0;
        for (index, keys) in by_shard {
            if let Some(mut held) = self.store.shards.try_hold_one(index) {
                gone += keys.iter().filter(|key| self.expire_local_key(key, &mut held)).count();
                continue;
            }
            let step = move |node: &Node, held: &mut ShardHold<'_>, _: usize| {
                keys.iter().for_each(|key| _ = node.expire_local_key(key, held));
                false
            };
            Chore { kind: ChoreKind::LocalExpiry, steps: 1, step }.queue(self, index);
        }
        gone
    }

    /// Returns whether the key is no longer noted.
    fn expire_local_key(&self, local: &LocalKey, held: &mut ShardHold<'_>) -> bool {
        let (store, key) = (&self.store, self.store.layout.hasher.key(&local.name));
        let index = store.layout.shard_of(&key);
        if store.pause.is_active() {
            return false;
        }
        let noted = store.replication.local_expiries().get(local).copied().filter(|_| store.replication.is_replica());
        if held.get(index).database_mut(local.database).load(&key, Need::Head).is_err() {
            return false;
        }
        let stored = held.get(index).database(local.database).get(&key).and_then(|entry| entry.expires_at());
        if let Some(at) = noted.filter(|_| noted == stored) {
            if at > time::wall_ms() {
                return false;
            }
            let live = self.configuration.current();
            self.change_in_background(&live, held, index, |shard, effects| {
                remove_expired(shard, effects, live.storage.events, local.database, &key);
            });
        }
        store.replication.local_expiries().remove(local);
        true
    }
}

/// The database in which the command writes its key, if it names one.
fn destination(command: Command, args: &Args<'_>) -> Option<usize> {
    let others = command.spec().other_databases;
    let at = others.written_key().and(others.words(args).next_back())?;
    parse_i64(args.get(at)?)?.try_into().ok()
}
