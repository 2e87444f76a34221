//! Writes an RDB file, piece by piece into the caller's buffer, in the version that Redis 7.0 and later and
//! Valkey read.

use super::value::{self, LoadedValue, kind_of, write_value_to};
use super::{VALKEY_VERSIONS, VERSION_WRITTEN};
use simurgh_values::access::{AccessPolicy, lru_of_idle};
use simurgh_values::codec::crc64::crc64;
use simurgh_values::codec::length::write_length;
use simurgh_values::codec::opcode::{self};
use simurgh_values::codec::string::{Sink, write_string};
use simurgh_values::collection::Collection;
use simurgh_values::elements::write_valkey_row;
use simurgh_values::entry::EntryRef;
use simurgh_values::stream::encode::StreamForm;

/// How a key is to be evicted, if that is kept (`maxmemory-policy`).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Access {
    /// Not known.
    #[default]
    Unknown,
    /// Seconds since it was last used (LRU policies).
    IdleSeconds(u64),
    /// Logarithmic counter of its uses (LFU policies).
    Frequency(u8),
}

impl Access {
    /// The access field of a key that is loaded now. Without a figure that fits the policy, the key counts as just written.
    #[must_use]
    pub fn field(self, policy: AccessPolicy, now_ms: i64) -> u32 {
        /// The longest idle time that the field can tell from none, with a day left to grow.
        const IDLE_SECONDS_MAX: u64 = (1 << 24) - 86_400;
        match (self, policy) {
            (Self::IdleSeconds(idle), AccessPolicy::Lru) => lru_of_idle(idle.min(IDLE_SECONDS_MAX) as u32, now_ms),
            (Self::Frequency(frequency), AccessPolicy::Lfu { .. } | AccessPolicy::Density) => {
                policy.restored(frequency, now_ms)
            }
            (Self::Unknown | Self::IdleSeconds(_) | Self::Frequency(_), _) => policy.fresh(now_ms),
        }
    }
}

/// The auxiliary fields at the start of a file.
#[derive(Debug, Clone, Copy)]
pub struct RdbOrigin<'a> {
    /// Version of the server.
    pub version: &'a str,
    /// When it was written, in seconds since 1970.
    pub created_s: u64,
    /// Memory in use.
    pub used_memory_bytes: u64,
    /// Whether it is the base of an append-only file.
    pub is_aof_base: bool,
    /// Where in the stream of changes it stands, if there is one.
    pub replicated: Option<Replicated<'a>>,
}

/// A place in a stream of changes.
#[derive(Debug, Clone, Copy)]
pub struct Replicated<'a> {
    /// The stream's id.
    pub id: &'a str,
    /// The offset up to which all of it is in the file.
    pub offset: u64,
    /// The database that the stream has chosen there. Without it, Redis and Valkey make no partial sync from this place.
    pub database: Option<u32>,
}

/// Sums what it appends, so the buffer may be written and emptied between any two calls.
#[derive(Debug)]
pub struct RdbWriter {
    sum: u64,
}

impl RdbWriter {
    /// Begins a file.
    pub fn begin(out: &mut Vec<u8>, origin: &RdbOrigin<'_>) -> Self {
        Self::begin_as(out, origin, VERSION_WRITTEN)
    }

    /// Begins a file of another version.
    pub fn begin_as(out: &mut Vec<u8>, origin: &RdbOrigin<'_>, version: u16) -> Self {
        let mut writer = Self { sum: 0 };
        let magic = if VALKEY_VERSIONS.contains(&version) {
            format!("VALKEY{version:03}")
        } else {
            format!("REDIS{version:04}")
        };
        writer.append(out, |out| out.extend_from_slice(magic.as_bytes()));
        writer.aux(out, b"redis-ver", origin.version.as_bytes());
        writer.aux(out, b"redis-bits", b"64");
        writer.aux(out, b"ctime", origin.created_s.to_string().as_bytes());
        writer.aux(out, b"used-mem", origin.used_memory_bytes.to_string().as_bytes());
        if let Some(Replicated { id, offset, database }) = origin.replicated {
            if let Some(database) = database {
                writer.aux(out, b"repl-stream-db", database.to_string().as_bytes());
            }
            writer.aux(out, b"repl-id", id.as_bytes());
            writer.aux(out, b"repl-offset", offset.to_string().as_bytes());
        }
        writer.aux(out, b"aof-base", if origin.is_aof_base { b"1" } else { b"0" });
        writer
    }

    /// An auxiliary field; readers skip those they do not know.
    pub fn aux(&mut self, out: &mut Vec<u8>, name: &[u8], value: &[u8]) {
        self.append(out, |out| {
            out.push(opcode::AUX);
            write_string(out, name);
            write_string(out, value);
        });
    }

    /// The commands that define the indexes, unless there are none.
    pub fn catalog(&mut self, out: &mut Vec<u8>, commands: &[u8]) {
        if !commands.is_empty() {
            self.aux(out, super::CATALOG_FIELD, commands);
        }
    }

    /// A library of functions; they stand before the keys.
    pub fn library(&mut self, out: &mut Vec<u8>, source: &[u8]) {
        self.append(out, |out| super::functions::write_library(out, source));
    }

    /// Starts a database, with estimates of its keys and of those with an expiry.
    pub fn database(&mut self, out: &mut Vec<u8>, database: u32, keys: u64, expires: u64) {
        self.append(out, |out| {
            out.push(opcode::DATABASE);
            write_length(out, database.into());
            out.push(opcode::RESIZE);
            write_length(out, keys);
            write_length(out, expires);
        });
    }

    /// A key with its value.
    pub fn key(&mut self, out: &mut Vec<u8>, entry: EntryRef<'_>, access: Access) {
        self.append(out, |out| write_key(out, entry, access, false));
    }

    /// A key as Redis 5 and 6 read it. Writes nothing and returns false for a value that they cannot hold.
    #[must_use]
    pub fn key_of_version_9(&mut self, out: &mut Vec<u8>, entry: EntryRef<'_>) -> bool {
        let Some(kind) = value::version_9::kind_of(entry) else { return false };
        self.append(out, |out| {
            value::version_9::write(&mut write_head(out, entry, kind, Access::Unknown, false), entry)
        });
        true
    }

    /// A key with a value that was read elsewhere.
    pub fn value(
        &mut self,
        out: &mut Vec<u8>,
        key: &[u8],
        value: LoadedValue<'_>,
        expire_at_ms: Option<i64>,
        access: Access,
    ) {
        let entry = value.into_entry(key, expire_at_ms, 0);
        self.key(out, entry.view(), access);
        entry.free();
    }

    /// Ends the file.
    pub fn end(mut self, out: &mut Vec<u8>) {
        self.append(out, |out| out.push(opcode::END));
        out.extend_from_slice(&self.sum.to_le_bytes());
    }

    /// Ends the file with zeros in place of the sum, which readers take for none.
    pub fn end_without_sum(self, out: &mut Vec<u8>) {
        out.push(opcode::END);
        out.extend_from_slice(&0u64.to_le_bytes());
    }

    /// Adds bytes that were written elsewhere to the running checksum.
    pub fn absorb(&mut self, bytes: &[u8]) {
        self.sum = crc64(self.sum, bytes);
    }

    fn append(&mut self, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
        let start = out.len();
        write(out);
        self.sum = crc64(self.sum, &out[start..]);
    }
}

/// Appends a key with its value, which is part of no sum yet.
pub fn write_key(out: &mut Vec<u8>, entry: EntryRef<'_>, access: Access, compresses: bool) {
    write_value_to(&mut write_head(out, entry, kind_of(entry), access, compresses), entry);
}

/// Appends a key and its collection's header. The elements are written separately.
pub fn write_front(out: &mut Vec<u8>, entry: EntryRef<'_>, access: Access) {
    let mut out = write_head(out, entry, kind_of(entry), access, false);
    if let Some(collection) = entry.collection() {
        value::write_front(&mut out, &collection);
    }
}

/// Appends a hash with expiring fields as Valkey 9 reads it, with or without its rows. Returns false for any other value.
pub fn write_valkey_hash(out: &mut Vec<u8>, entry: EntryRef<'_>, access: Access, with_rows: bool) -> bool {
    let collection = entry.collection().filter(|collection| collection.next_field_expiry().is_some());
    let Some(Collection::Hash(hash)) = collection.as_deref() else { return false };
    let mut out = write_head(out, entry, value::kind::HASH_2, access, false);
    write_length(&mut out, hash.len() as u64);
    if with_rows {
        hash.each_row(|row| write_valkey_row(&mut out, row));
    }
    true
}

/// Appends a stream as Redis 7.0 reads it, whole or up to its first node. Returns false for any other value.
pub fn write_redis_7_stream(out: &mut Vec<u8>, entry: EntryRef<'_>, access: Access, is_whole: bool) -> bool {
    let Some(collection) = entry.collection() else { return false };
    let Collection::Stream(stream) = &*collection else { return false };
    if stream.needs_newest_form() {
        return false;
    }
    let mut out = write_head(out, entry, value::kind::STREAM_LISTPACKS_2, access, false);
    if is_whole {
        value::stream::write_as(&mut out, stream, StreamForm::Plain);
    } else {
        value::write_front(&mut out, &collection);
    }
    true
}

pub(super) fn write_head<'a>(
    out: &'a mut Vec<u8>,
    entry: EntryRef<'_>,
    kind: u8,
    access: Access,
    compresses: bool,
) -> Sink<'a> {
    if let Some(expire_at_ms) = entry.expires_at() {
        out.push(opcode::EXPIRE_MS);
        out.extend_from_slice(&expire_at_ms.to_le_bytes());
    }
    match access {
        Access::Unknown => {}
        Access::IdleSeconds(idle) => {
            out.push(opcode::IDLE);
            write_length(out, idle);
        }
        Access::Frequency(frequency) => out.extend_from_slice(&[opcode::FREQUENCY, frequency]),
    }
    out.push(kind);
    let mut out = Sink::new(out, compresses);
    out.string(entry.key());
    out
}

/// How many bytes a string takes in a file.
#[must_use]
pub fn string_length(value: &[u8]) -> usize {
    let mut out = Vec::new();
    write_string(&mut out, value);
    out.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The base that Redis 7.0.15 made on its first start with `appendonly yes`.
    #[test]
    fn an_empty_base_byte_for_byte_as_redis_7() {
        let redis: &[u8] = b"REDIS0010\xfa\tredis-ver\x067.0.15\xfa\nredis-bits\xc0@\xfa\x05ctime\xc2\x9ct\rk\xfa\x08used-mem\xc2\x90`\r\x00\xfa\x08aof-base\xc0\x01\xffB\xa3gu\x85B\xb9Y";
        let origin = RdbOrigin {
            version: "7.0.15",
            created_s: u64::from(u32::from_le_bytes(*b"\x9ct\rk")),
            used_memory_bytes: u64::from(u32::from_le_bytes(*b"\x90`\r\x00")),
            is_aof_base: true,
            replicated: None,
        };
        let mut out = Vec::new();
        RdbWriter::begin(&mut out, &origin).end(&mut out);
        assert_eq!(out, redis);
    }
}
