//! Walks over the hash table: every element, the n-th, the step of a scan, and a probe at a random bucket.

use super::{ADDRESS, Bucket, Element, GROUPS, SlotTable, WAYS, change_word, element_of, group_of, pack, tag_of};
use crate::primitives::key_hash::{BucketKey, hash_with};
use crate::primitives::prefetch::prefetch;
use std::marker::PhantomData;
use std::mem::ManuallyDrop;

/// How many buckets ahead of a walk the elements are prefetched. They are scattered, so each would be a cache miss.
const BUCKETS_AHEAD: usize = 6;

impl Bucket {
    #[inline]
    fn prefetch(&self) {
        prefetch(self.head.as_ptr());
    }

    /// Prefetches the elements and the chained bucket.
    #[inline]
    fn prefetch_words(&self) {
        let live = self.used() | u8::from(self.is_chained()) << (WAYS - 1);
        for (way, word) in self.words.iter().enumerate() {
            // An unused word may be null, and prefetching an unmapped address costs a page walk.
            let (target, harmless) = ((word & ADDRESS) as *const u8, self.head.as_ptr());
            prefetch(std::hint::select_unpredictable(live & 1 << way != 0, target, harmless));
        }
    }
}

/// The buckets of a table, each with its chain behind it.
struct Buckets<'a, E: Element> {
    table: &'a SlotTable<E>,
    /// The next array bucket to go to when the chain ends.
    index: usize,
    chain: *const Bucket,
}

impl<'a, E: Element> Iterator for Buckets<'a, E> {
    type Item = &'a Bucket;

    #[inline]
    fn next(&mut self) -> Option<&'a Bucket> {
        if self.chain.is_null() {
            if self.index == self.table.bucket_count() {
                return None;
            }
            // SAFETY: the index is below `bucket_count` (checked above), the array's length by the bucket rule.
            self.chain = unsafe { self.table.buckets.add(self.index) };
            self.index += 1;
        }
        // SAFETY: buckets live as long as the table, which is borrowed.
        let bucket = unsafe { &*self.chain };
        self.chain = bucket.next();
        Some(bucket)
    }
}

/// The tags and words of a table.
pub(super) struct TaggedWords<'a, E: Element> {
    buckets: Buckets<'a, E>,
    bucket: Option<&'a Bucket>,
    /// The ways of `bucket` that are still to come, as bits.
    ways: u8,
    prefetches: bool,
}

impl<E: Element> Iterator for TaggedWords<'_, E> {
    type Item = (u8, u64);

    #[inline]
    fn next(&mut self) -> Option<(u8, u64)> {
        while self.ways == 0 {
            if self.prefetches && self.buckets.chain.is_null() {
                self.buckets.table.prefetch_ahead_of(self.buckets.index);
            }
            let bucket = self.buckets.next()?;
            (self.bucket, self.ways) = (Some(bucket), bucket.used());
        }
        let way = self.ways.trailing_zeros() as usize;
        self.ways &= self.ways - 1;
        self.bucket.map(|bucket| (bucket.head[way], bucket.words[way]))
    }
}

/// The elements of a table, in no particular order.
pub struct Elements<'a, E: Element> {
    words: TaggedWords<'a, E>,
    elements: PhantomData<&'a E>,
}

impl<'a, E: Element> Iterator for Elements<'a, E> {
    type Item = E::View<'a>;

    #[inline]
    fn next(&mut self) -> Option<E::View<'a>> {
        // SAFETY: by the ownership rule a used word holds a live element, which the borrow of the table keeps unchanged.
        self.words.next().map(|(_, word)| unsafe { E::view(element_of(word)) })
    }
}

/// An element of a table whose memory has not been read yet.
pub struct UnreadElement<'a, E: Element> {
    word: u64,
    table: PhantomData<&'a E>,
}

impl<'a, E: Element> UnreadElement<'a, E> {
    pub fn view(self) -> E::View<'a> {
        // SAFETY: by the ownership rule a used word holds a live element, which the borrow of the table keeps unchanged.
        unsafe { E::view(element_of(self.word)) }
    }
}

impl<E: Element> SlotTable<E> {
    fn buckets(&self) -> Buckets<'_, E> {
        Buckets { table: self, index: 0, chain: std::ptr::null() }
    }

    /// The bucket at `index`, wrapped into the array, with its chain; nothing when there is no array.
    fn chain(&self, index: usize) -> impl Iterator<Item = &Bucket> {
        let count = self.bucket_count();
        // SAFETY: the index is wrapped into the array.
        let first = if count == 0 { std::ptr::null() } else { unsafe { self.buckets.add(index % count) } };
        Buckets { table: self, index: count, chain: first }
    }

    pub(super) fn words(&self) -> TaggedWords<'_, E> {
        TaggedWords { buckets: self.buckets(), bucket: None, ways: 0, prefetches: false }
    }

    /// The words, for a walk that reads their elements.
    pub(super) fn prefetched_words(&self) -> TaggedWords<'_, E> {
        TaggedWords { prefetches: true, ..self.words() }
    }

    #[inline]
    fn bucket(&self, index: usize) -> Option<&Bucket> {
        // SAFETY: by the bucket rule the array has `bucket_count` buckets.
        (index < self.bucket_count()).then(|| unsafe { &*self.buckets.add(index) })
    }

    /// Prefetches in three stages, each reading what the one before has loaded: a bucket, its elements, and those of its chain.
    fn prefetch_ahead_of(&self, index: usize) {
        if index == 0 {
            (0..2 * BUCKETS_AHEAD).filter_map(|index| self.bucket(index)).for_each(Bucket::prefetch);
            (0..BUCKETS_AHEAD).filter_map(|index| self.bucket(index)).for_each(Bucket::prefetch_words);
        }
        self.bucket(index + 2 * BUCKETS_AHEAD).inspect(|bucket| bucket.prefetch());
        self.bucket(index + BUCKETS_AHEAD).inspect(|bucket| bucket.prefetch_words());
        // SAFETY: by the bucket rule a link is null or leads to a bucket that the table owns.
        let chained = self.bucket(index + BUCKETS_AHEAD / 2).and_then(|bucket| unsafe { bucket.next().as_ref() });
        chained.inspect(|bucket| bucket.prefetch_words());
    }

    /// Prefetches the bucket at `index`, wrapped into the array.
    #[inline]
    pub fn prefetch_bucket_at(&self, index: usize) {
        self.bucket(index & usize::from(self.mask)).inspect(|bucket| bucket.prefetch());
    }

    /// Reads that bucket, and prefetches the one that is chained to it.
    #[inline]
    pub fn prefetch_chained_at(&self, index: usize) {
        if let Some(bucket) = self.bucket(index & usize::from(self.mask)).filter(|bucket| bucket.is_chained()) {
            prefetch(bucket.next().cast_const().cast());
        }
    }

    /// Prefetches the first two buckets. Neighbouring tables differ in size at random, so this avoids branches.
    #[inline]
    pub fn prefetch_first_buckets(&self) {
        let harmless = std::ptr::from_ref(self).cast::<Bucket>();
        let first = std::hint::select_unpredictable(self.buckets.is_null(), harmless, self.buckets.cast_const());
        prefetch(first.cast());
        prefetch(first.wrapping_add(usize::from(self.mask & 1)).cast());
    }

    /// The elements, in no particular order.
    pub fn iter(&self) -> Elements<'_, E> {
        Elements { words: self.prefetched_words(), elements: PhantomData }
    }

    /// Appends the elements to `batch` and prefetches them.
    #[inline]
    pub fn gather<'a>(&'a self, batch: &mut Vec<E::View<'a>>) {
        for (_, word) in self.words() {
            prefetch((word & ADDRESS) as *const u8);
            // SAFETY: by the ownership rule a used word holds a live element, which the borrow of the table keeps unchanged.
            batch.push(unsafe { E::view(element_of(word)) });
        }
    }

    /// Gives `with` up to `count` elements from the one with this rank on, and prefetches them. Those before are not read.
    #[inline]
    pub fn prefetch_ranks<'a>(&'a self, mut rank: usize, mut count: usize, mut with: impl FnMut(UnreadElement<'a, E>)) {
        for bucket in self.buckets() {
            let mut used = bucket.used();
            if let Some(rest) = rank.checked_sub(used.count_ones() as usize) {
                rank = rest;
                continue;
            }
            (0..std::mem::take(&mut rank)).for_each(|_| used &= used - 1);
            while used != 0 && count > 0 {
                let word = bucket.words[used.trailing_zeros() as usize];
                prefetch((word & ADDRESS) as *const u8);
                with(UnreadElement { word, table: PhantomData });
                (used, count) = (used & (used - 1), count - 1);
            }
            if count == 0 {
                return;
            }
        }
    }

    /// Gives every element to `with` and leaves the table empty. If `with` panics, the remaining elements are leaked.
    pub fn drain(&mut self, mut with: impl FnMut(E)) {
        self.drain_hashed(|_, element| with(element));
    }

    /// As [`SlotTable::drain`], with the bits of each element's hash that a table uses.
    pub fn drain_hashed(&mut self, mut with: impl FnMut(u64, E)) {
        let mut old = ManuallyDrop::new(std::mem::take(self));
        for (tag, word) in old.prefetched_words() {
            // SAFETY: each word owns its element; it is read once, and `old` is not dropped, not even by a panic.
            with(hash_with(tag, (word >> 48) as u16), unsafe { E::from_raw(element_of(word)) });
        }
        old.release_buckets();
    }

    /// The elements whose tag and hash bits are those of `hash`.
    pub fn scan_hash(&self, hash: u64, mut with: impl FnMut(E::View<'_>)) {
        for bucket in self.chain(usize::from(hash as u16)) {
            let matches = bucket.matches(tag_of(hash));
            for way in (0..WAYS).filter(|way| matches & (1 << way) != 0) {
                if bucket.words[way] >> 48 == hash & 0xffff {
                    // SAFETY: by the ownership rule a used word holds a live element, which the borrow of the table keeps unchanged.
                    with(unsafe { E::view(element_of(bucket.words[way])) });
                }
            }
        }
    }

    /// The first element that `is_wanted`, among those whose hash has the tag and the low bits of `key`.
    pub fn find_near(&self, key: BucketKey, is_wanted: impl Fn(E::View<'_>) -> bool) -> Option<E::View<'_>> {
        let (tag, low_bits) = (tag_of(key.partial_hash()), key.partial_hash() as usize % BucketKey::LOW_VALUES);
        let indexes = (low_bits & usize::from(self.mask)..self.bucket_count()).step_by(BucketKey::LOW_VALUES);
        let words = indexes.flat_map(|index| self.chain(index)).flat_map(|bucket| {
            let matches = bucket.matches(tag);
            (0..WAYS).filter(move |way| matches & (1 << way) != 0).map(|way| bucket.words[way])
        });
        let candidates = words.filter(|word| (word >> 48) as usize % BucketKey::LOW_VALUES == low_bits);
        // SAFETY: by the ownership rule a used word holds a live element, which the borrow of the table keeps unchanged.
        candidates.map(|word| unsafe { E::view(element_of(word)) }).find(|element| is_wanted(*element))
    }

    /// The first element that `is_wanted`, in the buckets from `first` on and then in those before.
    pub fn find_from(&self, first: usize, is_wanted: impl Fn(E::View<'_>) -> bool) -> Option<E::View<'_>> {
        let elements_at = |index| (0..).map_while(move |rank| self.nth_at(index, rank)).map(UnreadElement::view);
        (first..first + self.bucket_count()).flat_map(elements_at).find(|element| is_wanted(*element))
    }

    /// The elements of one group.
    pub fn for_group<'a>(&'a self, group: u32, mut with: impl FnMut(E::View<'a>)) {
        let first = if self.buckets.is_null() { 0 } else { group as usize & usize::from(self.mask) };
        for index in (first..self.bucket_count()).step_by(GROUPS as usize) {
            for bucket in self.chain(index) {
                for way in (0..WAYS).filter(|way| bucket.used() & (1 << way) != 0) {
                    if group_of(bucket.words[way] >> 48) == group {
                        // SAFETY: by the ownership rule a used word holds a live element, which the borrow of the table keeps unchanged.
                        with(unsafe { E::view(element_of(bucket.words[way])) });
                    }
                }
            }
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
        let mut kept = Vec::with_capacity(self.len());
        // SAFETY: by the ownership rule a used word holds a live element, which the borrow of the table keeps unchanged.
        kept.extend(self.prefetched_words().filter(|(_, word)| keep(unsafe { E::view(element_of(*word)) })));
        let mut copy = if kept.is_empty() { Self::default() } else { Self::with_room(kept.len()) };
        for (tag, word) in kept {
            // SAFETY: the word goes on owning the element, which is only read here and never dropped.
            let element = ManuallyDrop::new(unsafe { E::from_raw(element_of(word)) });
            // SAFETY: `with_room` has made the buckets, and the new word takes the clone over.
            unsafe { copy.place(tag, pack(word >> 48, E::clone(&element).into_raw())) };
            copy.len += 1;
        }
        copy
    }

    /// The element that has `rank` others before it in the table's present order.
    pub fn nth(&self, rank: usize) -> Option<E::View<'_>> {
        nth_of(self.buckets(), rank)
            // SAFETY: by the ownership rule a used word holds a live element, which the borrow of the table keeps unchanged.
            .map(|word| unsafe { E::view(element_of(word)) })
    }

    /// As `nth`, among the elements for which `is_counted` holds.
    pub fn nth_where(&self, rank: usize, is_counted: impl Fn(E::View<'_>) -> bool) -> Option<E::View<'_>> {
        self.iter().filter(|element| is_counted(*element)).nth(rank)
    }

    /// How many elements are in the bucket at `index` (wrapped into the array) and its chain.
    pub fn count_at(&self, index: usize) -> usize {
        self.chain(index).map(|bucket| bucket.used().count_ones() as usize).sum()
    }

    /// Prefetches the element that has `rank` others before it in the bucket at `index` and its chain.
    pub fn nth_at(&self, index: usize, rank: usize) -> Option<UnreadElement<'_, E>> {
        let word = nth_of(self.chain(index), rank)?;
        prefetch((word & ADDRESS) as *const u8);
        Some(UnreadElement { word, table: PhantomData })
    }

    /// One step of a scan: calls `with` for the elements of the bucket that `cursor` names and returns the next cursor, 0 at the
    /// end. The cursor counts in reversed binary, so that a bucket visited stays visited when the table doubles or halves.
    pub fn scan(&self, cursor: u64, mut with: impl FnMut(E::View<'_>)) -> u64 {
        if self.buckets.is_null() {
            return 0;
        }
        let mask = u64::from(self.mask);
        for bucket in self.chain((cursor & mask) as usize) {
            for way in (0..WAYS).filter(|way| bucket.used() & (1 << way) != 0) {
                // SAFETY: by the ownership rule a used word holds a live element, which the borrow of the table keeps unchanged.
                with(unsafe { E::view(element_of(bucket.words[way])) });
            }
        }
        next_cursor(cursor, mask)
    }
}

/// Counts on in reversed binary.
#[inline]
fn next_cursor(cursor: u64, mask: u64) -> u64 {
    (cursor | !mask).reverse_bits().wrapping_add(1).reverse_bits()
}

impl<E: Element> SlotTable<E> {
    /// One step of a scan, as [`SlotTable::scan`], in which elements may be changed. It prefetches for the next steps.
    pub fn scan_mut(&mut self, cursor: u64, mut with: impl FnMut(&mut E)) -> u64 {
        if self.buckets.is_null() {
            return 0;
        }
        let mask = u64::from(self.mask);
        let next = next_cursor(cursor, mask);
        self.prefetch_bucket_at(next_cursor(next, mask) as usize);
        self.chain((cursor & mask) as usize).skip(usize::from(cursor != 0)).for_each(Bucket::prefetch_words);
        self.bucket(next as usize).inspect(|bucket| bucket.prefetch_words());
        // SAFETY: the array is there (checked above), and by the bucket rule the mask keeps the index inside.
        let mut at = unsafe { self.buckets.add((cursor & mask) as usize) };
        while !at.is_null() {
            // SAFETY: a bucket of this table, which is held exclusively.
            let bucket = unsafe { &mut *at };
            let used = bucket.used();
            for way in (0..WAYS).filter(|way| used & (1 << way) != 0) {
                // SAFETY: the word is used, so it owns an element by the ownership rule.
                unsafe { change_word(&mut bucket.words[way], &mut with) };
            }
            at = bucket.next();
        }
        next
    }
}

/// The word that has `rank` used ones before it. Whole buckets are counted by their bits.
fn nth_of<'a>(buckets: impl Iterator<Item = &'a Bucket>, mut rank: usize) -> Option<u64> {
    for bucket in buckets {
        let (mut used, count) = (bucket.used(), bucket.used().count_ones() as usize);
        if rank >= count {
            rank -= count;
            continue;
        }
        for _ in 0..rank {
            used &= used - 1;
        }
        return Some(bucket.words[used.trailing_zeros() as usize]);
    }
    None
}
