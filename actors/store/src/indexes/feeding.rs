//! What the indexes learn while shards are held: changed keys, new catalogs, and the keys that a build finds.
//!
//! Only a holder of all shards queues an event that is not whole, so no other commit comes between the events of one.

use super::backlog::IndexWait;
use super::document::{Document, read_document};
use super::index_set::{Member, Renewal};
use super::queue::{Event, Queue};
use super::{IndexerMessage, Indexes, VersionOffer};
use simurgh_kernel::sync::oneshot;
use simurgh_protocol::ShardSet;
use simurgh_protocol::knobs::Knob;
use simurgh_search::Catalog;
use simurgh_storage::feed::{Coverage, INDEXED_DATABASE, Keeper, Upheaval};
use simurgh_storage::{Key, Shard, Shards};
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, Release};

/// The changed keys of one hold.
#[derive(Default)]
struct Changes {
    documents: Vec<Document>,
    with_vectors: usize,
    /// The shard and the hash of each changed key.
    places: Vec<(usize, u64)>,
    unreadable: Vec<Box<[u8]>>,
}

fn held_shards(shards: &dyn Shards) -> ShardSet {
    shards.held() - ShardSet::SCRIPT_LOCK
}

/// A database with at most so many keys is indexed in a moment.
pub const BRIEF_BUILD_KEYS_MAX: usize = 10_000;

/// The keys that a build would pass, at most. All shards are held.
pub fn keys_to_walk(shards: &mut dyn Shards) -> usize {
    held_shards(shards).iter().map(|index| shards.shard(index).database(INDEXED_DATABASE).counts_at_most().keys).sum()
}

impl Indexes {
    /// Takes what a hold has changed, behind its commit. Returns what its client should wait for.
    #[inline(never)]
    pub fn commit(&self, shards: &mut dyn Shards) -> Option<IndexWait> {
        self.take_changes(shards, true)
    }

    /// The same in the middle of a hold of all shards. Other clients see these changes only after the commit.
    pub fn catch_up(&self, shards: &mut dyn Shards) {
        self.take_changes(shards, false);
    }

    /// Drops the indexes, or lets them be built anew. All shards are held. Returns what the client should wait for.
    pub fn follow_upheaval(&self, upheaval: Upheaval, shards: &mut dyn Shards) -> Option<IndexWait> {
        let is_flush = self.is_fed().then_some(upheaval)? == Upheaval::Flushed;
        let catalog = self.index_set().catalog.clone();
        let catalog = if is_flush { self.after_flush(&catalog) } else { catalog };
        self.replace_index_set(&mut self.queue.lock(), catalog, Renewal::All, false);
        self.cover(shards);
        (is_flush && self.outlast_flush).then(|| {
            let number = self.backlog.flushes.fetch_add(1, Relaxed) + 1;
            self.index_set_changed.notify_waiters();
            IndexWait::Flush(number)
        })
    }

    /// What a flush of database 0 leaves of a catalog.
    pub(crate) fn after_flush(&self, catalog: &Catalog) -> Catalog {
        if self.outlast_flush { catalog.clone() } else { Catalog::default() }
    }

    fn take_changes(&self, shards: &mut dyn Shards, is_whole: bool) -> Option<IndexWait> {
        let mut changes = Changes::default();
        for index in held_shards(shards).iter() {
            let shard = shards.shard(index);
            if shard.feed().is_some_and(|feed| feed.has_notes()) {
                self.copy_changes(shard, &mut changes);
            }
        }
        if changes.places.is_empty() && !(is_whole && self.is_open.load(Relaxed)) {
            return None;
        }
        let (count, position) = (changes.documents.len(), shards.last_position());
        let mut queue = self.queue.lock();
        for key in &changes.unreadable {
            let catalog = queue.index_set.catalog.clone();
            self.replace_index_set(&mut queue, catalog, Renewal::Covering(key), false);
        }
        let ticket = self.push(&mut queue, Event::Changed(changes.documents), position, is_whole);
        self.is_fed.store(!is_whole || !queue.index_set.catalog.is_empty(), Release);
        drop(queue);
        for (index, hash) in changes.places {
            shards.shard(index).feed_mut().into_iter().for_each(|feed| feed.stamp(hash, ticket));
        }
        self.backlog.wait_after(count, changes.with_vectors)
    }

    fn copy_changes(&self, shard: &mut Shard, changes: &mut Changes) {
        let (index_set, notes) = (self.index_set(), shard.feed_mut().map(|feed| feed.take_notes()).unwrap_or_default());
        for (bytes, noted) in notes {
            let (key, reader) = (Key { bytes: &bytes, hash: noted.hash }, index_set.reader_of(&bytes));
            match read_document(shard.database_mut(INDEXED_DATABASE), &key, &reader.fields) {
                Ok(document) if document.content.is_none() && !noted.may_be_indexed => continue,
                Ok(document) => {
                    changes.with_vectors += usize::from(reader.has_graph && document.content.is_some());
                    changes.documents.push(document);
                }
                Err(error) => {
                    tracing::warn!("A changed key cannot be read, so its indexes are built anew: {error}");
                    changes.unreadable.push(bytes);
                }
            }
            changes.places.push((shard.index(), noted.hash));
        }
    }

    fn replace_index_set(&self, queue: &mut Queue, catalog: Catalog, renewal: Renewal<'_>, is_whole: bool) {
        queue.index_set = Arc::new(queue.index_set.succeed(catalog, renewal));
        self.is_fed.store(!is_whole || !queue.index_set.catalog.is_empty(), Release);
        self.push(queue, Event::IndexSet(queue.index_set.clone()), 0, is_whole);
        self.indexer.send_once(IndexerMessage::Build);
        self.index_set_changed.notify_waiters();
    }

    /// Puts another catalog in force. All shards are held, and [`Indexes::catch_up`] has seen their changes.
    pub fn change_catalog(&self, catalog: Catalog, shards: &mut dyn Shards) {
        let is_brief = keys_to_walk(shards) <= Knob::DocumentBatch.or(BRIEF_BUILD_KEYS_MAX);
        self.replace_index_set(&mut self.queue.lock(), catalog, Renewal::Changed(is_brief), false);
        self.cover(shards);
    }

    /// Takes the catalog of loaded data, and lets all indexes be built anew. All shards are held, or no client sees them yet.
    pub fn install(&self, catalog: Catalog) {
        let mut queue = self.queue.lock();
        if !(catalog.is_empty() && queue.index_set.catalog.is_empty()) {
            self.replace_index_set(&mut queue, catalog, Renewal::All, true);
        }
    }

    /// All keys were replaced, so all indexes are built anew. All shards are held. The build begins their feeds again.
    pub(crate) fn rebuild(&self, shards: &mut dyn Shards) {
        self.install(self.index_set().catalog.clone());
        held_shards(shards).iter().for_each(|index| shards.shard(index).set_coverage(None));
    }

    /// Makes the shards note the keys that the newest index set covers. All shards are held.
    pub fn cover(&self, shards: &mut dyn Shards) {
        let index_set = self.index_set();
        let coverage = (!index_set.members.is_empty()).then_some(index_set as Arc<dyn Coverage>);
        held_shards(shards).iter().for_each(|index| shards.shard(index).set_coverage(coverage.clone()));
    }

    /// The version of this very moment. From now on `keeper` gets each key before it changes. All shards are held, between commits.
    pub fn keep_version(&self, keeper: &Arc<dyn Keeper>, shards: &mut dyn Shards) -> VersionOffer {
        self.commit(shards);
        for index in held_shards(shards).iter() {
            shards.shard(index).feed_mut().into_iter().for_each(|feed| feed.add_keeper(Arc::downgrade(keeper)));
        }
        let (sender, version) = oneshot::channel();
        self.push(&mut self.queue.lock(), Event::Reader(Some(sender)), 0, true);
        self.indexer.send_once(IndexerMessage::Apply);
        VersionOffer::Later(version)
    }

    /// Queues keys that a build has copied from `shard`, which is still held. Returns the event's ticket.
    pub fn add_walked(&self, members: &Arc<[Member]>, documents: Vec<Document>, shard: &Shard) -> u64 {
        let mut queue = self.queue.lock();
        let is_whole = !queue.is_open;
        self.push(&mut queue, Event::Walked(members.clone(), documents), shard.log_position, is_whole)
    }

    /// Ends a build. `position` is the highest of the shards that it has passed.
    pub fn add_built(&self, members: &Arc<[Member]>, position: u64) {
        let mut queue = self.queue.lock();
        let is_whole = !queue.is_open;
        self.push(&mut queue, Event::Built(members.clone()), position, is_whole);
        members.iter().for_each(|member| member.life.note_walked());
    }
}
