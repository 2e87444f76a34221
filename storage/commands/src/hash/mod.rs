//! Commands on hashes: <https://redis.io/docs/latest/commands/?group=hash>.

mod expire;
mod expired;
mod field_list;
mod increment;
mod random;
mod read;
mod repeated;
mod scan;
mod setex;
mod take;
#[cfg(test)]
mod tests;
mod ttl;
mod write;

pub use expire::{hexpire, hexpireat, hpersist, hpexpire, hpexpireat};
pub use expired::expire_fields;
pub(crate) use expired::forget_read;
pub use increment::{hincrby, hincrbyfloat};
pub use random::hrandfield;
pub use read::{hexists, hget, hgetall, hkeys, hlen, hmget, hstrlen, hvals};
pub use scan::hscan;
pub use setex::hsetex;
pub use take::{hgetdel, hgetex};
pub use ttl::{hexpiretime, hpexpiretime, hpttl, httl};
pub use write::{hdel, hmset, hset, hsetnx};

use crate::context::Context;
use simurgh_values::hash::HashLimits;

/// The time by which fields are live.
fn field_clock(cx: &Context<'_>) -> i64 {
    cx.expiry_clock()
}

/// The packing limits of the configuration in force.
pub(crate) fn limits_of<'a>(cx: &Context<'a>) -> HashLimits<'a> {
    HashLimits::new(&cx.settings.packing, &cx.layout.hasher)
}
