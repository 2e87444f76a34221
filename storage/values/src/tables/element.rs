//! The trait for the hash table's elements, which are one pointer wide. The keyspace's entries are such elements, and
//! so are the fields of hashes.
#![allow(unsafe_code)]

use crate::entry::{Entry, EntryRef, StoredRef};
use crate::tables::slot_table::same_bytes;
use std::ptr::NonNull;

/// Something with a key, owned through one pointer.
///
/// # Safety
/// `view` and `from_raw` read back what `into_raw` gave out, `into_raw` does not panic, and an element may be sent to and shared
/// between threads.
pub unsafe trait Element: Sized {
    /// A borrowed element.
    type View<'a>: Copy;

    /// How many elements to a bucket of seven a table may have before it doubles. More than seven saves memory: the fuller the
    /// buckets, the less the last doubling has left empty; fewer saves a second cache line on a lookup.
    const LOAD: usize;

    /// Whether lookups read past the key, so that the second cache line is worth prefetching.
    const IS_LONG: bool;

    /// Gives the element away.
    fn into_raw(self) -> NonNull<u8>;

    /// Takes the element back.
    ///
    /// # Safety
    /// `raw` comes from `into_raw`, and is turned back once (more than once, if all but one are only read and never dropped).
    unsafe fn from_raw(raw: NonNull<u8>) -> Self;

    /// Looks at an element that has been given away.
    ///
    /// # Safety
    /// `raw` comes from `into_raw`, is not turned back during `'a`, and the element is not changed during it.
    unsafe fn view<'a>(raw: NonNull<u8>) -> Self::View<'a>;

    /// Looks at an element that is owned.
    fn view_of(&self) -> Self::View<'_>;

    /// The element's key, as it is stored.
    fn key(view: Self::View<'_>) -> &[u8];

    /// Whether the element has this key.
    #[inline(always)]
    fn has_key(view: Self::View<'_>, key: &[u8]) -> bool {
        same_bytes(Self::key(view), key)
    }

    /// Allocated bytes of the element.
    fn bytes(view: Self::View<'_>) -> usize;

    /// Frees the element.
    fn free(self);
}

const _: () = {
    const fn is_thread_safe<T: Send + Sync>() {}
    is_thread_safe::<crate::collection::Collection>();
};

// SAFETY: an entry's raw pointer is its allocation, which it owns alone. It holds bytes or a collection, which is thread-safe (see above).
unsafe impl Element for Entry {
    type View<'a> = StoredRef<'a>;
    const LOAD: usize = 8;
    const IS_LONG: bool = true;

    #[inline]
    fn into_raw(self) -> NonNull<u8> {
        Self::into_raw(self)
    }

    #[inline]
    unsafe fn from_raw(raw: NonNull<u8>) -> Self {
        // SAFETY: the caller turns a pointer from `into_raw` back once, which is also `Entry::from_raw`'s rule.
        unsafe { Self::from_raw(raw) }
    }

    #[inline]
    unsafe fn view<'a>(raw: NonNull<u8>) -> StoredRef<'a> {
        // SAFETY: the caller keeps the entry alive and unchanged for `'a`, which is also `EntryRef::from_raw`'s rule.
        unsafe { EntryRef::from_raw(raw) }.into()
    }

    #[inline]
    fn view_of(&self) -> StoredRef<'_> {
        self.stored()
    }

    #[inline]
    fn key(view: Self::View<'_>) -> &[u8] {
        view.key_area()
    }

    #[inline(always)]
    fn has_key(view: StoredRef<'_>, key: &[u8]) -> bool {
        view.has_key(key)
    }

    fn bytes(view: StoredRef<'_>) -> usize {
        simurgh_extension::size_class(view.size())
    }

    fn free(self) {
        Self::free(self);
    }
}
