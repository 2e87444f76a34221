//! Commands on sets: <https://redis.io/docs/latest/commands/?group=set>.

mod combine;
mod random;
mod read;
mod scan;
mod sources;
mod store;
#[cfg(test)]
mod tests;
mod write;

pub use combine::{sdiff, sdiffcard, sinter, sintercard, sunion, sunioncard};
pub use random::{spop, srandmember};
pub use read::{scard, sismember, smembers, smismember};
pub use scan::sscan;
pub use store::{sdiffstore, sinterstore, sunionstore};
pub use write::{sadd, smove, srem};

use crate::context::Context;
use simurgh_values::set::SetLimits;

/// The packing limits of the configuration in force.
pub(crate) fn limits_of<'a>(cx: &Context<'a>) -> SetLimits<'a> {
    SetLimits::new(&cx.settings.packing, &cx.layout.hasher)
}
