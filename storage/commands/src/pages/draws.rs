//! The pages of elements that are drawn at random. The handler gets the same seed, so it draws the same ranks.

use super::PageRequest;
use crate::effort::request::integer_at;
use crate::pick::{DRAWN_SHARE, DRAWS_IN_VAIN_MAX, different_ranks};
use simurgh_protocol::command::DataCommand;
use simurgh_values::collection::Collection;
use simurgh_values::hash::{Hash, HashRow};
use simurgh_values::paged::PageTree;
use simurgh_values::primitives::random::Random;
use std::collections::BTreeSet;

/// SPOP needs all pages if it takes more members than this, or more than one in so many.
const POPPED_MAX: usize = 16_384;
const POPPED_SHARE: usize = 8;

pub(super) fn touch(
    request: &PageRequest<'_>,
    command: DataCommand,
    collection: &Collection,
    tree: &PageTree,
) -> Option<()> {
    let count = if request.args.len() == 2 { -1 } else { integer_at(&request.args, 2)? };
    let (wanted, length) = (usize::try_from(count.unsigned_abs()).ok()?, collection.len());
    let mut random = Random::new(tree.draw_seed());
    if matches!(command, DataCommand::Hrandfield | DataCommand::Zrandmember) {
        random = Random::new(random.next_u64());
    }
    if let Collection::Hash(hash) = collection {
        touch_fields(hash, tree, count, request.terms.now_ms, &mut random);
        return Some(());
    }
    let is_many_popped = command == DataCommand::Spop && wanted > POPPED_MAX.min(length / POPPED_SHARE);
    if is_many_popped || wanted >= length / DRAWN_SHARE {
        tree.touch(0..length);
        return Some(());
    }
    #[expect(clippy::wildcard_enum_match_arm, reason = "SRANDMEMBER and ZRANDMEMBER draw alike")]
    let ranks = match command {
        _ if count < 0 => (0..wanted).map(|_| random.below(length)).collect(),
        DataCommand::Spop => popped_ranks(wanted, length, &mut random),
        _ => different_ranks(wanted, length, &mut random),
    };
    ranks.into_iter().for_each(|rank: usize| tree.touch(rank..rank + 1));
    Some(())
}

/// The handler draws on when it meets a field that has expired. A field whose page is missing counts as a live one.
fn touch_fields(hash: &Hash, tree: &PageTree, count: i64, now_ms: i64, random: &mut Random) {
    let (wanted, live) = (usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX), hash.live_len(now_ms));
    if wanted >= live / DRAWN_SHARE || live < hash.len() / 2 {
        return tree.touch_all();
    }
    let (mut taken, mut found, mut in_vain) = (BTreeSet::new(), 0, 0);
    while found < wanted {
        let counts = |row: HashRow<'_>| row.is_live(now_ms) && (count < 0 || taken.insert(row.field.to_vec()));
        (found, in_vain) = if hash.random(random).is_none_or(counts) { (found + 1, 0) } else { (found, in_vain + 1) };
        if in_vain == DRAWS_IN_VAIN_MAX {
            return tree.touch_all();
        }
    }
}

/// The ranks that members have now, if each is drawn from those that the earlier ones leave.
fn popped_ranks(count: usize, length: usize, random: &mut Random) -> Vec<usize> {
    // For each popped member in order: how many of those before it stay.
    let mut staying_before: Vec<usize> = Vec::with_capacity(count);
    for popped in 0..count {
        let rank = random.below(length - popped);
        let index = staying_before.partition_point(|staying| *staying <= rank);
        staying_before[index..].iter_mut().for_each(|staying| *staying -= 1);
        staying_before.insert(index, rank);
    }
    staying_before.iter().enumerate().map(|(index, staying)| staying + index).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn popped_ranks_are_those_of_removals_one_by_one() {
        for seed in 0..50 {
            let (mut left, mut random): (Vec<usize>, _) = ((0..40).collect(), Random::new(seed));
            let popped: BTreeSet<usize> = (0..25).map(|_| left.remove(random.below(left.len()))).collect();
            assert_eq!(popped_ranks(25, 40, &mut Random::new(seed)), Vec::from_iter(popped));
        }
    }
}
