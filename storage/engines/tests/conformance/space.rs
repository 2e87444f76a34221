//! The bounds on an engine's files. LMDB's file never shrinks, so some bounds hold for it only in a weaker form.

use crate::child::Test;
use crate::subject::{Map, assert_holds, numbered_key, numbered_records, open, puts, remove_all, rest, scratch};
use simurgh_engines::{BatchBuilder, Engine, KeyRange};

const MIB: u64 = 1 << 20;
const RECORDS: usize = 2000;
const VALUE_BYTES: usize = 4000;
const LIVE_BYTES: u64 = (RECORDS * VALUE_BYTES) as u64;

/// Writes all records anew, in four batches.
fn overwrite(engine: &dyn Engine, version: usize) -> Map {
    let records = numbered_records(RECORDS, version, VALUE_BYTES);
    for quarter in 0..4 {
        engine.apply(&puts(&records.clone().into_iter().skip(quarter).step_by(4).collect())).unwrap();
    }
    records
}

#[track_caller]
fn assert_files_below(engine: &dyn Engine, bytes_max: u64) {
    rest(engine);
    let bytes = engine.disk_bytes().unwrap();
    assert!(bytes <= bytes_max, "the files have {} KiB, and may have {}", bytes >> 10, bytes_max >> 10);
}

pub fn overwrites_keep_the_files_bounded(test: &Test) {
    let folder = scratch();
    let engine = open(test.kind, folder.path()).unwrap();
    for version in 0..8 {
        overwrite(&*engine, version);
        assert_files_below(&*engine, 3 * LIVE_BYTES + 4 * MIB);
    }
}

pub fn a_compaction_frees_the_space_of_deleted_records(test: &Test) {
    let folder = scratch();
    let engine = open(test.kind, folder.path()).unwrap();
    let mut records = overwrite(&*engine, 0);
    remove_all(&*engine, &KeyRange::new(numbered_key(0), numbered_key(RECORDS / 2)), 1 << 20);
    let mut batch = BatchBuilder::default();
    (RECORDS / 2..RECORDS - 10).for_each(|number| batch.delete(numbered_key(number)));
    engine.apply(&batch.finish().unwrap()).unwrap();
    let before = engine.disk_bytes().unwrap();
    engine.compact().unwrap();
    if test.kind.can_shrink() {
        assert_files_below(&*engine, MIB);
        assert_holds(&*engine.view().unwrap(), &records.split_off(&numbered_key(RECORDS - 10)));
    } else {
        overwrite(&*engine, 1);
        assert_files_below(&*engine, before + LIVE_BYTES / 2);
    }
}

pub fn a_view_keeps_only_its_own_records(test: &Test) {
    let folder = scratch();
    let engine = open(test.kind, folder.path()).unwrap();
    let (records, view) = (overwrite(&*engine, 0), engine.view().unwrap());
    (1..8).for_each(|version| drop(overwrite(&*engine, version)));
    // LMDB frees no page that was written after its oldest view.
    let copies = if test.kind.can_shrink() { 4 } else { 10 };
    assert_files_below(&*engine, copies * LIVE_BYTES + 4 * MIB);
    assert_holds(&*view, &records);
}

pub fn text_is_compressed(test: &Test) {
    let folder = scratch();
    let engine = open(test.kind, folder.path()).unwrap();
    let text =
        |number| format!(r#"{{"customer": {number}, "status": "active"}}"#).repeat(200)[..VALUE_BYTES].to_owned();
    engine.apply(&puts(&(0..RECORDS).map(|number| (numbered_key(number), text(number).into())).collect())).unwrap();
    assert_files_below(&*engine, if test.kind.can_shrink() { LIVE_BYTES / 4 } else { 2 * LIVE_BYTES });
}
