//! The handlers of the commands, with Redis's replies and its order of checks. As in Redis, they send no keyspace events of their own.

pub(crate) mod add;
mod element;
pub(crate) mod names;
pub(crate) mod similar;
mod summary;
pub(crate) mod vector;

pub use add::{vadd, vrem};
pub use element::{vemb, vgetattr, vismember, vlinks, vsetattr};
pub use names::{vrandmember, vrange};
pub use similar::{SimilarView, vsim};
pub use summary::{vcard, vdim, vinfo};

use simurgh_protocol::CommandError;
use simurgh_protocol::number::parse_i64;
use std::ops::RangeInclusive;

type Outcome<T = ()> = Result<T, CommandError>;

/// An integer within `range`, or else the error with this text.
fn integer_in(word: &[u8], range: RangeInclusive<usize>, error: &'static str) -> Outcome<usize> {
    let number = parse_i64(word).and_then(|number| usize::try_from(number).ok());
    number.filter(|number| range.contains(number)).ok_or(CommandError::Text(error))
}

/// The value of `EF`.
fn width(word: &[u8]) -> Outcome<usize> {
    integer_in(word, 1..=1_000_000, "ERR invalid EF")
}
