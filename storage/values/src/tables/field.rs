//! The fields of large hashes, each in a block of its own.
//!
//! ```text
//! field:  [ field length ][ value length ][ field ][ value, or a pointer to it if tag & 2 ][ expiry i64, if tag & 1 ]
//! ```
//!
//! Lengths take a byte up to 127 and one more for each seven bits. A long value that fills a size class, as most embeddings do, lies
//! apart in a block of its own. Together with its field it would take the next class, which is up to a quarter larger.
#![allow(unsafe_code)]

use crate::entry::LENGTH_MAX;
use crate::tables::tagged_block::{BlockElement, TaggedBlock, length_width};
use simurgh_extension::size_class;
use std::marker::PhantomData;

const EXPIRY: usize = size_of::<i64>();
const EXPIRES: u8 = 1;
const VALUE_APART: u8 = 2;
/// For a shorter value, the saving is not worth a second read from memory.
const APART_BYTES_MIN: usize = 512;

/// A hash's field with its value.
#[derive(Debug)]
pub struct Field(TaggedBlock);

/// A borrowed field.
#[derive(Clone, Copy, Debug)]
pub struct FieldRef<'a> {
    block: TaggedBlock,
    owner: PhantomData<&'a Field>,
}

impl<'a> FieldRef<'a> {
    /// The lengths of field and value, and the offset behind them.
    #[inline]
    fn lengths(&self) -> (usize, usize, usize) {
        // SAFETY: every field begins with its two lengths.
        unsafe {
            let (field, offset) = self.block.length(0);
            let (value, offset) = self.block.length(offset);
            (field, value, offset)
        }
    }

    fn has_expiry(&self) -> bool {
        self.block.tag() & EXPIRES != 0
    }

    /// The field's name.
    #[must_use]
    #[inline]
    pub fn field(&self) -> &'a [u8] {
        let (field, _, offset) = self.lengths();
        // SAFETY: `Field::new` and `replace` write every part that the lengths and the tag announce; the field is borrowed for `'a`.
        unsafe { self.block.bytes(offset, field) }
    }

    /// The field's value.
    #[must_use]
    #[inline]
    pub fn value(&self) -> &'a [u8] {
        let (field, value, offset) = self.lengths();
        let (block, offset) = self.value_block().map_or((self.block, offset + field), |block| (block, 0));
        // SAFETY: `Field::new` and `replace` write every part that the lengths and the tag announce; the field is borrowed for `'a`.
        unsafe { block.bytes(offset, value) }
    }

    /// The value, if it is an allocation of its own.
    pub(crate) fn value_apart(&self) -> Option<&'a [u8]> {
        self.value_block().map(|_| self.value())
    }

    #[inline]
    fn value_block(&self) -> Option<TaggedBlock> {
        (self.block.tag() & VALUE_APART != 0).then(|| {
            let (field, _, offset) = self.lengths();
            // SAFETY: with this tag, `Field::new` has written a pointer behind the field.
            unsafe { self.block.pointer(offset + field) }
        })
    }

    /// When the field expires, in milliseconds of Unix time.
    #[must_use]
    #[inline]
    pub fn expires_at(&self) -> Option<i64> {
        if !self.has_expiry() {
            return None;
        }
        // SAFETY: the tag says that the block ends with an expiry, which `Field::new` or `replace` has written.
        let bytes = unsafe { self.block.bytes(self.size() - EXPIRY, EXPIRY) };
        Some(i64::from_ne_bytes(bytes.try_into().expect("an expiry takes eight bytes")))
    }

    fn size(&self) -> usize {
        let (field, value, _) = self.lengths();
        Field::size(field, value, self.block.tag())
    }
}

impl Field {
    /// A field with its value, each at most [`LENGTH_MAX`] bytes long.
    #[must_use]
    pub fn new(field: &[u8], value: &[u8], expires_at: Option<i64>) -> Self {
        assert!(field.len() <= LENGTH_MAX && value.len() <= LENGTH_MAX, "a field's parts are below 2 GiB");
        let tag = Self::tag_of(field.len(), value.len(), expires_at.is_some());
        let block = TaggedBlock::allocate(Self::size(field.len(), value.len(), tag), tag);
        // SAFETY: the blocks are new, and `size` adds up exactly the parts written here.
        unsafe {
            let mut offset = block.write_length(0, field.len());
            offset = block.write_length(offset, value.len());
            offset = block.write(offset, field);
            offset = if tag & VALUE_APART == 0 {
                block.write(offset, value)
            } else {
                let apart = TaggedBlock::allocate(value.len(), 0);
                apart.write(0, value);
                block.write_pointer(offset, apart)
            };
            if let Some(at) = expires_at {
                block.write(offset, &at.to_ne_bytes());
            }
        }
        Self(block)
    }

    #[inline]
    fn tag_of(field: usize, value: usize, expires: bool) -> u8 {
        let tag = if expires { EXPIRES } else { 0 };
        let bytes = |tag| size_class(Self::size(field, value, tag));
        let is_apart = value >= APART_BYTES_MIN && bytes(tag | VALUE_APART) + size_class(value) < bytes(tag);
        if is_apart { tag | VALUE_APART } else { tag }
    }

    #[inline]
    fn size(field: usize, value: usize, tag: u8) -> usize {
        let value_part = if tag & VALUE_APART == 0 { value } else { size_of::<TaggedBlock>() };
        length_width(field) + length_width(value) + field + value_part + if tag & EXPIRES == 0 { 0 } else { EXPIRY }
    }

    /// A view of the field.
    #[must_use]
    pub fn view(&self) -> FieldRef<'_> {
        FieldRef { block: self.0, owner: PhantomData }
    }

    /// Replaces the value; the expiry stays.
    pub fn set_value(&mut self, value: &[u8]) {
        self.replace(value, self.view().expires_at());
    }

    /// Sets or removes the expiry.
    pub fn set_expiry(&mut self, expires_at: Option<i64>) {
        let view = self.view();
        match (view.has_expiry(), expires_at) {
            (false, None) => {}
            (true, Some(at)) => {
                let offset = view.size() - EXPIRY;
                // SAFETY: the tag says that the block ends with an expiry, and `&mut self` is exclusive.
                unsafe { self.0.write(offset, &at.to_ne_bytes()) };
            }
            (true, None) | (false, Some(_)) => *self = Self::new(view.field(), view.value(), expires_at),
        }
    }

    /// Replaces value and expiry.
    pub fn replace(&mut self, value: &[u8], expires_at: Option<i64>) {
        let view = self.view();
        let (field, old, offset) = view.lengths();
        let tag = Self::tag_of(field, value.len(), expires_at.is_some());
        let fits = (tag | self.0.tag()) & VALUE_APART == 0
            && size_class(Self::size(field, value.len(), tag)) == size_class(view.size())
            && length_width(old) == length_width(value.len());
        if !fits {
            *self = Self::new(view.field(), value, expires_at);
            return;
        }
        // SAFETY: the lengths keep their widths and all of it fits the class; `&mut self` is exclusive.
        unsafe {
            self.0.write_length(length_width(field), value.len());
            let offset = self.0.write(offset + field, value);
            if let Some(at) = expires_at {
                self.0.write(offset, &at.to_ne_bytes());
            }
        }
        self.0 = self.0.with_tag(tag);
    }
}

impl Clone for Field {
    fn clone(&self) -> Self {
        let view = self.view();
        Self::new(view.field(), view.value(), view.expires_at())
    }
}

impl Drop for Field {
    fn drop(&mut self) {
        let view = self.view();
        // SAFETY: the field owned the blocks, which were allocated for the classes of these sizes.
        unsafe {
            if let Some(apart) = view.value_block() {
                apart.free(view.lengths().1);
            }
            self.0.free(view.size());
        }
    }
}

// SAFETY: the raw pointer is the block's, with its tag; only what lies behind the field's name is written again.
unsafe impl BlockElement for Field {
    type View<'a> = FieldRef<'a>;

    fn block(&self) -> TaggedBlock {
        self.0
    }

    unsafe fn of_block(block: TaggedBlock) -> Self {
        Self(block)
    }

    #[inline]
    unsafe fn view_block<'a>(block: TaggedBlock) -> FieldRef<'a> {
        FieldRef { block, owner: PhantomData }
    }

    #[inline]
    fn key_of(view: Self::View<'_>) -> &[u8] {
        view.field()
    }

    fn size_of(view: Self::View<'_>) -> usize {
        view.size()
    }

    fn bytes_apart(view: Self::View<'_>) -> usize {
        view.value_apart().map_or(0, |value| size_class(value.len()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tables::element::Element;
    use proptest::prelude::*;

    /// Lengths around those at which a length takes another byte, or a value lies apart.
    fn length() -> impl Strategy<Value = usize> {
        prop_oneof![0..40_usize, 125..131_usize, 510..514_usize, 1528..1538_usize, 16_382..16_386_usize]
    }

    proptest! {
        #[test]
        fn fields_survive_any_changes(
            name_length in length(),
            changes in prop::collection::vec((0..4_u8, length(), any::<Option<i64>>()), 0..20),
        ) {
            let name = vec![b'n'; name_length];
            let mut field = Field::new(&name, b"", None);
            let mut value = Vec::new();
            let mut expires_at = None;
            for (step, (kind, length, expiry)) in changes.into_iter().enumerate() {
                match kind {
                    0 => {
                        value = vec![step as u8; length];
                        expires_at = expiry;
                        field.replace(&value, expires_at);
                    }
                    1 => {
                        value = vec![step as u8; length];
                        field.set_value(&value);
                    }
                    2 => {
                        expires_at = expiry;
                        field.set_expiry(expires_at);
                    }
                    _ => field = field.clone(),
                }
                let view = field.view();
                prop_assert_eq!((view.field(), view.value(), view.expires_at()), (&name[..], &value[..], expires_at));
            }
        }
    }

    #[test]
    fn an_embedding_takes_no_larger_size_class_for_its_name() {
        for (length, bytes) in [(1500, 1536), (1536, 1536 + 24), (1537, 1792), (6144, 6144 + 24)] {
            let field = Field::new(b"vector", &vec![1; length], None);
            assert_eq!(<Field as Element>::bytes(field.view()), bytes, "{length}");
        }
    }

    #[test]
    fn a_value_that_stays_in_its_size_class_stays_where_it_is() {
        let mut field = Field::new(b"name", &[1; 20], None);
        let block = field.0;
        for length in [19, 26, 20] {
            field.set_value(&vec![2; length]);
            assert_eq!((field.0, field.view().value()), (block, &vec![2; length][..]));
        }
    }
}
