//! The promises of `Engine` and `View`, one at a time.

use crate::subject::{Map, Subject, assert_holds, contents, noise, numbered_key, numbered_records, puts};
use crate::subject::{remove_all, setting};
use bytes::Bytes;
use simurgh_engines::{Batch, Error, KEY_BYTES_MAX, KeyRange, View};
use std::thread;

/// There are enough batches for merges to run under the views.
pub fn views_stay_fixed(subject: &Subject) {
    let engine = subject.open().unwrap();
    let mut held = vec![(engine.view().unwrap(), Map::new())];
    for version in 0..40 {
        let records = numbered_records(20, version, 100);
        engine.apply(&puts(&records)).unwrap();
        if version % 8 == 0 {
            held.push((engine.view().unwrap(), records));
        }
    }
    remove_all(&*engine, &KeyRange::all(), 1 << 20);
    held.push((engine.view().unwrap(), Map::new()));
    drop(engine);
    for (view, records) in &held {
        assert_holds(&**view, records);
    }
}

pub fn views_see_whole_batches_from_any_thread(subject: &Subject) {
    let versions: Vec<Map> = (0..15).map(|version| numbered_records(40, version, 200)).collect();
    let engine = subject.open().unwrap();
    engine.apply(&puts(&versions[0])).unwrap();
    let shared = engine.view().unwrap();
    thread::scope(|scope| {
        let writer = scope.spawn(|| versions[1..].iter().for_each(|records| engine.apply(&puts(records)).unwrap()));
        for _ in 0..3 {
            scope.spawn(|| (0..10).for_each(|_| assert_holds(&*shared, &versions[0])));
        }
        let mut latest = 0;
        while !writer.is_finished() {
            let found = contents(&*engine.view().unwrap()).unwrap();
            latest += versions[latest..].iter().position(|records| *records == found).expect("a torn or older batch");
        }
    });
    assert_holds(&*engine.view().unwrap(), &versions[14]);
    thread::spawn(move || drop(shared)).join().unwrap();
}

/// Returns the keys that a scan finds, joined, and the key at which the rest starts.
fn scanned(view: &dyn View, range: &KeyRange, bytes_max: usize) -> (String, Option<Bytes>) {
    let found = view.scan(range, bytes_max).unwrap();
    assert!(found.rest.iter().all(|rest| rest.end() == range.end()));
    let keys = found.records.iter().map(|record| String::from_utf8_lossy(&record.key)).collect();
    (keys, found.rest.map(|rest| rest.start().clone()))
}

pub fn scans_keep_to_bounds_and_size(subject: &Subject) {
    let engine = subject.open().unwrap();
    // Each record has ten bytes.
    engine.apply(&puts(&["b", "d", "f", "h"].map(|key| (key.into(), noise(0, 9))).into())).unwrap();
    let view = engine.view().unwrap();
    let cases = [
        (KeyRange::all(), usize::MAX, "bdfh", None),
        (KeyRange::all(), 40, "bdfh", None),
        (KeyRange::all(), 39, "bdf", Some("h")),
        (KeyRange::all(), 0, "b", Some("d")),
        (KeyRange::new("d", "h"), 20, "df", None),
        (KeyRange::new("c", "g"), 19, "d", Some("f")),
        (KeyRange::new("", "d\0"), 99, "bd", None),
        (KeyRange::starting_at("h"), 0, "h", None),
        (KeyRange::starting_at("i"), 99, "", None),
        (KeyRange::starting_at(vec![b'd'; 70_000]), 99, "fh", None),
        (KeyRange::prefix(b"f"), 99, "f", None),
        (KeyRange::new("d", "d"), 99, "", None),
        (KeyRange::new("h", "b"), 99, "", None),
        (KeyRange::new("", ""), 99, "", None),
    ];
    for (range, bytes_max, keys, rest) in cases {
        let expected = (keys.to_owned(), rest.map(Bytes::from));
        assert_eq!(scanned(&*view, &range, bytes_max), expected, "{range:?} within {bytes_max}");
    }
}

pub fn odd_keys_and_empty_values_are_stored(subject: &Subject) {
    let keys = [vec![0], vec![0, 0], vec![0; KEY_BYTES_MAX], vec![0xff], vec![0xff; KEY_BYTES_MAX]];
    let records: Map = keys.map(|key| (key.into(), Bytes::new())).into();
    let engine = subject.open().unwrap();
    engine.apply(&puts(&records)).unwrap();
    engine.apply(&Batch::default()).unwrap();
    drop(engine);

    let view = subject.open().unwrap().view().unwrap();
    assert_holds(&*view, &records);
    for length in [0, 3, KEY_BYTES_MAX + 1, 70_000] {
        assert_eq!(view.get(&vec![0; length]), Ok(None), "a key of {length} bytes");
    }
}

pub fn a_large_value_is_stored(subject: &Subject) {
    let length = setting("ENGINES_VALUE_MIB", 4) << 20;
    let mut records = numbered_records(3, 0, 10);
    records.insert(numbered_key(1), noise(1, length));
    let engine = subject.open().unwrap();
    let empty_bytes = engine.disk_bytes().unwrap();
    engine.apply(&puts(&records)).unwrap();
    assert!(engine.disk_bytes().unwrap() > empty_bytes);
    drop(engine);
    assert_holds(&*subject.open().unwrap().view().unwrap(), &records);
}

pub fn a_dead_range_is_removed_in_steps(subject: &Subject) {
    let mut records = numbered_records(100, 0, 100);
    let engine = subject.open().unwrap();
    engine.apply(&puts(&records)).unwrap();
    let before = engine.view().unwrap();
    let dead = KeyRange::new(numbered_key(10), numbered_key(90));
    remove_all(&*engine, &dead, 2000);
    // A caller starts over after a crash.
    assert_eq!(engine.remove_range(&dead, 2000), Ok(None));
    assert_eq!(engine.remove_range(&KeyRange::new("z", "a"), 2000), Ok(None));
    assert_holds(&*before, &records);
    drop((engine, before));

    records.retain(|key, _| !dead.contains(key));
    assert_eq!(records.len(), 20);
    assert_holds(&*subject.open().unwrap().view().unwrap(), &records);
}

pub fn an_emptied_engine_reopens(subject: &Subject) {
    drop(subject.open().unwrap());
    for version in 0..3 {
        let engine = subject.open().unwrap();
        let empty = engine.view().unwrap();
        let records = numbered_records(5, version, 10);
        engine.apply(&puts(&records)).unwrap();
        let full = engine.view().unwrap();
        remove_all(&*engine, &KeyRange::all(), 0);
        assert_holds(&*empty, &Map::new());
        assert_holds(&*full, &records);
    }
}

pub fn a_view_keeps_the_folder_locked(subject: &Subject) {
    let engine = subject.open().unwrap();
    assert_eq!(subject.open().err(), Some(Error::Locked));
    let view = engine.view().unwrap();
    drop(engine);
    assert_eq!(subject.open().err(), Some(Error::Locked));
    drop(view);
    subject.open().unwrap();
}
