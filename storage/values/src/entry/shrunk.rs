//! A shrunk entry: one allocation with the coded key in the place of the key, and with this as its value area.
//!
//! ```text
//! [ table u16 ][ length of the key u8 ][ length of the text u16 ][ elements u16, for a collection ][ coded text ]
//! ```
//!
//! The *text* is the string, or the packed form of the collection. The table knows the type. Header and expiry are those of any entry.
//! The layout and encoding rules are stated in `entry.rs`.

use super::header::{ENCODING, SHRUNK};
use super::{Encoding, Entry, EntryRef};
use crate::collection::Collection;
use crate::shrinking::{Saving, Shape, TEXT_BYTES_MAX, Table, with_scratch};
use crate::string::{HYPERLOGLOG_MAGIC, StoredString, StringValue};
use simurgh_extension::size_class;
use simurgh_phrases::SLACK;
use std::mem::ManuallyDrop;
use std::sync::Arc;

const RAW: u32 = SHRUNK;
const INTEGER: u32 = SHRUNK + 1;
const COLLECTION: u32 = SHRUNK + 2;

const KEY_BYTES_MAX: usize = u8::MAX as usize;
/// The longest value area that a header describes.
const AREA_BYTES_MAX: usize = (1 << 15) - 1;
const FRONT_BYTES: usize = 5;
/// A command on a set or sorted set mostly needs one member, but decodes all. So a longer one must save more.
const SHORT_SET_BYTES_MAX: usize = 256;

/// What the shrunk form of a plain entry is made of.
#[derive(Clone, Copy, Debug)]
pub struct Shrinkable<'a> {
    pub shape: Shape,
    pub key: &'a [u8],
    pub text: &'a [u8],
    encoding: u32,
    elements: Option<u16>,
}

impl EntryRef<'_> {
    /// The type for which its table is learned. `None` if nothing of it shrinks.
    #[must_use]
    #[inline]
    pub fn shape(&self) -> Option<Shape> {
        match self.collection() {
            Some(collection) => collection.shape(),
            // With its key, such a string takes hardly more than the shortest shrunk entry.
            None => (self.encoding() != Encoding::Embstr).then_some(Shape::String),
        }
    }

    /// Calls `with` for its parts, if it can be shrunk as a whole.
    pub fn with_shrinkable<R>(&self, with: impl FnOnce(Shrinkable<'_>) -> Option<R>) -> Option<R> {
        let shape = self.shape()?;
        let key = Some(self.key()).filter(|key| key.len() <= KEY_BYTES_MAX)?;
        let offer = |text: &[u8], encoding, elements| {
            (text.len() <= TEXT_BYTES_MAX).then(|| with(Shrinkable { shape, key, text, encoding, elements }))?
        };
        if let Some(collection) = self.collection() {
            let text = collection.packed()?;
            return offer(text, COLLECTION, Some(u16::try_from(collection.len()).ok().filter(|count| *count > 0)?));
        }
        match self.string().ok()? {
            StoredString::Int(number) => offer(itoa::Buffer::new().format(number).as_bytes(), INTEGER, None),
            StoredString::Bytes(bytes) if !bytes.starts_with(HYPERLOGLOG_MAGIC) => offer(bytes, RAW, None),
            StoredString::Bytes(_) | StoredString::Paged(_) => None,
        }
    }

    /// Its shrunk form, unless that would not save enough. `parts` are its own, and the table has their shape.
    #[must_use]
    pub fn to_shrunk(&self, parts: Shrinkable<'_>, table: Arc<Table>, saving: Saving) -> Option<Entry> {
        assert!(parts.shape.type_name() == table.shape.type_name(), "the table knows how to build the value");
        let is_long_set =
            matches!(parts.shape, Shape::Set | Shape::SortedSet) && parts.text.len() > SHORT_SET_BYTES_MAX;
        let saving = if is_long_set && saving == Saving::Worthwhile { Saving::Large } else { saving };
        let memory_max = saving.bytes_max(self.memory());
        let mut entry = with_scratch(|coded| {
            table.encode(parts.key, Saving::Any.bytes_max(parts.key.len()), coded).then_some(())?;
            let key_length = coded.len();
            coded.extend([0, 0, parts.key.len() as u8]);
            coded.extend((parts.text.len() as u16).to_ne_bytes());
            if let Some(elements) = parts.elements {
                coded.extend(elements.to_ne_bytes());
            }
            let length_max = saving.bytes_max(parts.text.len()) + Saving::Any.bytes_max(parts.key.len());
            table.encode(parts.text, length_max.min(memory_max).min(AREA_BYTES_MAX), coded).then_some(())?;
            let (key, area) = coded.split_at(key_length);
            let size = super::entry_size(key.len(), area.len(), self.has_expiry());
            let value = StringValue::Bytes(area);
            (size_class(size) <= memory_max)
                .then(|| Entry::inline(key, value, Encoding::Raw, self.expires_at(), self.access()))
        })?;
        entry.set_snapshot_mark(self.snapshot_mark());
        let number = table.into_number(ShrunkRef(entry.view()).saved_bytes());
        entry.value_bytes_mut()[..2].copy_from_slice(&number.to_ne_bytes());
        // SAFETY: the value area begins with a number that the entry now owns.
        unsafe { entry.header_mut().set_encoding(parts.encoding) };
        Some(entry)
    }
}

impl Entry {
    /// Takes the place of this entry, which is freed.
    pub fn become_other(&mut self, other: Self) {
        std::mem::replace(self, other).free();
    }

    /// Makes a shrunk entry plain. `key` is its own.
    pub fn expand(&mut self, key: &[u8]) {
        if let Some(plain) = ShrunkRef::of(self.view()).map(|shrunk| shrunk.to_plain(key)) {
            self.become_other(plain);
        }
    }

    /// Gives up the table of a shrunk entry, leaving a key and a string of no meaning.
    #[inline]
    pub(super) fn release_table(&mut self) {
        let Some(shrunk) = ShrunkRef::of(self.view()) else { return };
        let number = shrunk.number();
        let saved_bytes = shrunk.saved_bytes();
        self.set_string_encoding(Encoding::Raw);
        // SAFETY: by the encoding rule the entry owned the number, and it has just given it up.
        unsafe { Table::release(number, saved_bytes) }
    }
}

/// A borrowed entry that is shrunk.
#[derive(Clone, Copy)]
pub(super) struct ShrunkRef<'a>(EntryRef<'a>);

impl<'a> ShrunkRef<'a> {
    #[inline(always)]
    pub fn of(entry: EntryRef<'a>) -> Option<Self> {
        entry.is_shrunk().then_some(Self(entry))
    }

    fn encoding(self) -> u32 {
        self.0.header().meta() & ENCODING
    }

    fn number_at(self, offset: usize) -> u16 {
        u16::from_ne_bytes(*self.0.value_area()[offset..].first_chunk().expect("the front is complete"))
    }

    fn number(self) -> u16 {
        self.number_at(0)
    }

    pub fn key_length(self) -> usize {
        self.0.value_area()[2].into()
    }

    pub fn text_length(self) -> usize {
        self.number_at(3).into()
    }

    pub fn elements(self) -> Option<usize> {
        (self.encoding() == COLLECTION).then(|| self.number_at(FRONT_BYTES).into())
    }

    pub fn table(self) -> &'a Table {
        // SAFETY: by the encoding rule the entry owns the number, and the entry stays unchanged for `'a`.
        unsafe { Table::numbered(self.number()) }
    }

    pub fn with_shared_table<R>(self, with: impl FnOnce(&Arc<Table>) -> R) -> R {
        // SAFETY: by the encoding rule the entry owns the number.
        unsafe { Table::with_shared(self.number(), with) }
    }

    fn saved_bytes(self) -> isize {
        (self.key_length() + self.text_length()) as isize - (self.0.key_length() + self.0.value_length()) as isize
    }

    #[inline]
    pub fn with_key<R>(self, with: impl FnOnce(&[u8]) -> R) -> R {
        let mut key = [0; KEY_BYTES_MAX + SLACK];
        let length = self.key_length();
        self.table().codebook.decode(self.0.key_area(), &mut key[..length + SLACK]);
        with(&key[..length])
    }

    #[inline(never)]
    pub fn has_key(self, key: &[u8]) -> bool {
        self.key_length() == key.len() && self.with_key(|own| own == key)
    }

    #[inline(never)]
    fn to_plain(self, key: &[u8]) -> Entry {
        let table = self.table();
        let coded = &self.0.value_area()[FRONT_BYTES + self.elements().map_or(0, |_| size_of::<u16>())..];
        let expires_at = self.0.expires_at();
        let access = self.0.access();
        let mut plain = table.with_decoded(coded, self.text_length(), |text| match self.encoding() {
            COLLECTION => Entry::of_collection(key, table.shape.unpack(text), expires_at, access),
            INTEGER => Entry::new(key, StringValue::from_bytes(text), Encoding::Int, expires_at, access),
            _ => Entry::new(key, StringValue::Bytes(text), Encoding::Raw, expires_at, access),
        });
        plain.set_snapshot_mark(self.0.snapshot_mark());
        plain
    }

    pub fn copy(self, key: &[u8]) -> PlainCopy {
        PlainCopy(ManuallyDrop::new(self.to_plain(key)))
    }
}

/// The plain form of a shrunk entry, to be read. It belongs to no table.
#[derive(Debug)]
pub struct PlainCopy(ManuallyDrop<Entry>);

// SAFETY: it owns its entry, and an entry is tied to no thread.
unsafe impl Send for PlainCopy {}

impl PlainCopy {
    #[must_use]
    #[inline]
    pub fn view(&self) -> EntryRef<'_> {
        self.0.view()
    }

    /// Its collection, if it has one.
    #[must_use]
    pub fn into_collection(mut self) -> Option<Collection> {
        self.0.take_collection()
    }
}

impl Drop for PlainCopy {
    #[inline(never)]
    fn drop(&mut self) {
        // SAFETY: the entry may be taken once, and `drop` runs once.
        unsafe { ManuallyDrop::take(&mut self.0) }.free();
    }
}
