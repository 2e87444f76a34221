//! The size of the compressed radix tree in which Redis would keep a stream's nodes. `XINFO STREAM` reports it.
//!
//! That tree has a node for each branch, each leaf, and each run of shared bytes before one. An id changes only the path to its
//! neighbours, so the count is kept up to date without a walk.

use super::StreamId;
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};

const ID_BYTES: u32 = 16;

fn bits(id: StreamId) -> u128 {
    u128::from_be_bytes(id.to_bytes())
}

fn shared_bytes(one: StreamId, other: StreamId) -> u32 {
    (bits(one) ^ bits(other)).leading_zeros() / 8
}

/// How many more nodes the tree has with `id` than without. `others` does not hold `id`.
pub(super) fn nodes_added_by<T>(id: StreamId, others: &BTreeMap<StreamId, T>) -> u64 {
    let shared_outside = |low: StreamId, high: StreamId| {
        let neighbours = [others.range(..low).next_back(), others.range((Excluded(high), Unbounded)).next()];
        neighbours.into_iter().flatten().map(|(other, _)| shared_bytes(id, *other)).max()
    };
    let Some(fork) = shared_outside(id, id) else { return 1 };
    let leaf = 1 + u64::from(fork + 1 < ID_BYTES);
    let suffix = u128::MAX >> (8 * fork);
    let [low, high] =
        [bits(id) & !suffix, bits(id) | suffix].map(|bits| StreamId { ms: (bits >> 64) as u64, seq: bits as u64 });
    let mut siblings = others.range(low..=high).map(|(id, _)| *id);
    let run_end = siblings.next().zip(siblings.next_back()).map_or(ID_BYTES, |(first, last)| shared_bytes(first, last));
    if run_end == fork {
        return leaf;
    }
    // A run becomes a branch, with the rest of the run before and after it.
    let run_start = shared_outside(low, high).map_or(0, |parent| parent + 1);
    leaf + u64::from(run_start < fork) + u64::from(fork + 1 < run_end)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Counts the nodes of the whole tree. `keys` are sorted and share `depth` bytes.
    fn radix_nodes(keys: &[[u8; 16]], depth: usize) -> u64 {
        let (Some(first), Some(last)) = (keys.first(), keys.last()) else { return 1 };
        let shared = (depth..first.len()).take_while(|at| first[*at] == last[*at]).count();
        let (run, at) = (u64::from(shared > 0), depth + shared);
        if at == first.len() {
            return run + 1;
        }
        let children = keys.chunk_by(|one, other| one[at] == other[at]);
        run + 1 + children.map(|child| radix_nodes(child, at + 1)).sum::<u64>()
    }

    proptest! {
        #[test]
        fn the_running_count_equals_a_recount(ids in prop::collection::vec(any::<(u64, u64)>(), 1..60)) {
            let (mut tree, mut count) = (BTreeMap::new(), 1);
            for (ms, seq) in ids {
                let id = StreamId { ms: ms & 0x0100_0000_0000_0301, seq: seq & 0x0001_0001 };
                if tree.remove(&id).is_some() {
                    count -= nodes_added_by(id, &tree);
                } else {
                    count += nodes_added_by(id, &tree);
                    tree.insert(id, ());
                }
                prop_assert_eq!(count, radix_nodes(&Vec::from_iter(tree.keys().map(|id| id.to_bytes())), 0));
            }
        }
    }
}
