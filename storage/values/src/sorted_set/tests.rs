//! A sorted set in each representation, compared with a sorted map.

use super::*;
use crate::packed::listpack::Item;
use proptest::prelude::*;
use std::collections::BTreeMap;

/// A change of a set.
#[derive(Clone, Debug)]
enum SortedSetChange {
    Insert(u8, i8),
    Remove(u8),
    RemoveRanks(usize, usize),
}

fn change() -> impl Strategy<Value = SortedSetChange> {
    prop_oneof![
        8 => (0..60_u8, any::<i8>()).prop_map(|(member, score)| SortedSetChange::Insert(member, score)),
        3 => (0..60_u8).prop_map(SortedSetChange::Remove),
        1 => (0..30_usize, 0..4_usize).prop_map(|(start, count)| SortedSetChange::RemoveRanks(start, count)),
    ]
}

/// Members that are integers and members that are not, since a listpack keeps them differently.
fn name(member: u8) -> Vec<u8> {
    if member.is_multiple_of(2) { member.to_string().into() } else { format!("m{member}").into() }
}

fn contents(set: &SortedSet) -> Vec<(Vec<u8>, f64)> {
    set.members(0..set.len()).map(|(member, score)| (member.to_vec(), score)).collect()
}

proptest! {
    /// A set that goes from one representation to the other answers like a map sorted by score and member.
    #[test]
    fn both_representations_are_a_sorted_map(changes in prop::collection::vec(change(), 1..120), entries in 0..40_u64) {
        let hasher = KeyHasher::new(3);
        let limits = SortedSetLimits { entries, value: 64, hasher: &hasher };
        let (mut set, mut model) = (SortedSet::default(), BTreeMap::new());
        for change in changes {
            match change {
                SortedSetChange::Insert(member, score) => {
                    let (member, score) = (name(member), f64::from(score) / 2.0);
                    prop_assert_eq!(set.insert(&member, score, &limits), model.insert(member, score));
                }
                SortedSetChange::Remove(member) => prop_assert_eq!(set.remove(&name(member)), model.remove(&name(member))),
                SortedSetChange::RemoveRanks(start, count) => {
                    let (start, end) = (start.min(set.len()), (start + count).min(set.len()));
                    let gone = contents(&set)[start..end].to_vec();
                    set.remove_ranks(start..end);
                    gone.iter().for_each(|(member, _)| { model.remove(member); });
                }
            }
        }
        let mut sorted: Vec<(Vec<u8>, f64)> = model.into_iter().collect();
        sorted.sort_by(|a, b| a.1.total_cmp(&b.1).then_with(|| a.0.cmp(&b.0)));
        prop_assert_eq!(contents(&set), sorted.clone());
        for (rank, (member, score)) in sorted.iter().enumerate() {
            prop_assert_eq!(set.rank_of(member), Some((rank, *score)));
        }
        for bound in -10..10 {
            let bound = f64::from(bound) * 7.0;
            prop_assert_eq!(set.count_below(bound), sorted.iter().filter(|(_, score)| *score < bound).count());
            prop_assert_eq!(set.count_up_to(bound), sorted.iter().filter(|(_, score)| *score <= bound).count());
        }
        for (start, end) in [(0, 3), (2, 9), (5, 5), (30, 50)] {
            let range = start.min(sorted.len())..end.min(sorted.len());
            let backwards: Vec<_> = set.members(start..end).rev().map(|(member, score)| (member.to_vec(), score)).collect();
            prop_assert_eq!(backwards, sorted[range].iter().rev().cloned().collect::<Vec<_>>());
        }
        if let Some(list) = set.as_listpack() {
            let same = SortedSet::from_listpack(list.clone(), &limits).expect("it is one of ours");
            prop_assert_eq!(contents(&same), sorted);
        }
    }
}

#[test]
fn a_listpack_from_elsewhere_is_checked_and_put_in_order() {
    let hasher = KeyHasher::new(3);
    let limits = SortedSetLimits { entries: 128, value: 64, hasher: &hasher };
    let of = |words: &[&str]| {
        let items: Vec<Item<'_>> = words.iter().map(|word| Item::from(word.as_bytes())).collect();
        SortedSet::from_listpack(Listpack::of(&items), &limits)
    };
    let set = of(&["b", "2", "a", "2", "c", "-inf", "d", "0.5"]).expect("a good one");
    let texts: Vec<_> =
        contents(&set).into_iter().map(|(member, _)| String::from_utf8(member).expect("text")).collect();
    assert_eq!(texts, ["c", "d", "a", "b"]);
    assert!(of(&["a"]).is_err(), "no score");
    assert!(of(&["a", "x"]).is_err(), "a score that is none");
    assert!(of(&["a", "nan"]).is_err());
    assert!(of(&["a", "1", "b", "2", "a", "3"]).is_err(), "a member twice");
}

/// Scores lie in a listpack as Redis 8.2.3 writes them.
#[test]
fn scores_are_packed_as_redis_packs_them() {
    let hasher = KeyHasher::new(3);
    let limits = SortedSetLimits { entries: 128, value: 64, hasher: &hasher };
    let mut set = SortedSet::default();
    for (member, score) in [("a", -0.0), ("b", 3.0), ("c", 1e20), ("d", 0.1), ("e", f64::INFINITY)] {
        set.insert(member.as_bytes(), score, &limits);
    }
    let list = set.as_listpack().expect("small");
    let items: Vec<Item<'_>> = list.iter().collect();
    assert_eq!(items[1], Item::Int(0));
    assert_eq!(items[3], Item::Bytes(b"0.1"));
    assert_eq!(items[5], Item::Int(3));
    assert_eq!(items[7], Item::Bytes(b"1e+20"));
    assert_eq!(items[9], Item::Bytes(b"inf"));
}

#[test]
fn a_long_member_leaves_a_small_set_packed_and_keeps_the_sign_of_zero() {
    let hasher = KeyHasher::new(3);
    let limits = SortedSetLimits { entries: 128, value: 64, hasher: &hasher };
    let mut set = SortedSet::default();
    set.insert(&[b'x'; 65], 1.0, &limits);
    set.insert(b"zero", -0.0, &limits);
    set.remove(&[b'x'; 65]);
    assert!(set.as_packed().is_some());
    assert_eq!(set.encoding_name(), "skiplist");
    assert!(set.score_of(b"zero").is_some_and(f64::is_sign_negative));
    for letter in b'a'..=b'i' {
        assert!(set.as_packed().is_some());
        set.insert(&[letter; 1000], 2.0, &limits);
    }
    assert!(set.as_packed().is_none());
    assert_eq!(set.len(), 10);
    assert!(set.score_of(b"zero").is_some_and(f64::is_sign_negative));
}
