//! A member of a set or sorted set as it is read, in whichever form it is kept.

use super::LongMember;
use super::uuid;
use crate::packed::listpack::Item;
use simurgh_protocol::resp::Reply;

/// A borrowed member. One text may come in several forms, so members are compared by their texts.
#[derive(Clone, Copy, Debug)]
pub enum Member<'a> {
    /// An integer in its only spelling.
    Int(i64),
    /// Any text.
    Bytes(&'a [u8]),
    /// A UUID in lower case, with its four hyphens.
    Uuid(&'a [u8; uuid::BYTES]),
    /// A text in an allocation of its own.
    Long(&'a LongMember),
}

impl<'a> From<Item<'a>> for Member<'a> {
    #[inline]
    fn from(item: Item<'a>) -> Self {
        match item {
            Item::Int(number) => Self::Int(number),
            Item::Bytes(text) => Self::Bytes(text),
        }
    }
}

impl Member<'_> {
    /// Calls `with` with the member as an integer or as text.
    #[inline]
    pub fn with_item<R>(&self, with: impl FnOnce(Item<'_>) -> R) -> R {
        match self {
            Self::Int(number) => with(Item::Int(*number)),
            Self::Bytes(text) => with(Item::Bytes(text)),
            Self::Uuid(binary) => with(Item::Bytes(&uuid::format(binary))),
            Self::Long(long) => long.with_text(|text| with(Item::Bytes(text))),
        }
    }

    /// Calls `with` with the member's text.
    #[inline]
    pub fn with_text<R>(&self, with: impl FnOnce(&[u8]) -> R) -> R {
        self.with_item(|item| item.with_text(with))
    }

    /// The member's text, copied.
    #[must_use]
    pub fn to_vec(&self) -> Vec<u8> {
        self.with_text(<[u8]>::to_vec)
    }

    /// Writes the text as a bulk string.
    pub fn write_to(&self, reply: &mut Reply) {
        self.with_item(|item| item.write_to(reply));
    }
}
