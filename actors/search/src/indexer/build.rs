//! Builds indexes: walks the keys of database 0 in steps, and queues copies of those that the indexes cover.
//!
//! The feed runs during the walk. A key's copies are queued with its shard held, so its newest copy is applied last.

use crate::documents::read_keys;
use simurgh_kernel::{core, time};
use simurgh_node::Node;
use simurgh_node::execution::eviction::{keep_room, make_room};
use simurgh_search::Obstacle;
use simurgh_storage::cold::LoadError;
use simurgh_storage::feed::INDEXED_DATABASE;
use simurgh_storage::{Key, SLOTS, Shards};
use simurgh_store::indexes::{IndexWait, Member, Start, read_document};
use simurgh_store::persistence::Store;
use simurgh_store::shard::ShardMessage;
use simurgh_store::shard::documents::{CoveredKey, DocumentReader, DocumentWalk, ReadFailure};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

/// A build is ahead of the indexer by about so many bytes. Queries of other indexes wait for them.
const AHEAD_BYTES_MAX: usize = 256 << 10;
/// The pause after a failed read.
const REST: Duration = Duration::from_secs(1);
/// A build that lacks memory looks again at this interval, and says so after [`REST`].
const LOOK: Duration = Duration::from_millis(10);
/// A build that takes longer is logged.
const LOGGED_NS: u64 = 1_000_000_000;

/// A read that has failed, with its key unless it has listed keys.
struct FailedRead {
    error: LoadError,
    key: Option<CoveredKey>,
}

/// Queues the next keys. Returns their weight and the last ticket.
async fn step(walk: &mut DocumentWalk, store: &Store) -> Result<(usize, u64), FailedRead> {
    let mut listed = Ok(Default::default());
    let shard = store.layout().shard_of_slot(walk.place.slot);
    store.shards().ask(&[shard], ShardMessage::ListDocuments(walk, &mut listed)).await;
    let (wanted, next) = listed.map_err(|error| FailedRead { error, key: None })?;
    let keys: Vec<Key<'_>> = wanted.iter().map(|key| store.layout().hasher.key(&key.name)).collect();
    let (mut weight, mut ticket) = (0, 0);
    let reader = DocumentReader::Build { members: &walk.members, weight: &mut weight, ticket: &mut ticket };
    if let Err(ReadFailure::Unreadable(place, error)) = read_keys(store, &keys, &walk.fields, reader).await {
        return Err(FailedRead { error, key: Some(wanted[place].clone()) });
    }
    walk.place = next;
    walk.note_copies(wanted.len(), weight);
    Ok((weight, ticket))
}

/// Goes on to the last key and ends the build, unless all its indexes end first.
async fn finish(walk: &mut DocumentWalk, node: &Arc<Node>, began_ns: u64) -> Result<(), FailedRead> {
    let (store, mut ahead_bytes) = (node.store(), 0);
    while walk.place.slot < SLOTS {
        if walk.members.iter().all(|member| member.life.has_ended()) {
            return Ok(());
        }
        let (weight, ticket) = step(walk, store).await?;
        for Member { life, .. } in walk.members.iter() {
            life.note_step(walk.place.slot);
        }
        ahead_bytes += weight;
        if ahead_bytes > AHEAD_BYTES_MAX {
            store.indexes().backlog.wait(IndexWait::Ticket(ticket)).await;
            ahead_bytes = 0;
            await_room(walk, node).await;
        }
        if store.engine().is_some() {
            make_room(node, &node.configuration().current());
        }
        core::yield_now().await;
    }
    store.indexes().add_built(&walk.members, walk.position);
    let nanos = time::monotonic_ns() - began_ns;
    for member in walk.members.iter().filter(|_| nanos >= LOGGED_NS) {
        let name = member.definition.name().escape_ascii();
        tracing::info!("The index {name} is built, in {:.1} seconds", nanos as f64 / 1e9);
    }
    Ok(())
}

/// Whether more of an index would take the node beyond `maxmemory`.
fn lacks_room(node: &Node) -> bool {
    let (store, live) = (node.store(), node.configuration().current());
    let max = live.config.max_memory_bytes as usize;
    if max == 0 || (store.replication().is_replica() && live.config.replication.ignores_max_memory) {
        return false;
    }
    if store.engine().is_some() { store.cache_filled_by(max).is_some() } else { store.exceeds_memory(max) }
}

/// Evicts as the policy allows. Where that is not enough, the build of a new index or field waits for memory.
///
/// One after a start or a full sync goes on, as the loading of the keys does: that index has served before.
async fn await_room(walk: &DocumentWalk, node: &Arc<Node>) {
    let may_wait = |Member { life, .. }: &Member| life.start != Start::Rebuilt;
    let living = || walk.members.iter().filter(|member| !member.life.has_ended());
    let mut waited = Duration::ZERO;
    loop {
        keep_room(node).await;
        if !lacks_room(node) || living().next().is_none() || !living().all(may_wait) {
            return;
        }
        if waited >= REST {
            report(walk, &Obstacle::Memory);
        }
        time::sleep(LOOK).await;
        waited += LOOK;
    }
}

/// Shows the obstacle in FT.INFO and in the errors of queries, and logs it once.
fn report(walk: &DocumentWalk, obstacle: &Obstacle) {
    for Member { life, definition } in walk.members.iter() {
        if life.note_obstacle(obstacle) {
            let name = definition.name().escape_ascii();
            tracing::warn!("The build of the index {name} cannot go on for now, because {obstacle}");
        }
    }
}

/// Builds these indexes, unless they all end first. A key that cannot be read delays only the indexes that cover it.
pub(crate) async fn run(node: Arc<Node>, members: Arc<[Member]>) {
    let (store, began_ns) = (node.store(), time::monotonic_ns());
    store.shards().suspend().await.send(ShardMessage::FeedIndexes);
    let mut walks = VecDeque::from([DocumentWalk::new(members)]);
    while let Some(mut walk) = walks.pop_front() {
        let Err(failure) = finish(&mut walk, &node, began_ns).await else { continue };
        let unhindered = failure.key.as_ref().and_then(|key| walk.split_off(key));
        let key = failure.key.map(|key| key.name.into());
        report(&walk, &Obstacle::Unreadable { cause: failure.error.to_string(), key });
        walks.push_back(walk);
        match unhindered {
            Some(walk) => walks.push_front(walk),
            None => time::sleep(REST).await,
        }
        if store.engine().is_some() {
            make_room(&node, &node.configuration().current());
        }
    }
}

/// Queues all keys of one index at once. All shards are held.
pub(crate) fn run_in_hold(store: &Store, member: &Member, shards: &mut dyn Shards) -> Result<(), LoadError> {
    let mut walk = DocumentWalk::new([member.clone()].into());
    store.indexes().cover(shards);
    while walk.place.slot < SLOTS {
        let shard = shards.shard(store.layout().shard_of_slot(walk.place.slot));
        let (wanted, next) = walk.list(shard)?;
        let keys = wanted.iter().map(|key| store.layout().hasher.key(&key.name));
        let copies = keys.map(|key| read_document(shard.database_mut(INDEXED_DATABASE), &key, &walk.fields));
        let documents: Vec<_> = copies.collect::<Result<_, _>>()?;
        if !documents.is_empty() {
            store.indexes().add_walked(&walk.members, documents, shard);
        }
        walk.place = next;
    }
    store.indexes().add_built(&walk.members, walk.position);
    Ok(())
}
