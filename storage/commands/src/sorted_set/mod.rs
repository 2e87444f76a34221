//! Commands on sorted sets: <https://redis.io/docs/latest/commands/?group=sorted-set>.
//!
//! | file | commands |
//! | --- | --- |
//! | `add` | ZADD ZINCRBY |
//! | `read` | ZCARD ZSCORE ZMSCORE ZRANK ZREVRANK ZCOUNT ZLEXCOUNT |
//! | `range` | ZRANGE and those that it has replaced, ZRANGESTORE |
//! | `remove` | ZREM ZREMRANGEBYRANK ZREMRANGEBYSCORE ZREMRANGEBYLEX |
//! | `pop` | ZPOPMIN ZPOPMAX ZMPOP BZPOPMIN BZPOPMAX BZMPOP |
//! | `random`, `scan` | ZRANDMEMBER, ZSCAN |
//! | `combine`, `query` | ZUNION ZINTER ZDIFF, each with STORE, ZINTERCARD |
//!
//! Ranks are counted from the lowest score here; `interval` turns a command's bounds into such ranks.

mod add;
mod combine;
mod interval;
mod merge;
mod pop;
mod query;
mod random;
mod range;
mod read;
mod remove;
mod scan;
#[cfg(test)]
mod tests;

pub(crate) use add::{ZaddOptions, add_all};
pub use add::{zadd, zincrby};
pub(crate) use combine::{CombineOperation, CombineSource, log_result, text};
pub use combine::{zdiff, zdiffstore, zinter, zintercard, zinterstore, zunion, zunionstore};
pub use pop::{bzmpop, bzpopmax, bzpopmin, zmpop, zpopmax, zpopmin};
pub(crate) use query::Aggregate;
pub use random::zrandmember;
pub(crate) use range::{ZrangeQuery, store};
pub use range::{zrange, zrangebylex, zrangebyscore, zrangestore, zrevrange, zrevrangebylex, zrevrangebyscore};
pub use read::{zcard, zcount, zlexcount, zmscore, zrank, zrevrank, zscore};
pub use remove::{zrem, zremrangebylex, zremrangebyrank, zremrangebyscore};
pub use scan::zscan;

use crate::context::Context;
use simurgh_protocol::Reply;
use simurgh_values::leaves::Member;
use simurgh_values::sorted_set::SortedSetLimits;

/// Writes members, with their scores or without: in RESP3 in pairs, in RESP2 one after the other.
fn reply_members<'a>(reply: &mut Reply, members: impl ExactSizeIterator<Item = (Member<'a>, f64)>, with_scores: bool) {
    if !with_scores {
        reply.array(members.len());
        for (member, _) in members {
            if reply.is_stopped() {
                break;
            }
            member.write_to(reply);
        }
        return;
    }
    let in_pairs = reply.protocol() == simurgh_protocol::resp::Protocol::Resp3;
    reply.array(if in_pairs { members.len() } else { 2 * members.len() });
    for (member, score) in members {
        if reply.is_stopped() {
            break;
        }
        if in_pairs {
            reply.array(2);
        }
        member.write_to(reply);
        reply.double(score);
    }
}

/// The packing limits of the configuration in force.
pub(crate) fn limits_of<'a>(cx: &Context<'a>) -> SortedSetLimits<'a> {
    SortedSetLimits::new(&cx.settings.packing, &cx.layout.hasher)
}
