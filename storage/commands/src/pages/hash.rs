//! The pages of a hash.

use super::PageRequest;
use simurgh_protocol::command::DataCommand;
use simurgh_values::hash::Hash;

#[expect(clippy::wildcard_enum_match_arm, reason = "the other commands have a list behind FIELDS")]
pub(super) fn touch(request: &PageRequest<'_>, command: DataCommand, hash: &Hash) -> Option<()> {
    use DataCommand::{Hdel, Hexists, Hget, Hincrby, Hincrbyfloat, Hlen, Hmget, Hmset, Hset, Hsetex, Hsetnx, Hstrlen};
    let args = &request.args;
    let (first, step) = match command {
        Hlen => return None,
        Hdel | Hmget => (2, 1),
        Hexists | Hget | Hincrby | Hincrbyfloat | Hmset | Hset | Hsetnx | Hstrlen => (2, 2),
        _ => ((2..args.len()).find(|at| args.is(*at, "FIELDS"))? + 2, 1 + usize::from(command == Hsetex)),
    };
    (first..args.len()).step_by(step).for_each(|at| _ = hash.find(args.at(at)));
    Some(())
}
