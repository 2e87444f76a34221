//! Commands on streams: <https://redis.io/docs/latest/commands/?group=stream>.

mod acknowledge;
mod add;
mod auto_claim;
mod claim;
mod delete;
mod idempotent;
mod info;
mod manage;
mod pending;
mod range;
mod read;
mod read_group;
mod read_limits;
mod release;
#[cfg(test)]
mod tests;
mod trim;

pub use acknowledge::{xack, xackdel};
pub use add::xadd;
pub(super) use auto_claim::XautoclaimOptions;
pub use auto_claim::xautoclaim;
pub use claim::xclaim;
pub use delete::{xdel, xdelex, xsetid};
pub use idempotent::{expire_producers, xcfgset, xidmprecord};
pub use info::{xinfo_consumers, xinfo_groups, xinfo_help, xinfo_stream};
pub use manage::{xgroup_create, xgroup_createconsumer, xgroup_delconsumer, xgroup_destroy, xgroup_help, xgroup_setid};
pub use pending::xpending;
pub use range::{xlen, xrange, xrevrange};
pub use read::{Membership, ReadPosition, StreamRead, StreamSource, xread};
pub(super) use read::{StreamReadCommand, XreadArguments};
pub use read_group::{serve, xreadgroup};
pub use read_limits::ReadLimits;
pub use release::xnack;
pub use trim::{References, Trim, TrimBound, xtrim};
pub(super) use trim::{Surplus, TrimCommand, TrimOptions, first_kept_rank};

use crate::context::Context;
use simurgh_protocol::{CommandError, Reply};
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::stream::Stream;

/// Changes a stream with the reply at hand. `None` if it is not there.
fn edit_replying<R>(
    cx: &mut Context<'_>,
    key: &Key<'_>,
    change: impl FnOnce(&mut Stream, &mut Reply) -> R,
) -> Result<Option<R>, CommandError> {
    let (stream, reply) = cx.edit_with_reply::<Stream>(key)?;
    Ok(stream.map(|mut stream| change(&mut stream, reply)))
}
