//! Reading an entry. The layout and encoding rules are stated in `entry.rs`.

use super::header::{ENCODING, EXPIRY, Header, SHRUNK, SNAPSHOT_MARK};
use super::{Encoding, FIRST_TYPE};
use crate::collection_word::{CollectionRef, Type};
use crate::string::StoredString;
use simurgh_extension::size_class;
use simurgh_processor::prefetch::{CACHE_LINE, prefetch};
use simurgh_protocol::CommandError;
use std::ptr::NonNull;

/// The lines that a batch loads ahead of each of its entries. With more, the last keys would push the first out of the cache.
const PREFETCHED_LINES: usize = 8;

/// A borrowed entry that is plain.
#[derive(Clone, Copy, Debug)]
pub struct EntryRef<'a> {
    base: NonNull<u8>,
    owner: std::marker::PhantomData<&'a [u8]>,
}

impl<'a> EntryRef<'a> {
    /// # Safety
    /// `base` must come from `Entry::into_raw` of an entry that outlives `'a` and is not changed during it, but for its access field.
    pub(crate) unsafe fn from_raw(base: NonNull<u8>) -> Self {
        Self { base, owner: std::marker::PhantomData }
    }

    #[inline]
    pub(super) fn header(&self) -> &Header {
        // SAFETY: by the layout rule an entry begins with a header and is aligned for it.
        unsafe { self.base.cast::<Header>().as_ref() }
    }

    /// # Safety
    /// The range lies within `size()`.
    #[inline]
    unsafe fn slice(&self, offset: usize, length: usize) -> &'a [u8] {
        // SAFETY: by the layout rule the caller's range is initialised; `from_raw` requires that it stays unchanged for `'a`.
        unsafe { std::slice::from_raw_parts(self.base.as_ptr().add(offset), length) }
    }

    /// # Safety
    /// The value area holds a `P`. It need not be aligned.
    #[inline]
    pub(super) unsafe fn read_value_area<P>(&self) -> P {
        // SAFETY: the caller knows the type, and by the layout rule the area is initialised.
        unsafe { self.base.add(self.value_start()).cast::<P>().read_unaligned() }
    }

    /// Begins to load the start of its collection, or else its own first lines and the last one, which has the expiry.
    #[inline]
    pub(super) fn prefetch_value(&self) {
        let (start, size) = match self.collection_word() {
            Some((_, word)) => (word.as_ptr(), 2 * CACHE_LINE),
            None => (self.base.as_ptr(), self.size()),
        };
        for offset in (0..size.min(PREFETCHED_LINES * CACHE_LINE)).step_by(CACHE_LINE) {
            prefetch(start.wrapping_add(offset));
        }
        prefetch(start.wrapping_add(size - 1));
    }

    /// The key's offset and length.
    #[inline]
    fn key_span(&self) -> (usize, usize) {
        if let Some(length) = self.header().short_key_length() {
            return (size_of::<Header>(), length);
        }
        std::hint::cold_path();
        // SAFETY: by the layout rule a long key's length follows the header, which keeps it aligned.
        let length = unsafe { self.base.cast::<Header>().add(1).cast::<u32>().read() };
        (size_of::<Header>() + size_of::<u32>(), length as usize)
    }

    #[inline]
    pub(super) fn key_length(&self) -> usize {
        self.key_span().1
    }

    #[inline]
    pub(super) fn value_start(&self) -> usize {
        let (start, length) = self.key_span();
        start + length
    }

    #[inline]
    pub(super) fn value_length(&self) -> usize {
        self.header().value_length()
    }

    #[inline]
    pub(super) fn has_expiry(&self) -> bool {
        self.header().has_expiry()
    }

    /// The key.
    #[must_use]
    #[inline]
    pub fn key(&self) -> &'a [u8] {
        debug_assert!(!self.is_shrunk(), "only a plain entry is read so");
        self.key_area()
    }

    #[inline]
    pub(super) fn is_shrunk(&self) -> bool {
        self.header().meta() & SHRUNK != 0
    }

    #[inline]
    pub(super) fn value_area(&self) -> &'a [u8] {
        // SAFETY: the range is one of the parts that `size()` adds up.
        unsafe { self.slice(self.value_start(), self.value_length()) }
    }

    #[inline]
    pub(super) fn key_area(&self) -> &'a [u8] {
        let (start, length) = self.key_span();
        // SAFETY: the range is one of the parts that `size()` adds up.
        unsafe { self.slice(start, length) }
    }

    /// The value, if it is a string; the error is the client's.
    #[inline]
    pub fn string(&self) -> Result<StoredString<'a>, CommandError> {
        if self.is_indirect() {
            return self.outside_string().ok_or(CommandError::WrongType);
        }
        let bytes = self.value_area();
        if self.encoding() == Encoding::Int {
            return Ok(StoredString::Int(i64::from_ne_bytes(bytes.try_into().expect("an integer takes eight bytes"))));
        }
        Ok(StoredString::Bytes(bytes))
    }

    /// Whether the value is a pointer: to a collection or to a string outside the entry.
    #[inline]
    pub fn is_indirect(&self) -> bool {
        self.header().meta() & ENCODING >= Encoding::Shared as u32
    }

    /// The value, if it is no string, or a string in pages.
    #[must_use]
    pub fn collection(&self) -> Option<CollectionRef<'a>> {
        let (of_type, word) = self.collection_word()?;
        // SAFETY: by the encoding rule the entry owns this collection, and the entry stays unchanged for `'a`.
        Some(unsafe { CollectionRef::from_word(of_type, word) })
    }

    #[inline]
    pub(super) fn collection_word(&self) -> Option<(Type, NonNull<u8>)> {
        let of_type = self.collection_type()?;
        // SAFETY: the header names a type, so by the encoding rule the value is a word.
        Some((of_type, unsafe { self.read_value_area() }))
    }

    fn collection_type(&self) -> Option<Type> {
        Type::ALL.get((self.header().meta() & ENCODING).checked_sub(FIRST_TYPE)? as usize).copied()
    }

    /// How the value is represented.
    #[must_use]
    pub fn encoding(&self) -> Encoding {
        Encoding::from_bits(self.header().meta() & ENCODING)
    }

    /// The representation as clients know it.
    #[must_use]
    pub fn encoding_name(&self) -> &'static str {
        match (self.encoding(), self.collection()) {
            (_, Some(collection)) => collection.encoding_name(),
            (Encoding::Int, None) => "int",
            (Encoding::Embstr, None) => "embstr",
            (Encoding::Raw | Encoding::Shared | Encoding::Separate | Encoding::Collection, None) => "raw",
        }
    }

    /// Calls `with` for the name of the value's type, as `TYPE` gives it.
    pub fn with_shown_type<R>(&self, with: impl FnOnce(&str) -> R) -> R {
        match self.collection().as_deref() {
            Some(crate::collection::Collection::Extension(value)) => with(value.shown_type()),
            _ => with(self.type_name()),
        }
    }

    /// The name of the value's type. The types of plug-ins share one.
    #[must_use]
    pub fn type_name(&self) -> &'static str {
        self.collection().map_or("string", |collection| collection.type_name())
    }

    /// The access field: LRU clock or LFU counter, 24 bits.
    #[must_use]
    pub fn access(&self) -> u32 {
        self.header().meta() >> 8
    }

    /// Replaces the access field, while other threads may read the entry.
    #[inline]
    pub fn note_access(&self, access: u32) {
        self.header().note_access(access);
    }

    /// One of two marks, by which a snapshot knows what it has seen (`snapshot/`).
    #[must_use]
    #[inline]
    pub fn snapshot_mark(&self) -> bool {
        self.header().meta() & SNAPSHOT_MARK != 0
    }

    /// When the key expires, in milliseconds of Unix time.
    #[must_use]
    #[inline]
    pub fn expires_at(&self) -> Option<i64> {
        if !self.has_expiry() {
            return None;
        }
        // SAFETY: the range is one of the parts that `size()` adds up.
        let bytes = unsafe { self.slice(self.value_start() + self.value_length(), EXPIRY) };
        Some(i64::from_ne_bytes(bytes.try_into().expect("an expiry takes eight bytes")))
    }

    /// Whether the value is `length` bytes and the key has no expiry.
    #[inline]
    pub fn is_plain(&self, length: usize) -> bool {
        let is_bytes = matches!(self.encoding(), Encoding::Raw | Encoding::Embstr);
        is_bytes && !self.has_expiry() && self.value_length() == length
    }

    /// Bytes that the entry fills of its allocation.
    #[must_use]
    pub fn size(&self) -> usize {
        self.value_start() + self.value_length() + if self.has_expiry() { EXPIRY } else { 0 }
    }

    /// Bytes that the key takes with all that belongs to it, in the allocator's size classes.
    #[must_use]
    #[inline]
    pub fn memory(&self) -> usize {
        size_class(self.size()) + if self.is_indirect() { self.indirect_bytes() } else { 0 }
    }

    fn indirect_bytes(&self) -> usize {
        match self.collection() {
            Some(collection) => collection.bytes(),
            None => self.outside_memory(),
        }
    }
}
