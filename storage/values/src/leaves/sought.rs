//! How a leaf codes a member: as a head of one byte, and a body whose length the head tells.
//!
//! ```text
//! head:  0lllllll     a text of up to 64 bytes
//!        1000llll     an integer of 1 to 8 bytes
//!        10010000     a UUID
//!        10000000     no body: the member is the leaf's next long one
//! ```
//!
//! A text has one code only, so a search compares codes.

use super::columns::{fold_sign, read_number, unfold_sign, width_of};
use super::hash_order::hash_of;
use super::{Member, uuid};
use crate::packed::listpack::Item;
use crate::primitives::key_hash::KeyHasher;

const BINARY: u8 = 0x80;
const UUID: u8 = BINARY | uuid::BYTES as u8;
pub(super) const LONG: u8 = BINARY;
/// Longer texts would make each change of their leaf move many KB.
const TEXT_BYTES_MAX: usize = 64;

/// A member that is to be found or added, with its hash and its code.
pub(super) struct Sought<'a> {
    pub text: &'a [u8],
    pub hash: u32,
    pub head: u8,
    binary: [u8; uuid::BYTES],
}

impl<'a> Sought<'a> {
    #[inline]
    pub fn new(text: &'a [u8], hasher: &KeyHasher) -> Self {
        Self::of_item(text, Item::Bytes(text), hasher)
    }

    /// Calls `with` for an item.
    #[inline]
    pub fn with<R>(item: Item<'_>, hasher: &KeyHasher, with: impl FnOnce(&Sought<'_>) -> R) -> R {
        item.with_text(|text| with(&Sought::of_item(text, item, hasher)))
    }

    /// For an item and its text. An integer is not parsed again.
    #[inline]
    pub fn of_item(text: &'a [u8], item: Item<'_>, hasher: &KeyHasher) -> Self {
        let parsed = if let Item::Bytes(text) = item { Item::from(text) } else { item };
        let (head, binary) = if let Item::Int(number) = parsed {
            let folded = fold_sign(number);
            (BINARY | width_of(folded).max(1) as u8, u128::from(folded).to_le_bytes())
        } else if let Some(binary) = uuid::parse(text) {
            (UUID, binary)
        } else if text.len() <= TEXT_BYTES_MAX {
            (text.len() as u8, [0; _])
        } else {
            (LONG, [0; _])
        };
        Self { text, hash: hash_of(text, hasher), head, binary }
    }

    #[inline]
    pub fn body(&self) -> &[u8] {
        if self.head < BINARY { self.text } else { &self.binary[..body_length(self.head)] }
    }
}

#[inline]
pub(super) fn body_length(head: u8) -> usize {
    usize::from(head & !BINARY)
}

/// The length of the bodies of the first `count` heads. Any bytes may follow those in `heads`.
#[inline]
pub(super) fn bodies_length(heads: &[u8], count: usize) -> usize {
    const WINDOW: usize = 64;
    const MASKS: [[u8; WINDOW]; 2] = [[!BINARY; WINDOW], [0; WINDOW]];
    match heads.first_chunk::<WINDOW>() {
        // A sum of a fixed length is a few vector instructions, and has no branch to mispredict.
        Some(window) if count <= WINDOW => {
            let masks = &MASKS.as_flattened()[WINDOW - count..][..WINDOW];
            window.iter().zip(masks).fold(0, |sum: u16, (head, mask)| sum.wrapping_add((head & mask).into())).into()
        }
        Some(_) | None => heads[..count].iter().map(|head| body_length(*head)).sum(),
    }
}

/// The member of a code. Returns `None` for a long one.
#[inline]
pub(super) fn decode(head: u8, body: &[u8]) -> Option<Member<'_>> {
    match head {
        0..BINARY => Some(Member::Bytes(body)),
        LONG => None,
        UUID => Some(Member::Uuid(body.try_into().expect("the head tells the length"))),
        _ => Some(Member::Int(unfold_sign(read_number(body)))),
    }
}
