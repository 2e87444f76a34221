//! The commands of Bloom and cuckoo filters, count-min, top-k and t-digest. The types are in `storage/types/sketches`.
//!
//! As in Redis, these commands send no keyspace events of their own, and many of their errors lack a code.

pub mod bloom;
pub mod count_min;
pub mod cuckoo;
pub mod tdigest;
pub mod top_k;

mod filter;
mod limits;

use crate::context::Context;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::resp::Reply;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::collection::Collection;
use simurgh_values::primitives::key_hash::Key;
use std::ops::RangeBounds;

/// Stores a new value.
fn create(cx: &mut Context<'_>, key: &Key<'_>, value: impl Into<Collection>) {
    cx.replace(key, value.into());
    cx.changed(key);
}

/// An integer within `range`.
fn integer_in<T: TryFrom<i64> + PartialOrd>(word: &[u8], range: impl RangeBounds<T>) -> Option<T> {
    T::try_from(parse_i64(word)?).ok().filter(|number| range.contains(number))
}

/// The position of the first `keyword` from `first` on.
fn position_of(args: &Args<'_>, first: usize, keyword: &str) -> Option<usize> {
    (first..args.len()).find(|at| args.is(*at, keyword))
}

/// A counter of a stored value. One beyond 63 bits shows as negative, as in Redis.
fn reply_counter(reply: &mut Reply, counter: u64) {
    reply.integer(counter as i64);
}

/// The reply of an INFO command.
fn reply_figures(reply: &mut Reply, figures: &[(&str, u64)]) {
    reply.map(figures.len());
    for (name, figure) in figures {
        reply.simple(name);
        reply_counter(reply, *figure);
    }
}

/// Refuses a request unless `is_valid`.
fn require(is_valid: bool, error: &'static str) -> Result<(), CommandError> {
    if is_valid { Ok(()) } else { Err(CommandError::Text(error)) }
}
