//! Tests that an extension's value gets from the keyspace what every other value has.

use super::snapshot::{RunningSnapshot, content, load, pass, run};
use crate::fixture::Fixture;
use crate::{dump, generic, keyspace};
use proptest::prelude::*;
use simurgh_values::blob::Blob;
use simurgh_values::handover::SnapshotFormat;

fn push(fixture: &mut Fixture, key: &str, numbers: impl Iterator<Item = u64>) {
    fixture.with(|cx| {
        let key = cx.key(key.as_bytes());
        if let Ok(mut blob) = cx.edit_or_create::<Blob>(&key) {
            blob.0.extend(numbers);
        }
    });
}

fn numbers_of(fixture: &mut Fixture, key: &str) -> Option<Vec<u64>> {
    fixture.with(|cx| {
        let key = cx.key(key.as_bytes());
        cx.look::<Blob>(&key).unwrap().0.map(|blob| blob.0.clone())
    })
}

#[test]
fn it_is_counted_copied_renamed_and_expired() {
    let mut fixture = Fixture::with_shards(1);
    push(&mut fixture, "a", 0..1000);
    assert!(fixture.shards[0].bytes() > 8000);
    assert_eq!(fixture.reply(generic::type_of, &["TYPE", "a"]), "+test-blob ");
    run(&mut fixture, "COPY a b");
    push(&mut fixture, "a", 0..1);
    run(&mut fixture, "RENAME b c");
    assert_eq!(numbers_of(&mut fixture, "c"), Some((0..1000).collect()));
    assert_eq!(fixture.shards[0].audit(), Ok(()));
    run(&mut fixture, "PEXPIRE a 5");
    pass(&mut fixture, 10);
    assert_eq!(numbers_of(&mut fixture, "a"), None);
    assert_eq!(fixture.reply(keyspace::dbsize, &["DBSIZE"]), ":1 ");
}

#[test]
fn it_travels_by_dump_and_restore() {
    let mut fixture = Fixture::new();
    push(&mut fixture, "a", 0..100);
    let mut payload = Vec::new();
    fixture.with(|cx| {
        let key = cx.key(b"a");
        simurgh_formats::rdb::dump::dump(&mut payload, cx.read(&key).unwrap());
    });
    assert_eq!(fixture.run_bytes(dump::restore, &[b"RESTORE", b"b", b"0", &payload]).0, b"+OK\r\n");
    assert_eq!(numbers_of(&mut fixture, "b"), Some((0..100).collect()));
}

const COMMANDS: &[&str] = &[
    "DEL A",
    "UNLINK A",
    "SET A x",
    "RENAME A B",
    "COPY A B REPLACE",
    "MOVE A 1",
    "SWAPDB 0 1",
    "PEXPIRE A 9",
    "FLUSHDB",
];

proptest! {
    #[test]
    fn a_snapshot_has_it_as_it_was_at_the_cut(
        actions in prop::collection::vec((0..COMMANDS.len() * 3, 0..4u64, 0..4u64), 0..40),
        large_bytes in prop::sample::select(vec![0, 1 << 20]),
        format in prop::sample::select(vec![SnapshotFormat::Rdb, SnapshotFormat::Commands]),
    ) {
        let mut fixture = Fixture::new();
        (0..4).for_each(|key| push(&mut fixture, &format!("k{key}"), key..key + 200));
        let expected = content(&fixture);
        let mut taking = RunningSnapshot::begin_with(&mut fixture, format, large_bytes);
        for (action, a, b) in actions {
            match COMMANDS.get(action) {
                Some(line) => {
                    let line = line.replace(" A", &format!(" k{a}")).replace(" B", &format!(" k{b}"));
                    run(&mut fixture, &line);
                }
                None if action % 2 == 0 => push(&mut fixture, &format!("k{a}"), 0..b),
                None => drop(taking.step(&mut fixture)),
            }
        }
        prop_assert_eq!(content(&load(format, &taking.finish(&mut fixture))), expected);
    }
}
