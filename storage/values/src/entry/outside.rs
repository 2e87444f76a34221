//! Strings that lie outside their entry. The layout and encoding rules are stated in `entry.rs`.
//!
//! * A large string is *shared*, so that it can stay in the buffer that received it and be sent without a copy.
//! * A string is *separate* if the key would push it into the next size class. For example, 1,024 bytes beside a key take 1,280.

use super::header::entry_size;
use super::{Encoding, Entry, EntryRef};
use crate::paged_string::PagedString;
use crate::string::{StoredString, StringValue};
use simurgh_extension::size_class;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::shared_bytes::{RequestBuffer, SHARED_VALUE_MIN, SharedBytes};
use std::ptr::NonNull;

/// Shorter strings cannot save enough by an allocation of their own.
const SEPARATE_MIN: usize = 480;
/// The saving that pays for a second allocation, and for a second cache miss of a read.
const SAVED_BYTES_MIN: usize = 64;

/// The owning pointers, as the value area has them.
type SharedPointer = NonNull<SharedBytes>;
type SeparatePointer = NonNull<[u8]>;
const POINTER_ROOM: [u8; size_of::<SeparatePointer>()] = [0; _];

pub(super) enum OutsideString {
    Shared(SharedBytes),
    Separate(Box<[u8]>),
}

impl OutsideString {
    /// The form in which a new value lies outside its entry, if it does.
    #[inline]
    pub fn choose(
        key_length: usize,
        value: StringValue<'_>,
        has_expiry: bool,
        request: &RequestBuffer,
    ) -> Option<Self> {
        let StringValue::Bytes(bytes) = value else { return None };
        if bytes.len()
            < SEPARATE_MIN.min(Knob::SharedString.or(SHARED_VALUE_MIN)).min(Knob::SeparateString.or(usize::MAX))
        {
            return None;
        }
        Self::choose_for_long(key_length, bytes, has_expiry, request)
    }

    #[inline(never)]
    fn choose_for_long(key_length: usize, bytes: &[u8], has_expiry: bool, request: &RequestBuffer) -> Option<Self> {
        if bytes.len() >= Knob::SharedString.or(SHARED_VALUE_MIN) {
            return Some(Self::Shared(request.share_or_copy(bytes)));
        }
        let together = size_class(entry_size(key_length, bytes.len(), has_expiry));
        let entry = size_class(entry_size(key_length, size_of::<SeparatePointer>(), has_expiry));
        let is_smaller = entry + size_class(bytes.len()) + SAVED_BYTES_MIN <= together;
        (is_smaller || bytes.len() >= Knob::SeparateString.or(usize::MAX)).then(|| Self::Separate(bytes.into()))
    }
}

/// Copies `bytes` and pads them with zeros to `length`. The copy can grow within its size class without moving.
#[cold]
pub(super) fn padded_copy(bytes: &[u8], length: usize) -> OutsideString {
    let mut copy = Vec::with_capacity(size_class(length));
    copy.extend_from_slice(bytes);
    copy.resize(length, 0);
    OutsideString::Shared(copy.into())
}

impl Entry {
    pub(super) fn of_outside(key: &[u8], string: OutsideString, expires_at: Option<i64>, access: u32) -> Self {
        // With room for the pointer, the entry is allocated only once.
        let pointer_bytes = match string {
            OutsideString::Shared(_) => size_of::<SharedPointer>(),
            OutsideString::Separate(_) => size_of::<SeparatePointer>(),
        };
        let room = StringValue::Bytes(&POINTER_ROOM[..pointer_bytes]);
        let mut entry = Self::inline(key, room, Encoding::Raw, expires_at, access);
        entry.put_outside(string, expires_at);
        entry
    }

    /// Replaces value and expiry.
    pub(super) fn put_outside(&mut self, string: OutsideString, expires_at: Option<i64>) {
        match string {
            OutsideString::Shared(bytes) => {
                assert!(bytes.len() <= super::LENGTH_MAX, "a value is below 2 GiB");
                let pointer: SharedPointer = Box::leak(Box::new(bytes)).into();
                // SAFETY: the pointer owns the box that was just made.
                unsafe { self.put_pointer(pointer, Encoding::Shared, expires_at) }
            }
            OutsideString::Separate(bytes) => {
                let pointer: SeparatePointer = Box::leak(bytes).into();
                // SAFETY: the pointer owns the box that was just given up.
                unsafe { self.put_pointer(pointer, Encoding::Separate, expires_at) }
            }
        }
    }

    /// # Safety
    /// The pointer is what the encoding rule asks for under `encoding`.
    unsafe fn put_pointer<P>(&mut self, pointer: P, encoding: Encoding, expires_at: Option<i64>) {
        let room = &POINTER_ROOM[..size_of::<P>()];
        self.replace_inline(StringValue::Bytes(room), Encoding::Raw, expires_at);
        // SAFETY: the value area is plain bytes of the pointer's size, and gets the pointer before the header says so.
        unsafe {
            self.0.add(self.view().value_start()).cast::<P>().write_unaligned(pointer);
            self.header_mut().set_encoding(encoding as u32);
        }
    }

    /// Takes such a string out, leaving a string of no meaning.
    pub(super) fn take_outside(&mut self) -> Option<OutsideString> {
        let shared = self.view().shared_pointer();
        let boxed = self.view().separate_pointer();
        if shared.is_none() && boxed.is_none() {
            return None;
        }
        self.set_string_encoding(Encoding::Raw);
        // SAFETY: by the encoding rule the pointer owned a box. The entry has just given it up.
        unsafe {
            let shared = shared.map(|pointer| OutsideString::Shared(*Box::from_raw(pointer.as_ptr())));
            shared.or_else(|| boxed.map(|pointer| OutsideString::Separate(Box::from_raw(pointer.as_ptr()))))
        }
    }

    /// The bytes of such a string, to be changed in place.
    pub(super) fn outside_bytes_mut(&mut self) -> Option<&mut [u8]> {
        let (shared, separate) = (self.view().shared_pointer(), self.view().separate_pointer());
        // SAFETY: by the encoding rule the entry owns the box, and the result borrows `self` exclusively.
        unsafe {
            let shared = shared.map(|mut pointer| pointer.as_mut().make_mut());
            shared.or_else(|| separate.map(|mut pointer| pointer.as_mut()))
        }
    }

    /// Pads such a string to `length`, and returns true if that is done. A separate string has no room to grow, so it moves into the
    /// entry instead.
    pub(super) fn grow_outside(&mut self, length: usize) -> bool {
        if let Some(mut pointer) = self.view().shared_pointer() {
            // SAFETY: by the encoding rule the entry owns the box, and `&mut self` is exclusive.
            let bytes = unsafe { pointer.as_mut() };
            bytes.grow(length.checked_sub(bytes.len()).expect("a value does not shrink by growing"), size_class);
            return true;
        }
        let Some(bytes) = self.view().separate() else { return false };
        if bytes.len() == length {
            return true;
        }
        if let Some(OutsideString::Separate(bytes)) = self.take_outside() {
            self.replace_inline(StringValue::Bytes(&bytes), Encoding::Raw, self.view().expires_at());
        }
        false
    }
}

impl<'a> EntryRef<'a> {
    /// The value, if it is a shared string.
    pub fn shared(&self) -> Option<&'a SharedBytes> {
        // SAFETY: by the encoding rule the entry owns the box, and the entry stays unchanged for `'a`.
        self.shared_pointer().map(|pointer| unsafe { pointer.as_ref() })
    }

    /// The value for a reply that takes it without a further copy, if it is a shared string or one in pages.
    #[inline]
    pub fn to_shared(&self) -> Option<SharedBytes> {
        self.shared().cloned().or_else(|| self.paged_string().map(PagedString::to_shared))
    }

    /// The allocation of a separate string.
    pub(super) fn separate(&self) -> Option<&'a [u8]> {
        // SAFETY: by the encoding rule the entry owns the box, and the entry stays unchanged for `'a`.
        self.separate_pointer().map(|pointer| unsafe { pointer.as_ref() })
    }

    /// The value, if it is a string outside the entry.
    pub(super) fn outside_string(&self) -> Option<StoredString<'a>> {
        let bytes = self.shared().map(|bytes| &**bytes).or_else(|| self.separate());
        bytes.map(StoredString::Bytes).or_else(|| self.paged_string().map(StoredString::Paged))
    }

    /// The value, if it is a string in pages.
    #[must_use]
    pub fn paged_string(&self) -> Option<&'a PagedString> {
        self.collection()?.into_extension()
    }

    /// The memory of a string outside the entry.
    pub(super) fn outside_memory(&self) -> usize {
        let bytes = self.shared().map(SharedBytes::capacity).or_else(|| self.separate().map(<[u8]>::len));
        bytes.map_or(0, size_class)
    }

    fn shared_pointer(&self) -> Option<SharedPointer> {
        // SAFETY: by the encoding rule the value area is such a pointer.
        (self.encoding() == Encoding::Shared).then(|| unsafe { self.read_value_area() })
    }

    fn separate_pointer(&self) -> Option<SeparatePointer> {
        // SAFETY: by the encoding rule the value area is such a pointer.
        (self.encoding() == Encoding::Separate).then(|| unsafe { self.read_value_area() })
    }
}
