//! Turns the keys of a snapshot into RESTORE commands, and compares payloads.

use super::room::{ALWAYS_TAKEN_BYTES, Footprint};
use super::slices::longest_word;
use anyhow::{Context as _, Result};
use sha2::{Digest, Sha256};
use simurgh_kernel::{random, time};
use simurgh_protocol::config::{ConfigValues, Packing};
use simurgh_protocol::resp::encode_command;
use simurgh_storage::rdb::crc64::crc64;
use simurgh_storage::rdb::dump::{dump, dump_loaded, restore};
use simurgh_storage::rdb::read::{RawKey, build_value};
use simurgh_storage::rdb::value::{LoadOptions, LoadedValue};
use simurgh_storage::rdb::write::Access;
use simurgh_storage::rdb::{REDIS_VERSION_MAX, TYPE_MODULE, VALKEY_VERSIONS, VERSION_WRITTEN};
use simurgh_storage::series::restore_drops_links;
use simurgh_storage::{Collection, KeyHasher, LENGTH_MAX};
use simurgh_store::verdict::Ties;

/// The last type byte of Redis 7.0.
const TYPE_CLASSIC_MAX: u8 = 19;
/// The type byte of a hash with expiring fields. The payload's version tells Valkey's form from an early one of Redis.
const AMBIGUOUS_KIND: u8 = 22;
/// What the reader calls that form of Redis.
const EARLY_REDIS_KIND: u8 = 122;
/// What a RESTORE takes at most beside its key and its payload.
const FRAMING_BYTES: usize = 192;
/// A key or a field this close to its expiry may be gone on one server only, since each has its own clock.
pub const EXPIRING_MS: i64 = 5000;

/// Whether every server from Redis 7.0 on reads values with this type byte.
pub fn is_classic(kind: u8) -> bool {
    kind <= TYPE_CLASSIC_MAX && kind != TYPE_MODULE
}

/// The value as DUMP would give it. Its bytes stay as they are in the snapshot, unless RESTORE would then drop its rules.
pub fn payload_of(key: &RawKey<'_>) -> Vec<u8> {
    let (kind, version) = match key.kind {
        0..=TYPE_CLASSIC_MAX => (key.kind, VERSION_WRITTEN),
        AMBIGUOUS_KIND => (AMBIGUOUS_KIND, *VALKEY_VERSIONS.start()),
        EARLY_REDIS_KIND => (AMBIGUOUS_KIND, REDIS_VERSION_MAX),
        kind => (kind, REDIS_VERSION_MAX),
    };
    let mut payload = [&[kind][..], key.value, &version.to_le_bytes(), &[0; 8]].concat();
    let (summed, sum) = payload.split_last_chunk_mut().expect("there is room for the sum");
    *sum = crc64(0, summed).to_le_bytes();
    if restore_drops_links(&payload)
        && let Ok(series) = restore(&payload, &ValueCodec::new().loading())
    {
        let mut rewritten = Vec::new();
        dump_loaded(&mut rewritten, series);
        return rewritten;
    }
    payload
}

/// Appends the RESTORE that gives a key its payload, its absolute expiry, and what is known of its use.
pub fn encode_restore(
    out: &mut Vec<u8>,
    (key, payload): (&[u8], &[u8]),
    expire_at_ms: Option<i64>,
    access: Access,
    replaces: bool,
) {
    // 0 would mean that the key never expires.
    let expiry = expire_at_ms.map_or(0, |at_ms| at_ms.max(1)).to_string();
    let access = match access {
        Access::Unknown => Vec::new(),
        Access::IdleSeconds(seconds) => vec!["IDLETIME".to_owned(), seconds.to_string()],
        Access::Frequency(count) => vec!["FREQ".to_owned(), count.to_string()],
    };
    let mut words: Vec<&[u8]> = vec![b"RESTORE", key, expiry.as_bytes(), payload, b"ABSTTL"];
    words.extend(access.iter().map(String::as_bytes));
    words.extend(replaces.then_some(&b"REPLACE"[..]));
    // Without room for the last words, they would double a buffer that a large value has just filled.
    out.reserve(key.len() + payload.len() + FRAMING_BYTES);
    encode_command(out, words.into_iter());
}

pub struct PreparedValue {
    pub payload: Vec<u8>,
    /// Zero unless the value was built.
    pub footprint: Footprint,
    /// Empty unless the value was built.
    pub type_name: &'static str,
    /// Empty unless the value was built.
    pub ties: Ties,
    /// The longest word for a storage engine, which takes most types in slices. Zero unless the value was built.
    pub longest_word: usize,
}

pub struct ValueCodec {
    packing: Packing,
    hasher: KeyHasher,
}

impl ValueCodec {
    pub fn new() -> Self {
        Self { packing: ConfigValues::default().config().packing, hasher: KeyHasher::new(random::entropy_u64()) }
    }

    pub fn loading(&self) -> LoadOptions<'_> {
        LoadOptions { packing: &self.packing, hasher: &self.hasher, string_bytes_max: LENGTH_MAX }
    }

    /// `None` for a collection without live elements.
    ///
    /// Redis and Valkey disagree about the newer forms, so such a value is written anew in the oldest form that holds it.
    pub fn prepare(&self, key: &RawKey<'_>, must_build: bool, now_ms: i64) -> Result<Option<PreparedValue>> {
        let is_rewritten = key.kind > TYPE_CLASSIC_MAX;
        if !must_build && !is_rewritten {
            return Ok(Some(PreparedValue {
                payload: payload_of(key),
                footprint: Footprint::default(),
                type_name: "",
                ties: Ties::default(),
                longest_word: 0,
            }));
        }
        let value = match build_value(key.kind, key.value, key.offset, &self.loading()) {
            Err(error) if error.is_empty_value() => return Ok(None),
            Ok(LoadedValue::Collection(Collection::Hash(hash))) if hash.live_len(now_ms) == 0 => return Ok(None),
            built => built.with_context(|| format!("cannot read the key {}", super::tally::shown(&key.key)))?,
        };
        let entry = value.into_entry(&key.key, key.expire_at_ms, 0);
        let (footprint, type_name) = (Footprint::of(key, entry.view()), entry.view().type_name());
        let rewritten = is_rewritten.then(|| {
            let mut payload = Vec::new();
            dump(&mut payload, entry.view());
            payload
        });
        let mut ties = Ties::default();
        ties.note(key.database, entry.view());
        let payload = rewritten.unwrap_or_else(|| payload_of(key));
        let is_large = key.unpacked_bytes.max(payload.len()) > ALWAYS_TAKEN_BYTES as usize;
        let longest_word = is_large.then(|| longest_word(entry.view())).flatten().unwrap_or(payload.len());
        entry.free();
        Ok(Some(PreparedValue { payload, footprint, type_name, ties, longest_word }))
    }

    /// Whether two payloads hold the same value. Their bytes may differ in compression, encoding and order.
    pub fn is_same(&self, one: &[u8], other: &[u8]) -> bool {
        one == other || self.digest(one).is_some_and(|digest| Some(digest) == self.digest(other))
    }

    fn digest(&self, payload: &[u8]) -> Option<(&'static str, u128)> {
        restore(payload, &self.loading()).ok().map(digest_of_value)
    }

    /// `None` for a value that two servers may store differently although they have run the same commands.
    pub fn digest_between_servers(&self, payload: &[u8]) -> Option<u128> {
        let value = restore(payload, &self.loading()).ok()?;
        let may_differ = match &value {
            LoadedValue::String(text) => text.starts_with(b"HYLL"),
            LoadedValue::Collection(collection) => {
                collection.next_field_expiry().is_some_and(|at_ms| at_ms < time::wall_ms() + EXPIRING_MS)
            }
        };
        (!may_differ).then(|| digest_of_value(value).1)
    }
}

fn digest_of_value(value: LoadedValue<'_>) -> (&'static str, u128) {
    let collection = match value {
        LoadedValue::String(text) => return ("string", digest_of(0, &[&text])),
        LoadedValue::Collection(collection) => collection,
    };
    let mut place = 0;
    let mut sum = 0_u128;
    collection.for_each(&mut |parts| {
        place += u64::from(matches!(collection, Collection::List(_)));
        let digest = match (&collection, parts) {
            // Some encodings drop the sign of zero.
            (Collection::SortedSet(_), [member, b"-0"]) => digest_of(place, &[member, b"0"]),
            _ => digest_of(place, parts),
        };
        sum = sum.wrapping_add(digest);
    });
    (collection.type_name(), sum)
}

fn digest_of(place: u64, parts: &[&[u8]]) -> u128 {
    let mut sum = Sha256::new_with_prefix(place.to_le_bytes());
    for part in parts {
        sum.update(part.len().to_le_bytes());
        sum.update(part);
    }
    sum.finalize().iter().fold(0, |digest, &byte| digest << 8 | u128::from(byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn payload(body: &[u8]) -> Vec<u8> {
        let summed = [body, &[10, 0]].concat();
        [&summed[..], &crc64(0, &summed).to_le_bytes()].concat()
    }

    #[test]
    fn order_counts_in_a_list_and_not_in_a_set() {
        let is_same = |one: &[u8], other: &[u8]| ValueCodec::new().is_same(&payload(one), &payload(other));
        assert!(is_same(b"\x02\x02\x01a\x01b", b"\x02\x02\x01b\x01a"));
        assert!(!is_same(b"\x01\x02\x01a\x01b", b"\x01\x02\x01b\x01a"));
        assert!(!is_same(b"\x01\x01\x01a", b"\x02\x01\x01a"));
        assert!(is_same(b"\x00\x017", b"\x00\xc0\x07"));
    }
}
