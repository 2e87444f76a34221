//! The hash table: buckets of one cache line, each with seven elements. Each slot of the keyspace has one, and each large
//! collection a directory of them (`dict.rs`).
//!
//! ```text
//! bucket, 64 bytes:  [ tag 0 .. tag 6 ][ used bits 0..7 | chained bit 7 ][ word 0 ] .. [ word 6 ]
//! word, 64 bits:     [ low 16 bits of the hash ][ 48-bit pointer to the element ]
//! ```
//!
//! A lookup reads one cache line and compares seven tags at once; it touches an element only when eight bits of tag and sixteen
//! of hash agree. When a bucket is full, its last word points to a further bucket instead. Sizes are powers of two and elements
//! are placed by the low bits of the hash, so `SCAN`'s reverse-binary cursor keeps its promise over any growth or shrinking
//! (every element present throughout is returned at least once). The hash bits kept in the word let a table grow without
//! touching an element.
//!
//! A slot's table stays small, because a crowded one is split (`storage/keyspace/src/tables.rs`). So growing one is never a stall.
//!
//! The `unsafe` code relies on two rules. Buckets are written only in this module, and both rules hold after a panic too.
//!
//! * **Buckets**: `buckets` is null or owns `mask + 1` buckets, and a chained bucket's last word owns the next one.
//! * **Ownership**: each used word alone owns one live element.
#![allow(unsafe_code)]

use crate::entry::Entry;
use crate::primitives::key_hash::tag_of;
use crate::primitives::prefetch::{CACHE_LINE, prefetch};
use crate::relocation::Relocation;
use crate::tables::element::Element;
use compare::{equal_bytes, same_bytes};
use std::alloc::{Layout, alloc_zeroed, dealloc, handle_alloc_error};
use std::marker::PhantomData;
use std::mem::ManuallyDrop;
use std::ptr::NonNull;

mod compare;
mod walk;
pub(crate) use walk::{Elements, UnreadElement};

const WAYS: usize = 7;
const CHAINED: u8 = 1 << 7;
const ADDRESS: u64 = (1 << 48) - 1;
/// Words keep sixteen bits of hash, so a table has at most this many buckets and chains beyond.
const BUCKETS_MAX: usize = 1 << 16;

/// The number of groups, chosen by the lowest hash bits. A group spans few buckets at any table size.
pub(crate) const GROUPS: u32 = 64;

/// The group of an element with this hash.
pub(crate) fn group_of(hash: u64) -> u32 {
    (hash & u64::from(GROUPS - 1)) as u32
}

#[repr(C, align(64))]
struct Bucket {
    /// Seven tags, then which ways are used and whether the last word leads on.
    head: [u8; 8],
    words: [u64; WAYS],
}

impl Bucket {
    #[inline]
    fn state(&self) -> u8 {
        self.head[WAYS]
    }

    #[inline]
    fn is_chained(&self) -> bool {
        self.state() & CHAINED != 0
    }

    /// How many words hold elements rather than the way to the next bucket.
    #[inline]
    fn ways(&self) -> usize {
        WAYS - usize::from(self.is_chained())
    }

    /// The ways that hold elements, as bits.
    #[inline]
    fn used(&self) -> u8 {
        // The way that holds the link is marked unused when the chain grows.
        self.state() & !CHAINED
    }

    #[inline]
    fn next(&self) -> *mut Bucket {
        if !self.is_chained() { std::ptr::null_mut() } else { self.words[WAYS - 1] as *mut Bucket }
    }

    /// The used ways whose tag may be `tag`, as bits 0..7.
    #[inline(always)]
    fn matches(&self, tag: u8) -> u8 {
        equal_bytes(u64::from_le_bytes(self.head), tag) & self.used()
    }
}

/// A bucket that is on its way into the cache.
#[derive(Clone, Copy, Default)]
pub struct BucketHint<'a>(Option<&'a Bucket>);

impl BucketHint<'_> {
    /// Begins to load the first element whose tag agrees with `hash`. If there is none, begins to load the next bucket of the
    /// chain and returns it. This reads the bucket, so it should come a little later.
    #[inline]
    pub fn prefetch_entry(self, hash: u64) -> Option<Self> {
        let bucket = self.0?;
        if let Some(word) = bucket.words.get(bucket.matches(tag_of(hash)).trailing_zeros() as usize) {
            let entry = (word & ADDRESS) as *const u8;
            prefetch(entry);
            prefetch(entry.wrapping_add(CACHE_LINE));
            return None;
        }
        // SAFETY: by the bucket rule a bucket owns the next one, which is therefore borrowed with it.
        let next = unsafe { bucket.next().as_ref() }?;
        prefetch(std::ptr::from_ref(next).cast());
        Some(Self(Some(next)))
    }
}

/// Where a table holds an element. A place is *current* until an element is added to or removed from its table, or the table is
/// dropped.
pub struct BucketPosition<E: Element = Entry> {
    bucket: NonNull<Bucket>,
    way: u8,
    element: PhantomData<*mut E>,
}

impl<E: Element> BucketPosition<E> {
    #[inline]
    fn word(&self) -> *mut u64 {
        let words = self.bucket.as_ptr().wrapping_byte_add(std::mem::offset_of!(Bucket, words));
        words.cast::<u64>().wrapping_add(self.way.into())
    }

    /// The element.
    ///
    /// # Safety
    /// The place is current, and its table stays unchanged for `'a`.
    #[inline]
    pub unsafe fn view<'a>(&self) -> E::View<'a> {
        // SAFETY: the caller's place is current, so it names a used word, which holds a live element by the ownership rule.
        unsafe { E::view(element_of(*self.word())) }
    }

    /// Changes the element; it may move. The place stays current.
    ///
    /// # Safety
    /// The place is current, and the caller has exclusive access to its table.
    #[inline]
    pub unsafe fn change<R>(&self, with: impl FnOnce(&mut E) -> R) -> R {
        // SAFETY: the caller's place is current, so it names a used word, and nothing else refers to that word.
        unsafe { change_word(&mut *self.word(), with) }
    }
}

/// Lends a word's element to `with`. The element goes back into the word even if `with` panics.
///
/// # Safety
/// The word owns an `E`.
#[inline]
unsafe fn change_word<E: Element, R>(word: &mut u64, with: impl FnOnce(&mut E) -> R) -> R {
    struct WriteBack<'a, E: Element>(&'a mut u64, ManuallyDrop<E>);

    impl<E: Element> Drop for WriteBack<'_, E> {
        #[inline]
        fn drop(&mut self) {
            // SAFETY: the element may be taken once, and `drop` runs once.
            *self.0 = pack(*self.0 >> 48, unsafe { ManuallyDrop::take(&mut self.1) }.into_raw());
        }
    }

    // SAFETY: the caller's word owns the element, and stays borrowed until `WriteBack` has given the element back.
    let element = ManuallyDrop::new(unsafe { E::from_raw(element_of(*word)) });
    let mut guard = WriteBack(word, element);
    with(&mut guard.1)
}

/// The elements of one slot, or of one part of a collection.
pub struct SlotTable<E: Element = Entry> {
    buckets: *mut Bucket,
    len: u32,
    /// Number of buckets less one; meaningless while `buckets` is null.
    mask: u16,
    /// Number of chained buckets. It saturates at 65,535, which only chosen hashes could reach.
    chained: u16,
    elements: PhantomData<E>,
}

// SAFETY: the table owns its buckets and elements; `Element` requires that no element is tied to a thread.
unsafe impl<E: Element> Send for SlotTable<E> {}
// SAFETY: `&SlotTable` only reads, and `Element` requires that threads may share an element.
unsafe impl<E: Element> Sync for SlotTable<E> {}

impl<E: Element> Default for SlotTable<E> {
    fn default() -> Self {
        Self { buckets: std::ptr::null_mut(), len: 0, mask: 0, chained: 0, elements: PhantomData }
    }
}

#[inline]
fn pack(hash: u64, element: NonNull<u8>) -> u64 {
    let address = element.as_ptr() as u64;
    if address & !ADDRESS != 0 {
        // Memory beyond 48 bits is unusable here. A panic could leave a word that points to a moved element.
        handle_alloc_error(Layout::new::<u64>());
    }
    hash << 48 | address
}

/// # Safety
/// The word comes from `pack`, as every used word does.
#[inline]
unsafe fn element_of(word: u64) -> NonNull<u8> {
    // SAFETY: `pack` has put the whole address of a `NonNull` into these bits.
    unsafe { NonNull::new_unchecked((word & ADDRESS) as *mut u8) }
}

fn allocate(count: usize) -> *mut Bucket {
    assert!(count > 0, "a table has a bucket");
    let layout = Layout::array::<Bucket>(count).expect("at most 2^16 buckets");
    // SAFETY: the size is not zero (checked above), and all-zero bytes are an empty bucket.
    let buckets = unsafe { alloc_zeroed(layout) }.cast::<Bucket>();
    if buckets.is_null() {
        handle_alloc_error(layout);
    }
    buckets
}

/// # Safety
/// The buckets come from `allocate(count)` and are not used again.
unsafe fn deallocate(buckets: *mut Bucket, count: usize) {
    // SAFETY: `allocate` used this layout for the caller's `count`.
    unsafe { dealloc(buckets.cast(), Layout::array::<Bucket>(count).expect("as allocated")) }
}

impl<E: Element> SlotTable<E> {
    /// Number of elements.
    #[expect(clippy::len_without_is_empty, reason = "callers need only the number")]
    pub fn len(&self) -> usize {
        self.len as usize
    }

    /// Number of buckets, chained ones not counted; a power of two, or none.
    pub fn bucket_count(&self) -> usize {
        if self.buckets.is_null() { 0 } else { self.mask as usize + 1 }
    }

    /// Bytes of the buckets.
    pub fn bytes(&self) -> usize {
        (self.bucket_count() + usize::from(self.chained)) * size_of::<Bucket>()
    }

    /// A table that `count` elements fill without its growing.
    pub fn with_room(count: usize) -> Self {
        let buckets = count.div_ceil(E::LOAD).next_power_of_two().min(BUCKETS_MAX);
        let mut table = Self::default();
        (table.buckets, table.mask) = (allocate(buckets), (buckets - 1) as u16);
        table
    }

    /// Moves the array of buckets, if the allocator wants that.
    pub fn relocate_buckets(&mut self, relocation: &mut Relocation) {
        let count = self.bucket_count();
        if count > 0 && relocation.wants_at(self.buckets.cast(), count * size_of::<Bucket>()) {
            let moved = allocate(count);
            // SAFETY: both arrays have `count` buckets. Nothing points into the old one, and the copy takes over what it owned.
            unsafe {
                std::ptr::copy_nonoverlapping(self.buckets, moved, count);
                deallocate(std::mem::replace(&mut self.buckets, moved), count);
            }
        }
    }

    fn first_bucket(&self, hash: u64) -> *mut Bucket {
        self.buckets.wrapping_add(usize::from(hash as u16 & self.mask))
    }

    /// Begins to load the bucket that `hash` leads to.
    #[inline]
    pub fn prefetch_bucket(&self, hash: u64) -> BucketHint<'_> {
        if self.buckets.is_null() {
            return BucketHint::default();
        }
        let bucket = self.first_bucket(hash);
        prefetch(bucket.cast_const().cast());
        // SAFETY: the array is there (checked above), and by the bucket rule the mask keeps the index inside.
        BucketHint(Some(unsafe { &*bucket }))
    }

    /// Finds the element of a key.
    #[inline(always)]
    pub fn find(&self, hash: u64, key: &[u8]) -> Option<BucketPosition<E>> {
        if self.buckets.is_null() {
            return None;
        }
        let tag = tag_of(hash);
        let mut at = self.first_bucket(hash);
        while !at.is_null() {
            // SAFETY: by the bucket rule the table, which is borrowed, owns every bucket of the chain.
            let bucket = unsafe { &*at };
            let mut matches = bucket.matches(tag);
            while matches != 0 {
                let way = matches.trailing_zeros() as usize;
                matches &= matches - 1;
                let word = bucket.words[way];
                if E::IS_LONG {
                    // The value lies behind the key, often on the next line: it is on its way while the key is compared.
                    prefetch(((word & ADDRESS) as *const u8).wrapping_add(CACHE_LINE));
                }
                // SAFETY: `matches` names used words only, which hold live elements by the ownership rule.
                if word >> 48 == hash & 0xffff && same_bytes(E::key(unsafe { E::view(element_of(word)) }), key) {
                    return Some(BucketPosition { bucket: NonNull::new(at)?, way: way as u8, element: PhantomData });
                }
            }
            at = bucket.next();
        }
        None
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
            (self.buckets, self.mask, self.chained) = (allocate(1), 0, 0);
        } else if self.len as usize >= self.bucket_count() * E::LOAD && self.bucket_count() < BUCKETS_MAX {
            self.resize(self.bucket_count() * 2);
        }
        self.len += 1;
        // SAFETY: the array was made above if there was none, and the word takes the element over.
        unsafe { self.place(tag_of(hash), pack(hash, element.into_raw())) }
    }

    /// Puts a word into the first free way of its chain, lengthening the chain when there is none.
    ///
    /// # Safety
    /// The table has buckets, and the word alone owns an `E`.
    unsafe fn place(&mut self, tag: u8, word: u64) {
        let mut at = self.first_bucket(word >> 48);
        loop {
            // SAFETY: the caller has made the array; by the bucket rule `&mut self` covers the whole chain.
            let bucket = unsafe { &mut *at };
            let way = bucket.used().trailing_ones() as usize;
            if way < bucket.ways() {
                bucket.head[way] = tag;
                bucket.words[way] = word;
                bucket.head[WAYS] |= 1 << way;
                return;
            }
            if !bucket.is_chained() {
                let next = allocate(1);
                self.chained = self.chained.saturating_add(1);
                // SAFETY: `allocate` returns an initialised bucket, and this is the only pointer to it.
                let child = unsafe { &mut *next };
                child.head[0] = bucket.head[WAYS - 1];
                child.words[0] = bucket.words[WAYS - 1];
                child.head[WAYS] = 1;
                bucket.words[WAYS - 1] = next as u64;
                bucket.head[WAYS] = (bucket.state() & 0x3f) | CHAINED;
            }
            at = bucket.next();
        }
    }

    /// Takes the element at a place out of the table.
    ///
    /// # Safety
    /// The place is a current one of this table.
    pub unsafe fn remove(&mut self, mut place: BucketPosition<E>) -> E {
        // SAFETY: the caller's place names a bucket of this table, which is borrowed exclusively.
        let bucket = unsafe { place.bucket.as_mut() };
        bucket.head[WAYS] &= !(1 << place.way);
        let word = bucket.words[place.way as usize];
        self.len -= 1;
        if self.len == 0 {
            self.release_buckets();
        } else if self.bucket_count() > 1 && (self.len as usize) < self.bucket_count() * E::LOAD / 6 {
            self.resize(self.bucket_count() / 2);
        }
        // SAFETY: the word that owned the element was marked unused above, so this is the only owner.
        unsafe { E::from_raw(element_of(word)) }
    }

    fn resize(&mut self, count: usize) {
        let mut old = ManuallyDrop::new(std::mem::take(self));
        self.buckets = allocate(count);
        self.mask = (count - 1) as u16;
        self.len = old.len;
        for (tag, word) in old.words() {
            // SAFETY: the array was just made. `old` is never dropped, so each element keeps one owner.
            unsafe { self.place(tag, word) };
        }
        old.release_buckets();
    }

    /// Frees the buckets, not the elements.
    fn release_buckets(&mut self) {
        for index in 0..self.bucket_count() {
            // SAFETY: by the bucket rule the array has `bucket_count` buckets.
            let mut at = unsafe { (*self.buckets.add(index)).next() };
            while !at.is_null() {
                // SAFETY: a chained bucket comes from `allocate(1)` and has one owner; its link is read before it is freed.
                unsafe {
                    let next = (*at).next();
                    deallocate(at, 1);
                    at = next;
                }
            }
        }
        if !self.buckets.is_null() {
            // SAFETY: by the bucket rule the array has this many buckets; the pointer is cleared below.
            unsafe { deallocate(self.buckets, self.bucket_count()) };
        }
        (self.buckets, self.mask, self.chained, self.len) = (std::ptr::null_mut(), 0, 0, 0);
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
    fn drop(&mut self) {
        for (_, word) in self.prefetched_words() {
            // SAFETY: each word owns its element, and nothing reads the words afterwards.
            unsafe { E::from_raw(element_of(word)) }.free();
        }
        self.release_buckets();
    }
}

#[cfg(test)]
mod tests;
