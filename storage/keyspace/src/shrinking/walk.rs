//! Walks a shard in small steps, and shrinks what should not be plain. That is no change of the data.

use super::library::Library;
use crate::database::Database;
use crate::shard::Shard;
use simurgh_values::entry::StoredRef;
use simurgh_values::primitives::key_hash::{Key, KeyHasher};
use simurgh_values::shrinking::NodeCursor;
use std::sync::atomic::Ordering::Relaxed;

/// Warm keys, and nodes, that one step looks at.
const STEP_KEYS: usize = 8;
const STEP_NODES: usize = 2;
/// The keys of a retired table get the new one if they are fewer than this. Otherwise the old table is small beside them.
const STRAGGLERS_MAX: usize = 4096;

/// What a walk does, beside shrinking the pending keys.
#[derive(Clone, Copy, Debug)]
pub struct ShrinkWork {
    /// It shrinks the warm keys that had no use since the last such walk.
    pub cools: bool,
    /// Why it looks at all other keys, if it does.
    pub visit: Option<Visit>,
}

/// The reason to look at all keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Visit {
    /// A kind has a table or takes a sample. If that ends during the walk, the remaining keys are left out.
    ForBusyKinds,
    /// Plain keys may never have been counted.
    ToCount,
}

/// Where the walk of a shard goes on. Keys may come and go between two steps.
#[derive(Debug)]
pub struct ShrinkCursor {
    work: ShrinkWork,
    database: usize,
    /// The hash of the next warm key, until they are done.
    warm: Option<u64>,
    slot: usize,
    position: u64,
    /// The lists and streams that the last step of the scan has met, and how far the last of them is done.
    collections: Vec<Vec<u8>>,
    inside: NodeCursor,
}

impl ShrinkCursor {
    /// The start of a shard.
    #[must_use]
    pub fn new(work: ShrinkWork) -> Self {
        Self::at(work, 0)
    }

    fn at(work: ShrinkWork, database: usize) -> Self {
        Self { work, database, warm: Some(0), slot: 0, position: 0, collections: Vec::new(), inside: 0 }
    }
}

/// The state of a shard after the last walk of its loader.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LoadWalk {
    tables_made: usize,
    bytes: usize,
}

fn is_straggler(entry: StoredRef<'_>) -> bool {
    entry.shrunk_size().is_some_and(|(table, _)| table.is_retired.load(Relaxed))
        && entry.users_of_table().is_some_and(|users| users < STRAGGLERS_MAX)
}

impl Database {
    fn is_visited(&self, visit: Visit) -> bool {
        self.shrinks() && (visit == Visit::ToCount || self.shrinker.library().is_some_and(Library::has_busy_kinds))
    }

    /// Takes one step of a scan. Returns false behind the last slot.
    fn shrink_some(&mut self, cursor: &mut ShrinkCursor, hasher: &KeyHasher) -> bool {
        let Some(slot) = self.entries.next_occupied(cursor.slot) else { return false };
        let position = if slot == cursor.slot { cursor.position } else { 0 };
        let mut plain = Vec::new();
        let mut stragglers = Vec::new();
        if position == 0 {
            self.entries.tables.prefetch_entries_after(slot - self.entries.slots.start);
        }
        cursor.position = self.entries.scan(slot, position, |entry| match entry.plain() {
            Some(entry) if entry.collection().is_some_and(|it| it.has_nodes()) => {
                cursor.collections.push(entry.key().to_vec())
            }
            Some(entry) if entry.shape().is_some() => {
                let hash = hasher.key(entry.key()).hash;
                if self.is_wanted(entry, hash) && !self.shrinker.is_warm(hash) {
                    plain.push(hash);
                }
            }
            None if is_straggler(entry) => stragglers.push(entry.key().into_owned()),
            Some(_) | None => {}
        });
        cursor.slot = slot + usize::from(cursor.position == 0);
        for hash in plain {
            self.shrink_by_hash(hash, false);
        }
        for key in stragglers {
            self.shrink_anew(&hasher.key(&key));
        }
        true
    }

    /// Gives a shrunk key the present table of its kind, if that saves enough.
    fn shrink_anew(&mut self, key: &Key<'_>) {
        let Some(mut found) = self.found(key) else { return };
        let renewed = found.database().shrinker.shrunk_form(found.stored().expand().view(), key.hash, false);
        if let Some(renewed) = renewed {
            found.recode(|entry| entry.become_other(renewed));
        }
    }
}

impl Shard {
    /// Shrinks the keys that a loader has added before their tables. Later keys then use their memory, and a full node fits when it
    /// begins to serve. The shard grows by a quarter between two such walks, so together they cost little.
    pub fn shrink_early_keys(&mut self) {
        let Some(tables_made) = self.databases.open().1.shrinker.library().map(Library::tables_made) else { return };
        if tables_made == self.load_walk.tables_made || self.bytes() < self.load_walk.bytes / 4 * 5 {
            return;
        }
        let mut cursor = ShrinkCursor::new(ShrinkWork { cools: false, visit: Some(Visit::ToCount) });
        while self.shrink(&mut cursor) {}
        self.load_walk = LoadWalk { tables_made, bytes: self.bytes() };
    }

    /// Takes a step. Returns false at the end of the shard.
    pub fn shrink(&mut self, cursor: &mut ShrinkCursor) -> bool {
        let Some((number, _)) = self.databases.used_from(cursor.database).next() else { return false };
        if number != cursor.database {
            *cursor = ShrinkCursor::at(cursor.work, number);
        }
        let database = self.databases.get_mut(number);
        if let Some(from) = cursor.warm {
            database.shrink_pending();
            cursor.warm =
                if cursor.work.cools { database.cool(from, STEP_KEYS, &mut cursor.collections) } else { None };
        } else if let Some(key) = cursor.collections.last() {
            let next = database.shrink_nodes(&self.hasher.key(key), cursor.inside, STEP_NODES, false);
            cursor.inside = next.unwrap_or(0);
            cursor.collections.pop_if(|_| next.is_none());
        } else if !(cursor.work.visit.is_some_and(|visit| database.is_visited(visit))
            && database.shrink_some(cursor, &self.hasher))
        {
            *cursor = ShrinkCursor::at(cursor.work, number + 1);
        }
        true
    }
}
