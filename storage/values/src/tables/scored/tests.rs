//! Tests of the two structures of a sorted set together against plain maps.

use super::*;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

fn hasher() -> KeyHasher {
    KeyHasher::new(11)
}

fn name(number: usize) -> Vec<u8> {
    format!("{number:016}").into_bytes()
}

/// Scores with many ties, both zeros and both infinities among them.
fn score_of(drawn: u8) -> f64 {
    match drawn {
        0 => f64::NEG_INFINITY,
        1 => -0.0,
        2 => 0.0,
        3 => f64::INFINITY,
        _ => f64::from(drawn % 32) - 16.5,
    }
}

fn assert_same(set: &ScoredDict, model: &BTreeMap<Vec<u8>, f64>) {
    let mut sorted: Vec<(f64, &[u8])> = model.iter().map(|(member, score)| (*score, &member[..])).collect();
    // By score alone first: the sort is stable, members are in order, and the two zeros are equal.
    sorted.sort_by(|left, right| left.0.partial_cmp(&right.0).expect("no NaN"));
    let pair = |found: ScoredRef<'_>| (found.score(), found.member().to_vec());
    let expected: Vec<_> = sorted.iter().map(|(score, member)| (*score, member.to_vec())).collect();
    assert_eq!(set.len(), model.len());
    assert_eq!(set.range(0..set.len()).map(pair).collect::<Vec<_>>(), expected);
    assert!(set.range(0..usize::MAX).rev().map(pair).eq(expected.iter().rev().cloned()));
    for (rank, (score, member)) in expected.iter().enumerate().step_by(7) {
        assert_eq!((set.rank_of(member), set.score_of(member)), (Some(rank), Some(*score)));
        assert_eq!(set.by_rank(rank).map(pair), Some((*score, member.clone())));
        assert_eq!(set.partition_point(|other, found| (other, found) < (*score, &member[..])), rank);
    }
    for score in (0..=255).map(score_of) {
        assert_eq!(set.count_below(score), expected.partition_point(|item| item.0 < score));
        assert_eq!(set.count_up_to(score), expected.partition_point(|item| item.0 <= score));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(ProptestConfig::default().cases.min(32)))]

    #[test]
    fn behaves_as_a_sorted_map(
        rounds in proptest::collection::vec((0u8..8, proptest::collection::vec((0usize..3000, any::<u8>()), 1..800)), 1..12),
    ) {
        let (mut set, mut model) = (ScoredDict::new(&hasher()), BTreeMap::new());
        for (operation, drawn) in rounds {
            for (number, score) in drawn {
                let (member, score) = (name(number), score_of(score));
                if operation < 5 {
                    // As in Redis, a zero of the other sign is no other score.
                    let old = model.get(&member).copied();
                    prop_assert_eq!(set.insert(&member, score), old);
                    if old != Some(score) {
                        model.insert(member, score);
                    }
                } else if operation < 7 {
                    prop_assert_eq!(set.remove(&member), model.remove(&member));
                } else {
                    let (start, count) = (number.min(set.len()), usize::from(score_of(7) < score));
                    let mut removed = Vec::new();
                    set.remove_range(start, count, |found| removed.push(found.member().to_vec()));
                    prop_assert_eq!(removed.len(), count.min(set.len() + removed.len() - start));
                    model.retain(|member, _| !removed.contains(member));
                }
            }
        }
        let copy = set.clone();
        assert_same(&set, &model);
        drop(set);
        assert_same(&copy, &model);
    }
}

/// Redis 8.2.3 spends 102 to 105 bytes on a member of sixteen with its score, Valkey 9.1.2 without jemalloc 79.
#[test]
fn memory_for_each_member_is_bounded() {
    let (mut set, mut random) = (ScoredDict::new(&hasher()), Random::new(1));
    for number in 0..100_000 {
        assert_eq!(set.insert(&name(number), random.unit()), None);
    }
    let bytes = set.bytes() as f64 / 100_000.0;
    assert!(bytes < 60.0, "{bytes} bytes for each member");
}

#[test]
fn large_sets_are_scanned_picked_from_cut_and_dismantled() {
    let mut set = ScoredDict::new(&hasher());
    for number in 0..50_000 {
        set.insert(&name(number), number as f64);
    }
    let (mut cursor, mut seen) = (0, BTreeSet::new());
    loop {
        cursor = set.scan(cursor, |found| {
            seen.insert(found.member().to_vec());
        });
        if cursor == 0 {
            break;
        }
    }
    assert_eq!(seen.len(), 50_000);
    let picked = set.random(&mut Random::new(2)).expect("not empty");
    assert_eq!(name(picked.score() as usize), picked.member());

    let mut cut = 0;
    assert_eq!(set.remove_range(10_000, 20_000, |found| cut += found.score() as usize), 20_000);
    assert_eq!(cut, (10_000..30_000).sum::<usize>());
    assert_eq!(set.by_rank(10_000).map(|found| found.score()), Some(30_000.0));
    assert_eq!((set.remove_range(29_999, 9, |_| {}), set.remove_range(29_999, 9, |_| {})), (1, 0));

    let mut dismantled = set.dismantle();
    let mut steps = 0;
    while dismantled.shed() {
        steps += 1;
    }
    assert!(dismantled.0.is_empty() && steps > 20, "{steps} steps");
}

#[test]
fn a_panic_while_a_range_is_removed_leaves_tree_and_table_in_step() {
    let mut set = ScoredDict::new(&hasher());
    for number in 0..5 {
        set.insert(&name(number), number as f64);
    }
    let removal = std::panic::AssertUnwindSafe(|| set.remove_range(1, 2, |_| panic!("on purpose")));
    assert!(std::panic::catch_unwind(removal).is_err());
    assert_eq!((set.len(), set.range(0..5).len(), set.score_of(&name(1))), (4, 4, None));
}
