//! Walks a shard in small steps, and moves its allocations out of sparsely used pages. That is no change of the data.

use crate::database::Database;
use crate::entries::Entries;
use crate::shard::Shard;
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::relocation::{Relocation, RelocationCursor};

/// Where the walk of a shard goes on. Keys may come and go between two steps.
#[derive(Debug, Default)]
pub struct DefragCursor {
    database: usize,
    slot: usize,
    position: u64,
    /// The collections that the last step of the scan has met, and how far the last of them is done.
    collections: Vec<Vec<u8>>,
    inside: RelocationCursor,
    /// Keys of which something was moved.
    pub key_hits: u64,
    /// Keys of which nothing was.
    pub key_misses: u64,
    /// Something of the collection that is being done was moved.
    is_collection_hit: bool,
}

impl DefragCursor {
    fn count_key(&mut self, is_hit: bool) {
        *(if is_hit { &mut self.key_hits } else { &mut self.key_misses }) += 1;
    }
}

impl Entries {
    /// Moves the entries of one step of a scan. Returns false behind the last slot.
    fn relocate(&mut self, cursor: &mut DefragCursor, relocation: &mut Relocation) -> bool {
        let Some(slot) = self.next_occupied(cursor.slot) else { return false };
        let position = if slot == cursor.slot { cursor.position } else { 0 };
        let place = self.tables.scan_place(slot - self.slots.start, position);
        if position == 0 {
            self.tables.prefetch_entries_after(slot - self.slots.start);
        }
        let mut next = 0;
        if self.tables.get(place.index).is_some_and(|table| table.len() > 0) {
            let table = self.tables.get_mut(place.index);
            if place.cursor == 0 {
                table.relocate_buckets(relocation);
            }
            next = table.scan_mut(place.cursor, |entry| {
                let hits = relocation.hits;
                entry.relocate(relocation);
                match entry.view().collection() {
                    Some(_) => cursor.collections.push(entry.view().key().to_vec()),
                    None => cursor.count_key(relocation.hits > hits),
                }
            });
        }
        cursor.position = place.position_after(next);
        cursor.slot = slot + usize::from(cursor.position == 0);
        true
    }
}

impl Database {
    /// Looks at about `elements` allocations of a collection. Returns where to go on.
    fn relocate_collection(
        &mut self,
        key: &Key<'_>,
        (mut inside, elements): (RelocationCursor, u64),
        relocation: &mut Relocation,
    ) -> Option<RelocationCursor> {
        let mut entry = self.found_resident(key)?.plain()?;
        let mut collection = entry.borrow_collection()?;
        let (before, mut steps) = (relocation.hits + relocation.misses, 0);
        let next = loop {
            steps += 1;
            match collection.relocate(inside, relocation) {
                Some(next) if (relocation.hits + relocation.misses - before).max(steps) < elements => inside = next,
                next => break next,
            }
        };
        entry.put_collection(collection);
        next
    }
}

impl Shard {
    /// Takes a step, in which it looks at about `elements` allocations of a collection at most. Returns false at the end of the shard.
    ///
    /// A database of which a snapshot is being made is passed over.
    pub fn defragment(&mut self, cursor: &mut DefragCursor, elements: u64, relocation: &mut Relocation) -> bool {
        let Some((number, database)) = self.databases.used_from(cursor.database).next() else { return false };
        let is_passed = database.snapshot.cut.is_some();
        if number != cursor.database || is_passed {
            (cursor.database, cursor.slot, cursor.position, cursor.inside) = (number + usize::from(is_passed), 0, 0, 0);
            cursor.collections.clear();
            return true;
        }
        let Some(bytes) = cursor.collections.last() else {
            if !self.database_mut(number).entries.relocate(cursor, relocation) {
                (cursor.database, cursor.slot, cursor.position) = (number + 1, 0, 0);
            }
            return true;
        };
        let (key, hits) = (self.hasher.key(bytes), relocation.hits);
        let next = self.database_mut(number).relocate_collection(&key, (cursor.inside, elements), relocation);
        cursor.is_collection_hit |= relocation.hits > hits;
        cursor.inside = next.unwrap_or(0);
        if next.is_none() {
            cursor.collections.pop();
            let is_hit = std::mem::take(&mut cursor.is_collection_hit);
            cursor.count_key(is_hit);
        }
        true
    }
}
