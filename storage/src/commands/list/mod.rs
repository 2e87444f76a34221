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

use crate::values::list::ListEnd;
use simurgh_protocol::{Args, CommandError};

impl ListEnd {
    /// The end that argument `index` names.
    pub fn parse(args: &Args<'_>, index: usize) -> Result<Self, CommandError> {
        match () {
            () if args.is(index, "LEFT") => Ok(Self::Front),
            () if args.is(index, "RIGHT") => Ok(Self::Back),
            () => Err(CommandError::Syntax),
        }
    }

    /// The event when an element comes there.
    fn push_event(self) -> &'static str {
        match self {
            Self::Front => "lpush",
            Self::Back => "rpush",
        }
    }

    /// The event when an element goes from there.
    fn pop_event(self) -> &'static str {
        match self {
            Self::Front => "lpop",
            Self::Back => "rpop",
        }
    }
}
