//! The eight bytes at the start of an entry, and where its other parts lie.
//!
//! ```text
//! 0           4          6            8
//! [ meta u32 ][ key u16 ][ value u16 ][ key length u32, if `key` is 65,535 ][ key ][ value area ][ expiry i64, if flagged ]
//!
//! meta:   bits 0..5 encoding, 5 snapshot mark, 6..8 free, 8..32 access (LRU clock or LFU counter, as Redis keeps them)
//! value:  bits 0..15 length of the value area, 15 expiry flag
//! ```
//!
//! Encodings 0 to 4 are strings, 5 to 10 the types of collections, and 16 to 18 the shrunk forms.
//! A longer string than the length can say lies outside the entry.

use simurgh_protocol::shared_bytes::SHARED_VALUE_MIN;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

/// Bytes of an expiry.
pub(crate) const EXPIRY: usize = 8;
/// The bits of `meta` that hold the encoding.
pub(super) const ENCODING: u32 = 0x1f;
/// The bit of the encodings that are shrunk.
pub(super) const SHRUNK: u32 = 0x10;
pub(super) const SNAPSHOT_MARK: u32 = 1 << 5;
/// A key of this length or more has its length behind the header.
pub(super) const LONG_KEY: usize = u16::MAX as usize;
const EXPIRY_FLAG: u16 = 1 << 15;
const _: () = assert!(SHARED_VALUE_MIN <= EXPIRY_FLAG as usize, "every string in an entry fits the length");

#[derive(Debug)]
#[repr(C)]
pub(super) struct Header {
    /// Atomic, because readers that share a shard renew the access field.
    meta: AtomicU32,
    key: u16,
    value: u16,
}

impl Header {
    #[inline]
    pub fn new(meta: u32, key_length: usize, value_length: usize, has_expiry: bool) -> Self {
        Self::check_value(value_length);
        let mut header = Self { meta: meta.into(), key: key_length.min(LONG_KEY) as u16, value: 0 };
        header.set_value(value_length, has_expiry);
        header
    }

    /// Panics if a header cannot describe a value area of this length.
    #[inline]
    pub fn check_value(length: usize) {
        assert!(length < usize::from(EXPIRY_FLAG), "a longer string lies outside its entry");
    }

    /// The length must have passed [`Header::check_value`].
    #[inline]
    pub fn set_value(&mut self, length: usize, has_expiry: bool) {
        self.value = length as u16 | if has_expiry { EXPIRY_FLAG } else { 0 };
    }

    #[inline]
    pub fn set_encoding(&mut self, bits: u32) {
        let meta = self.meta.get_mut();
        *meta = *meta & !ENCODING | bits;
    }

    /// Only the entry's owner calls this, so no other change of `meta` can be lost.
    #[inline]
    pub fn set_snapshot_mark(&self, is_marked: bool) {
        self.meta.store(self.meta() & !SNAPSHOT_MARK | if is_marked { SNAPSHOT_MARK } else { 0 }, Relaxed);
    }

    #[inline]
    pub fn meta(&self) -> u32 {
        self.meta.load(Relaxed)
    }

    /// Of two readers that do this at once, one is forgotten. Only the entry's owner changes the other bits.
    #[inline]
    pub fn note_access(&self, access: u32) {
        self.meta.store(self.meta() & 0xff | access << 8, Relaxed);
    }

    /// The key's length, unless it stands behind the header.
    #[inline]
    pub fn short_key_length(&self) -> Option<usize> {
        (self.key != u16::MAX).then_some(self.key.into())
    }

    #[inline]
    pub fn value_length(&self) -> usize {
        usize::from(self.value & !EXPIRY_FLAG)
    }

    #[inline]
    pub fn has_expiry(&self) -> bool {
        self.value & EXPIRY_FLAG != 0
    }
}

/// The offset of a key of this length.
#[inline]
pub(super) fn key_start(key_length: usize) -> usize {
    size_of::<Header>() + if key_length < LONG_KEY { 0 } else { size_of::<u32>() }
}

/// The bytes of an entry with these parts.
#[inline]
pub(super) fn entry_size(key_length: usize, value_length: usize, has_expiry: bool) -> usize {
    key_start(key_length) + key_length + value_length + if has_expiry { EXPIRY } else { 0 }
}
