//! Finds an element by its text.
//!
//! A *walk* goes from element to element, and tells most of them apart by their heads. Each step must wait for the one before. So a
//! long list is *scanned* for the text as plain bytes, which `memchr` does in vector instructions on x86-64 and arm64.

use super::{FRONT, Item, wire};
use memchr::memmem;

/// Setting a scan up takes as long as walking past about twenty elements.
const SCANNED_ELEMENTS_MIN: usize = 96;
/// A walk jumps over longer elements faster than a scan reads them.
const SCANNED_ELEMENT_BYTES_MAX: usize = 24;
/// The head of a text of up to 63 bytes is this and its length.
const SHORT_TEXT: usize = 0x80;
const SHORT_TEXT_BYTES_MAX: usize = 0x3f;

/// For each first byte, the length of the element with its backlen. 0 if more bytes tell it.
const LENGTHS: [u8; 256] = {
    let mut lengths = [0; 256];
    let mut head = 0;
    while head < lengths.len() {
        lengths[head] = match head as u8 {
            0..=0x7f => 2,
            short @ 0x80..=0xbf => 2 + (short & 0x3f),
            0xc0..=0xdf => 3,
            0xf1 => 4,
            0xf2 => 5,
            0xf3 => 6,
            0xf4 => 10,
            0xe0..=0xf0 | 0xf5..=0xff => 0,
        };
        head += 1;
    }
    lengths
};

/// The position behind the element at `at`.
#[inline(always)]
pub(super) fn after(bytes: &[u8], at: usize) -> usize {
    match LENGTHS[usize::from(bytes[at])] {
        0 => {
            let length = wire::length(&bytes[at..]).expect("a position is an element's");
            at + length + wire::backlen_length(length)
        }
        length => at + usize::from(length),
    }
}

/// Whether [`scan`] can search these `count` elements, and is faster than [`walk`].
#[inline]
pub(super) fn is_worth_scanning(bytes: &[u8], count: usize, stride: usize) -> bool {
    count >= SCANNED_ELEMENTS_MIN && bytes.len() <= count * SCANNED_ELEMENT_BYTES_MAX && count.is_multiple_of(stride)
}

/// As [`walk`], which it leaves every doubtful case to: the text may also lie inside an element, or be stored as a number.
pub(super) fn scan(bytes: &[u8], text: &[u8], stride: usize) -> Option<usize> {
    if (1..=SHORT_TEXT_BYTES_MAX).contains(&text.len()) && matches!(Item::from(text), Item::Bytes(_)) {
        // The byte before the text would be its head.
        let at = FRONT + memmem::find(&bytes[FRONT..], text)? - 1;
        if usize::from(bytes[at]) == SHORT_TEXT + text.len() && begins_row(bytes, at, stride) {
            return Some(at);
        }
    }
    walk(bytes, text, stride)
}

/// Whether one of every `stride`-th element begins at `position`. Walks from the nearer end.
fn begins_row(bytes: &[u8], position: usize, stride: usize) -> bool {
    let before = |at: usize| wire::start_of_last(&bytes[..at]).expect("a position is an element's");
    let mut at = if position < bytes.len() / 2 { FRONT } else { bytes.len() };
    if at == FRONT {
        while at < position {
            at = (0..stride).fold(at, |at, _| after(bytes, at));
        }
    } else {
        while at > position.max(FRONT) {
            at = (0..stride).fold(at, |at, _| before(at));
        }
    }
    at == position
}

/// The position of the first element that spells `text`, among every `stride`-th. `bytes` ends with the last element.
pub(super) fn walk(bytes: &[u8], text: &[u8], stride: usize) -> Option<usize> {
    let mut at = FRONT;
    let number = if let Item::Int(number) = Item::from(text) { Some(number) } else { None };
    while let Some(&head) = bytes.get(at) {
        let rest = &bytes[at + 1..];
        let is_same = match head {
            0..=0x7f => number == Some(head.into()),
            0x80..=0xbf => usize::from(head & 0x3f) == text.len() && is_equal(&rest[..text.len()], text),
            0xf4 => number == rest.first_chunk().map(|low_first| i64::from_le_bytes(*low_first)),
            0xc0..=0xdf | 0xf1..=0xf3 if number.is_none() => false,
            _ => match wire::read(&bytes[at..]).expect("a position is an element's").0 {
                Item::Int(other) => number == Some(other),
                Item::Bytes(other) => is_equal(other, text),
            },
        };
        if is_same {
            return Some(at);
        }
        at = after(bytes, at);
        for _ in 1..stride {
            if at < bytes.len() {
                at = after(bytes, at);
            }
        }
    }
    None
}

/// Names in one collection mostly differ at their ends, so the last byte spares most calls of `memcmp`.
#[inline(always)]
pub(super) fn is_equal(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len() && one.last() == other.last() && one == other
}
