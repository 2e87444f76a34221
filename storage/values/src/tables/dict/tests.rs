//! Tests of the directory of tables against a plain map, and of a scan while tables are split, shrink and empty.

use super::*;
use crate::primitives::random::Random;
use crate::tables::field::Field;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

fn hasher() -> KeyHasher {
    KeyHasher::new(7)
}

fn name(number: usize) -> Vec<u8> {
    format!("{number:016}").into_bytes()
}

fn set_of(count: usize) -> Dict<Field> {
    let mut set = Dict::new(&hasher());
    for number in 0..count {
        assert!(set.insert(Field::new(&name(number), b"", None)).is_none());
    }
    set
}

/// The bytes counted step by step are those that a recount finds.
fn assert_counted<E: SnapshotElement>(dict: &Dict<E>) {
    let tables: usize = dict.parts.iter().map(|part| part.table.bytes()).sum();
    assert_eq!(dict.bytes, tables + dict.iter().map(E::bytes).sum::<usize>());
    assert_eq!((dict.iter().count(), dict.iter().len()), (dict.len(), dict.len()));
    for (place, index) in dict.directory.iter().enumerate() {
        let (part, bits) = (&dict.parts[*index as usize], dict.depth);
        let shared = |hash: u64| hash >> 1 >> (63 - part.depth);
        assert!(
            part.table
                .iter()
                .all(|element| { shared(dict.hasher.hash(E::key(element))) == place as u64 >> (bits - part.depth) })
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(if cfg!(miri) { 1 } else { 24 }))]

    #[test]
    fn behaves_as_a_map(rounds in proptest::collection::vec((0u8..4, 0usize..12_000, 1usize..3000), 1..16)) {
        let (mut dict, mut model) = (Dict::<Field>::new(&hasher()), BTreeMap::new());
        for (step, (operation, from, count)) in rounds.into_iter().enumerate() {
            for number in from..from + if cfg!(miri) { count / 100 } else { count } {
                let (field, value) = (name(number), vec![step as u8; number % 40]);
                match operation {
                    0 | 1 => {
                        let old = dict.insert(Field::new(&field, &value, None));
                        let before = model.insert(field, value);
                        prop_assert_eq!(old.map(|old| old.view().value().to_vec()), before);
                    }
                    2 => {
                        let changed = dict.change(&field, |entry| entry.replace(&value, Some(number as i64)));
                        prop_assert_eq!(changed.is_some(), model.contains_key(&field));
                        model.entry(field).and_modify(|old| *old = value);
                    }
                    _ => {
                        let old = dict.remove(&field).map(|old| old.view().value().to_vec());
                        prop_assert_eq!(old, model.remove(&field));
                    }
                }
            }
            prop_assert_eq!(dict.len(), model.len());
        }
        assert_counted(&dict);
        let seen: BTreeMap<_, _> = dict.iter().map(|field| (field.field().to_vec(), field.value().to_vec())).collect();
        prop_assert_eq!(seen, model);
    }

    /// An element present from the first call to the last is returned, whatever else comes and goes.
    #[test]
    fn scan_keeps_its_promise(
        stay in 1usize..6000,
        changes in proptest::collection::vec((any::<bool>(), 0usize..30_000, 1usize..4000), 0..12),
        every in 1usize..200,
    ) {
        let mut set = set_of(stay);
        let (mut seen, mut cursor, mut changes) = (BTreeSet::new(), 0, changes.into_iter());
        for call in 0.. {
            cursor = set.scan(cursor, |member| {
                seen.insert(member.field().to_vec());
            });
            prop_assert!(cursor < 1 << 48);
            if cursor == 0 {
                break;
            }
            if call % every == 0 && let Some((add, from, count)) = changes.next() {
                for number in stay + from..stay + from + count {
                    let bytes = name(number);
                    if add {
                        set.insert(Field::new(&bytes, b"", None));
                    } else {
                        set.remove(&bytes);
                    }
                }
            }
        }
        prop_assert!((0..stay).all(|number| seen.contains(&name(number))));
    }

    #[test]
    fn a_scan_ends_from_any_cursor(count in 0usize..10_000, start: u64) {
        let set = set_of(count);
        let mut cursor = start;
        for _ in 0..20_000 {
            cursor = set.scan(cursor, |_| {});
            if cursor == 0 {
                return Ok(());
            }
        }
        prop_assert!(false, "still at {}", cursor);
    }
}

#[test]
fn a_scan_goes_on_when_a_large_set_has_shrunk_to_a_few() {
    let mut set = set_of(40_000);
    let (mut cursor, mut seen, stay) = (0, BTreeSet::new(), [3, 17_000, 39_999]);
    for call in 0.. {
        cursor = set.scan(cursor, |member| {
            seen.insert(member.field().to_vec());
        });
        if call == 100 {
            (0..40_000).filter(|number| !stay.contains(number)).for_each(|number| drop(set.remove(&name(number))));
        }
        if cursor == 0 {
            break;
        }
    }
    assert!(stay.iter().all(|number| seen.contains(&name(*number))));
}

/// Redis 8.2.3 spends 80 to 88 bytes on a field and a value of sixteen, and Valkey 9.1.2 without jemalloc 67.
#[test]
fn memory_for_each_element_is_bounded() {
    let mut hash = Dict::new(&hasher());
    for number in 0..100_000 {
        assert!(hash.insert(Field::new(&name(number), &name(number), None)).is_none());
    }
    let bytes = hash.bytes() as f64 / 100_000.0;
    assert!(bytes < 64.0, "{bytes} bytes for each field");
}

#[test]
fn tables_stay_small_and_an_emptied_dict_starts_anew() {
    let mut set = set_of(100_000);
    assert!(set.parts.iter().all(|part| part.table.len() <= TABLE_MAX));
    assert!(set.directory.len() <= 4 * set.parts.len());
    assert_counted(&set);
    for number in 0..100_000 {
        assert_eq!(set.remove(&name(number)).expect("there").view().field(), name(number));
    }
    assert_eq!((set.parts.len(), set.directory.len(), set.bytes), (1, 1, 0));
}

#[test]
fn a_copy_is_equal_and_independent() {
    let mut set = set_of(5000);
    let copy = set.clone();
    assert_counted(&copy);
    assert!((0..5000).all(|number| set.remove(&name(number)).is_some() && copy.contains(&name(number))));
    assert_eq!((set.len(), copy.len()), (0, 5000));
}

#[test]
fn shedding_frees_a_bounded_part_at_a_time() {
    let mut set = set_of(20_000);
    let mut total = 0;
    loop {
        let shed = set.shed();
        assert!(shed <= TABLE_MAX);
        total += shed;
        assert_eq!(set.len() + total, 20_000);
        if shed == 0 {
            break;
        }
        assert_counted(&set);
    }
    assert!(set.is_empty());
}

#[test]
fn every_rank_has_one_element() {
    let set = set_of(6000);
    let all: Vec<_> = (0..6000).map(|rank| set.nth(rank).expect("below the length").field()).collect();
    assert_eq!(all, set.iter().map(|field| field.field()).collect::<Vec<_>>());
    assert!(set.nth(6000).is_none());
}

/// Chi-squared with 99 degrees of freedom and mean 99; 170 is beyond one in a hundred thousand.
#[test]
fn random_picks_are_uniform() {
    for (count, keep) in [(100, 1), (1000, 1), (30_000, 1), (30_000, 300)] {
        let mut set = set_of(count);
        (0..count).filter(|number| number % keep != 0).for_each(|number| drop(set.remove(&name(number))));
        let (mut random, mut seen, left) = (Random::new(3), [0usize; 100], count / keep);
        let mut members: Vec<_> = (0..10_000).filter_map(|_| set.random(&mut random)).collect();
        for _ in 0..500 {
            set.draw(20, &mut random, |member| {
                members.push(member);
                true
            });
        }
        assert_eq!(members.len(), 20_000);
        for member in members {
            let number: usize = std::str::from_utf8(member.field()).expect("digits").parse().expect("digits");
            seen[number / keep * 100 / left] += 1;
        }
        let sum: f64 = seen.iter().map(|seen| (*seen as f64 - 200.0).powi(2) / 200.0).sum();
        assert!(sum < 170.0, "{count} {keep}: {sum}");
    }
    assert!(Dict::<Field>::new(&hasher()).random(&mut Random::new(1)).is_none());
}

#[test]
fn reserving_keeps_the_elements_and_takes_no_more_memory_than_growing() {
    let mut set = set_of(500);
    set.reserve(8000);
    assert_eq!((set.parts.len(), set.len()), (8, 500));
    for number in 0..8000 {
        assert_eq!(set.insert(Field::new(&name(number), b"", None)).is_none(), number >= 500);
    }
    assert_counted(&set);
    assert!(set.bytes() <= set_of(8000).bytes());
}

#[test]
fn a_filtered_copy_finds_exactly_the_kept_elements() {
    for kept in [0, 1, 2000, 5000] {
        let copy = set_of(5000).copy_where(|member| member.field() < &name(kept)[..]);
        assert_counted(&copy);
        assert!((0..5000).all(|number| copy.contains(&name(number)) == (number < kept)));
    }
}
