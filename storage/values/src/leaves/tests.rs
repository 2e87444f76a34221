//! Tests of both structures against plain maps, and of their scans, ranks and sizes.

use super::hash_order::hash_of;
use super::*;
use crate::packed::listpack::Item;
use crate::primitives::key_hash::KeyHasher;
use crate::primitives::random::Random;
use crate::relocation::Relocation;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

fn hasher() -> KeyHasher {
    KeyHasher::new(11)
}

fn uuid(number: usize) -> String {
    format!("{number:08x}-0a1b-4c2d-8e3f-{:012x}", number * 7919)
}

/// Names of every form that a leaf knows.
fn name(number: usize) -> Vec<u8> {
    let text = match number % 8 {
        _ if number == 1 => String::new(),
        0 => number.to_string(),
        1 => format!("-{number}{}", "0".repeat(number % 15)),
        2 => uuid(number),
        3 => uuid(number).to_uppercase(),
        4 => format!("0{number}"),
        5 => format!("{}{number}", "x".repeat(55 + number % 13)),
        _ => format!("user:{number}"),
    };
    text.into_bytes()
}

/// Scores of every width and with many ties, both zeros and both infinities among them.
fn score(drawn: u8) -> f64 {
    match drawn {
        0 => f64::NEG_INFINITY,
        1 => -0.0,
        2 => f64::INFINITY,
        3..100 => 0.0,
        100..110 => f64::from(drawn) - 104.5,
        110..130 => (-9.0_f64).powi(i32::from(drawn) - 109),
        _ => f64::from(drawn % 64) * 7.0 - 90.0,
    }
}

fn set_of(names: impl Iterator<Item = Vec<u8>>) -> HashedMembers {
    let mut set = HashedMembers::new(&hasher());
    for name in names {
        set.insert(Item::from(&name));
    }
    set
}

/// Scans from the start, and calls `step` with each cursor.
fn scan_all(mut step: impl FnMut(u64) -> u64) {
    let mut cursor = step(0);
    while cursor != 0 {
        assert!(cursor < 1 << 48);
        cursor = step(cursor);
    }
}

fn assert_same_set(set: &HashedMembers, model: &BTreeSet<Vec<u8>>) {
    let all: Vec<_> = set.iter().map(|member| member.to_vec()).collect();
    assert_eq!((set.len(), all.len()), (model.len(), model.len()));
    assert_eq!(&all.iter().cloned().collect::<BTreeSet<_>>(), model);
    assert!(model.iter().all(|name| set.contains(Item::Bytes(name))));
    // Each member has one rank, so a random rank picks fairly.
    assert!((0..=set.len()).all(|rank| set.nth(rank).map(|member| member.to_vec()).as_ref() == all.get(rank)));
    let mut scanned = Vec::new();
    scan_all(|cursor| set.scan(cursor, 10, |name| scanned.push(name.to_vec())));
    scanned.sort();
    assert!(scanned.iter().eq(model));
}

fn in_order(model: &BTreeMap<Vec<u8>, f64>) -> Vec<(Vec<u8>, f64)> {
    let mut sorted: Vec<_> = model.clone().into_iter().collect();
    // The sort is stable, and the two zeros are equal.
    sorted.sort_by(|left, right| left.1.partial_cmp(&right.1).expect("no NaN"));
    sorted
}

fn assert_same_ranking(set: &RankedMembers, model: &BTreeMap<Vec<u8>, f64>) {
    let sorted = in_order(model);
    let bits: Vec<_> = sorted.iter().map(|(name, score)| (name.clone(), score.to_bits())).collect();
    let pair = |(member, score): (Member<'_>, f64)| (member.to_vec(), score.to_bits());
    assert_eq!(set.range(0..usize::MAX).map(pair).collect::<Vec<_>>(), bits);
    let middle = bits.len() / 3..bits.len() / 2;
    assert!(set.range(middle.clone()).rev().map(pair).eq(bits[middle].iter().rev().cloned()));
    for (rank, (name, score)) in sorted.iter().enumerate() {
        assert_eq!((set.rank_of(name), set.score_of(name)), (Some((rank, *score)), Some(*score)));
    }
    for bound in (0..=255).map(score) {
        assert_eq!(set.count_by_score(|score| score < bound), sorted.partition_point(|item| item.1 < bound));
        assert_eq!(set.count_by_score(|score| score <= bound), sorted.partition_point(|item| item.1 <= bound));
    }
    let mut scanned = BTreeMap::new();
    scan_all(|cursor| set.scan(cursor, |name, score| assert!(scanned.insert(name.to_vec(), score).is_none())));
    assert_eq!(&scanned, model);
}

/// Runs of changes: what to do, to which names, and a seed. They are long enough to split and join inner nodes.
fn rounds() -> impl Strategy<Value = Vec<(u8, usize, usize, u64)>> {
    prop::collection::vec((0..5_u8, 0..6000_usize, 1..7000_usize, any::<u64>()), 1..8)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn a_set_does_what_a_plain_one_does(rounds in rounds()) {
        let mut set = HashedMembers::new(&hasher());
        let mut model = BTreeSet::new();
        for (operation, from, count, _) in rounds {
            for name in (from..from + count).map(name) {
                if operation < 3 {
                    prop_assert_eq!(set.insert(Item::from(&name)), model.insert(name));
                } else {
                    prop_assert_eq!(set.remove(Item::Bytes(&name)), model.remove(&name));
                }
            }
        }
        assert_same_set(&set.clone(), &model);
        prop_assert!(model.iter().all(|name| set.remove(Item::from(name))));
        prop_assert_eq!(set.bytes(), HashedMembers::new(&hasher()).bytes());
    }

    #[test]
    fn a_sorted_set_does_what_a_plain_map_does(rounds in rounds()) {
        let mut set = RankedMembers::new(&hasher());
        let mut model = BTreeMap::new();
        for (operation, from, count, seed) in rounds {
            let mut random = Random::new(seed);
            if operation == 4 {
                for (name, _) in in_order(&model).into_iter().skip(from / 4).take(count) {
                    model.remove(&name);
                }
                set.remove_ranks(from / 4..from / 4 + count);
                continue;
            }
            for name in (from..from + count).map(name) {
                if operation == 3 {
                    prop_assert_eq!(set.remove(&name), model.remove(&name));
                    continue;
                }
                let score = score(random.next_u64() as u8);
                let old = model.get(&name).copied();
                prop_assert_eq!(set.insert(&name, score), old);
                // As in Redis, a zero of the other sign is no other score.
                if old != Some(score) {
                    model.insert(name, score);
                }
            }
        }
        assert_same_ranking(&set.clone(), &model);
    }

    #[test]
    fn a_scan_gives_each_member_that_stays_once(stay in 1..3000_usize, rounds in rounds(), every in 1..60_usize) {
        let staying = |number| format!("stays:{number}").into_bytes();
        let mut set = set_of((0..stay).map(staying));
        let mut ranked = RankedMembers::new(&hasher());
        for number in 0..stay {
            ranked.insert(&staying(number), number as f64);
        }
        let mut cursors = [Some(0); 2];
        let mut seen = [Vec::new(), Vec::new()];
        let mut rounds = rounds.into_iter();
        for call in 0.. {
            let next = [
                cursors[0].map(|cursor| set.scan(cursor, 10, |name| seen[0].push(name.to_vec()))),
                cursors[1].map(|cursor| ranked.scan(cursor, |name, _| seen[1].push(name.to_vec()))),
            ];
            cursors = next.map(|cursor| cursor.filter(|cursor| *cursor != 0));
            if cursors == [None; 2] {
                break;
            }
            let Some((operation, from, count, _)) = (call % every == 0).then(|| rounds.next()).flatten() else { continue };
            for number in from..from + count {
                if operation < 3 {
                    set.insert(Item::from(&name(number)));
                    ranked.insert(&name(number), number as f64);
                    ranked.insert(&staying(number % stay), -(number as f64));
                } else {
                    set.remove(Item::from(&name(number)));
                    ranked.remove(&name(number));
                }
            }
        }
        for mut names in seen {
            names.retain(|name| name.starts_with(b"stays:"));
            prop_assert_eq!((names.len(), names.iter().collect::<BTreeSet<_>>().len()), (stay, stay));
        }
    }
}

proptest! {
    #[test]
    fn a_text_near_a_number_or_a_uuid_reads_back(text in "-?[0-9]{1,20}|[0-9a-fA]{8}(-[0-9a-f]{4}){3}[-0][0-9a-g]{12}") {
        let set = set_of(std::iter::once(text.clone().into_bytes()));
        prop_assert_eq!(set.nth(0).map(|member| member.to_vec()), Some(text.into_bytes()));
    }
}

#[test]
fn the_least_and_the_greatest_integer_read_back() {
    let names: BTreeSet<_> = [i64::MIN, -1, 0, i64::MAX].map(|number| number.to_string().into_bytes()).into();
    assert_same_set(&set_of(names.iter().cloned()), &names);
}

#[test]
fn members_with_the_same_hash_stay_apart() {
    let hasher = hasher();
    let mut first_of = BTreeMap::new();
    let mut twins = (0..).map(|number| format!("twin:{number}").into_bytes());
    let twins = twins.find_map(|name| Some([first_of.insert(hash_of(&name, &hasher), name.clone())?, name])).unwrap();
    let mut model: BTreeMap<_, _> = (0..500).map(|number| (name(number), number as f64)).collect();
    model.extend(twins.clone().map(|name| (name, 7.0)));
    assert_same_set(&set_of(model.keys().cloned()), &model.keys().cloned().collect());
    let mut set = RankedMembers::new(&hasher);
    for (name, score) in &model {
        set.insert(name, *score);
    }
    assert_same_ranking(&set, &model);
    assert_eq!(set.insert(&twins[0], 400.5), model.insert(twins[0].clone(), 400.5));
    assert_same_ranking(&set, &model);
    assert_eq!(set.remove(&twins[1]), model.remove(&twins[1]));
    assert_same_ranking(&set, &model);
}

#[test]
fn texts_are_counted_where_scores_are_equal_or_rise_with_them() {
    let names: BTreeSet<_> = (0..5000).map(name).collect();
    let mut set = RankedMembers::new(&hasher());
    for step in [1.0, 0.0] {
        for (rank, name) in names.iter().enumerate() {
            set.insert(name, rank as f64 * step);
        }
        for (rank, name) in names.iter().enumerate() {
            assert_eq!(set.count_by_text(|text| text < &name[..]), rank);
            assert_eq!(set.count_by_text(|text| text <= &name[..]), rank + 1);
        }
    }
}

#[test]
fn a_queue_stays_small_in_either_direction() {
    for sign in [1.0, -1.0] {
        let mut set = RankedMembers::new(&hasher());
        for number in 0..30_000 {
            set.insert(number.to_string().as_bytes(), sign * f64::from(number));
            if set.len() > 5000 {
                set.remove_ranks(if sign > 0.0 { 0..1 } else { 5000..5001 });
            }
        }
        assert_same_ranking(
            &set,
            &(25_000..30_000).map(|number| (number.to_string().into(), sign * f64::from(number))).collect(),
        );
        assert!(set.bytes() < 5000 * 18, "{} bytes", set.bytes());
    }
}

#[test]
fn a_sorted_set_that_shrinks_gives_its_memory_back() {
    let mut set = RankedMembers::new(&hasher());
    for number in 0..80_000 {
        set.insert(number.to_string().as_bytes(), number.into());
    }
    set.remove_ranks(100..79_800);
    let left = (0..100).chain(79_800..80_000);
    assert_same_ranking(&set, &left.map(|number| (number.to_string().into(), f64::from(number))).collect());
    assert!(set.bytes() < 300 * 20, "{} bytes", set.bytes());
}

#[test]
fn a_tree_of_three_levels_grows_and_shrinks() {
    let names = || (0..250_000).map(|number: u32| number.to_string().into_bytes());
    let mut set = set_of(names());
    assert!(names().skip(3000).all(|name| set.remove(Item::from(&name))));
    assert_same_set(&set, &names().take(3000).collect());
    assert!(set.bytes() < 3000 * 10, "{} bytes", set.bytes());
}

/// Redis 8.2.3 spends 38 to 47 bytes on a set's member of sixteen, and 102 to 105 on a sorted set's.
#[test]
fn memory_for_each_member_is_bounded() {
    const COUNT: usize = 20_000;
    type Naming = fn(usize) -> String;
    let kinds: [(Naming, usize, usize); 3] =
        [(|number| (number * 2411).to_string(), 8, 18), (uuid, 22, 32), (|number| format!("{number:016}"), 22, 32)];
    for (name, set_bytes_max, ranked_bytes_max) in kinds {
        let set = set_of((0..COUNT).map(|number| name(number).into_bytes()));
        assert!(set.bytes() < COUNT * set_bytes_max, "{} bytes in a set of {}", set.bytes(), name(1));
        let mut ranked = RankedMembers::new(&hasher());
        let mut random = Random::new(1);
        for number in 0..COUNT {
            ranked.insert(name(number).as_bytes(), random.below(30_000) as f64);
        }
        assert!(ranked.bytes() < COUNT * ranked_bytes_max, "{} bytes in a sorted set of {}", ranked.bytes(), name(1));
    }
}

#[test]
fn a_defragmentation_moves_every_long_member_and_changes_nothing() {
    let model: BTreeMap<_, _> = (0..3000).map(|number| (format!("{number:0100}").into_bytes(), 1.0)).collect();
    let mut set = set_of(model.keys().cloned());
    let mut relocation = Relocation::new(|_| true);
    scan_all(|position| set.relocate(position, &mut relocation));
    assert!(relocation.hits > 3000);
    assert_same_set(&set, &model.keys().cloned().collect());
    let mut ranked = RankedMembers::new(&hasher());
    for name in model.keys() {
        ranked.insert(name, 1.0);
    }
    let mut relocation = Relocation::new(|_| true);
    scan_all(|position| ranked.relocate(position, &mut relocation));
    assert!(relocation.hits > 3000);
    assert_same_ranking(&ranked, &model);
}
