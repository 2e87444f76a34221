//! An entry: a key, its value and their metadata, in one allocation. `header.rs` has the layout.
//!
//! The value area of a string is its bytes or eight bytes of integer; that of any other type is the word of a [`Collection`], which
//! leads to everything else and is not aligned (`collection_word.rs`). Some strings lie outside the entry (`outside.rs`).
//! Key and value may be shrunk (`shrunk.rs`). So a table lends an entry as a [`StoredRef`], and only a plain one is an [`EntryRef`].
//!
//! One pointer leads from the table to everything a GET needs, and a key without an expiry pays nothing for those that
//! have one. Allocations are whole size classes, so a value can change its length within the class without
//! reallocating; the classes are at least an eighth apart, so appending stays amortised without a capacity field.
//!
//! The `unsafe` code relies on two rules. The header is written only in this module, and every safe method leaves both true.
//!
//! * **Layout**: an [`Entry`] alone owns an allocation of `size_class(size())` bytes, whose first `size()` are initialised.
//! * **Encoding**: the header names a collection type only while the value area is the owning word of such a collection. It says
//!   `Shared` only while that area is an owning `Box<SharedBytes>`, and `Separate` only while it is an owning `Box<[u8]>`.
//!   It names a shrunk form only while that area begins with a table's number that the entry owns.
#![allow(unsafe_code)]

mod header;
mod outside;
mod shrunk;
mod stored;
mod view;

pub(crate) use header::EXPIRY;
pub use shrunk::{PlainCopy, Shrinkable};
pub use stored::{Expanded, StoredRef};
pub use view::EntryRef;

use crate::collection::Collection;
use crate::relocation::Relocation;
use crate::string::encoding_beside;
use crate::string::{StoredString, StringValue};
use header::{Header, LONG_KEY, entry_size, key_start};
use outside::{OutsideString, padded_copy};
use simurgh_extension::size_class;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::shared_bytes::{RequestBuffer, SHARED_VALUE_MIN};
use std::alloc::{Layout, alloc, dealloc, handle_alloc_error, realloc};
use std::ptr::NonNull;

/// The longest key or value, in bytes.
pub const LENGTH_MAX: usize = (1 << 31) - 1;
const _: () = assert!(simurgh_protocol::resp::ARGUMENT_MAX <= LENGTH_MAX, "every argument fits an entry");

/// How a write changes the expiry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expiry {
    /// Keeps the expiry.
    Keep,
    /// Removes the expiry.
    Clear,
    /// Sets the expiry, in milliseconds of Unix time.
    At(i64),
}

/// How a value is represented, as `OBJECT ENCODING` names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Encoding {
    /// A string that was built up in place, or is longer than 44 bytes.
    Raw = 0,
    /// A string that is a 64-bit integer, kept as one.
    Int = 1,
    /// A string of at most 44 bytes.
    Embstr = 2,
    /// A large string outside the entry. Clients see it as `raw`.
    Shared = 3,
    /// A string in an allocation of its own, which it fills better. Clients see it as `raw`.
    Separate = 4,
    /// A collection, which names its own representation.
    Collection = 5,
}

impl Encoding {
    fn from_bits(bits: u32) -> Self {
        match bits {
            0 => Self::Raw,
            1 => Self::Int,
            2 => Self::Embstr,
            3 => Self::Shared,
            4 => Self::Separate,
            _ => Self::Collection,
        }
    }
}

/// A collection's encoding is this and its type.
const FIRST_TYPE: u32 = Encoding::Collection as u32;
/// Bytes of a collection's word in the value area.
const COLLECTION: usize = size_of::<NonNull<u8>>();

/// An owned entry. Freed by [`Entry::free`], not by `Drop`: the table that owns it keeps it as a packed word.
#[derive(Debug)]
pub struct Entry(NonNull<u8>);

fn layout(size: usize) -> Layout {
    Layout::from_size_align(size_class(size), 4).expect("lengths are below 2^31 each")
}

impl Entry {
    /// A new entry. Key and value must be at most [`LENGTH_MAX`] bytes long, which the parser's limits see to.
    #[must_use]
    pub fn new(key: &[u8], value: StringValue<'_>, encoding: Encoding, expires_at: Option<i64>, access: u32) -> Self {
        Self::received(key, value, encoding, expires_at, access, RequestBuffer::NONE)
    }

    /// Like [`Entry::new`]; a large value may keep the `request` buffer instead of being copied.
    pub fn received(
        key: &[u8],
        value: StringValue<'_>,
        encoding: Encoding,
        expires_at: Option<i64>,
        access: u32,
        request: &RequestBuffer,
    ) -> Self {
        assert!(key.len() <= LENGTH_MAX, "a key is below 2 GiB");
        if let Some(string) = OutsideString::choose(key.len(), value, expires_at.is_some(), request) {
            return Self::of_outside(key, string, expires_at, access);
        }
        Self::inline(key, value, encoding, expires_at, access)
    }

    /// A new entry that holds its value itself.
    #[inline]
    fn inline(key: &[u8], value: StringValue<'_>, encoding: Encoding, expires_at: Option<i64>, access: u32) -> Self {
        let encoding = encoding_beside(key.len(), value, encoding, expires_at.is_some());
        let header = Header::new(encoding as u32 | access << 8, key.len(), value.stored_length(), expires_at.is_some());
        let size = entry_size(key.len(), value.stored_length(), expires_at.is_some());
        // SAFETY: `alloc` needs a size above zero, and `size_class` is at least 8.
        let base = unsafe { alloc(layout(size)) };
        let Some(base) = NonNull::new(base) else { handle_alloc_error(layout(size)) };
        let mut entry = Self(base);
        // SAFETY: these writes fill the `size` bytes just allocated, header first. `encoding_beside` names no pointer.
        unsafe {
            base.cast::<Header>().write(header);
            if key.len() >= LONG_KEY {
                entry.write(size_of::<Header>(), &(key.len() as u32).to_ne_bytes());
            }
            entry.write(key_start(key.len()), key);
            entry.write_value(value);
            entry.restore_expiry(expires_at);
        }
        entry
    }

    /// A new entry that holds a collection.
    #[must_use]
    pub fn of_collection(key: &[u8], collection: Collection, expires_at: Option<i64>, access: u32) -> Self {
        let mut entry = Self::inline(key, StringValue::Bytes(&[0; COLLECTION]), Encoding::Raw, expires_at, access);
        entry.put_collection(collection);
        entry
    }

    /// Frees a collection or a string outside the entry, or gives up the table of a shrunk one.
    #[inline]
    fn drop_indirect(&mut self) {
        if self.view().is_indirect() {
            self.release_table();
            drop((self.take_collection(), self.take_outside()));
        }
    }

    /// A copy of an entry, under another key.
    #[must_use]
    pub fn copy_of(source: EntryRef<'_>, key: &[u8], access: u32) -> Self {
        if let Some(bytes) = source.shared() {
            // Copied now, so that `maxmemory` sees the growth at this command and not at a later write.
            return Self::of_outside(key, padded_copy(bytes, bytes.len()), source.expires_at(), access);
        }
        if let Some(collection) = source.collection() {
            return Self::of_collection(key, (*collection).clone(), source.expires_at(), access);
        }
        let value = source.string().ok().and_then(StoredString::plain).expect("any other value is a plain string");
        Self::new(key, value, source.encoding(), source.expires_at(), access)
    }

    /// Moves the entry and a string outside it, as far as the allocator wants that.
    pub fn relocate(&mut self, relocation: &mut Relocation) {
        let size = self.view().size();
        if relocation.wants_at(self.0.as_ptr(), size) {
            // SAFETY: the layout is not empty.
            let Some(moved) = NonNull::new(unsafe { alloc(layout(size)) }) else { handle_alloc_error(layout(size)) };
            // SAFETY: both allocations have this layout. Nothing points into an entry, and the copy takes over what it owned.
            unsafe {
                std::ptr::copy_nonoverlapping(self.0.as_ptr(), moved.as_ptr(), size);
                dealloc(std::mem::replace(&mut self.0, moved).as_ptr(), layout(size));
            }
        }
        if let Some(copy) = self.view().separate().filter(|bytes| relocation.wants(bytes)).map(Box::from) {
            self.put_outside(OutsideString::Separate(copy), self.view().expires_at());
        }
    }

    /// Renames the entry.
    #[must_use]
    pub fn under(mut self, key: &[u8]) -> Self {
        let (collection, string, view) = (self.take_collection(), self.take_outside(), self.view());
        let (expires_at, access) = (view.expires_at(), view.access());
        let renamed = match (collection, string) {
            (Some(collection), _) => Self::of_collection(key, collection, expires_at, access),
            (None, Some(string)) => Self::of_outside(key, string, expires_at, access),
            (None, None) => {
                let value = view.string().ok().and_then(StoredString::plain).expect("it lies in the entry");
                Self::new(key, value, view.encoding(), expires_at, access)
            }
        };
        self.free();
        renamed
    }

    /// Takes the collection out, if there is one, leaving a string of no meaning.
    pub fn take_collection(&mut self) -> Option<Collection> {
        let (of_type, word) = self.view().collection_word()?;
        self.set_string_encoding(Encoding::Raw);
        // SAFETY: by the encoding rule the word owned a collection of this type. The entry has just given it up.
        Some(unsafe { Collection::from_word(of_type, word) })
    }

    /// Puts a collection in place of the value.
    pub fn put_collection(&mut self, collection: Collection) {
        if self.view().encoding() != Encoding::Raw || self.view().value_length() != COLLECTION {
            self.set_value(StringValue::Bytes(&[0; COLLECTION]), Encoding::Raw);
        }
        let offset = self.view().value_start();
        let (of_type, word) = collection.into_word();
        // SAFETY: the value area holds `COLLECTION` plain bytes (see above), and gets the word before the header names its type.
        unsafe {
            self.0.as_ptr().add(offset).cast::<NonNull<u8>>().write_unaligned(word);
            self.header_mut().set_encoding(FIRST_TYPE + of_type as u32);
        }
    }

    /// Takes ownership of a pointer given out by [`Entry::into_raw`].
    ///
    /// # Safety
    /// Each raw pointer may be turned back once.
    pub(crate) unsafe fn from_raw(base: NonNull<u8>) -> Self {
        Self(base)
    }

    /// Gives the allocation away.
    pub(crate) fn into_raw(self) -> NonNull<u8> {
        self.0
    }

    /// A view of the entry, which may be shrunk.
    #[must_use]
    #[inline]
    pub fn stored(&self) -> StoredRef<'_> {
        self.view().into()
    }

    /// A view of the entry, which is plain.
    #[must_use]
    #[inline]
    pub fn view(&self) -> EntryRef<'_> {
        // SAFETY: the view borrows `self`, which owns the allocation.
        unsafe { EntryRef::from_raw(self.0) }
    }

    /// Frees the allocation, and a collection.
    pub fn free(mut self) {
        self.drop_indirect();
        let size = self.view().size();
        // SAFETY: by the layout rule this is the allocation's layout and `self`, consumed here, its only owner.
        unsafe { dealloc(self.0.as_ptr(), layout(size)) }
    }

    /// # Safety
    /// The caller restores the layout and encoding rules before the entry is used.
    #[inline]
    unsafe fn header_mut(&mut self) -> &mut Header {
        // SAFETY: the allocation begins with an aligned header, and `&mut self` is exclusive.
        unsafe { self.0.cast::<Header>().as_mut() }
    }

    /// # Safety
    /// The range lies in the allocation, behind the header, and covers no collection's word.
    unsafe fn write(&mut self, offset: usize, bytes: &[u8]) {
        // SAFETY: callers write inside the size they allocated; `bytes` cannot overlap an exclusively held entry.
        unsafe { std::ptr::copy_nonoverlapping(bytes.as_ptr(), self.0.as_ptr().add(offset), bytes.len()) }
    }

    /// # Safety
    /// The header describes a string of this value's length, and the allocation has room for it.
    unsafe fn write_value(&mut self, value: StringValue<'_>) {
        let offset = self.view().value_start();
        // SAFETY: the caller has made the value area as long as the value.
        unsafe {
            match value {
                StringValue::Int(number) => self.write(offset, &number.to_ne_bytes()),
                StringValue::Bytes(bytes) => self.write(offset, bytes),
            }
        }
    }

    /// # Safety
    /// `from` is the present size, and the caller makes header and content agree with `to`.
    unsafe fn reallocate(&mut self, from: usize, to: usize) {
        let (from, to) = (layout(from), layout(to));
        if from == to {
            return;
        }
        // SAFETY: the caller passes the allocation's size as `from`; `to` is not empty and differs from it in size alone.
        let base = unsafe { realloc(self.0.as_ptr(), from, to.size()) };
        let Some(base) = NonNull::new(base) else { handle_alloc_error(to) };
        self.0 = base;
    }

    /// Replaces the access field.
    #[inline]
    pub fn set_access(&mut self, access: u32) {
        self.view().note_access(access);
    }

    /// Marks the entry.
    #[inline]
    pub fn set_snapshot_mark(&mut self, snapshot_mark: bool) {
        self.view().header().set_snapshot_mark(snapshot_mark);
    }

    #[inline]
    fn set_string_encoding(&mut self, encoding: Encoding) {
        assert!((encoding as u32) < Encoding::Shared as u32, "bytes are never read as a pointer");
        // SAFETY: the lengths stay, and any bytes may be read as a string.
        unsafe { self.header_mut().set_encoding(encoding as u32) }
    }

    /// Replaces the value; key, expiry and access field stay.
    pub fn set_value(&mut self, value: StringValue<'_>, encoding: Encoding) {
        self.replace(value, encoding, self.view().expires_at(), RequestBuffer::NONE);
    }

    /// Replaces value and expiry; key and access field stay.
    pub fn replace(
        &mut self,
        value: StringValue<'_>,
        encoding: Encoding,
        expires_at: Option<i64>,
        request: &RequestBuffer,
    ) {
        match OutsideString::choose(self.view().key_length(), value, expires_at.is_some(), request) {
            Some(string) => self.put_outside(string, expires_at),
            None => self.replace_inline(value, encoding, expires_at),
        }
    }

    /// Replaces value and expiry, and keeps the value in the entry.
    #[inline]
    fn replace_inline(&mut self, value: StringValue<'_>, encoding: Encoding, expires_at: Option<i64>) {
        let (size, key_length, length) = (self.view().size(), self.view().key_length(), value.stored_length());
        Header::check_value(length);
        self.drop_indirect();
        // SAFETY: the value owns nothing now. Header, value and expiry are written for the new size; `length` was checked to fit.
        unsafe {
            self.reallocate(size, entry_size(key_length, length, expires_at.is_some()));
            self.set_string_encoding(encoding_beside(key_length, value, encoding, expires_at.is_some()));
            self.header_mut().set_value(length, expires_at.is_some());
            self.write_value(value);
            self.restore_expiry(expires_at);
        }
    }

    /// Overwrites a value of equal length without an expiry. No counter changes.
    #[inline]
    pub fn overwrite(&mut self, bytes: &[u8], encoding: Encoding, access: u32) {
        assert!(self.view().is_plain(bytes.len()), "only as many bytes fit");
        let key_length = self.view().key_length();
        self.set_string_encoding(encoding_beside(key_length, StringValue::Bytes(bytes), encoding, false));
        self.set_access(access);
        // SAFETY: `is_plain` has checked that the value is a string of this length.
        unsafe {
            self.write(self.view().value_start(), bytes);
        }
    }

    /// # Safety
    /// The header describes the allocation, and has the expiry flag if there is an expiry.
    unsafe fn restore_expiry(&mut self, expires_at: Option<i64>) {
        if let Some(at) = expires_at {
            let size = self.view().size();
            // SAFETY: with the flag that the caller has set, the last bytes are the expiry's.
            unsafe {
                self.write(size - EXPIRY, &at.to_ne_bytes());
            }
        }
    }

    /// Pads a byte string with zeros to `length`, and marks it `raw`.
    pub fn grow_value(&mut self, length: usize) {
        assert!(length <= LENGTH_MAX, "a value is below 2 GiB");
        if self.grow_outside(length) {
            return;
        }
        let (old, expires_at) = (self.view().value_length(), self.view().expires_at());
        assert!(matches!(self.view().encoding(), Encoding::Raw | Encoding::Embstr), "only bytes grow");
        let added = length.checked_sub(old).expect("a value does not shrink by growing");
        if length >= Knob::SharedString.or(SHARED_VALUE_MIN) {
            let grown = padded_copy(self.value_bytes_mut(), length);
            return self.put_outside(grown, expires_at);
        }
        Header::check_value(length);
        let (size, start) = (self.view().size(), self.view().value_start());
        // SAFETY: allocation and header both grow by `added` bytes, which are zeroed; the expiry is written again behind them.
        unsafe {
            self.reallocate(size, size + added);
            self.header_mut().set_value(length, expires_at.is_some());
            std::ptr::write_bytes(self.0.as_ptr().add(start + old), 0, added);
            self.restore_expiry(expires_at);
        }
        self.set_string_encoding(Encoding::Raw);
    }

    /// The bytes of a value that is no integer, to be changed in place.
    pub fn value_bytes_mut(&mut self) -> &mut [u8] {
        let view = self.view();
        if view.is_indirect() {
            return self.outside_bytes_mut().expect("only bytes are edited");
        }
        assert!(matches!(view.encoding(), Encoding::Raw | Encoding::Embstr), "only bytes are edited");
        let (offset, length) = (view.value_start(), view.value_length());
        // SAFETY: by the layout rule the value is initialised. It is no pointer (checked above), and `&mut self` is exclusive.
        unsafe { std::slice::from_raw_parts_mut(self.0.as_ptr().add(offset), length) }
    }

    /// Sets or removes the expiry.
    pub fn set_expiry(&mut self, expires_at: Option<i64>) {
        let (size, had) = (self.view().size(), self.view().has_expiry());
        let length = self.view().value_length();
        // SAFETY: the allocation, the flag and the expiry's bytes change together.
        unsafe {
            match (had, expires_at) {
                (false, Some(_)) => self.reallocate(size, size + EXPIRY),
                (true, None) => self.reallocate(size, size - EXPIRY),
                (false, None) | (true, Some(_)) => {}
            }
            self.header_mut().set_value(length, expires_at.is_some());
            self.restore_expiry(expires_at);
        }
        let view = self.view();
        if !view.is_indirect()
            && let Ok(Some(value)) = view.string().map(StoredString::plain)
        {
            let encoding = encoding_beside(view.key_length(), value, view.encoding(), expires_at.is_some());
            self.set_string_encoding(encoding);
        }
    }
}

#[cfg(test)]
mod tests;
