//! The payload of a text term's posting: in which fields, how often and where the term occurs.
//!
//! | in | varints |
//! | --- | --- |
//! | one field | the field and two flags, the frequency unless it is 1, the positions |
//! | several | their number and two flags, the frequency, each field and its count of positions, the positions |
//!
//! Positions count the words of all text fields in the schema's order, without stop words.

use crate::collections::varint;
use crate::schema::{Options, TextMask};

const HAS_FREQUENCY: u64 = 1;
const HAS_SEVERAL_FIELDS: u64 = 2;
const FLAG_BITS: u32 = 2;

#[derive(Clone, Copy)]
pub(super) struct Occurrence {
    pub position: u32,
    pub frequency: u32,
    pub field: u8,
}

/// Writes the occurrences of one term, which are in the order of their positions. Returns its frequency.
pub(super) fn write(out: &mut Vec<u8>, occurrences: &[Occurrence], options: Options) -> u32 {
    let sum = occurrences.iter().fold(0, |sum: u32, occurrence| sum.saturating_add(occurrence.frequency));
    let frequency = if options.no_frequencies { 1 } else { sum };
    let by_field = || occurrences.chunk_by(|a, b| a.field == b.field);
    let field_count = by_field().count() as u64;
    let head = if field_count > 1 {
        field_count << FLAG_BITS | HAS_SEVERAL_FIELDS
    } else {
        u64::from(occurrences[0].field) << FLAG_BITS
    };
    varint::write(out, head | if frequency == 1 { 0 } else { HAS_FREQUENCY });
    if frequency != 1 {
        varint::write(out, frequency.into());
    }
    for run in by_field().filter(|_| field_count > 1) {
        varint::write(out, run[0].field.into());
        varint::write(out, run.len() as u64);
    }
    if !options.no_offsets {
        varint::write_ascending(out, occurrences.iter().map(|occurrence| occurrence.position));
    }
    sum
}

/// The head, the frequency and the rest. A tag's empty payload reads as one occurrence.
#[inline]
fn split(mut payload: &[u8]) -> (u64, u32, &[u8]) {
    let head = varint::read(&mut payload);
    let frequency = if head & HAS_FREQUENCY == 0 { 1 } else { varint::read(&mut payload) as u32 };
    (head, frequency, payload)
}

#[inline]
pub(crate) fn frequency(payload: &[u8]) -> u32 {
    split(payload).1
}

/// Each field with its count of positions, which is unlimited for a single field.
fn fields(head: u64, rest: &mut &[u8]) -> impl Iterator<Item = (TextMask, usize)> {
    let has_several = head & HAS_SEVERAL_FIELDS != 0;
    (0..if has_several { head >> FLAG_BITS } else { 1 }).map(move |_| match has_several {
        true => (1 << varint::read(rest), varint::read(rest) as usize),
        false => (1 << (head >> FLAG_BITS), usize::MAX),
    })
}

#[inline]
pub(crate) fn is_in(payload: &[u8], wanted: TextMask) -> bool {
    let (head, _, mut rest) = split(payload);
    fields(head, &mut rest).any(|(field, _)| field & wanted != 0)
}

/// Appends the positions in the wanted fields.
pub(crate) fn add_positions(payload: &[u8], wanted: TextMask, out: &mut Vec<u32>) {
    let (head, _, mut listed) = split(payload);
    let mut rest = listed;
    fields(head, &mut rest).for_each(drop);
    let mut positions = varint::read_ascending(rest);
    for (field, count) in fields(head, &mut listed) {
        out.extend(positions.by_ref().take(count).filter(|_| field & wanted != 0));
    }
}
