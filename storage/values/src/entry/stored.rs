//! An entry as a table holds it, plain or shrunk. Only what needs no value can be asked of it at once.

use super::shrunk::{PlainCopy, ShrunkRef};
use super::view::EntryRef;
use crate::collection::CollectionRef;
use crate::shrinking::Table;
use crate::tables::slot_table::same_bytes;
use std::borrow::Cow;
use std::sync::Arc;

/// A borrowed entry in any form.
#[derive(Clone, Copy, Debug)]
pub struct StoredRef<'a>(EntryRef<'a>);

/// A plain entry: the stored one itself, or a copy of a shrunk one.
#[derive(Debug)]
pub enum Expanded<'a> {
    Stored(EntryRef<'a>),
    Copied(PlainCopy),
}

impl Expanded<'_> {
    #[must_use]
    #[inline]
    pub fn view(&self) -> EntryRef<'_> {
        match self {
            Self::Stored(entry) => *entry,
            Self::Copied(copy) => copy.view(),
        }
    }
}

impl<'a> From<EntryRef<'a>> for StoredRef<'a> {
    #[inline]
    fn from(entry: EntryRef<'a>) -> Self {
        Self(entry)
    }
}

impl<'a> StoredRef<'a> {
    #[inline]
    fn shrunk(self) -> Option<ShrunkRef<'a>> {
        ShrunkRef::of(self.0)
    }

    #[must_use]
    #[inline]
    pub fn is_shrunk(self) -> bool {
        self.0.is_shrunk()
    }

    /// The entry, unless it is shrunk.
    #[must_use]
    #[inline]
    pub fn plain(self) -> Option<EntryRef<'a>> {
        (!self.is_shrunk()).then_some(self.0)
    }

    /// The entry, for a caller that has made it plain.
    #[must_use]
    #[inline]
    pub fn assume_plain(self) -> EntryRef<'a> {
        debug_assert!(!self.is_shrunk(), "the entry was expanded");
        self.0
    }

    /// The collection, unless it is shrunk. Only a small one without inner expiries can be.
    #[must_use]
    #[inline]
    pub fn plain_collection(self) -> Option<CollectionRef<'a>> {
        self.0.collection()
    }

    /// The entry with its value, which takes time if it is shrunk.
    #[must_use]
    #[inline]
    pub fn expand(self) -> Expanded<'a> {
        match self.shrunk() {
            Some(shrunk) => Expanded::Copied(shrunk.with_key(|key| shrunk.copy(key))),
            None => Expanded::Stored(self.0),
        }
    }

    /// The same for a caller that knows the key, and has a place for the copy.
    #[inline]
    pub fn expand_into(self, key: &[u8], place: &'a mut Option<PlainCopy>) -> EntryRef<'a> {
        match self.shrunk() {
            Some(shrunk) => place.insert(shrunk.copy(key)).view(),
            None => self.0,
        }
    }

    /// The key.
    #[must_use]
    #[inline]
    pub fn key(self) -> Cow<'a, [u8]> {
        self.shrunk().map_or_else(|| self.0.key().into(), |shrunk| shrunk.with_key(<[u8]>::to_vec).into())
    }

    /// Calls `with` for the key, which needs no allocation.
    #[inline]
    pub fn with_key<R>(self, with: impl FnOnce(&[u8]) -> R) -> R {
        match self.shrunk() {
            Some(shrunk) => shrunk.with_key(with),
            None => with(self.0.key()),
        }
    }

    #[inline(always)]
    pub(crate) fn has_key(self, key: &[u8]) -> bool {
        match self.shrunk() {
            Some(shrunk) => shrunk.has_key(key),
            None => same_bytes(self.0.key_area(), key),
        }
    }

    /// See [`EntryRef::prefetch_value`].
    #[inline]
    pub(crate) fn prefetch_value(self) {
        self.0.prefetch_value();
    }

    /// The key's bytes as they lie in the entry. Their address tells entries apart.
    #[must_use]
    pub fn key_area(self) -> &'a [u8] {
        self.0.key_area()
    }

    /// See [`EntryRef::type_name`].
    #[must_use]
    pub fn type_name(self) -> &'static str {
        self.shrunk().map_or_else(|| self.0.type_name(), |shrunk| shrunk.table().shape.type_name())
    }

    /// See [`EntryRef::with_shown_type`].
    pub fn with_shown_type<R>(self, with: impl FnOnce(&str) -> R) -> R {
        if self.is_shrunk() { with(self.type_name()) } else { self.0.with_shown_type(with) }
    }

    /// For a shrunk entry: its table, and the bytes of its string or the elements of its collection.
    #[must_use]
    #[inline]
    pub fn shrunk_size(self) -> Option<(&'a Table, usize)> {
        self.shrunk().map(|shrunk| (shrunk.table(), shrunk.elements().unwrap_or(shrunk.text_length())))
    }

    /// The number of the plain bytes of its key and value, and of those that are stored. `None` unless it can shrink as a whole.
    #[must_use]
    pub fn shrinkable_lengths(self) -> Option<(usize, usize)> {
        let Some(shrunk) = self.shrunk() else {
            return self
                .0
                .with_shrinkable(|parts| Some(parts.key.len() + parts.text.len()))
                .map(|plain| (plain, plain));
        };
        Some((shrunk.key_length() + shrunk.text_length(), self.0.key_length() + self.0.value_length()))
    }

    /// The bytes that an expansion would decode.
    #[must_use]
    #[inline]
    pub fn bytes_to_expand(self) -> usize {
        self.shrunk().map_or(0, ShrunkRef::text_length)
    }

    /// For a shrunk entry, how many values keep its table alive.
    #[must_use]
    pub fn users_of_table(self) -> Option<usize> {
        self.shrunk().map(|shrunk| shrunk.with_shared_table(Arc::strong_count))
    }

    /// For a shrunk entry, its table.
    #[must_use]
    pub fn shared_table(self) -> Option<Arc<Table>> {
        self.shrunk().map(|shrunk| shrunk.with_shared_table(Arc::clone))
    }

    /// See [`EntryRef::access`].
    #[must_use]
    #[inline]
    pub fn access(self) -> u32 {
        self.0.access()
    }

    /// See [`EntryRef::note_access`].
    #[inline]
    pub fn note_access(self, access: u32) {
        self.0.note_access(access);
    }

    /// See [`EntryRef::snapshot_mark`].
    #[must_use]
    #[inline]
    pub fn snapshot_mark(self) -> bool {
        self.0.snapshot_mark()
    }

    /// See [`EntryRef::expires_at`].
    #[must_use]
    #[inline]
    pub fn expires_at(self) -> Option<i64> {
        self.0.expires_at()
    }

    /// See [`EntryRef::is_plain`].
    #[must_use]
    #[inline]
    pub fn is_plain(self, length: usize) -> bool {
        self.0.is_plain(length)
    }

    /// See [`EntryRef::size`].
    #[must_use]
    pub fn size(self) -> usize {
        self.0.size()
    }

    /// See [`EntryRef::memory`].
    #[must_use]
    #[inline]
    pub fn memory(self) -> usize {
        self.0.memory()
    }
}
