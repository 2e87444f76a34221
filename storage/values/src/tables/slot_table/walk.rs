//! Walks over the hash table: every element, the n-th, the step of a scan, and a probe at a random bucket.

use super::bucket::{Bucket, BucketElements, UnreadElement};
use super::{Element, GROUPS, SlotTable, group_of};
use crate::primitives::key_hash::BucketKey;

/// How many buckets ahead of a walk the elements are prefetched. They are scattered, so each would be a cache miss.
const BUCKETS_AHEAD: usize = 6;

/// Prefetches in three stages, each reading what the one before has loaded: a bucket, its elements, and those of its chain.
fn prefetch_ahead_of<E: Element>(array: &[Bucket<E>], index: usize) {
    if index == 0 {
        array.iter().take(2 * BUCKETS_AHEAD).for_each(Bucket::prefetch);
        array.iter().take(BUCKETS_AHEAD).for_each(Bucket::prefetch_words);
    }
    array.get(index + 2 * BUCKETS_AHEAD).inspect(|bucket| bucket.prefetch());
    array.get(index + BUCKETS_AHEAD).inspect(|bucket| bucket.prefetch_words());
    array.get(index + BUCKETS_AHEAD / 2).and_then(Bucket::next).inspect(|bucket| bucket.prefetch_words());
}

/// The buckets of a table, each followed by its chain.
struct Buckets<'a, E: Element> {
    array: &'a [Bucket<E>],
    /// Where the walk goes on when the chain ends.
    index: usize,
    chain: Option<&'a Bucket<E>>,
}

impl<'a, E: Element> Iterator for Buckets<'a, E> {
    type Item = &'a Bucket<E>;

    #[inline]
    fn next(&mut self) -> Option<&'a Bucket<E>> {
        let bucket = self.chain.or_else(|| self.array.get(self.index).inspect(|_| self.index += 1))?;
        self.chain = bucket.next();
        Some(bucket)
    }
}

/// The elements of a table, in no particular order.
pub struct Elements<'a, E: Element> {
    buckets: Buckets<'a, E>,
    /// What is left of the current bucket.
    rest: Option<BucketElements<'a, E>>,
}

impl<'a, E: Element> Elements<'a, E> {
    #[inline]
    fn next_unread(&mut self) -> Option<UnreadElement<'a, E>> {
        loop {
            if let Some(element) = self.rest.as_mut().and_then(Iterator::next) {
                return Some(element);
            }
            if self.buckets.chain.is_none() {
                prefetch_ahead_of(self.buckets.array, self.buckets.index);
            }
            self.rest = Some(self.buckets.next()?.elements());
        }
    }
}

impl<'a, E: Element> Iterator for Elements<'a, E> {
    type Item = E::View<'a>;

    #[inline]
    fn next(&mut self) -> Option<E::View<'a>> {
        self.next_unread().map(|element| element.view())
    }
}

impl<E: Element> SlotTable<E> {
    fn buckets(&self) -> Buckets<'_, E> {
        Buckets { array: self.array(), index: 0, chain: None }
    }

    /// The bucket at `index`, wrapped into the array.
    #[inline]
    fn bucket(&self, index: usize) -> Option<&Bucket<E>> {
        self.array().get(self.index_of(index as u64))
    }

    /// That bucket with its chain.
    #[inline]
    fn chain(&self, index: usize) -> Buckets<'_, E> {
        Buckets { array: &[], index: 0, chain: self.bucket(index) }
    }

    /// Prefetches the bucket at `index`, wrapped into the array.
    #[inline]
    pub fn prefetch_bucket_at(&self, index: usize) {
        self.bucket(index).inspect(|bucket| bucket.prefetch());
    }

    /// Reads that bucket, and prefetches the one that is chained to it.
    #[inline]
    pub fn prefetch_chained_at(&self, index: usize) {
        self.bucket(index).and_then(Bucket::next).inspect(|bucket| bucket.prefetch());
    }

    /// The elements, in no particular order.
    pub fn iter(&self) -> Elements<'_, E> {
        Elements { buckets: self.buckets(), rest: None }
    }

    /// Appends the elements to `batch` and prefetches them.
    #[inline]
    pub fn gather<'a>(&'a self, batch: &mut Vec<E::View<'a>>) {
        for bucket in self.buckets() {
            for element in bucket.elements() {
                element.prefetch();
                batch.push(element.view());
            }
        }
    }

    /// Gives `with` up to `count` elements from the one with this rank on, and prefetches them. Those before are not read.
    #[inline]
    pub fn prefetch_ranks<'a>(&'a self, mut rank: usize, mut count: usize, mut with: impl FnMut(UnreadElement<'a, E>)) {
        for elements in self.buckets().map(Bucket::elements) {
            if let Some(rest) = rank.checked_sub(elements.len()) {
                rank = rest;
                continue;
            }
            for element in elements.skip(std::mem::take(&mut rank)).take(count) {
                element.prefetch();
                with(element);
                count -= 1;
            }
            if count == 0 {
                return;
            }
        }
    }

    /// Gives every element to `with` and leaves the table empty. If `with` panics, the remaining elements are freed or leaked.
    #[inline(never)]
    pub fn drain(&mut self, mut with: impl FnMut(E)) {
        self.drain_hashed(|_, element| with(element));
    }

    /// As [`SlotTable::drain`], with the bits of each element's hash that a table uses.
    pub fn drain_hashed(&mut self, mut with: impl FnMut(u64, E)) {
        let mut array = self.take_array();
        for index in 0..array.len() {
            prefetch_ahead_of(&array, index);
            array[index].drain(&mut with);
        }
    }

    /// The elements whose tag and hash bits are those of `hash`.
    pub fn scan_hash(&self, hash: u64, mut with: impl FnMut(E::View<'_>)) {
        let candidates = self.chain(hash as usize).flat_map(|bucket| bucket.candidates(hash));
        candidates.filter(|element| element.low_hash() == hash as u16).for_each(|element| with(element.view()));
    }

    /// The first element that `is_wanted`, among those whose hash has the tag and the low bits of `key`.
    pub fn find_near(&self, key: BucketKey, is_wanted: impl Fn(E::View<'_>) -> bool) -> Option<E::View<'_>> {
        let hash = key.partial_hash();
        let low_bits = hash as usize % BucketKey::LOW_VALUES;
        let indexes = (self.index_of(low_bits as u64)..self.bucket_count()).step_by(BucketKey::LOW_VALUES);
        let candidates = indexes.flat_map(|index| self.chain(index)).flat_map(|bucket| bucket.candidates(hash));
        let near = candidates.filter(|element| usize::from(element.low_hash()) % BucketKey::LOW_VALUES == low_bits);
        near.map(|element| element.view()).find(|element| is_wanted(*element))
    }

    /// The first element that `is_wanted`, in the buckets from `first` on and then in those before.
    pub fn find_from(&self, first: usize, is_wanted: impl Fn(E::View<'_>) -> bool) -> Option<E::View<'_>> {
        let buckets = (first..first + self.bucket_count()).flat_map(|index| self.chain(index));
        buckets.flat_map(Bucket::elements).map(|element| element.view()).find(|element| is_wanted(*element))
    }

    /// The elements of one group.
    pub fn for_group<'a>(&'a self, group: u32, mut with: impl FnMut(E::View<'a>)) {
        for index in (self.index_of(group.into())..self.bucket_count()).step_by(GROUPS as usize) {
            let elements = self.chain(index).flat_map(Bucket::elements);
            elements.filter(|element| group_of(element.low_hash().into()) == group).for_each(|it| with(it.view()));
        }
    }

    /// Every element, in no particular order.
    pub fn for_each(&self, with: impl FnMut(E::View<'_>)) {
        self.iter().for_each(with);
    }

    /// A table with copies of the elements that `keep` accepts. No key is hashed: tags and words have the bits that place it.
    pub fn copy_where(&self, mut keep: impl FnMut(E::View<'_>) -> bool) -> Self
    where
        E: Clone,
    {
        let mut elements = self.iter();
        let mut kept = Vec::with_capacity(self.len());
        kept.extend(std::iter::from_fn(|| elements.next_unread()).filter(|element| keep(element.view())));
        let mut copy = if kept.is_empty() { Self::default() } else { Self::with_room(kept.len()) };
        for element in kept {
            copy.place(element.hash(), element.to_owned());
        }
        copy
    }

    /// The element that has `rank` others before it in the table's present order.
    pub fn nth(&self, rank: usize) -> Option<E::View<'_>> {
        nth_of(self.buckets(), rank).map(|element| element.view())
    }

    /// As `nth`, among the elements for which `is_counted` holds.
    pub fn nth_where(&self, rank: usize, is_counted: impl Fn(E::View<'_>) -> bool) -> Option<E::View<'_>> {
        self.iter().filter(|element| is_counted(*element)).nth(rank)
    }

    /// How many elements are in the bucket at `index` (wrapped into the array) and its chain.
    pub fn count_at(&self, index: usize) -> usize {
        self.chain(index).map(|bucket| bucket.elements().len()).sum()
    }

    /// Prefetches the element that has `rank` others before it in the bucket at `index` and its chain.
    pub fn nth_at(&self, index: usize, rank: usize) -> Option<UnreadElement<'_, E>> {
        nth_of(self.chain(index), rank).inspect(UnreadElement::prefetch)
    }

    /// Prefetches the elements of the first two buckets. This reads them, so it should come a little later.
    #[inline]
    pub fn prefetch_first_elements(&self) {
        (0..=usize::from(self.mask & 1)).filter_map(|index| self.bucket(index)).for_each(Bucket::prefetch_words);
    }

    /// One step of a scan: calls `with` for the elements of the bucket that `cursor` names and returns the next cursor, 0 at the
    /// end. The cursor counts in reversed binary, so that a bucket visited stays visited when the table doubles or halves.
    pub fn scan(&self, cursor: u64, mut with: impl FnMut(E::View<'_>)) -> u64 {
        self.chain(cursor as usize).flat_map(Bucket::elements).for_each(|element| with(element.view()));
        self.next_cursor(cursor)
    }

    /// One step of a scan, as [`SlotTable::scan`], in which elements may be changed. It prefetches for the next steps.
    pub fn scan_mut(&mut self, cursor: u64, mut with: impl FnMut(&mut E)) -> u64 {
        let next = self.next_cursor(cursor);
        self.prefetch_bucket_at(self.next_cursor(next) as usize);
        self.chain(cursor as usize).skip(usize::from(cursor != 0)).for_each(Bucket::prefetch_words);
        self.bucket(next as usize).inspect(|bucket| bucket.prefetch_words());
        let index = self.index_of(cursor);
        let mut at = self.array_mut().get_mut(index);
        while let Some(bucket) = at {
            bucket.change_each(&mut with);
            at = bucket.next_mut();
        }
        next
    }

    /// Counts on in reversed binary.
    #[inline]
    fn next_cursor(&self, cursor: u64) -> u64 {
        (cursor | !u64::from(self.mask)).reverse_bits().wrapping_add(1).reverse_bits()
    }
}

/// The element that has `rank` others before it. Whole buckets are counted by their bits.
fn nth_of<E: Element>(buckets: Buckets<'_, E>, mut rank: usize) -> Option<UnreadElement<'_, E>> {
    for mut elements in buckets.map(Bucket::elements) {
        match rank.checked_sub(elements.len()) {
            Some(rest) => rank = rest,
            None => return elements.nth(rank),
        }
    }
    None
}
