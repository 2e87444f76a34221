//! Builds indexes: walks the keys of database 0 in steps, and queues copies of those that the indexes cover.
//!
//! The feed runs during the walk. A key's copies are queued with its shard held, so its newest copy is applied last.

use crate::documents::visit_keys;
use simurgh_kernel::core::{self, AbortOnUnwind};
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_node::execution::eviction::make_room;
use simurgh_protocol::knobs::Knob;
use simurgh_search::KeyKind;
use simurgh_storage::cold::{ListedKey, LoadError, ScanPlace};
use simurgh_storage::feed::INDEXED_DATABASE;
use simurgh_storage::{Key, SLOTS, Shard, Shards};
use simurgh_store::indexes::{Document, IndexWait, Member, WantedFields, read_document};
use simurgh_store::persistence::Store;
use simurgh_store::shards::stint::Stint;
use simurgh_store::shards::{HeldShards, hold_all};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The keys that one step looks at.
const STEP_KEYS: usize = 128;
/// A build is ahead of the indexer by about so many bytes. Queries of other indexes wait for them.
const AHEAD_BYTES_MAX: usize = 256 << 10;
/// The pause after a failed read.
const REST: Duration = Duration::from_secs(1);
/// A build that takes longer is logged.
const LOGGED_NS: u64 = 1_000_000_000;

/// A walk over all keys for some indexes.
struct Walk {
    members: Arc<[Member]>,
    fields: WantedFields,
    place: ScanPlace,
    /// The highest log position of the shards so far. An index may lack a key because of a deletion up to there.
    position: u64,
}

impl Walk {
    fn new(members: Arc<[Member]>) -> Self {
        let fields = WantedFields::of_indexes(members.iter().map(|member| &*member.definition));
        Self { members, fields, place: ScanPlace::default(), position: 0 }
    }

    fn wants(&self, listed: &ListedKey<'_>) -> bool {
        self.members.iter().any(|Member { definition, .. }| {
            let type_name = if definition.kind() == KeyKind::Hash { "hash" } else { "ReJSON-RL" };
            listed.type_name == type_name && definition.covers(listed.key)
        })
    }

    /// The wanted keys among the next ones of `shard`, and the place behind them.
    fn list(&mut self, shard: &Shard) -> Result<(Vec<Box<[u8]>>, ScanPlace), LoadError> {
        let (database, limit) = (shard.database(INDEXED_DATABASE), Knob::DocumentBatch.or(STEP_KEYS));
        let (mut keys, mut place, mut seen, end) = (Vec::new(), self.place, 0, database.slots().end);
        while place.slot < end && seen < limit {
            place = database.scan_step(place, end - 1, limit, |listed| {
                seen += 1;
                keys.extend(self.wants(&listed).then(|| listed.key.into()));
            })?;
        }
        self.position = self.position.max(shard.log_position);
        Ok((keys, place))
    }

    fn copy(&self, shard: &mut Shard, key: &Key<'_>) -> Result<Document, LoadError> {
        read_document(shard.database_mut(INDEXED_DATABASE), key, &self.fields)
    }

    /// Queues the next keys. Returns their weight and the last ticket.
    async fn step(&mut self, store: &Store) -> Result<(usize, u64), LoadError> {
        let (index, mut stint) = (store.layout.shard_of_slot(self.place.slot), Stint::new(&store.shards));
        let (names, next) = self.list(stint.hold(index).await.get(index))?;
        stint.end();
        let keys: Vec<Key<'_>> = names.iter().map(|name| store.layout.hasher.key(name)).collect();
        let (mut weight, mut ticket) = (0, 0);
        let mut queue = |shard: &mut Shard, places: &[usize]| {
            let documents: Vec<_> = places.iter().map(|at| self.copy(shard, &keys[*at])).collect::<Result<_, _>>()?;
            weight += documents.iter().map(Document::weight).sum::<usize>();
            ticket = store.indexes.add_walked(&self.members, documents, shard);
            Ok::<(), LoadError>(())
        };
        visit_keys(store, &keys, &self.fields, &mut queue).await?;
        self.place = next;
        Ok((weight, ticket))
    }
}

/// Builds these indexes, unless they all end first.
pub(crate) async fn run(node: Arc<Node>, members: Arc<[Member]>) {
    let (store, began_ns) = (&node.store, time::monotonic_ns());
    let mut held = hold_all(&store.shards).await;
    store.indexes.cover(&mut HeldShards(&mut held));
    drop(held);
    let (mut walk, mut ahead_bytes) = (Walk::new(members.clone()), 0);
    while walk.place.slot < SLOTS {
        if members.iter().all(|member| member.life.has_ended()) {
            return;
        }
        match walk.step(store).await {
            Ok((weight, ticket)) if ahead_bytes + weight > AHEAD_BYTES_MAX => {
                store.indexes.backlog.wait(IndexWait::Ticket(ticket)).await;
                ahead_bytes = 0;
            }
            Ok((weight, _)) => ahead_bytes += weight,
            Err(error) => {
                tracing::warn!("The build of an index cannot go on for now: {error}");
                time::sleep(REST).await;
            }
        }
        members.iter().for_each(|member| member.life.walked_slots.store(walk.place.slot, Relaxed));
        if store.engine.is_some() {
            make_room(&node, &node.configuration.current());
        }
        core::yield_now().await;
    }
    store.indexes.add_built(&members, walk.position);
    let nanos = time::monotonic_ns() - began_ns;
    for member in members.iter().filter(|_| nanos >= LOGGED_NS) {
        let name = member.definition.name().escape_ascii();
        tracing::info!("The index {name} is built, in {:.1} seconds", nanos as f64 / 1e9);
    }
}

/// Queues all keys of one index at once. All shards are held.
pub(crate) fn run_in_hold(store: &Store, member: &Member, shards: &mut dyn Shards) -> Result<(), LoadError> {
    let (_guard, mut walk) = (AbortOnUnwind::new(), Walk::new([member.clone()].into()));
    store.indexes.cover(shards);
    while walk.place.slot < SLOTS {
        let shard = shards.shard(store.layout.shard_of_slot(walk.place.slot));
        let (names, next) = walk.list(shard)?;
        let copies = names.iter().map(|name| walk.copy(shard, &store.layout.hasher.key(name)));
        let documents: Vec<_> = copies.collect::<Result<_, _>>()?;
        if !documents.is_empty() {
            store.indexes.add_walked(&walk.members, documents, shard);
        }
        walk.place = next;
    }
    store.indexes.add_built(&walk.members, walk.position);
    Ok(())
}
