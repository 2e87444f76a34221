//! The head of a key: all that is known of it without its value, and the value itself if that is small.
//!
//! ```text
//! flags, type, RDB type, form, access field, bin of the histogram
//! [expiry] [expiry inside the value] [long key] [name of the type] [parts] [the length of a value that is elsewhere]
//! a string's bytes, a collection in RDB form, or the root of a tree of pages; nothing if there are parts
//! ```
//!
//! A value of middle size lies *apart*: a second record has the whole head with the value, and the first lacks the value. So
//! listing keys reads no such value, and loading one still takes one read.

use super::{damaged, keys, read_bytes, read_number, write_bytes};
use simurgh_engines::{Error, Record};
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use simurgh_values::codec::length::{read_length, write_length};

/// The names of the built-in types. A head has the index of its type, or one behind the last and the name.
pub const TYPE_NAMES: [&str; 6] = ["string", "list", "set", "zset", "hash", "stream"];
/// What each key counts for in the size of the data, beside its own bytes and its value's.
const KEY_OVERHEAD_BYTES: u64 = 32;
/// A key that counts for this many bytes may have its value apart. This is part of the format.
pub const APART_BYTES_MIN: u64 = 512;
const NO_BIN: u8 = u8::MAX;

const EXPIRES: u8 = 1;
const HAS_FIELD_EXPIRY: u8 = 1 << 1;
const IS_NEWEST_STREAM: u8 = 1 << 2;
const HAS_PARTS: u8 = 1 << 3;
const HAS_LONG_KEY: u8 = 1 << 4;
const IS_APART: u8 = 1 << 5;
const IS_IN_PAGES: u8 = 1 << 6;

/// What OBJECT ENCODING tells apart, and the RDB form does not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// A `raw` string, or a collection that is not packed.
    Plain,
    /// `embstr` or `listpack`.
    Packed,
    /// `int` or `intset`.
    Integers,
    /// `listpackex`, which a hash stays when its fields have lost their expiries.
    Expiring,
}

/// When the next part of a value expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InnerExpiry {
    None,
    /// A field of a hash.
    Field(i64),
    /// A record of a stream's producer. Any stream that needs the newest RDB form has this, with `i64::MAX` if there is no record.
    Producer(i64),
}

/// Where a large value lies: first the pieces of its RDB form, then its journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parts {
    pub id: u64,
    pub base_count: u32,
    pub count: u32,
    pub base_bytes: u64,
    pub bytes: u64,
    /// What the value took in memory when it was written.
    pub memory_bytes: u64,
    /// About what it would take if it were written whole. `bytes` also grows when elements are removed. A head leaves this out
    /// if the two are equal.
    pub live_bytes: u64,
}

/// Where a value without parts lies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValuePlace {
    InHead,
    /// In the second record, with this length.
    Apart(u64),
    /// In pages with so many bytes. The head has their root.
    Pages(u64),
}

/// What the counts and indexes of a database know of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyFacts {
    pub expires_at: Option<i64>,
    pub inner_expiry: InnerExpiry,
    /// The type's row and the column in the histogram of sizes.
    pub bin: Option<(u8, u8)>,
}

impl KeyFacts {
    /// When the timer must look at the key.
    pub fn due_at(&self) -> Option<i64> {
        let inner = match self.inner_expiry {
            InnerExpiry::None | InnerExpiry::Producer(i64::MAX) => None,
            InnerExpiry::Field(at) | InnerExpiry::Producer(at) => Some(at),
        };
        self.expires_at.into_iter().chain(inner).min()
    }
}

/// What a key with a value of this stored length counts for in the size of the data.
pub fn data_bytes(key: &[u8], value_bytes: u64) -> u64 {
    value_bytes.saturating_add(key.len() as u64 + KEY_OVERHEAD_BYTES)
}

/// A head, borrowed from its record or from an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Head<'a> {
    pub key: &'a [u8],
    /// As TYPE gives it.
    pub type_name: &'a str,
    pub rdb_type: u8,
    pub form: Form,
    pub access: u32,
    pub facts: KeyFacts,
    pub parts: Option<Parts>,
    pub place: ValuePlace,
    /// Empty if there are parts, or if it lies apart.
    pub value: &'a [u8],
}

impl<'a> Head<'a> {
    pub fn data_bytes(&self) -> u64 {
        let bytes = match self.place {
            ValuePlace::InHead => self.parts.map_or(self.value.len() as u64, |parts| parts.live_bytes),
            ValuePlace::Apart(bytes) | ValuePlace::Pages(bytes) => bytes,
        };
        data_bytes(self.key, bytes)
    }

    /// The head without its value, if that is to lie apart.
    pub fn without_value(&self) -> Option<Self> {
        let is_apart =
            self.place == ValuePlace::InHead && !self.value.is_empty() && self.data_bytes() >= APART_BYTES_MIN;
        is_apart.then_some(Self { place: ValuePlace::Apart(self.value.len() as u64), value: &[], ..*self })
    }

    pub fn encode(&self) -> Vec<u8> {
        let (inner_flag, inner_at) = match self.facts.inner_expiry {
            InnerExpiry::None => (0, None),
            InnerExpiry::Field(at) => (HAS_FIELD_EXPIRY, Some(at)),
            InnerExpiry::Producer(at) => (IS_NEWEST_STREAM, Some(at)),
        };
        let (place_flag, bytes_elsewhere) = match self.place {
            ValuePlace::InHead => (0, None),
            ValuePlace::Apart(bytes) => (IS_APART, Some(bytes)),
            ValuePlace::Pages(bytes) => (IS_IN_PAGES, Some(bytes)),
        };
        let flags = inner_flag
            | place_flag
            | (u8::from(self.facts.expires_at.is_some()) * EXPIRES)
            | (u8::from(self.parts.is_some()) * HAS_PARTS)
            | (u8::from(keys::is_long(self.key)) * HAS_LONG_KEY);
        let type_index = TYPE_NAMES.iter().position(|name| *name == self.type_name).unwrap_or(TYPE_NAMES.len());
        let (row, column) = self.facts.bin.unwrap_or((NO_BIN, 0));
        let mut out = Vec::with_capacity(self.value.len() + 24);
        out.extend_from_slice(&[flags, type_index as u8, self.rdb_type, self.form as u8, row, column]);
        out.extend_from_slice(&self.access.to_le_bytes()[..3]);
        self.facts.expires_at.into_iter().chain(inner_at).for_each(|at| out.extend_from_slice(&at.to_le_bytes()));
        if keys::is_long(self.key) {
            write_bytes(&mut out, self.key);
        }
        if type_index == TYPE_NAMES.len() {
            write_bytes(&mut out, self.type_name.as_bytes());
        }
        if let Some(Parts { id, base_count, count, base_bytes, bytes, memory_bytes, live_bytes }) = self.parts {
            for number in [id, base_count.into(), count.into(), base_bytes, bytes, memory_bytes] {
                write_length(&mut out, number);
            }
            if live_bytes != bytes {
                write_length(&mut out, live_bytes);
            }
        }
        bytes_elsewhere.into_iter().for_each(|bytes| write_length(&mut out, bytes));
        out.extend_from_slice(self.value);
        out
    }

    /// Reads the head of `key`.
    pub fn decode(key: &'a [u8], bytes: &'a [u8]) -> Result<Self, Error> {
        Self::read(key, &mut Cursor::new(bytes)).map_err(|_| damaged("the head of a key"))
    }

    /// Reads a record of a scan. Returns the key's hash too.
    pub fn of_record(record: &'a Record) -> Result<(u64, Self), Error> {
        let (hash, key) = keys::split_head(&record.key).ok_or_else(|| damaged("the name of a key"))?;
        Ok((hash, Self::decode(key, &record.value)?))
    }

    fn read(key: &'a [u8], cursor: &mut Cursor<'a>) -> Result<Self, RdbFault> {
        let [flags, type_index, rdb_type, form, row, column, low, middle, high] = cursor.array()?;
        let has = |flag: u8| flags & flag != 0;
        let mut time_if = |flag: u8| has(flag).then(|| cursor.array().map(i64::from_le_bytes)).transpose();
        let expires_at = time_if(EXPIRES)?;
        let inner_expiry = match time_if(HAS_FIELD_EXPIRY | IS_NEWEST_STREAM)? {
            None => InnerExpiry::None,
            Some(at) if has(HAS_FIELD_EXPIRY) => InnerExpiry::Field(at),
            Some(at) => InnerExpiry::Producer(at),
        };
        let key = if has(HAS_LONG_KEY) { read_bytes(cursor)? } else { key };
        let type_name = match TYPE_NAMES.get(usize::from(type_index)) {
            Some(name) => *name,
            None => std::str::from_utf8(read_bytes(cursor)?).map_err(|_| RdbFault::Packed)?,
        };
        let parts = has(HAS_PARTS).then(|| read_parts(cursor)).transpose()?;
        let place = match (has(IS_APART), has(IS_IN_PAGES)) {
            (false, false) => ValuePlace::InHead,
            (true, _) => ValuePlace::Apart(read_length(cursor)?),
            (false, true) => ValuePlace::Pages(read_length(cursor)?),
        };
        let form = *[Form::Plain, Form::Packed, Form::Integers, Form::Expiring]
            .get(usize::from(form))
            .ok_or(RdbFault::Packed)?;
        let facts = KeyFacts { expires_at, inner_expiry, bin: (row != NO_BIN).then_some((row, column)) };
        // Each part has a byte at least.
        if parts.is_some_and(|it| it.base_count > it.count || u64::from(it.count) > it.bytes) {
            return Err(RdbFault::Packed);
        }
        let (access, value) = (u32::from_le_bytes([low, middle, high, 0]), cursor.take(cursor.remaining())?);
        Ok(Self { key, type_name, rdb_type, form, access, facts, parts, place, value })
    }
}

fn read_parts(cursor: &mut Cursor<'_>) -> Result<Parts, RdbFault> {
    let (id, base_count, count) = (read_length(cursor)?, read_number(cursor)?, read_number(cursor)?);
    let (base_bytes, bytes, memory_bytes) = (read_length(cursor)?, read_length(cursor)?, read_length(cursor)?);
    let live_bytes = if cursor.remaining() > 0 { read_length(cursor)? } else { bytes };
    Ok(Parts { id, base_count, count, base_bytes, bytes, memory_bytes, live_bytes })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SMALL: Head<'static> = Head {
        key: b"key",
        type_name: "string",
        rdb_type: 0,
        form: Form::Packed,
        access: 0x03_0201,
        facts: KeyFacts { expires_at: Some(9), inner_expiry: InnerExpiry::None, bin: Some((0, 3)) },
        parts: None,
        place: ValuePlace::InHead,
        value: b"value",
    };

    #[test]
    fn the_bytes_of_a_head_are_fixed() {
        assert_eq!(SMALL.encode(), b"\x01\x00\x00\x01\x00\x03\x01\x02\x03\x09\0\0\0\0\0\0\0value");
    }

    #[test]
    fn a_value_of_middle_size_lies_apart_and_counts_the_same() {
        let whole = Head { value: &[7; 600], ..SMALL };
        let short = whole.without_value().unwrap();
        assert_eq!((SMALL.without_value(), short.data_bytes()), (None, whole.data_bytes()));
        assert_eq!(short.encode(), b"\x21\x00\x00\x01\x00\x03\x01\x02\x03\x09\0\0\0\0\0\0\0\x42\x58");
        assert_eq!(Head::decode(b"key", &short.encode()), Ok(short));
    }

    #[test]
    fn a_head_with_every_option_is_read_back_and_no_prefix_of_it_is() {
        let parts = Parts {
            id: u64::MAX,
            base_count: 2,
            count: 3,
            base_bytes: 70_000,
            bytes: 70_100,
            memory_bytes: 1 << 33,
            live_bytes: 70_100,
        };
        let facts = KeyFacts { expires_at: Some(-1), inner_expiry: InnerExpiry::Producer(5), bin: None };
        let head = Head { key: &[7; 200], type_name: "MBbloom--", facts, parts: Some(parts), value: b"", ..SMALL };
        let bytes = head.encode();
        assert_eq!(Head::decode(b"", &bytes), Ok(head));
        assert!((0..bytes.len()).all(|length| Head::decode(b"", &bytes[..length]).is_err()));
        let shrunk = Head { parts: Some(Parts { live_bytes: 50_000, ..parts }), ..head };
        assert_eq!(Head::decode(b"", &shrunk.encode()), Ok(shrunk));
    }
}
