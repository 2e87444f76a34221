//! Tests of the slot table against a plain map, with full chains, growth and shrinking in the middle of a scan.

use super::*;
use crate::entry::Encoding;
use crate::string::{StoredString, StringValue};
use crate::tables::field::Field;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// A poor hash, so that tags collide and chains grow long: three bits of bucket, two of tag.
fn poor_hash(key: u16) -> u64 {
    u64::from(key % 5) | (u64::from(key % 3) << 42)
}

fn good_hash(key: u16) -> u64 {
    u64::from(key).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

fn run(operations: &[(bool, u16)], hash: fn(u16) -> u64) {
    let (mut table, mut model) = (<SlotTable>::default(), BTreeMap::new());
    for (step, (insert, key)) in operations.iter().enumerate() {
        let bytes = key.to_be_bytes();
        let place = table.find_mut(hash(*key), &bytes);
        assert_eq!(place.is_some(), model.contains_key(key));
        match (insert, place) {
            (true, None) => {
                let entry = Entry::new(&bytes, StringValue::Int(step as i64), Encoding::Int, None, 0);
                table.insert(hash(*key), entry);
                assert_eq!(table.get(hash(*key), &bytes).unwrap().key_area(), bytes);
                model.insert(*key, step as i64);
            }
            (true, Some(mut place)) => {
                place.change(|entry| entry.set_value(StringValue::Int(step as i64), Encoding::Int));
                model.insert(*key, step as i64);
            }
            (false, Some(place)) => {
                place.remove().free();
                model.remove(key);
            }
            (false, None) => {}
        }
        assert_eq!(table.len(), model.len());
    }
    table.relocate_buckets(&mut Relocation::new(|_| true));
    let by_rank: Vec<_> = (0..).map_while(|rank| table.nth(rank)).map(|entry| entry.key()).collect();
    assert_eq!(by_rank, table.iter().map(|entry| entry.key()).collect::<Vec<_>>());
    let mut seen = BTreeMap::new();
    table.for_each(|entry| {
        let StoredString::Int(value) = entry.assume_plain().string().unwrap() else { panic!("integers went in") };
        let key = u16::from_be_bytes(entry.key_area().try_into().expect("two bytes"));
        assert!(seen.insert(key, value).is_none());
    });
    assert_eq!(seen, model);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(ProptestConfig::default().cases.min(64)))]

    #[test]
    fn behaves_as_a_map(operations in proptest::collection::vec((prop::bool::weighted(0.7), 0u16..200), 0..600)) {
        run(&operations, good_hash);
        run(&operations, poor_hash);
    }

    /// An element present from the first call to the last is returned, whatever else comes and goes.
    #[test]
    fn scan_keeps_its_promise(before in 1u16..300, changes in proptest::collection::vec((any::<bool>(), 300u16..900), 0..400)) {
        let mut table = SlotTable::default();
        let add = |table: &mut SlotTable, key: u16| {
            if table.find(good_hash(key), &key.to_be_bytes()).is_none() {
                table.insert(good_hash(key), Entry::new(&key.to_be_bytes(), StringValue::Int(0), Encoding::Int, None, 0));
            }
        };
        (0..before).for_each(|key| add(&mut table, key));
        let (mut seen, mut cursor, mut changes) = (BTreeSet::new(), 0, changes.chunks(3));
        loop {
            cursor = table.scan(cursor, |entry| {
                seen.insert(u16::from_be_bytes(entry.key_area().try_into().expect("two bytes")));
            });
            if cursor == 0 {
                break;
            }
            for (insert, key) in changes.next().unwrap_or(&[]) {
                if *insert {
                    for more in 0..20 {
                        add(&mut table, key + more);
                    }
                } else if let Some(place) = table.find_mut(good_hash(*key), &key.to_be_bytes()) {
                    place.remove().free();
                }
            }
        }
        prop_assert!((0..before).all(|key| seen.contains(&key)));
    }
}

/// A table of one field, after `walk` has panicked in it.
fn after_a_panic(walk: impl FnOnce(&mut SlotTable<Field>)) -> SlotTable<Field> {
    let mut table = SlotTable::default();
    table.insert(0, Field::new(b"name", b"short", None));
    assert!(std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| walk(&mut table))).is_err());
    table
}

fn move_and_panic(field: &mut Field) {
    field.set_value(&[7; 300]);
    panic!("on purpose");
}

#[test]
fn a_panic_in_a_change_leaves_the_moved_element_in_the_table() {
    let table = after_a_panic(|table| table.find_mut(0, b"name").unwrap().change(move_and_panic));
    assert_eq!(table.get(0, b"name").unwrap().value(), [7; 300]);
}

#[test]
fn a_panic_in_a_scan_leaves_the_moved_element_in_the_table() {
    let table = after_a_panic(|table| _ = table.scan_mut(0, move_and_panic));
    assert_eq!(table.get(0, b"name").unwrap().value(), [7; 300]);
}

#[test]
fn a_panic_in_a_drain_frees_no_element_that_was_given_away() {
    let mut taken = Vec::new();
    let table = after_a_panic(|table| {
        table.drain(|field| {
            taken.push(field);
            panic!("on purpose");
        });
    });
    assert_eq!((table.len(), taken[0].view().value()), (0, &b"short"[..]));
}
