//! A bucket: one cache line that owns up to seven elements, or six and the next bucket of its chain.
//!
//! ```text
//! bucket, 64 bytes:  [ tag 0 .. tag 6 ][ used bits 0..7 | chained bit 7 ][ word 0 ] .. [ word 6 ]
//! word, 64 bits:     [ low 16 bits of the hash ][ 48-bit pointer to the element ]
//! ```
//!
//! The `unsafe` code relies on two rules. Only this file writes a bucket, and both rules hold after a panic too.
//!
//! * **Ownership**: each used word alone owns one live element.
//! * **Chain**: the last word of a chained bucket is not used, and alone owns the box of the next bucket.
#![allow(unsafe_code)]

use crate::entry::Entry;
use crate::primitives::key_hash::{hash_with, tag_of};
use crate::tables::element::Element;
use simurgh_processor::prefetch::{CACHE_LINE, prefetch};
use simurgh_processor::tags::equal_bytes;
use std::alloc::{Layout, handle_alloc_error};
use std::marker::PhantomData;
use std::mem::ManuallyDrop;
use std::ptr::NonNull;

const WAYS: usize = 7;
const CHAINED: u8 = 1 << 7;
const ADDRESS: u64 = (1 << 48) - 1;

#[repr(C, align(64))]
pub(super) struct Bucket<E: Element> {
    /// Seven tags, then which ways are used and whether the last word leads on.
    head: [u8; 8],
    words: [u64; WAYS],
    elements: PhantomData<E>,
}

impl<E: Element> Default for Bucket<E> {
    #[inline]
    fn default() -> Self {
        Self { head: [0; 8], words: [0; WAYS], elements: PhantomData }
    }
}

impl<E: Element> Bucket<E> {
    #[inline]
    fn is_chained(&self) -> bool {
        self.head[WAYS] & CHAINED != 0
    }

    /// The ways that hold elements, as bits.
    #[inline]
    fn used(&self) -> u8 {
        self.head[WAYS] & !CHAINED
    }

    #[inline]
    fn link(&self) -> *mut Self {
        if self.is_chained() { self.words[WAYS - 1] as *mut Self } else { std::ptr::null_mut() }
    }

    /// The next bucket of the chain.
    #[inline]
    pub fn next(&self) -> Option<&Self> {
        // SAFETY: by the chain rule a bucket owns the next one, which is therefore borrowed with it.
        unsafe { self.link().as_ref() }
    }

    #[inline]
    pub fn next_mut(&mut self) -> Option<&mut Self> {
        // SAFETY: by the chain rule a bucket owns the next one, which is therefore borrowed with it.
        unsafe { self.link().as_mut() }
    }

    #[inline]
    fn take_next(&mut self) -> Option<Box<Self>> {
        let next = NonNull::new(self.link())?;
        self.head[WAYS] &= !CHAINED;
        // SAFETY: by the chain rule the word owned this box, and the bucket has just given it up.
        Some(unsafe { Box::from_raw(next.as_ptr()) })
    }

    /// This bucket's own elements, without those of its chain.
    #[inline]
    pub fn elements(&self) -> BucketElements<'_, E> {
        BucketElements { bucket: self, ways: self.used() }
    }

    /// Those of them whose tag may be that of `hash`.
    #[inline(always)]
    pub fn candidates(&self, hash: u64) -> BucketElements<'_, E> {
        BucketElements { bucket: self, ways: equal_bytes(u64::from_le_bytes(self.head), tag_of(hash)) & self.used() }
    }

    /// Finds the element with this hash that `is_wanted`, in the chain that begins at `first`.
    ///
    /// # Safety
    /// `first` is null or a live bucket, which nothing changes meanwhile. It is a pointer, because the result may be used to write.
    #[inline(always)]
    pub unsafe fn find(
        first: *mut Self,
        hash: u64,
        is_wanted: impl Fn(E::View<'_>) -> bool,
    ) -> Option<BucketPosition<E>> {
        let mut at = NonNull::new(first)?;
        loop {
            // SAFETY: the caller's bucket is alive, and by the chain rule so is each later one.
            let bucket = unsafe { at.as_ref() };
            let mut candidates = bucket.candidates(hash);
            while let Some(way) = candidates.next_way() {
                let element = candidates.at(way);
                if E::IS_LONG {
                    // The value lies behind the key, often on the next line: it is on its way while the key is compared.
                    element.prefetch_second_line();
                }
                if element.low_hash() == hash as u16 && is_wanted(element.view()) {
                    return Some(BucketPosition { bucket: at, way: way as u8 });
                }
            }
            at = NonNull::new(bucket.link())?;
        }
    }

    /// Puts an element into the first free way of the chain. Returns true if the chain needed a new bucket for it.
    #[inline]
    pub fn insert(&mut self, hash: u64, element: E) -> bool {
        let word = pack(hash, element.into_raw());
        let mut bucket = self;
        loop {
            let way = bucket.used().trailing_ones() as usize;
            if way < WAYS - usize::from(bucket.is_chained()) {
                bucket.head[way] = tag_of(hash);
                bucket.words[way] = word;
                bucket.head[WAYS] |= 1 << way;
                return false;
            }
            if !bucket.is_chained() {
                bucket.lengthen(tag_of(hash), word);
                return true;
            }
            bucket = bucket.next_mut().expect("it is chained");
        }
    }

    /// Moves the last element of a full bucket into a new one, together with a further element.
    #[cold]
    fn lengthen(&mut self, tag: u8, word: u64) {
        let mut next = Box::<Self>::default();
        next.head = [self.head[WAYS - 1], tag, 0, 0, 0, 0, 0, 0b11];
        next.words[..2].copy_from_slice(&[self.words[WAYS - 1], word]);
        self.words[WAYS - 1] = Box::into_raw(next) as u64;
        self.head[WAYS] = self.used() & !(1 << (WAYS - 1)) | CHAINED;
    }

    /// Lets `with` change each of this bucket's own elements.
    #[inline]
    pub fn change_each(&mut self, mut with: impl FnMut(&mut E)) {
        let used = self.used();
        for way in (0..WAYS).filter(|way| used & (1 << way) != 0) {
            // SAFETY: the word is used, so it owns an element by the ownership rule.
            unsafe { change_word(&mut self.words[way], &mut with) };
        }
    }

    /// Gives each element of the chain to `with`, with the bits of its hash that a table keeps. If `with` panics, some are leaked.
    #[inline]
    pub fn drain(&mut self, mut with: impl FnMut(u64, E)) {
        let mut next = self.take_next();
        self.drain_own(&mut with);
        while let Some(mut bucket) = next {
            next = bucket.take_next();
            bucket.drain_own(&mut with);
        }
    }

    #[inline]
    fn drain_own(&mut self, with: &mut impl FnMut(u64, E)) {
        let ways = self.used();
        self.head[WAYS] &= CHAINED;
        for element in (BucketElements { bucket: self, ways }) {
            // SAFETY: the word owned the element, and was marked unused above.
            with(element.hash(), unsafe { E::from_raw(element_of(element.word)) });
        }
    }

    #[inline]
    pub fn prefetch(&self) {
        prefetch(self.head.as_ptr());
    }

    /// Prefetches the elements and the chained bucket.
    #[inline]
    pub fn prefetch_words(&self) {
        let live = self.used() | u8::from(self.is_chained()) << (WAYS - 1);
        for (way, word) in self.words.iter().enumerate() {
            // An unused word may be null, and prefetching an unmapped address costs a page walk.
            let target = (word & ADDRESS) as *const u8;
            prefetch(std::hint::select_unpredictable(live & 1 << way != 0, target, self.head.as_ptr()));
        }
    }
}

impl<E: Element> Drop for Bucket<E> {
    #[inline]
    fn drop(&mut self) {
        if self.head[WAYS] != 0 {
            self.free_elements();
        }
    }
}

impl<E: Element> Bucket<E> {
    #[inline(never)]
    fn free_elements(&mut self) {
        self.drain(|_, element| element.free());
    }
}

/// Some elements of one bucket.
pub(super) struct BucketElements<'a, E: Element> {
    bucket: &'a Bucket<E>,
    /// The ways that are still to come, as bits. Each holds a live element.
    ways: u8,
}

impl<'a, E: Element> BucketElements<'a, E> {
    #[inline(always)]
    fn next_way(&mut self) -> Option<usize> {
        // The mask changes nothing, but saves the bounds checks of the caller.
        let ways = std::num::NonZero::new(self.ways & !CHAINED)?;
        self.ways = ways.get() & (ways.get() - 1);
        Some(ways.trailing_zeros() as usize)
    }

    #[inline(always)]
    fn at(&self, way: usize) -> UnreadElement<'a, E> {
        UnreadElement { word: self.bucket.words[way], tag: self.bucket.head[way], table: PhantomData }
    }
}

impl<'a, E: Element> Iterator for BucketElements<'a, E> {
    type Item = UnreadElement<'a, E>;

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        self.next_way().map(|way| self.at(way))
    }

    #[inline]
    fn size_hint(&self) -> (usize, Option<usize>) {
        let count = self.ways.count_ones() as usize;
        (count, Some(count))
    }
}

impl<E: Element> ExactSizeIterator for BucketElements<'_, E> {}

/// An element of a table whose memory has not been read yet.
pub struct UnreadElement<'a, E: Element> {
    word: u64,
    tag: u8,
    table: PhantomData<&'a E>,
}

impl<'a, E: Element> UnreadElement<'a, E> {
    #[inline(always)]
    pub fn view(&self) -> E::View<'a> {
        // SAFETY: by the ownership rule the word holds a live element, which the borrow of its bucket keeps unchanged.
        unsafe { E::view(element_of(self.word)) }
    }

    /// The lowest 16 bits of its hash.
    #[inline(always)]
    pub(super) fn low_hash(&self) -> u16 {
        (self.word >> 48) as u16
    }

    /// The bits of its hash that a table keeps.
    #[inline(always)]
    pub(super) fn hash(&self) -> u64 {
        hash_with(self.tag, self.low_hash())
    }

    #[inline(always)]
    pub(super) fn prefetch(&self) {
        prefetch((self.word & ADDRESS) as *const u8);
    }

    #[inline(always)]
    pub(super) fn prefetch_second_line(&self) {
        prefetch(((self.word & ADDRESS) as *const u8).wrapping_add(CACHE_LINE));
    }

    pub(super) fn to_owned(&self) -> E
    where
        E: Clone,
    {
        // SAFETY: the word goes on owning the element, which is only read here and never dropped.
        E::clone(&ManuallyDrop::new(unsafe { E::from_raw(element_of(self.word)) }))
    }
}

/// Where a table holds an element. A place is *current* until an element is added to or removed from its table, or the table's
/// buckets are moved or dropped.
pub struct BucketPosition<E: Element = Entry> {
    bucket: NonNull<Bucket<E>>,
    way: u8,
}

impl<E: Element> BucketPosition<E> {
    #[inline]
    fn word(&self) -> *mut u64 {
        let words = self.bucket.as_ptr().wrapping_byte_add(std::mem::offset_of!(Bucket<E>, words));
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

    /// Takes the element out of its bucket.
    ///
    /// # Safety
    /// The place is current, and the caller has exclusive access to its table.
    #[inline]
    pub(super) unsafe fn take(mut self) -> E {
        // SAFETY: the caller's place names a used word, which is marked unused here, so the result is the only owner.
        unsafe {
            self.bucket.as_mut().head[WAYS] &= !(1 << self.way);
            E::from_raw(element_of(*self.word()))
        }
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
