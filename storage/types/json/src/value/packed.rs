//! The packed form of a value, and how it is read. Only the builder writes it, so it is trusted.
//!
//! ```text
//!  scalar      a tag, and the bytes that the tag calls for
//!  container   a tag, 12 bits for the number of items, 12 bits for the length of the body; the body
//!  body        values, or names and values by turns, or floats of one form without tags
//!  name        its length in one byte, or 255 and four bytes; its bytes
//! ```

use super::floats::FloatForm;
use super::view::{Container, Value};
use crate::number::Number;

pub(super) const NULL: u8 = 0;
pub(super) const FALSE: u8 = 1;
pub(super) const TRUE: u8 = 2;
pub(super) const FLOAT: u8 = 3;
pub(super) const UNSIGNED: u8 = 4;
/// Two bytes of length follow.
pub(super) const STRING: u8 = 5;
/// Only inside a builder: four bytes number a value that is not packed.
pub(super) const LINK: u8 = 6;
pub(super) const OBJECT: u8 = 7;
pub(super) const ARRAY: u8 = 8;
/// One tag for each [`FloatForm`].
pub(super) const FLOATS: u8 = 9;
/// One tag for each width from one to eight bytes.
pub(super) const INTEGER: u8 = 13;
/// The tags from here to [`SHORT_STRING`] are the integers from 0.
pub(super) const SMALL_INTEGER: u8 = 21;
/// The tags from here on give the length of a string.
pub(super) const SHORT_STRING: u8 = 128;

pub(super) const LONG_NAME: u8 = 255;
pub(super) const HEADER_BYTES: usize = 4;
pub(super) const BODY_BYTES_MAX: usize = 4095;
/// The length of a float with its tag.
pub(super) const FLOAT_BYTES: usize = 9;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Array,
    Object,
}

pub(super) fn header(tag: u8, count: usize, body_bytes: usize) -> [u8; HEADER_BYTES] {
    debug_assert!(count <= BODY_BYTES_MAX && body_bytes <= BODY_BYTES_MAX);
    (u32::from(tag) | (count as u32) << 8 | (body_bytes as u32) << 20).to_le_bytes()
}

pub(super) fn front<const N: usize>(bytes: &[u8]) -> [u8; N] {
    *bytes.first_chunk().expect("packed bytes are complete")
}

/// The length of the value at the front of `bytes`.
#[inline(always)]
pub(super) fn value_length(bytes: &[u8]) -> usize {
    match bytes[0] {
        tag @ SHORT_STRING.. => 1 + usize::from(tag - SHORT_STRING),
        NULL | FALSE | TRUE | SMALL_INTEGER.. => 1,
        tag @ INTEGER.. => 2 + usize::from(tag - INTEGER),
        OBJECT.. => HEADER_BYTES + (u32::from_le_bytes(front(bytes)) >> 20) as usize,
        FLOAT | UNSIGNED => FLOAT_BYTES,
        STRING => 3 + usize::from(u16::from_le_bytes(front(&bytes[1..]))),
        LINK => 5,
    }
}

/// Reads the value that fills `bytes`.
#[inline]
pub(super) fn read(bytes: &[u8]) -> Value<'_> {
    let rest = &bytes[1..];
    match bytes[0] {
        SHORT_STRING.. => Value::String(rest),
        tag @ SMALL_INTEGER.. => Value::Number(Number::Integer((tag - SMALL_INTEGER).into())),
        INTEGER.. => Value::Number(Number::Integer(read_integer(rest))),
        ARRAY.. => Value::Array(Container::Packed(Packed(bytes))),
        OBJECT => Value::Object(Container::Packed(Packed(bytes))),
        STRING => Value::String(&rest[2..]),
        UNSIGNED => Value::Number(Number::Unsigned(u64::from_le_bytes(front(rest)))),
        FLOAT => Value::Number(Number::Float(f64::from_le_bytes(front(rest)))),
        tag @ (TRUE | FALSE) => Value::Boolean(tag == TRUE),
        NULL => Value::Null,
        LINK => unreachable!("a link does not leave its builder"),
    }
}

/// The highest byte comes first, and carries the sign.
fn read_integer(bytes: &[u8]) -> i64 {
    bytes[1..].iter().fold(i64::from(bytes[0] as i8), |number, byte| number << 8 | i64::from(*byte))
}

/// Splits off the item at the front of a body: its name, which is empty in an array, its value, and the rest.
#[inline(always)]
pub(super) fn split_item(kind: Kind, body: &[u8]) -> (&[u8], &[u8], &[u8]) {
    let (name, rest) = match (kind, body[0]) {
        (Kind::Array, _) => body.split_at(0),
        (Kind::Object, LONG_NAME) => body[5..].split_at(u32::from_le_bytes(front(&body[1..])) as usize),
        (Kind::Object, length) => body[1..].split_at(length.into()),
    };
    let (value, rest) = rest.split_at(value_length(rest));
    (name, value, rest)
}

/// A packed array or object, with its header.
#[derive(Clone, Copy, Debug)]
pub struct Packed<'a>(pub(super) &'a [u8]);

impl<'a> Packed<'a> {
    pub(super) fn kind(self) -> Kind {
        if self.0[0] == OBJECT { Kind::Object } else { Kind::Array }
    }

    pub(super) fn count(self) -> usize {
        (u32::from_le_bytes(front(self.0)) >> 8 & 0xfff) as usize
    }

    pub(super) fn items(self) -> PackedItems<'a> {
        let floats = self.0[0].checked_sub(FLOATS).map(|index| FloatForm::ALL[usize::from(index)]);
        PackedItems { body: &self.0[HEADER_BYTES..], left: self.count(), kind: self.kind(), floats }
    }

    pub(super) fn items_from(self, position: usize) -> PackedItems<'a> {
        let mut items = self.items();
        items.take_front(position);
        items
    }

    /// The bytes of the value at a position. A float without its tag has none.
    pub(super) fn bytes_at(self, position: usize) -> Option<&'a [u8]> {
        let items = self.items_from(position);
        items.floats.is_none().then(|| split_item(items.kind, items.body).1)
    }

    /// The position and the value of an object's member.
    pub(super) fn find(self, wanted: &[u8]) -> Option<(usize, Value<'a>)> {
        let mut body = &self.0[HEADER_BYTES..];
        for position in 0..self.count() {
            let (name, value, rest) = split_item(Kind::Object, body);
            // Names often share their beginning, and this saves the call that compares them.
            if name.last() == wanted.last() && name == wanted {
                return Some((position, read(value)));
            }
            body = rest;
        }
        None
    }
}

/// Neighbouring items of a packed container.
#[derive(Clone, Copy, Debug)]
pub(super) struct PackedItems<'a> {
    pub body: &'a [u8],
    pub left: usize,
    pub kind: Kind,
    pub floats: Option<FloatForm>,
}

impl PackedItems<'_> {
    pub const NONE: Self = Self { body: &[], left: 0, kind: Kind::Array, floats: None };

    /// Splits off the first `count` items, without decoding them.
    pub fn take_front(&mut self, count: usize) -> Self {
        let rest = match self.floats {
            _ if count == self.left => &[],
            Some(floats) => &self.body[count * floats.width()..],
            None => (0..count).fold(self.body, |body, _| split_item(self.kind, body).2),
        };
        let taken = Self { body: &self.body[..self.body.len() - rest.len()], left: count, ..*self };
        self.body = rest;
        self.left -= count;
        taken
    }
}

impl<'a> Iterator for PackedItems<'a> {
    type Item = (&'a [u8], Value<'a>);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        if let Some(floats) = self.floats {
            let number = floats.read(self.body);
            self.body = &self.body[floats.width()..];
            return Some((&[], Value::Number(Number::Float(number))));
        }
        let (name, value, rest) = split_item(self.kind, self.body);
        self.body = rest;
        Some((name, read(value)))
    }
}
