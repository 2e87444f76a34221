//! Commands on lists: <https://redis.io/docs/latest/commands/?group=list>.
//!
//! Popping and moving are functions of a key, so that the blocking commands (`wait.rs`) share them with the others.

mod edit;
mod pop;
mod push;
pub(super) mod read;
pub(super) mod search;
#[cfg(test)]
mod tests;
mod transfer;
mod transfer_several;
mod wait;

pub use edit::{linsert, lrem, lset, ltrim};
pub use pop::{LmpopArguments, lmpop, log_pop, lpop, pop_first_of, pop_one, pop_several, rpop};
pub use push::{lpush, lpushx, rpush, rpushx};
pub use read::{lindex, llen, lrange};
pub use search::lpos;
pub use transfer::{lmove, move_one, rpoplpush};
pub use transfer_several::{HowMany, lmovem, move_several};
pub use wait::{blmove, blmovem, blmpop, blpop, brpop, brpoplpush};

use simurgh_protocol::{Args, CommandError};
use simurgh_values::list::ListEnd;

/// The end that argument `index` names.
fn parse_end(args: &Args<'_>, index: usize) -> Result<ListEnd, CommandError> {
    match () {
        () if args.is(index, "LEFT") => Ok(ListEnd::Front),
        () if args.is(index, "RIGHT") => Ok(ListEnd::Back),
        () => Err(CommandError::Syntax),
    }
}

/// The event when an element comes to `end`.
fn push_event(end: ListEnd) -> &'static str {
    match end {
        ListEnd::Front => "lpush",
        ListEnd::Back => "rpush",
    }
}

/// The event when an element leaves at `end`.
fn pop_event(end: ListEnd) -> &'static str {
    match end {
        ListEnd::Front => "lpop",
        ListEnd::Back => "rpop",
    }
}
