//! A hash table for large hashes, which never stalls while it grows.
//!
//! Extendible hashing (Fagin, Nievergelt, Pippenger and Strong, TODS 1979): the top bits of an element's hash lead through a
//! directory to one of many small tables. A table that has grown too large is split in two by the next bit of the hash, and no
//! other element moves; when a table is split that only one place of the directory leads to, the directory is doubled, which
//! copies four bytes for some thousand elements.
//!
//! ```text
//! directory, by the top 2 bits of the hash:   [ 00 ][ 01 ][ 10 ][ 11 ]
//!                                                \   /      |     |
//! tables:                                       depth 1  depth 2  depth 2
//! ```
//!
//! A scan's cursor is the top 32 bits of a hash, followed by a cursor into that hash's table. Tables are visited in
//! hash order, so a split matters only for the current table. Its first half resumes at the same position, because the
//! inner cursor uses the low hash bits, and its second half starts from the beginning. Tables are merged only when the
//! whole collection is empty, so a scan misses nothing.

pub(super) mod handover;
mod random;

use crate::handover::{HandoverSlot, SnapshotElement};
use crate::primitives::key_hash::KeyHasher;
use crate::relocation::Relocation;
use crate::tables::dict::handover::DictHandover;
use crate::tables::slot_table::{Elements, SlotTable};
use simurgh_protocol::knobs::Knob;

/// A table with more elements than this (as many as 128 buckets hold) is split, in one or two hundred microseconds: each element's
/// key is read again for its hash.
const TABLE_MAX: usize = 1280;
/// Bits of the hash that a directory may use at most: those that a cursor keeps.
const DEPTH_MAX: u32 = 32;
/// The directory stays below this many places for each table. Reaching the limit takes knowledge of the seed; the table
/// then grows instead of splitting.
const PLACES_PER_TABLE: usize = 32;
/// Bits of a cursor that belong to the table.
const POSITION_BITS: u32 = 16;
/// How many empty tables one step of a scan passes over at most.
const EMPTY_MAX: usize = 1024;

pub struct DictPart<E: SnapshotElement> {
    pub table: SlotTable<E>,
    /// How many bits of the hash all its elements share.
    depth: u32,
}

impl<E: SnapshotElement> Default for DictPart<E> {
    fn default() -> Self {
        Self { table: SlotTable::default(), depth: 0 }
    }
}

/// A hash table of elements found by their keys.
pub struct Dict<E: SnapshotElement + 'static> {
    hasher: KeyHasher,
    pub parts: Vec<DictPart<E>>,
    /// Which part the top `depth` bits of a hash lead to.
    directory: Vec<u32>,
    depth: u32,
    len: usize,
    /// Bytes of elements and buckets.
    bytes: usize,
    /// The state of a snapshot that has not finished this structure.
    pub(crate) unsaved: HandoverSlot<DictHandover>,
}

impl<E: SnapshotElement> std::fmt::Debug for Dict<E> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Dict").field("len", &self.len).field("parts", &self.parts.len()).finish_non_exhaustive()
    }
}

impl<E: SnapshotElement> Dict<E> {
    /// An empty table, for keys hashed by `hasher`.
    #[must_use]
    pub fn new(hasher: &KeyHasher) -> Self {
        let (parts, directory) = (vec![DictPart::default()], vec![0]);
        Self { hasher: hasher.clone(), parts, directory, depth: 0, len: 0, bytes: 0, unsaved: HandoverSlot::default() }
    }

    /// Lays out the parts for `count` elements in all, so that filling them needs few splits. This is for a table that is being
    /// built: it does nothing after the first split or during a snapshot.
    pub fn reserve(&mut self, count: usize) {
        if count <= Knob::DictTable.or(TABLE_MAX) || self.depth > 0 || self.unsaved.is_some() {
            return;
        }
        let Ok(parts) = u32::try_from(count.div_ceil(Knob::DictTable.or(TABLE_MAX)).next_power_of_two()) else {
            return;
        };
        let (mut old, depth) = (std::mem::take(&mut self.parts[0].table), parts.ilog2());
        self.parts = (0..parts).map(|_| DictPart { table: SlotTable::with_room(count >> depth), depth }).collect();
        (self.directory, self.depth, self.len) = ((0..parts).collect(), depth, 0);
        self.bytes = self.parts.iter().map(|part| part.table.bytes()).sum();
        old.drain(|element| drop(self.insert(element)));
    }

    /// Number of elements.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Bytes of elements, tables and directory.
    #[must_use]
    pub fn bytes(&self) -> usize {
        size_of::<Self>()
            + self.bytes
            + self.parts.capacity() * size_of::<DictPart<E>>()
            + self.directory.capacity() * size_of::<u32>()
    }

    /// The hash of a key, for [`Dict::with_hash`].
    #[must_use]
    pub fn hash(&self, key: &[u8]) -> u64 {
        self.hasher.hash(key)
    }

    /// The part that a hash leads to.
    #[inline]
    pub fn index(&self, hash: u64) -> usize {
        // Two shifts, because one by all 64 bits is not defined.
        self.directory[(hash >> 1 >> (63 - self.depth)) as usize] as usize
    }

    /// An element with this hash, of this part, is about to come, go or change.
    #[inline]
    fn hand_over(&mut self, index: usize, hash: u64) {
        if let Some(unsaved) = &mut *self.unsaved {
            unsaved.hand_over(index, &self.parts[index].table, hash);
        }
    }

    /// The element with this key.
    #[must_use]
    #[inline]
    pub fn get(&self, key: &[u8]) -> Option<E::View<'_>> {
        let hash = self.hash(key);
        self.parts[self.index(hash)].table.get(hash, key)
    }

    /// Calls `with` for each element whose key may have this hash: for all that do, and now and then for another.
    pub fn with_hash(&self, hash: u64, with: impl FnMut(E::View<'_>)) {
        self.parts[self.index(hash)].table.scan_hash(hash, with);
    }

    /// Whether an element has this key.
    #[must_use]
    #[inline]
    pub fn contains(&self, key: &[u8]) -> bool {
        self.get(key).is_some()
    }

    /// Changes the element with this key, if there is one. Its key has to stay.
    pub fn change<R>(&mut self, key: &[u8], with: impl FnOnce(&mut E) -> R) -> Option<R> {
        let hash = self.hash(key);
        let index = self.index(hash);
        let mut found = self.parts[index].table.find_mut(hash, key)?;
        if let Some(unsaved) = &mut *self.unsaved {
            unsaved.hand_over(index, found.table(), hash);
        }
        Some(found.change(|element| {
            let before = E::bytes(element.view_of());
            let result = with(element);
            self.bytes = self.bytes + E::bytes(element.view_of()) - before;
            result
        }))
    }

    /// Adds an element, or puts it in the place of the one with its key, which is returned.
    pub fn insert(&mut self, element: E) -> Option<E> {
        let key = E::key(element.view_of());
        let hash = self.hash(key);
        let index = self.index(hash);
        self.hand_over(index, hash);
        let table = &mut self.parts[index].table;
        self.bytes += E::bytes(element.view_of());
        if let Some(mut found) = table.find_mut(hash, key) {
            let old = found.change(|old| std::mem::replace(old, element));
            self.bytes -= E::bytes(old.view_of());
            return Some(old);
        }
        self.add(index, hash, element);
        None
    }

    /// Adds an element whose bytes are counted already.
    fn add(&mut self, index: usize, hash: u64, element: E) {
        let part = &mut self.parts[index];
        let before = part.table.bytes();
        part.table.insert(hash, element);
        self.bytes = self.bytes + part.table.bytes() - before;
        self.len += 1;
        if part.table.len() > Knob::DictTable.or(TABLE_MAX) {
            self.split(index, hash);
        }
    }

    /// Splits the part at `index`, which `hash` leads to, by the next bit of the hash.
    fn split(&mut self, index: usize, hash: u64) {
        let depth = self.parts[index].depth;
        if depth == self.depth {
            let places = self.directory.len() * 2;
            if depth == DEPTH_MAX || places > self.parts.len() * PLACES_PER_TABLE {
                return;
            }
            self.directory = self.directory.iter().flat_map(|index| [*index, *index]).collect();
            self.depth += 1;
        }
        let mut old = std::mem::take(&mut self.parts[index].table);
        self.bytes -= old.bytes();
        let room = old.len() / 2;
        let (mut low, mut high) = (SlotTable::with_room(room), SlotTable::with_room(room));
        old.drain(|element| {
            let hash = self.hasher.hash(E::key(element.view_of()));
            let half = if hash << depth >> 63 == 0 { &mut low } else { &mut high };
            half.insert(hash, element);
        });
        self.bytes += low.bytes() + high.bytes();
        // The places of the old part, by the bits that all its elements share; the second half of them leads to the new part.
        let places = 1 << (self.depth - depth);
        let first = ((hash >> 1 >> (63 - self.depth)) as usize) & !(places - 1);
        let added = u32::try_from(self.parts.len()).expect("fewer tables than places");
        self.directory[first + places / 2..first + places].fill(added);
        self.parts[index] = DictPart { table: low, depth: depth + 1 };
        self.parts.push(DictPart { table: high, depth: depth + 1 });
        if let Some(unsaved) = &mut *self.unsaved {
            unsaved.split(index);
        }
    }

    /// Takes out the element with this key.
    pub fn remove(&mut self, key: &[u8]) -> Option<E> {
        let hash = self.hash(key);
        let index = self.index(hash);
        let table = &mut self.parts[index].table;
        let found = table.find_mut(hash, key)?;
        if let Some(unsaved) = &mut *self.unsaved {
            unsaved.hand_over(index, found.table(), hash);
        }
        let before = found.table().bytes();
        let element = found.remove();
        self.bytes = self.bytes + table.bytes() - before - E::bytes(element.view_of());
        self.len -= 1;
        if self.len == 0 {
            self.clear();
        }
        Some(element)
    }

    /// Gives tables and directory back when every element has gone.
    fn clear(&mut self) {
        let mut unsaved = std::mem::take(&mut self.unsaved);
        if let Some(unsaved) = &mut *unsaved {
            unsaved.clear();
        }
        *self = self.emptied();
        self.unsaved = unsaved;
    }

    /// An empty table for keys hashed in the same way.
    #[must_use]
    pub fn emptied(&self) -> Self {
        Self::new(&self.hasher)
    }

    /// Removes some elements, a few thousand at most, and returns how many: none when none is left. This is for freeing a large
    /// collection in steps.
    pub fn shed(&mut self) -> usize {
        drop(self.rescue());
        let Some(part) = self.parts.iter_mut().rev().find(|part| part.table.len() > 0) else { return 0 };
        let table = std::mem::take(&mut part.table);
        self.bytes -= table.bytes() + table.iter().map(E::bytes).sum::<usize>();
        self.len -= table.len();
        if self.len == 0 {
            self.clear();
        }
        table.len()
    }

    /// The elements, in no particular order (but the same for the same seed and history).
    pub fn iter(&self) -> DictIter<'_, E> {
        DictIter { parts: self.parts.iter(), elements: None, left: self.len }
    }

    /// One step of a scan: calls `with` for some elements and returns the next cursor, 0 at the end; the first is 0
    /// too. An element present from the first call to the last is returned at least once. Any cursor will do, and all
    /// are below 2^48.
    pub fn scan(&self, cursor: u64, mut with: impl FnMut(E::View<'_>)) -> u64 {
        // Bits above the forty-eight are none of ours.
        let mut prefix = (cursor >> POSITION_BITS) as u32;
        let mut position = cursor & ((1 << POSITION_BITS) - 1);
        for _ in 0..EMPTY_MAX {
            let part = &self.parts[self.index(u64::from(prefix) << 32)];
            let next = part.table.scan(position, &mut with);
            if next != 0 {
                return u64::from(prefix) << POSITION_BITS | next;
            }
            let Some(following) = part.following(prefix) else { return 0 };
            (prefix, position) = (following, 0);
            if part.table.len() > 0 {
                break;
            }
        }
        u64::from(prefix) << POSITION_BITS
    }

    /// A step of a defragmentation, with the cursors of [`Dict::scan`]. `with` may replace an element by an equal one.
    pub(crate) fn relocate(
        &mut self,
        cursor: u64,
        relocation: &mut Relocation,
        mut with: impl FnMut(&mut E, &mut Relocation),
    ) -> u64 {
        let (prefix, position) = ((cursor >> POSITION_BITS) as u32, cursor & ((1 << POSITION_BITS) - 1));
        let index = self.index(u64::from(prefix) << 32);
        let part = &mut self.parts[index];
        if position == 0 {
            part.table.relocate_buckets(relocation);
        }
        match part.table.scan_mut(position, |element| with(element, relocation)) {
            0 => part.following(prefix).map_or(0, |following| u64::from(following) << POSITION_BITS),
            next => u64::from(prefix) << POSITION_BITS | next,
        }
    }

    /// The element that has `rank` others before it in the order of [`Dict::iter`].
    #[must_use]
    pub fn nth(&self, mut rank: usize) -> Option<E::View<'_>> {
        for part in &self.parts {
            if rank < part.table.len() {
                return part.table.nth(rank);
            }
            rank -= part.table.len();
        }
        None
    }
}

impl<E: SnapshotElement + Clone> Dict<E> {
    /// A copy with the elements that `keep` accepts. It has as many parts as the original, however few elements are kept.
    pub fn copy_where(&self, mut keep: impl FnMut(E::View<'_>) -> bool) -> Self {
        let (mut len, mut bytes) = (0, 0);
        let copy = |part: &DictPart<E>| {
            let table = part.table.copy_where(|element| {
                let is_kept = keep(element);
                bytes += if is_kept { E::bytes(element) } else { 0 };
                is_kept
            });
            len += table.len();
            bytes += table.bytes();
            DictPart { table, depth: part.depth }
        };
        let parts = self.parts.iter().map(copy).collect();
        let (hasher, directory) = (self.hasher.clone(), self.directory.clone());
        Self { hasher, parts, directory, depth: self.depth, len, bytes, unsaved: HandoverSlot::default() }
    }
}

impl<E: SnapshotElement + Clone> Clone for Dict<E> {
    fn clone(&self) -> Self {
        self.copy_where(|_| true)
    }
}

impl<E: SnapshotElement> DictPart<E> {
    /// Where the part behind this one begins, which `prefix` lies in: the top 32 bits of the hash.
    fn following(&self, prefix: u32) -> Option<u32> {
        let width = 1u64 << (32 - self.depth);
        u32::try_from((u64::from(prefix) & !(width - 1)) + width).ok()
    }
}

/// The elements of a [`Dict`].
pub struct DictIter<'a, E: SnapshotElement> {
    parts: std::slice::Iter<'a, DictPart<E>>,
    elements: Option<Elements<'a, E>>,
    left: usize,
}

impl<'a, E: SnapshotElement> Iterator for DictIter<'a, E> {
    type Item = E::View<'a>;

    fn next(&mut self) -> Option<E::View<'a>> {
        loop {
            if let Some(element) = self.elements.as_mut().and_then(Iterator::next) {
                self.left -= 1;
                return Some(element);
            }
            self.elements = Some(self.parts.next()?.table.iter());
            self.parts.as_slice().first().inspect(|next| next.table.prefetch_first_buckets());
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl<E: SnapshotElement> ExactSizeIterator for DictIter<'_, E> {}

#[cfg(test)]
mod tests;
