//! Hashes, with and without fields that expire.
//!
//! Redis stores the earliest expiry first and each field's as an offset from it. Valkey stores absolute times.

use super::{LoadOptions, RESERVE_AFTER, kind, plausible_count, read_listpack, read_ziplist};
use crate::rdb::zipmap::Zipmap;
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use simurgh_values::codec::length::{read_length, write_length};
use simurgh_values::codec::string::{Sink, read_string};
use simurgh_values::elements::{NEVER, write_row};
use simurgh_values::entry::Expiry;
use simurgh_values::hash::{Hash, HashLimits};
use simurgh_values::packed::listpack::Listpack;

struct HashBuilder<'a> {
    hash: Hash,
    limits: HashLimits<'a>,
}

impl HashBuilder<'_> {
    fn add(&mut self, field: &[u8], value: &[u8], expires_at: Option<i64>) -> Result<(), RdbFault> {
        let expiry = expires_at.map_or(Expiry::Clear, Expiry::At);
        if self.hash.set(field, value, expiry, &self.limits) { Ok(()) } else { Err(RdbFault::Repeated) }
    }

    /// Rows of `stride` items: field, value and, if there is a third, the expiry.
    fn add_rows(&mut self, list: &Listpack, stride: usize) -> Result<(), RdbFault> {
        let (mut items, mut expiring) = (list.iter(), Vec::new());
        while let Some(field) = items.next() {
            let value = items.next().ok_or(RdbFault::Packed)?;
            let expires_at = match stride {
                3 => items
                    .next()
                    .and_then(|item| item.to_i64())
                    .ok_or(RdbFault::Packed)
                    .map(|at| (at != 0).then_some(at))?,
                _ => None,
            };
            if expires_at.is_some() {
                expiring.push((field, value, expires_at));
            } else {
                field.with_text(|field| value.with_text(|value| self.add(field, value, None)))?;
            }
        }
        // A field goes before those that expire at the same time, so the last one comes first to keep their order.
        for (field, value, expires_at) in expiring.into_iter().rev() {
            field.with_text(|field| value.with_text(|value| self.add(field, value, expires_at)))?;
        }
        Ok(())
    }
}

pub(super) fn read(kind: u8, cursor: &mut Cursor<'_>, loading: &LoadOptions<'_>) -> Result<Hash, RdbFault> {
    let mut builder = HashBuilder { hash: Hash::default(), limits: HashLimits::new(loading.packing, loading.hasher) };
    match kind {
        kind::HASH_LISTPACK => builder.add_rows(&read_listpack(cursor, loading)?, 2)?,
        kind::HASH_ZIPLIST => builder.add_rows(&read_ziplist(cursor, loading)?, 2)?,
        kind::HASH_LISTPACK_EX => {
            cursor.array::<8>()?;
            builder.add_rows(&read_listpack(cursor, loading)?, 3)?;
        }
        kind::HASH_LISTPACK_EX_EARLY => builder.add_rows(&read_listpack(cursor, loading)?, 3)?,
        kind::HASH_ZIPMAP => {
            let bytes = read_string(cursor, loading.string_bytes_max)?;
            for (field, value) in Zipmap::read(&bytes)?.iter() {
                builder.add(field, value, None)?;
            }
        }
        _ => read_fields(kind, cursor, loading, &mut builder)?,
    }
    Ok(builder.hash)
}

/// Fields one by one, with an expiry behind each (Valkey), or before it (Redis), or none.
fn read_fields(
    kind: u8,
    cursor: &mut Cursor<'_>,
    loading: &LoadOptions<'_>,
    builder: &mut HashBuilder<'_>,
) -> Result<(), RdbFault> {
    // The early form has absolute times, which is the same as counting from one.
    let soonest = if kind == kind::HASH_METADATA { i64::from_le_bytes(cursor.array()?) } else { 1 };
    let has_expiry_first = matches!(kind, kind::HASH_METADATA | kind::HASH_METADATA_EARLY);
    let count = read_length(cursor)?;
    for index in 0..count {
        if index == RESERVE_AFTER {
            builder.hash.reserve(plausible_count(count, cursor));
        }
        // Beyond the soonest, from one on; zero is none.
        let beyond = if has_expiry_first { read_length(cursor)? } else { 0 };
        let field = read_string(cursor, loading.string_bytes_max)?;
        let value = read_string(cursor, loading.string_bytes_max)?;
        let expires_at = match kind {
            kind::HASH_2 => Some(i64::from_le_bytes(cursor.array()?)).filter(|at| *at != NEVER),
            _ if beyond > 0 => {
                let beyond = i64::try_from(beyond - 1).map_err(|_| RdbFault::Length)?;
                Some(soonest.checked_add(beyond).ok_or(RdbFault::Length)?)
            }
            _ => None,
        };
        builder.add(&field, &value, expires_at)?;
    }
    Ok(())
}

pub(super) fn kind_of(hash: &Hash) -> u8 {
    match hash.as_packed() {
        Some((list, _)) if list.is_outgrown() || !list.is_portable() => of_rows(hash),
        Some((_, false)) => kind::HASH_LISTPACK,
        // One whose expiries have all gone is an ordinary hash to others.
        Some((_, true)) if hash.next_field_expiry().is_some() => kind::HASH_LISTPACK_EX,
        Some((_, true)) | None => of_rows(hash),
    }
}

fn of_rows(hash: &Hash) -> u8 {
    if hash.next_field_expiry().is_some() { kind::HASH_METADATA } else { kind::HASH }
}

pub(super) fn write(out: &mut Sink<'_>, hash: &Hash) {
    let soonest = hash.next_field_expiry();
    let kind = kind_of(hash);
    match hash.as_packed() {
        Some((list, _)) if kind == kind::HASH_LISTPACK || kind == kind::HASH_LISTPACK_EX => {
            if kind == kind::HASH_LISTPACK_EX {
                out.extend_from_slice(&soonest.unwrap_or(0).to_le_bytes());
            }
            out.string(list.as_bytes());
        }
        Some(_) | None => write_rows(out, hash),
    }
}

pub(super) fn write_rows(out: &mut Sink<'_>, hash: &Hash) {
    let soonest = hash.next_field_expiry();
    write_front(out, hash);
    hash.each_row(|row| write_row(out, row, soonest));
}

/// Writes the header of a hash that is written row by row.
pub(super) fn write_front(out: &mut Vec<u8>, hash: &Hash) {
    if let Some(soonest) = hash.next_field_expiry() {
        out.extend_from_slice(&soonest.to_le_bytes());
    }
    write_length(out, hash.len() as u64);
}
