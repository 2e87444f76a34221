//! The hash table: buckets of one cache line, each with seven elements (`bucket.rs`). Each slot of the keyspace has one, and each large
//! hash a directory of them (`dict.rs`).
//!
//! A lookup reads one cache line and compares seven tags at once; it touches an element only when eight bits of tag and sixteen
//! of hash agree. When a bucket is full, its last word points to a further bucket instead. Sizes are powers of two and elements
//! are placed by the low bits of the hash, so `SCAN`'s reverse-binary cursor keeps its promise over any growth or shrinking
//! (every element present throughout is returned at least once). The hash bits kept in the word let a table grow without
//! touching an element.
//!
//! A slot's table stays small, because a crowded one is split (`storage/keyspace/src/tables.rs`). So growing one is never a stall.
//!
//! The `unsafe` code relies on one rule: `buckets` is null, or owns a boxed slice of `mask + 1` buckets.
#![allow(unsafe_code)]

use crate::entry::Entry;
use crate::relocation::Relocation;
use crate::tables::element::Element;
use bucket::Bucket;
use simurgh_processor::prefetch::prefetch;

mod bucket;
mod compare;
#[forbid(unsafe_code)]
mod walk;
pub use bucket::BucketPosition;
pub(crate) use bucket::UnreadElement;
pub(crate) use compare::same_bytes;
pub(crate) use walk::Elements;

/// Words keep sixteen bits of hash, so a table has at most this many buckets and chains beyond.
const BUCKETS_MAX: usize = 1 << 16;

/// The number of groups, chosen by the lowest hash bits. A group spans few buckets at any table size.
pub(crate) const GROUPS: u32 = 64;

/// The group of an element with this hash.
pub(crate) fn group_of(hash: u64) -> u32 {
    (hash & u64::from(GROUPS - 1)) as u32
}

/// A bucket that is on its way into the cache.
pub struct BucketHint<'a, E: Element = Entry>(Option<&'a Bucket<E>>);

impl<E: Element> Clone for BucketHint<'_, E> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<E: Element> Copy for BucketHint<'_, E> {}

impl<E: Element> Default for BucketHint<'_, E> {
    fn default() -> Self {
        Self(None)
    }
}

impl<E: Element> BucketHint<'_, E> {
    /// Begins to load the first element whose tag agrees with `hash`. If there is none, begins to load the next bucket of the
    /// chain and returns it. This reads the bucket, so it should come a little later.
    #[inline]
    pub fn prefetch_entry(self, hash: u64) -> Option<Self> {
        let bucket = self.0?;
        if let Some(element) = bucket.candidates(hash).next() {
            element.prefetch();
            element.prefetch_second_line();
            return None;
        }
        let next = bucket.next()?;
        next.prefetch();
        Some(Self(Some(next)))
    }
}

impl BucketHint<'_> {
    /// Begins to load the value of the entry that [`BucketHint::prefetch_entry`] has found. This reads that entry.
    #[inline]
    pub fn prefetch_value(self, hash: u64) {
        if let Some(entry) = self.0.and_then(|bucket| bucket.candidates(hash).next()) {
            entry.view().prefetch_value();
        }
    }
}

/// The elements of one slot, or of one part of a collection.
pub struct SlotTable<E: Element = Entry> {
    /// A thin pointer, so that four tables fit into a cache line.
    buckets: *mut Bucket<E>,
    len: u32,
    /// Number of buckets less one, and 0 while `buckets` is null.
    mask: u16,
    /// Number of chained buckets. It saturates at 65,535, which only chosen hashes could reach.
    chained: u16,
}

// SAFETY: the table owns its buckets and elements; `Element` requires that no element is tied to a thread.
unsafe impl<E: Element> Send for SlotTable<E> {}
// SAFETY: `&SlotTable` only reads, and `Element` requires that threads may share an element.
unsafe impl<E: Element> Sync for SlotTable<E> {}

impl<E: Element> Default for SlotTable<E> {
    fn default() -> Self {
        Self { buckets: std::ptr::null_mut(), len: 0, mask: 0, chained: 0 }
    }
}

impl<E: Element> SlotTable<E> {
    /// An empty table of `count` buckets.
    #[inline]
    fn with_buckets(count: usize) -> Self {
        assert!(count.is_power_of_two() && count <= BUCKETS_MAX, "the mask names the buckets");
        let buckets: Box<[Bucket<E>]> = (0..count).map(|_| Bucket::default()).collect();
        Self { buckets: Box::into_raw(buckets).cast(), len: 0, mask: (count - 1) as u16, chained: 0 }
    }

    /// The first bucket of each chain.
    #[inline]
    fn array(&self) -> &[Bucket<E>] {
        if self.buckets.is_null() {
            return &[];
        }
        // SAFETY: by the rule the table owns so many buckets, which are borrowed with it.
        unsafe { std::slice::from_raw_parts(self.buckets, usize::from(self.mask) + 1) }
    }

    #[inline]
    fn array_mut(&mut self) -> &mut [Bucket<E>] {
        if self.buckets.is_null() {
            return &mut [];
        }
        // SAFETY: by the rule the table owns so many buckets, which are borrowed with it.
        unsafe { std::slice::from_raw_parts_mut(self.buckets, usize::from(self.mask) + 1) }
    }

    /// Leaves the table empty.
    fn take_array(&mut self) -> Box<[Bucket<E>]> {
        let array = std::ptr::slice_from_raw_parts_mut(self.buckets, self.bucket_count());
        std::mem::forget(std::mem::take(self));
        // SAFETY: by the rule the table owned this box, and it has just given it up.
        if array.is_null() { Box::default() } else { unsafe { Box::from_raw(array) } }
    }

    /// Number of elements.
    #[expect(clippy::len_without_is_empty, reason = "callers need only the number")]
    pub fn len(&self) -> usize {
        self.len as usize
    }

    /// Number of buckets, chained ones not counted; a power of two, or none.
    #[inline]
    pub fn bucket_count(&self) -> usize {
        if self.buckets.is_null() { 0 } else { usize::from(self.mask) + 1 }
    }

    /// Bytes of the buckets.
    pub fn bytes(&self) -> usize {
        (self.bucket_count() + usize::from(self.chained)) * size_of::<Bucket<E>>()
    }

    /// A table that `count` elements fill without its growing.
    pub fn with_room(count: usize) -> Self {
        Self::with_buckets(count.div_ceil(E::LOAD).next_power_of_two().min(BUCKETS_MAX))
    }

    /// Moves the array of buckets, if the allocator wants that.
    pub fn relocate_buckets(&mut self, relocation: &mut Relocation) {
        if !self.buckets.is_null() && relocation.wants_at(self.buckets.cast(), size_of_val(self.array())) {
            let mut moved = Self::with_buckets(self.bucket_count());
            moved.array_mut().swap_with_slice(self.array_mut());
            std::mem::swap(&mut self.buckets, &mut moved.buckets);
        }
    }

    /// The index of the bucket that `hash` leads to.
    #[inline(always)]
    fn index_of(&self, hash: u64) -> usize {
        usize::from(hash as u16 & self.mask)
    }

    /// Begins to load the bucket that `hash` leads to.
    #[inline]
    pub fn prefetch_bucket(&self, hash: u64) -> BucketHint<'_, E> {
        BucketHint(self.array().get(self.index_of(hash)).inspect(|bucket| bucket.prefetch()))
    }

    /// Prefetches the first two buckets. Neighbouring tables differ in size at random, so this avoids branches.
    #[inline]
    pub fn prefetch_first_buckets(&self) {
        let harmless = std::ptr::from_ref(self).cast::<Bucket<E>>();
        let first = std::hint::select_unpredictable(self.buckets.is_null(), harmless, self.buckets.cast_const());
        prefetch(first.cast());
        prefetch(first.wrapping_add(usize::from(self.mask & 1)).cast());
    }

    /// Finds the element of a key.
    #[inline(always)]
    pub fn find(&self, hash: u64, key: &[u8]) -> Option<BucketPosition<E>> {
        self.find_by_hash(
            hash,
            #[inline(always)]
            |element| E::has_key(element, key),
        )
    }

    /// Finds an element that `is_wanted`, among those that have the bits of `hash` that a table keeps.
    #[inline(always)]
    pub fn find_by_hash(&self, hash: u64, is_wanted: impl Fn(E::View<'_>) -> bool) -> Option<BucketPosition<E>> {
        if self.buckets.is_null() {
            return None;
        }
        // SAFETY: by the rule the mask keeps the index within the array, and the table is borrowed.
        unsafe { Bucket::find(self.buckets.add(self.index_of(hash)), hash, is_wanted) }
    }

    /// The element of a key.
    #[inline]
    pub fn get(&self, hash: u64, key: &[u8]) -> Option<E::View<'_>> {
        // SAFETY: the place was just found, and the view borrows the table.
        self.find(hash, key).map(|place| unsafe { place.view() })
    }

    /// The element of a key, to be changed or removed.
    #[inline]
    pub fn find_mut(&mut self, hash: u64, key: &[u8]) -> Option<FoundElement<'_, E>> {
        self.find(hash, key).map(|place| FoundElement { table: self, place })
    }

    /// Adds an element whose key is not in the table.
    pub fn insert(&mut self, hash: u64, element: E) {
        if self.buckets.is_null() {
            *self = Self::with_buckets(1);
        } else if self.len() >= self.bucket_count() * E::LOAD && self.bucket_count() < BUCKETS_MAX {
            self.resize(self.bucket_count() * 2);
        }
        self.place(hash, element);
    }

    /// Adds an element to a table that has buckets, without growing it.
    #[inline]
    fn place(&mut self, hash: u64, element: E) {
        let index = self.index_of(hash);
        if self.array_mut()[index].insert(hash, element) {
            self.chained = self.chained.saturating_add(1);
        }
        self.len += 1;
    }

    /// Takes the element at a place out of the table.
    ///
    /// # Safety
    /// The place is a current one of this table.
    pub unsafe fn remove(&mut self, place: BucketPosition<E>) -> E {
        // SAFETY: the caller's place is current, and its table is borrowed exclusively.
        let element = unsafe { place.take() };
        self.len -= 1;
        if self.len == 0 {
            drop(self.take_array());
        } else if self.bucket_count() > 1 && self.len() < self.bucket_count() * E::LOAD / 6 {
            self.resize(self.bucket_count() / 2);
        }
        element
    }

    #[inline(never)]
    fn resize(&mut self, count: usize) {
        let mut old = std::mem::replace(self, Self::with_buckets(count));
        for bucket in &mut old.take_array() {
            bucket.drain(|hash, element| self.place(hash, element));
        }
    }
}

/// An element that is there. The exclusive borrow of the table keeps the place current.
pub struct FoundElement<'a, E: Element> {
    table: &'a mut SlotTable<E>,
    place: BucketPosition<E>,
}

impl<E: Element> FoundElement<'_, E> {
    /// The table that holds the element.
    pub fn table(&self) -> &SlotTable<E> {
        self.table
    }

    /// Changes the element.
    #[inline]
    pub fn change<R>(&mut self, with: impl FnOnce(&mut E) -> R) -> R {
        // SAFETY: `self` has borrowed the table exclusively since the place was found.
        unsafe { self.place.change(with) }
    }

    /// Takes the element out of the table.
    pub fn remove(self) -> E {
        // SAFETY: `self` has borrowed the table exclusively since the place was found in it.
        unsafe { self.table.remove(self.place) }
    }
}

impl<E: Element> Drop for SlotTable<E> {
    #[inline]
    fn drop(&mut self) {
        if !self.buckets.is_null() {
            self.drain(E::free);
        }
    }
}

#[cfg(test)]
mod tests;
