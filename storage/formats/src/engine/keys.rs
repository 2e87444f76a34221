//! The keys of records. Numbers are big-endian, so that records lie in their order.

use sha2::{Digest, Sha256};
use simurgh_engines::KeyRange;
use simurgh_values::paged::{PageRef, StoredSubtree};
use simurgh_values::primitives::key_hash::Key;
use std::ops::RangeInclusive;

/// It sorts before every space.
pub(crate) const ROOT: &[u8] = &[0];
/// It sorts behind every space. It is too short to be taken for a space's record.
pub(crate) const ROOT_COPY: &[u8] = &[u8::MAX];
/// Records that nobody reads. They sort between the spaces and the root's copy, and are as short.
pub(crate) const ROOT_SPACERS: [&[u8]; 2] = [&[u8::MAX - 1, 0], &[u8::MAX - 1, 1]];
/// The lowest number of a space.
pub const FIRST_SPACE: u64 = 1 << 62;
/// A longer key is replaced by its SHA-256, and stands in the record's value.
const KEY_BYTES_MAX: usize = 128;

const COUNTS: u8 = b'c';
const DUE: u8 = b'd';
const GARBAGE: u8 = b'g';
const HEAD: u8 = b'h';
const LABELS: u8 = b'l';
const PART: u8 = b'p';
const SUMMARY: u8 = b's';
const VALUE: u8 = b'v';
/// The bytes of the space and of the letter behind it.
const PREFIX_BYTES: usize = 9;

fn prefix(space: u64, letter: u8, numbers: &[u64]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(64);
    bytes.extend_from_slice(&space.to_be_bytes());
    bytes.push(letter);
    numbers.iter().for_each(|number| bytes.extend_from_slice(&number.to_be_bytes()));
    bytes
}

pub(crate) fn is_long(key: &[u8]) -> bool {
    key.len() > KEY_BYTES_MAX
}

/// The sum of a long key is padded beyond the length of any short key, so that it cannot be mistaken for one.
fn with_key(mut bytes: Vec<u8>, key: &[u8]) -> Vec<u8> {
    if is_long(key) {
        let end = bytes.len() + KEY_BYTES_MAX + 1;
        bytes.extend_from_slice(&Sha256::digest(key));
        bytes.resize(end, 0);
    } else {
        bytes.extend_from_slice(key);
    }
    bytes
}

/// Splits the next number off the front.
fn number_in(bytes: &[u8]) -> Option<(u64, &[u8])> {
    bytes.split_first_chunk().map(|(number, rest)| (u64::from_be_bytes(*number), rest))
}

/// The space of a record. `None` for the root.
pub fn space_of(record_key: &[u8]) -> Option<u64> {
    number_in(record_key).map(|(space, _)| space)
}

pub fn whole_space(space: u64) -> KeyRange {
    KeyRange::prefix(&space.to_be_bytes())
}

pub fn spaces_from(space: u64) -> KeyRange {
    KeyRange::starting_at(space.to_be_bytes().to_vec())
}

pub fn head(space: u64, key: &Key<'_>) -> Vec<u8> {
    with_key(prefix(space, HEAD, &[key.hash]), key.bytes)
}

/// The record that has a head with a value that lies apart.
pub fn value(space: u64, key: &Key<'_>) -> Vec<u8> {
    with_key(prefix(space, VALUE, &[key.hash]), key.bytes)
}

fn within(space: u64, letter: u8, hashes: &RangeInclusive<u64>) -> KeyRange {
    let end = match hashes.end().checked_add(1) {
        Some(end) => prefix(space, letter, &[end]),
        None => prefix(space, letter + 1, &[]),
    };
    KeyRange::new(prefix(space, letter, &[*hashes.start()]), end)
}

pub fn heads(space: u64, hashes: &RangeInclusive<u64>) -> KeyRange {
    within(space, HEAD, hashes)
}

pub fn values(space: u64, hashes: &RangeInclusive<u64>) -> KeyRange {
    within(space, VALUE, hashes)
}

/// The hash in a head's record key, and the key unless it is long.
pub fn split_head(record_key: &[u8]) -> Option<(u64, &[u8])> {
    number_in(record_key.get(PREFIX_BYTES..)?)
}

pub fn labels(space: u64, key: &Key<'_>) -> Vec<u8> {
    with_key(prefix(space, LABELS, &[key.hash]), key.bytes)
}

pub fn all_labels(space: u64) -> KeyRange {
    KeyRange::prefix(&prefix(space, LABELS, &[]))
}

/// A part of a large value, or a piece of a page.
pub fn part(space: u64, value: u64, number: u64) -> Vec<u8> {
    prefix(space, PART, &[value, number])
}

/// The record that notes a dead page whose records are not deleted yet.
pub fn garbage(space: u64, value: u64, page: PageRef, height: u8) -> Vec<u8> {
    prefix(space, GARBAGE, &[value, page.number, u64::from(page.pieces) << 8 | u64::from(height)])
}

pub fn all_garbage(space: u64) -> KeyRange {
    KeyRange::prefix(&prefix(space, GARBAGE, &[]))
}

/// The value and the page in such a record.
pub fn split_garbage(record_key: &[u8]) -> Option<(u64, StoredSubtree)> {
    let (value, rest) = number_in(record_key.get(PREFIX_BYTES..)?)?;
    let (number, rest) = number_in(rest)?;
    let (shape, _) = number_in(rest)?;
    Some((
        value,
        StoredSubtree { page: PageRef { number, pieces: (shape >> 8).try_into().ok()? }, height: shape as u8 },
    ))
}

/// Orders times before 1970 first.
fn ordered(at_ms: i64) -> u64 {
    at_ms.cast_unsigned() ^ (1 << 63)
}

pub fn due(space: u64, at_ms: i64, key: &Key<'_>) -> Vec<u8> {
    with_key(prefix(space, DUE, &[ordered(at_ms), key.hash]), key.bytes)
}

/// The value of a due record.
pub fn due_value(key: &[u8]) -> Vec<u8> {
    if is_long(key) { key.to_vec() } else { Vec::new() }
}

pub fn due_from(space: u64, at_ms: i64) -> KeyRange {
    KeyRange::new(prefix(space, DUE, &[ordered(at_ms)]), prefix(space, DUE + 1, &[]))
}

/// The time and the key of a due record.
pub fn split_due<'a>(record_key: &'a [u8], value: &'a [u8]) -> Option<(i64, Key<'a>)> {
    let (time, rest) = number_in(record_key.get(PREFIX_BYTES..)?)?;
    let (hash, key) = number_in(rest)?;
    Some(((time ^ (1 << 63)).cast_signed(), Key { bytes: if is_long(key) { value } else { key }, hash }))
}

pub fn counts(space: u64, group: usize) -> Vec<u8> {
    prefix(space, COUNTS, &[group as u64])
}

pub fn summary(space: u64) -> Vec<u8> {
    prefix(space, SUMMARY, &[])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn due_records_lie_in_the_order_of_their_times_and_give_their_keys_back() {
        let long = [b'k'; KEY_BYTES_MAX + 1];
        for bytes in [&b""[..], &long[1..], &long] {
            let key = Key { bytes, hash: 7 };
            let times = [i64::MIN, -1, 0, 1, i64::MAX];
            let records = times.map(|at| due(FIRST_SPACE, at, &key));
            assert!(records.is_sorted());
            for (record, at) in records.iter().zip(times) {
                let value = due_value(bytes);
                let (time, found) = split_due(record, &value).unwrap();
                assert_eq!((time, found.bytes, found.hash), (at, bytes, 7));
                assert!(due_from(FIRST_SPACE, at).contains(record));
            }
        }
    }

    #[test]
    fn a_range_of_heads_includes_its_last_hash() {
        for hash in [0, 5, u64::MAX] {
            let record = head(FIRST_SPACE, &Key { bytes: b"\xff\xff", hash });
            assert!(heads(FIRST_SPACE, &(hash..=hash)).contains(&record));
            assert_eq!(heads(FIRST_SPACE, &(1..=4)).contains(&record), (1..=4).contains(&hash));
        }
    }
}
