//! What an index knows of one key.
//!
//! A record is a row of sections, each with a varint for its field and kind, a varint for its length, and its bytes.

use crate::collections::{Bytes, Key, varint};
use crate::schema::FIELDS_MAX;
use simurgh_vectors::field::rank_of;

pub(super) const NEVER: i64 = i64::MAX;
const KIND_BITS: u32 = 2;

#[derive(Clone, Debug)]
pub(crate) struct Document {
    pub key: Key,
    pub record: Bytes,
    /// A hash of all that indexing has read.
    pub fingerprint: u64,
    /// The first millisecond in which the key no longer exists.
    pub gone_at: i64,
    /// The sum and the greatest of its terms' frequencies.
    pub length: u32,
    pub frequency_max: u32,
    pub score: f32,
    pub slot: u16,
}

/// Most name a field by its position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Section {
    /// The ascending numbers of its tags' terms, the codes of its numbers or points, or a hash of its shapes.
    Values(usize),
    /// The text by which it is sorted.
    Sortable(usize),
    /// When the hash's field expires.
    Expiry(usize),
    /// It is empty.
    Missing(usize),
    /// A hash of all texts, then the ascending numbers of their terms.
    Text,
    Payload,
}

impl Section {
    fn number(self) -> u64 {
        let (field, kind) = match self {
            Self::Values(field) => (field, 0),
            Self::Sortable(field) => (field, 1),
            Self::Expiry(field) => (field, 2),
            Self::Missing(field) => (field, 3),
            Self::Text => (FIELDS_MAX, 0),
            Self::Payload => (FIELDS_MAX, 1),
        };
        (field as u64) << KIND_BITS | kind
    }

    fn numbered(number: u64) -> Self {
        match ((number >> KIND_BITS) as usize, number % (1 << KIND_BITS)) {
            (FIELDS_MAX, 0) => Self::Text,
            (FIELDS_MAX, _) => Self::Payload,
            (field, 0) => Self::Values(field),
            (field, 1) => Self::Sortable(field),
            (field, 2) => Self::Expiry(field),
            (field, _) => Self::Missing(field),
        }
    }

    pub fn write(self, record: &mut Vec<u8>, bytes: &[u8]) {
        varint::write(record, self.number());
        varint::write(record, bytes.len() as u64);
        record.extend_from_slice(bytes);
    }
}

impl Document {
    pub fn sections(&self) -> impl Iterator<Item = (Section, &[u8])> {
        numbered_sections(&self.record).map(|(number, bytes)| (Section::numbered(number), bytes))
    }

    #[inline(always)]
    pub fn section(&self, section: Section) -> Option<&[u8]> {
        let (wanted, mut rest) = (section.number(), &self.record[..]);
        // Most sections have one byte for their number and one for their length.
        while let [number @ ..0x80, length @ ..0x80, tail @ ..] = rest {
            let (bytes, next) = tail.split_at_checked(usize::from(*length))?;
            if u64::from(*number) == wanted {
                return Some(bytes);
            }
            rest = next;
        }
        numbered_sections(rest).find(|(number, _)| *number == wanted).map(|(_, bytes)| bytes)
    }

    /// The codes of a field's numbers or points.
    #[inline]
    pub fn codes(&self, field: usize) -> impl Iterator<Item = u64> {
        codes_in(self.section(Section::Values(field)).unwrap_or_default())
    }

    /// The fields that expire, each with the first millisecond in which it is gone.
    pub fn field_expiries(&self) -> impl Iterator<Item = (usize, i64)> {
        self.sections().filter_map(|(section, bytes)| {
            let Section::Expiry(field) = section else { return None };
            Some((field, i64::from_le_bytes(bytes.try_into().ok()?)))
        })
    }

    pub(super) fn first_expiry(&self) -> i64 {
        self.field_expiries().map(|(_, time)| time).fold(self.gone_at, i64::min)
    }

    /// The tree of keys shares the key's allocation.
    pub(super) fn heap_bytes(&self) -> usize {
        self.key.0.heap_bytes() + self.record.heap_bytes()
    }
}

fn numbered_sections(mut rest: &[u8]) -> impl Iterator<Item = (u64, &[u8])> {
    std::iter::from_fn(move || {
        rest.first()?;
        let (number, length) = (varint::read(&mut rest), varint::read(&mut rest));
        Some((number, rest.split_off(..length as usize)?))
    })
}

pub(super) fn codes_in(section: &[u8]) -> impl Iterator<Item = u64> {
    section.as_chunks().0.iter().map(|bytes| u64::from_le_bytes(*bytes))
}

/// Codes have the order of their numbers.
pub(crate) fn code_of(number: f64) -> u64 {
    rank_of(number)
}

pub(crate) fn number_of(code: u64) -> f64 {
    f64::from_bits(if code >> 63 == 1 { code ^ 1 << 63 } else { !code })
}
