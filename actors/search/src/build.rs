//! Builds indexes: walks the keys of database 0 in steps, and queues copies of those that the indexes cover.
//!
//! The feed runs during the walk. A key's copies are queued with its shard held, so its newest copy is applied last.

use crate::documents::visit_keys;
use simurgh_kernel::core;
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_node::execution::eviction::make_room;
use simurgh_protocol::knobs::Knob;
use simurgh_search::{KeyKind, Obstacle};
use simurgh_storage::cold::{ListedKey, LoadError, ScanPlace};
use simurgh_storage::feed::INDEXED_DATABASE;
use simurgh_storage::{Key, SLOTS, Shard, Shards};
use simurgh_store::indexes::{Document, IndexWait, Member, WantedFields, read_document};
use simurgh_store::persistence::Store;
use simurgh_store::shards::stint::Stint;
use simurgh_store::shards::{HeldShards, hold_all};
use std::collections::VecDeque;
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

/// A key that some index covers.
#[derive(Clone)]
struct WantedKey {
    name: Box<[u8]>,
    kind: KeyKind,
}

/// A read that has failed, with its key unless it has listed keys.
struct FailedRead {
    error: LoadError,
    key: Option<WantedKey>,
}

fn covers(member: &Member, name: &[u8], kind: KeyKind) -> bool {
    member.definition.kind() == kind && member.definition.covers(name)
}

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

    fn wanted(&self, listed: &ListedKey<'_>) -> Option<WantedKey> {
        let kind = match listed.type_name {
            "hash" => KeyKind::Hash,
            "ReJSON-RL" => KeyKind::Json,
            _ => return None,
        };
        let is_wanted = self.members.iter().any(|member| covers(member, listed.key, kind));
        is_wanted.then(|| WantedKey { name: listed.key.into(), kind })
    }

    /// The wanted keys among the next ones of `shard`, and the place behind them.
    fn list(&mut self, shard: &Shard) -> Result<(Vec<WantedKey>, ScanPlace), LoadError> {
        let (database, limit) = (shard.database(INDEXED_DATABASE), Knob::DocumentBatch.or(STEP_KEYS));
        let (mut keys, mut place, mut seen, end) = (Vec::new(), self.place, 0, database.slots().end);
        while place.slot < end && seen < limit {
            place = database.scan_step(place, end - 1, limit, |listed| {
                seen += 1;
                keys.extend(self.wanted(&listed));
            })?;
        }
        self.position = self.position.max(shard.log_position);
        Ok((keys, place))
    }

    fn copy(&self, shard: &mut Shard, key: &Key<'_>) -> Result<Document, LoadError> {
        read_document(shard.database_mut(INDEXED_DATABASE), key, &self.fields)
    }

    /// Queues the next keys. Returns their weight and the last ticket.
    async fn step(&mut self, store: &Store) -> Result<(usize, u64), FailedRead> {
        let (index, mut stint) = (store.layout.shard_of_slot(self.place.slot), Stint::new(&store.shards));
        let listed = self.list(stint.hold(index).await.get(index));
        let (wanted, next) = listed.map_err(|error| FailedRead { error, key: None })?;
        stint.end();
        let keys: Vec<Key<'_>> = wanted.iter().map(|key| store.layout.hasher.key(&key.name)).collect();
        let (mut weight, mut ticket) = (0, 0);
        let mut queue = |shard: &mut Shard, places: &[usize]| {
            let copy = |at: &usize| {
                self.copy(shard, &keys[*at]).map_err(|error| FailedRead { error, key: Some(wanted[*at].clone()) })
            };
            let documents: Vec<_> = places.iter().map(copy).collect::<Result<_, _>>()?;
            weight += documents.iter().map(Document::weight).sum::<usize>();
            ticket = store.indexes.add_walked(&self.members, documents, shard);
            Ok(())
        };
        visit_keys(store, &keys, &self.fields, &mut queue).await?;
        self.place = next;
        Ok((weight, ticket))
    }

    /// Goes on to the last key and ends the build, unless all its indexes end first.
    async fn finish(&mut self, node: &Arc<Node>, began_ns: u64) -> Result<(), FailedRead> {
        let (store, mut ahead_bytes) = (&node.store, 0);
        while self.place.slot < SLOTS {
            if self.members.iter().all(|member| member.life.has_ended()) {
                return Ok(());
            }
            let (weight, ticket) = self.step(store).await?;
            for Member { life, .. } in self.members.iter() {
                life.walked_slots.store(self.place.slot, Relaxed);
                *life.obstacle.lock() = None;
            }
            ahead_bytes += weight;
            if ahead_bytes > AHEAD_BYTES_MAX {
                store.indexes.backlog.wait(IndexWait::Ticket(ticket)).await;
                ahead_bytes = 0;
            }
            if store.engine.is_some() {
                make_room(node, &node.configuration.current());
            }
            core::yield_now().await;
        }
        store.indexes.add_built(&self.members, self.position);
        let nanos = time::monotonic_ns() - began_ns;
        for member in self.members.iter().filter(|_| nanos >= LOGGED_NS) {
            let name = member.definition.name().escape_ascii();
            tracing::info!("The index {name} is built, in {:.1} seconds", nanos as f64 / 1e9);
        }
        Ok(())
    }

    /// Takes out the indexes that do not cover `key`, as a walk that goes on from the same place.
    fn split_off(&mut self, key: &WantedKey) -> Option<Self> {
        let (own, others): (Vec<_>, Vec<_>) =
            self.members.iter().cloned().partition(|member| covers(member, &key.name, key.kind));
        let (place, position) = (self.place, self.position);
        *self = Self { place, position, ..Self::new(own.into()) };
        (!others.is_empty()).then(|| Self { place, position, ..Self::new(others.into()) })
    }

    /// Shows the failure in FT.INFO and in the errors of queries, and logs it once.
    fn report(&self, FailedRead { error, key }: FailedRead) {
        let obstacle = Obstacle { cause: error.to_string(), key: key.map(|key| key.name.into()) };
        for Member { life, definition } in self.members.iter() {
            if life.obstacle.lock().replace(obstacle.clone()).as_ref() != Some(&obstacle) {
                let name = definition.name().escape_ascii();
                tracing::warn!("The build of the index {name} cannot go on for now, because {obstacle}");
            }
        }
    }
}

/// Builds these indexes, unless they all end first. A key that cannot be read delays only the indexes that cover it.
pub(crate) async fn run(node: Arc<Node>, members: Arc<[Member]>) {
    let (store, began_ns) = (&node.store, time::monotonic_ns());
    let mut held = hold_all(&store.shards).await;
    store.indexes.cover(&mut HeldShards(&mut held));
    drop(held);
    let mut walks = VecDeque::from([Walk::new(members)]);
    while let Some(mut walk) = walks.pop_front() {
        let Err(failure) = walk.finish(&node, began_ns).await else { continue };
        let unhindered = failure.key.as_ref().and_then(|key| walk.split_off(key));
        walk.report(failure);
        walks.push_back(walk);
        match unhindered {
            Some(walk) => walks.push_front(walk),
            None => time::sleep(REST).await,
        }
        if store.engine.is_some() {
            make_room(&node, &node.configuration.current());
        }
    }
}

/// Queues all keys of one index at once. All shards are held.
pub(crate) fn run_in_hold(store: &Store, member: &Member, shards: &mut dyn Shards) -> Result<(), LoadError> {
    let mut walk = Walk::new([member.clone()].into());
    store.indexes.cover(shards);
    while walk.place.slot < SLOTS {
        let shard = shards.shard(store.layout.shard_of_slot(walk.place.slot));
        let (wanted, next) = walk.list(shard)?;
        let copies = wanted.iter().map(|key| walk.copy(shard, &store.layout.hasher.key(&key.name)));
        let documents: Vec<_> = copies.collect::<Result<_, _>>()?;
        if !documents.is_empty() {
            store.indexes.add_walked(&walk.members, documents, shard);
        }
        walk.place = next;
    }
    store.indexes.add_built(&walk.members, walk.position);
    Ok(())
}
