//! Strings: bytes up to `proto-max-bulk-len`, or a 64-bit integer kept as one.
//!
//! | file | commands |
//! | --- | --- |
//! | `read` | GET GETRANGE MGET STRLEN SUBSTR |
//! | `take` | GETDEL GETEX GETSET: read and change at once |
//! | `set` | SET SETEX PSETEX SETNX |
//! | `several` | MSET MSETEX MSETNX |
//! | `edit` | APPEND SETRANGE: change in place |
//! | `increment` | INCR INCRBY DECR DECRBY INCRBYFLOAT |
//! | `increment_within` | INCREX |
//! | `compare` | DELEX DELIFEQ DIGEST |
//! | `lcs` | LCS |
//!
//! Commands: <https://redis.io/docs/latest/commands/?group=string>. To add one, write its row in
//! `protocol/commands/string.toml`, its function here and its case in `tests/cases`.
//!
//! A record must mean the same at any later time, also to Redis 8.2 and Valkey 9. So expiries are recorded as absolute
//! times, and conditions and computed numbers by their outcome.

mod compare;
mod edit;
mod expiration;
mod increment;
mod increment_within;
mod lcs;
mod read;
mod set;
mod several;
mod take;
#[cfg(test)]
mod tests;

pub use compare::{delex, delifeq, digest};
pub(crate) use edit::edit_bytes;
pub use edit::{append, setrange};
pub(crate) use increment::FLOAT_BYTES;
pub use increment::{decr, decrby, incr, incrby, incrbyfloat};
pub use increment_within::increx;
pub use lcs::lcs;
pub(crate) use read::range;
pub use read::{get, getrange, mget, strlen, substr};
pub(crate) use set::will_set;
pub use set::{psetex, set, setex, setnx};
pub use several::{mset, msetex, msetnx};
pub use take::{getdel, getex, getset};

use crate::context::Context;
use simurgh_protocol::{CommandError, Reply};
use simurgh_values::entry::LENGTH_MAX;
use simurgh_values::string::StoredString;

/// Writes a stored value as a bulk string.
pub(crate) fn reply_value(reply: &mut Reply, value: StoredString<'_>) {
    match value {
        StoredString::Int(number) => reply.bulk_integer(number),
        StoredString::Bytes(bytes) => reply.bulk(bytes),
        StoredString::Paged(_) => reply.bulk(&value.to_vec()),
    }
}

/// Writes a stored value as a bulk string, or null.
fn reply_value_or_null(reply: &mut Reply, value: Option<StoredString<'_>>) {
    match value {
        Some(value) => reply_value(reply, value),
        None => reply.null(),
    }
}

/// The longest that a string may become, in bytes.
fn longest(cx: &Context<'_>) -> usize {
    usize::try_from(cx.settings.bulk_max).unwrap_or(usize::MAX).min(LENGTH_MAX)
}

/// Whether a write at an offset would make a string that the container cannot hold. A storage engine has a check of its own.
#[inline]
fn exceeds_container(cx: &Context<'_>, length: usize) -> bool {
    let settings = cx.settings;
    settings.is_in_container && length as u64 > settings.memory_max && cx.layout.tier.is_none() && !cx.is_repeating()
}

/// `offset + length`, unless that is longer than a string may be.
fn checked_length(offset: usize, length: usize, longest: usize) -> Result<usize, CommandError> {
    offset.checked_add(length).filter(|total| *total <= longest).ok_or(CommandError::StringTooLong)
}
