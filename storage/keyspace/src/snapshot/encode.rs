//! How a snapshot writes a key: as in an RDB file, or as the command that makes it (`aof-use-rdb-preamble no`).

use simurgh_formats::rdb::dump::dump;
use simurgh_formats::rdb::value::write_tail;
use simurgh_formats::rdb::write::{Access, write_front, write_key, write_redis_7_stream, write_valkey_hash};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::resp::encode_command;
use simurgh_values::access::{AccessPolicy, idle_seconds};
use simurgh_values::collection::Collection;
use simurgh_values::entry::EntryRef;
use simurgh_values::handover::{RdbDialect, SnapshotFormat, SnapshotPlan};

/// A string moves to another node in pieces of this size.
const STRING_PIECE: usize = 1 << 20;
/// What a SET or APPEND takes beside its key and value.
const FRAMING_BYTES_MAX: usize = 96;

/// Appends a key with its value.
pub fn entry(out: &mut Vec<u8>, plan: &SnapshotPlan, entry: EntryRef<'_>) {
    note_type(plan, entry);
    match plan.format {
        SnapshotFormat::Rdb if write_in_dialect(out, plan, entry, true) => {}
        SnapshotFormat::Rdb => write_key(out, entry, access_of(plan, entry), plan.compresses),
        SnapshotFormat::Commands => {
            command(out, entry, if plan.slots.is_some() { Knob::SnapshotBytes.or(STRING_PIECE) } else { usize::MAX })
        }
    }
}

/// The bytes before and after the elements of a collection that is written in steps. The key is in the former.
pub(super) fn around(plan: &SnapshotPlan, entry: EntryRef<'_>) -> (Vec<u8>, Vec<u8>) {
    note_type(plan, entry);
    let (mut front, mut tail) = (Vec::new(), Vec::new());
    match (plan.format, entry.expires_at()) {
        (SnapshotFormat::Rdb, _) if write_in_dialect(&mut front, plan, entry, false) => {}
        (SnapshotFormat::Rdb, _) => {
            write_front(&mut front, entry, access_of(plan, entry));
            write_tail(&mut tail, entry);
        }
        (SnapshotFormat::Commands, None) => {}
        (SnapshotFormat::Commands, Some(at)) => {
            let at = at.to_string();
            encode_command(&mut tail, [&b"PEXPIREAT"[..], entry.key(), at.as_bytes()].into_iter());
        }
    }
    (front, tail)
}

#[inline]
fn note_type(plan: &SnapshotPlan, entry: EntryRef<'_>) {
    if plan.notes_types
        && let Some(collection) = entry.collection()
        && let Collection::Extension(value) = &*collection
    {
        plan.note_type(value.extension_type().row, entry.key());
    }
}

/// Appends a value that the snapshot's reader needs in another form. Returns false for any other value.
fn write_in_dialect(out: &mut Vec<u8>, plan: &SnapshotPlan, entry: EntryRef<'_>, is_whole: bool) -> bool {
    match plan.dialect {
        RdbDialect::Default => false,
        RdbDialect::Redis7 => write_redis_7_stream(out, entry, access_of(plan, entry), is_whole),
        RdbDialect::Valkey => write_valkey_hash(out, entry, access_of(plan, entry), is_whole),
    }
}

pub(crate) fn access_of(plan: &SnapshotPlan, entry: EntryRef<'_>) -> Access {
    match plan.access {
        None => Access::Unknown,
        Some((AccessPolicy::Lru, now_ms)) => Access::IdleSeconds(idle_seconds(entry.access(), now_ms).into()),
        Some((policy @ (AccessPolicy::Lfu { .. } | AccessPolicy::Density), now_ms)) => {
            Access::Frequency(u8::try_from(policy.frequency(entry.access(), now_ms)).unwrap_or(u8::MAX))
        }
    }
}

/// A string as SET, with APPEND for what exceeds `piece_bytes`. Anything else as one RESTORE.
fn command(out: &mut Vec<u8>, entry: EntryRef<'_>, piece_bytes: usize) {
    // An import may leave an expiry of 0, which SET refuses and RESTORE takes for none.
    let at = entry.expires_at().map_or(0, |at| at.max(1)).to_string();
    let (key, at) = (entry.key(), at.as_bytes());
    match entry.string() {
        Ok(value) => value.with_text(|text| {
            let (first, rest) = text.split_at(text.len().min(piece_bytes));
            // The shard is held, and each growth of the buffer would copy the earlier pieces again.
            out.reserve(text.len() + (rest.chunks(piece_bytes).len() + 1) * (key.len() + FRAMING_BYTES_MAX));
            match entry.expires_at() {
                None => encode_command(out, [&b"SET"[..], key, first].into_iter()),
                Some(_) => encode_command(out, [&b"SET"[..], key, first, b"PXAT", at].into_iter()),
            }
            rest.chunks(piece_bytes).for_each(|piece| encode_command(out, [&b"APPEND"[..], key, piece].into_iter()));
        }),
        Err(_) => {
            let mut payload = Vec::new();
            dump(&mut payload, entry);
            encode_command(out, [&b"RESTORE"[..], key, at, &payload, b"REPLACE", b"ABSTTL"].into_iter());
        }
    }
}
