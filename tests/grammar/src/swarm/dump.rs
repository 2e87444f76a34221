//! Valid payloads for RESTORE and FUNCTION RESTORE, written without the server's own encoder.

use crate::scope::{KeyKind, SketchKind};

/// The first version of the format with expiring hash fields.
const RDB_VERSION: u16 = 12;

const TYPE_STRING: u8 = 0;
const TYPE_LIST: u8 = 1;
const TYPE_SET: u8 = 2;
const TYPE_SORTED_SET: u8 = 3;
const TYPE_HASH: u8 = 4;
const TYPE_STREAM: u8 = 15;
const TYPE_HASH_WITH_EXPIRIES: u8 = 24;
const TYPE_ARRAY: u8 = 28;
const OPCODE_FUNCTION: u8 = 245;

/// A sparse HyperLogLog with one register set, and without a cached count.
const SKETCH: &[u8] = b"HYLL\x01\0\0\0\0\0\0\0\0\0\0\x80\x7f\xfe\x80";

/// An array with `a` at index 0 and `b` at 5, whose cursor is 1.
const ARRAY: &[u8] = &[TYPE_ARRAY, 2, 1, 0, 0, 3, 1, b'a', 5, 3, 1, b'b'];

/// Two linked elements of three dimensions, with Q8 and M 4, as Redis 8.8 dumps them.
const VECTOR_SET: &[u8] = b"\
    \x07\x81\xbd\xe7\x2d\xa2\xbb\x1e\xb4\x00\x02\x03\x02\x02\x02\x44\x01\x02\x02\x05\x02\x65\x32\x05\x00\
    \x05\x03\x7f\x00\x00\x02\x07\x02\x02\x02\x80\x01\x00\x00\x00\x02\x01\x02\x08\x02\x01\x02\x81\x3f\x3c\
    \x1e\xaf\x00\x00\x00\x00\x02\x81\x3f\x80\x00\x00\x3f\x80\x00\x00\x05\x02\x65\x31\x05\x07\x7b\x22\x6e\
    \x22\x3a\x31\x7d\x05\x03\x2a\x55\x7f\x02\x07\x02\x01\x02\x80\x01\x00\x00\x00\x02\x01\x02\x08\x02\x02\
    \x02\x81\x3f\x3c\x1e\xaf\x00\x00\x00\x00\x02\x81\x3f\x4d\x41\xb2\x40\x6f\x77\x51\x00";

/// The type byte, the id of `ReJSON-RL`, and the tag of its one string. A zero ends the value.
const JSON_FRONT: &[u8] = b"\x07\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x05";

/// The type byte, the id of `trietype0`, and one suggestion: `he` with the score 1 and no payload.
const SUGGESTIONS: &[u8] =
    b"\x07\x81\xb6\xb8\x9e\xb7\x2a\x5e\xd0\x01\x02\x01\x05\x03he\0\x04\0\0\0\0\0\0\xf0\x3f\x05\x01\0\0";

/// A stream without entries whose last id is 5-0, with the group `g` at 0-0.
const STREAM: &[u8] = &[TYPE_STREAM, 0, 0, 5, 0, 1, 1, b'g', 0, 0, 0, 0];

/// A small value of this kind. Fields of a hash expire at `field_expiry_ms`, if that is given.
pub(super) fn value(kind: KeyKind, field_expiry_ms: Option<i64>) -> Vec<u8> {
    sealed(match (kind, field_expiry_ms) {
        (KeyKind::String, _) => with_strings(&[TYPE_STRING], &[b"2"]),
        (KeyKind::Array, _) => ARRAY.to_vec(),
        (KeyKind::HyperLogLog, _) => with_strings(&[TYPE_STRING], &[SKETCH]),
        (KeyKind::List, _) => with_strings(&[TYPE_LIST, 3], &[b"3", b"1", b"2"]),
        (KeyKind::Set, _) => with_strings(&[TYPE_SET, 3], &[b"1", b"2", b"a"]),
        (KeyKind::SortedSet, _) => with_strings(&[TYPE_SORTED_SET, 2], &[b"a", b"1", b"b", b"2.5"]),
        (KeyKind::Stream, _) => STREAM.to_vec(),
        (KeyKind::Hash, None) => with_strings(&[TYPE_HASH, 2], &[b"f", b"1", b"g", b"2"]),
        (KeyKind::Hash, Some(expiry_ms)) => expiring_hash(expiry_ms),
        (KeyKind::VectorSet, _) => VECTOR_SET.to_vec(),
        (KeyKind::Json, _) => [with_strings(JSON_FRONT, &[br#"{"n":1,"a":[2]}"#]), vec![0]].concat(),
        (KeyKind::Suggestions, _) => SUGGESTIONS.to_vec(),
        (KeyKind::Series, _) => series(),
        (KeyKind::Sketch(kind), _) => sketch(kind).to_vec(),
    })
}

/// A small value as RedisBloom 2.8 dumps it.
fn sketch(kind: SketchKind) -> &'static [u8] {
    match kind {
        SketchKind::Bloom => {
            b"\x07\x81\x30\x16\xe5\xa2\x89\xbe\xf8\x04\x02\x01\x02\x01\x02\x05\x02\x02\x02\x02\x04\x7b\x14\xae\x47\
            \xe1\x7a\x74\x3f\x02\x08\x04\xe9\x86\x2f\xb2\x35\x0e\x26\x40\x02\x40\x40\x02\0\x05\x08\x02\x44\0\x88\
            \0\x10\x01\x20\x02\x01\0"
        }
        SketchKind::Cuckoo => {
            b"\x07\x81\x30\x16\xe5\xa2\x89\x82\x14\x04\x02\x01\x02\x02\x02\x01\x02\0\x02\x02\x02\x14\x02\x01\x02\
            \x02\x05\x04\0\0\xc4\0\0"
        }
        SketchKind::CountMin => {
            b"\x07\x81\x08\xc4\xa4\xf9\x36\x0f\x10\0\x02\x04\x02\x02\x02\x01\x05\x20\0\0\0\0\0\0\0\0\x01\0\0\0\0\
            \0\0\0\x01\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
        }
        SketchKind::TopK => {
            b"\x07\x81\x4e\x8a\x4a\xf9\x36\x0f\x10\0\x02\x01\x02\x01\x02\x01\x04\0\0\0\0\0\0\xe0\x3f\x05\x08\0\0\
            \0\0\0\0\0\0\x05\x18\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x05\x01\0\0"
        }
        SketchKind::TDigest => {
            b"\x07\x81\x4c\x32\x12\xf9\x36\x0f\x10\0\x04\0\0\0\0\0\0\xf0\x3f\x04\0\0\0\0\0\0\xf0\x3f\x04\0\0\0\0\
            \0\0\0\x40\x02\x10\x02\x02\x02\0\x02\x01\x04\0\0\0\0\0\0\0\x40\x04\0\0\0\0\0\0\0\0\x04\0\0\0\0\0\0\
            \xf0\x3f\x04\0\0\0\0\0\0\0\x40\x04\0\0\0\0\0\0\xf0\x3f\x04\0\0\0\0\0\0\xf0\x3f\0"
        }
    }
}

/// What FUNCTION DUMP gives for one library.
pub(super) fn library(code: &str) -> Vec<u8> {
    sealed(with_strings(&[OPCODE_FUNCTION], &[code.as_bytes()]))
}

/// Two fields. One expires at `expiry_ms`. The other expires 9 ms later if that instant is even, and otherwise never.
fn expiring_hash(expiry_ms: i64) -> Vec<u8> {
    let mut body = vec![TYPE_HASH_WITH_EXPIRIES];
    body.extend(expiry_ms.to_le_bytes());
    body.push(2);
    // A field begins with 1 more than its distance from the earliest expiry, or with 0 if it has none.
    body.extend(with_strings(&[1], &[b"f", b"1"]));
    body.extend(with_strings(&[if expiry_ms % 2 == 0 { 10 } else { 0 }], &[b"g", b"2"]));
    body
}

/// `head`, then each string behind its length, which is below 16,384.
fn with_strings(head: &[u8], strings: &[&[u8]]) -> Vec<u8> {
    let mut body = head.to_vec();
    for string in strings {
        match string.len() {
            length @ 0..64 => body.push(length as u8),
            length => body.extend((0x4000 | length as u16).to_be_bytes()),
        }
        body.extend_from_slice(string);
    }
    body
}

/// Appends the version and the checksum, CRC-64 with the Jones polynomial.
fn sealed(mut payload: Vec<u8>) -> Vec<u8> {
    payload.extend(RDB_VERSION.to_le_bytes());
    let mut checksum = 0_u64;
    for byte in &payload {
        checksum ^= u64::from(*byte);
        for _ in 0..8 {
            checksum = (checksum >> 1) ^ ((checksum & 1) * 0x95ac_9329_ac4b_c9b5);
        }
    }
    payload.extend(checksum.to_le_bytes());
    payload
}

/// A time series with the label `kind=a` and the uncompressed sample (5, 0). The tag 2 precedes a number, and 5 a string.
fn series() -> Vec<u8> {
    const ZERO: &[u8] = b"\x04\0\0\0\0\0\0\0\0";
    let front = b"\x07\x81\x4d\x20\xc1\xf9\x36\x0f\x10\x08\x05\x01k\x02\x00\x02\x30\x02\x01\x02\x05";
    let chunk = b"\x02\x01\x05\x04kind\x05\x01a\x02\x00\x02\x01\x02\x05\x02\x01\x02\x10\x05\x10\x05";
    [front, ZERO, b"\x02\x01\x02\x02\x02\x00\x02\x00", ZERO, chunk, &[0; 16]].concat()
}
