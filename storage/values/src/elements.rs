//! How a snapshot writes one element of a large hash or sorted set.

use crate::codec::length::write_length;
use crate::codec::string::Sink;
use crate::handover::{ElementFormat, SnapshotElement};
use crate::hash::HashRow;
use crate::tables::field::{Field, FieldRef};

/// Valkey's expiry of a field that has none.
pub const NEVER: i64 = -1;

impl SnapshotElement for Field {
    const COMMAND: &'static [u8] = b"HSET";

    fn save(field: FieldRef<'_>, form: &ElementFormat, out: &mut Sink<'_>) {
        if form.is_for_valkey && form.soonest.is_some() {
            return write_valkey_row(out, HashRow::from(field));
        }
        write_row(out, HashRow::from(field), form.soonest);
    }

    fn words(field: FieldRef<'_>, with: &mut dyn FnMut(&[u8])) {
        with(field.field());
        with(field.value());
    }

    fn expires_at(field: FieldRef<'_>) -> Option<i64> {
        field.expires_at()
    }
}

/// In the form with expiries if there is a soonest one.
pub fn write_row(out: &mut Sink<'_>, row: HashRow<'_>, soonest: Option<i64>) {
    if let Some(soonest) = soonest {
        let beyond = row.expires_at.map_or(0, |at| at.saturating_sub(soonest).saturating_add(1));
        write_length(out, u64::try_from(beyond).unwrap_or(0));
    }
    row.field.with_text(|field| out.string(field));
    row.value.with_text(|value| out.string(value));
}

/// A row of a hash with expiring fields, as Valkey 9 reads it.
pub fn write_valkey_row(out: &mut Sink<'_>, row: HashRow<'_>) {
    let expires_at = row.expires_at.unwrap_or(NEVER);
    write_row(out, row, None);
    out.extend_from_slice(&expires_at.to_le_bytes());
}

/// A member of a sorted set.
pub fn write_member(out: &mut Sink<'_>, member: &[u8], score: f64) {
    out.string(member);
    out.extend_from_slice(&score.to_le_bytes());
}
