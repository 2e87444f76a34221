//! After damage to a file, each read returns the right value or an error: never an absent, old or wrong one.

use crate::child::{self, Test};
use crate::subject::{Map, apply_to_map, contents, noise, numbered_key, open, scratch, seeded, setting};
use crate::subject::{numbered_records, puts, rest};
use simurgh_engines::{Batch, BatchBuilder, EngineKind, Error, KeyRange, View};
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};

const KEYS: usize = 150;

/// The files of a folder, by their paths within it.
type Files = BTreeMap<PathBuf, Vec<u8>>;

/// Later batches replace and delete records of earlier ones, so that falling back to an older record shows.
fn history() -> [Batch; 3] {
    [1, 2, 3].map(|step| {
        let mut batch = BatchBuilder::default();
        for number in (0..KEYS).step_by(step) {
            batch.put(numbered_key(number), noise(step * KEYS + number, if number % 70 == 0 { 5000 } else { 60 }));
        }
        (0..KEYS).step_by(step + 10).for_each(|number| batch.delete(numbered_key(number)));
        batch.finish().unwrap()
    })
}

fn read_files(root: &Path, below: &Path, files: &mut Files) {
    for entry in fs::read_dir(root.join(below)).unwrap() {
        let name = below.join(entry.unwrap().file_name());
        if root.join(&name).is_dir() {
            read_files(root, &name, files);
        } else {
            files.insert(name.clone(), fs::read(root.join(name)).unwrap());
        }
    }
}

fn healthy_files(kind: EngineKind) -> Files {
    let folder = scratch();
    let engine = open(kind, folder.path()).unwrap();
    history().iter().for_each(|batch| engine.apply(batch).unwrap());
    drop(engine);
    let mut files = Files::new();
    read_files(folder.path(), Path::new(""), &mut files);
    files
}

/// Flips a bit in each copy of the value. Compression leaves its middle as it is.
fn flip_value(bytes: &mut [u8], value: &[u8]) {
    let places: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(&value[20..40])).collect();
    places.into_iter().for_each(|at| bytes[at] ^= 1);
}

/// The child's part: reads everything, also after an error, and panics at a wrong answer.
fn read_everything(kind: EngineKind, folder: &Path) {
    let mut expected = Map::new();
    history().iter().for_each(|batch| apply_to_map(&mut expected, batch));
    let mut errors = Vec::new();
    match open(kind, folder).and_then(|engine| engine.view()) {
        Err(error) => errors.push(error),
        Ok(view) => {
            for key in (0..=KEYS).map(numbered_key) {
                let checked = view.get(&key).map(|value| assert_eq!(value.as_ref(), expected.get(&key), "{key:?}"));
                errors.extend(checked.err());
            }
            errors.extend(contents(&*view).map(|found| assert!(found == expected, "a scan is wrong")).err());
        }
    }
    // A changed letter in the marker is another engine's name.
    assert!(errors.iter().all(|error| matches!(error, Error::Damaged(_) | Error::OtherEngine { .. })), "{errors:?}");
    child::report(if errors.is_empty() { "intact" } else { "noticed" });
}

/// Has a child read a folder with these files. Returns true if the damage was noticed.
fn is_noticed(test: &Test, files: &Files, damage: &str) -> bool {
    let folder = scratch();
    for (name, bytes) in files {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }
    let mut child = test.spawn(folder.path());
    let report = child.next_report();
    let status = child.wait();
    // LMDB's documented limit: it trusts the offsets within its pages, and its assertions abort.
    let is_fault = matches!(status.signal(), Some(libc::SIGSEGV | libc::SIGBUS | libc::SIGABRT | libc::SIGFPE));
    if test.kind == EngineKind::Lmdb && is_fault {
        println!("{damage}: {status}");
        return true;
    }
    assert!(status.success(), "{damage}: {status}");
    report.unwrap() == "noticed"
}

pub fn a_flipped_byte_is_an_error_or_harmless(test: &Test) {
    if let Some(folder) = child::folder() {
        return read_everything(test.kind, &folder);
    }
    let mut rng = seeded();
    let healthy = healthy_files(test.kind);
    assert!(!is_noticed(test, &healthy, "no damage"));
    // Flipping a byte of a live value makes sure that the test can notice anything.
    let mut files = healthy.clone();
    files.values_mut().for_each(|bytes| flip_value(bytes, &noise(KEYS + 1, 60)));
    assert!(is_noticed(test, &files, "a flipped value"));

    let names: Vec<&PathBuf> = healthy.keys().filter(|name| !healthy[*name].is_empty()).collect();
    for _ in 0..setting("ENGINES_FLIPS", 40) {
        // The larger of two files, and a byte near one that is in use: tables count more than markers and empty pages.
        let drawn = [rng.choice(&names).unwrap(), rng.choice(&names).unwrap()];
        let name = *drawn.into_iter().max_by_key(|name| healthy[**name].len()).unwrap();
        let mut files = healthy.clone();
        let bytes = files.get_mut(name).unwrap();
        let used: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at] != 0).collect();
        let at = (rng.choice(used).unwrap_or(0) + rng.usize(..8)).min(bytes.len() - 1);
        let mask = rng.u8(1..);
        bytes[at] ^= mask;
        is_noticed(
            test,
            &files,
            &format!("byte {at} of {} ({} bytes) ^ {mask:#x}", name.display(), healthy[name].len()),
        );
    }
}

pub fn a_lost_or_cut_file_is_an_error_or_harmless(test: &Test) {
    if let Some(folder) = child::folder() {
        return read_everything(test.kind, &folder);
    }
    let healthy = healthy_files(test.kind);
    let mut noticed = 0;
    for (name, bytes) in &healthy {
        let mut files = healthy.clone();
        for length in [bytes.len().saturating_sub(1), bytes.len() / 2, 0] {
            files.insert(name.clone(), bytes[..length].to_vec());
            noticed += usize::from(is_noticed(test, &files, &format!("{} cut to {length} bytes", name.display())));
        }
        files.remove(name);
        noticed += usize::from(is_noticed(test, &files, &format!("{} lost", name.display())));
    }
    assert!(noticed > 0);
}

const RECORDS: usize = 2000;
const VICTIM: usize = 700;

/// Stores two versions of all records, and damages the newer one of [`VICTIM`]. Returns the newer records.
fn store_with_damage(kind: EngineKind, folder: &Path) -> Map {
    let (engine, records) = (open(kind, folder).unwrap(), numbered_records(RECORDS, 1, 200));
    engine.apply(&puts(&numbered_records(RECORDS, 0, 200))).unwrap();
    engine.apply(&puts(&records)).unwrap();
    drop(engine);
    let mut files = Files::new();
    read_files(folder, Path::new(""), &mut files);
    for (name, mut bytes) in files {
        flip_value(&mut bytes, &records[&numbered_key(VICTIM)]);
        fs::write(folder.join(name), bytes).unwrap();
    }
    records
}

fn assert_salvages_most(view: &dyn View, expected: &Map) {
    let (mut found, mut rest) = (0, Some(KeyRange::all()));
    while let Some(range) = rest {
        let step = view.salvage(&range, 16 << 10).unwrap();
        assert!(step.records.iter().all(|record| expected.get(&record.key) == Some(&record.value)));
        (found, rest) = (found + step.records.len(), step.rest);
    }
    assert!((RECORDS * 9 / 10..RECORDS).contains(&found), "{found} of {RECORDS} records are saved");
}

pub fn a_salvage_finds_the_records_around_a_damaged_block(test: &Test) {
    let folder = scratch();
    let records = store_with_damage(test.kind, folder.path());
    assert_salvages_most(&*open(test.kind, folder.path()).unwrap().view().unwrap(), &records);
}

#[test]
fn fjall_merges_around_a_damaged_block_and_its_keys_stay_an_error_until_they_are_written() {
    let folder = scratch();
    let records = store_with_damage(EngineKind::Fjall, folder.path());
    let compacted = |batch: Batch| {
        let engine = open(EngineKind::Fjall, folder.path()).unwrap();
        engine.apply(&batch).unwrap();
        engine.compact().unwrap();
        assert_eq!(rest(&*engine).damaged_files.len(), 1);
        engine.view().unwrap()
    };
    let view = compacted(Batch::default());
    let is_lost = |number: &usize| match view.get(&numbered_key(*number)) {
        Ok(value) => value.map(|value| assert!(value == records[&numbered_key(*number)])).is_none(),
        Err(error) => matches!(error, Error::Damaged(_)),
    };
    let lost: Vec<usize> = (0..RECORDS).filter(is_lost).collect();
    assert!(lost.contains(&VICTIM) && (2..=30).contains(&lost.len()), "{lost:?}");
    assert!(lost.iter().all(|number| view.get(&numbered_key(*number)).is_err()));
    assert!(contents(&*view).is_err());
    assert_salvages_most(&*view, &records);
    drop(view);

    let (deleted, written) = (numbered_key(lost[0]), numbered_key(lost[1]));
    let mut batch = BatchBuilder::default();
    batch.delete(deleted.clone());
    batch.put(written.clone(), "new");
    let view = compacted(batch.finish().unwrap());
    assert_eq!((view.get(&deleted), view.get(&written)), (Ok(None), Ok(Some("new".into()))));
}

#[test]
fn a_damaged_block_of_a_small_batch_hides_few_older_records_of_fjall() {
    const OLDER: usize = 30_000;
    let folder = scratch();
    let (engine, mut batch) = (open(EngineKind::Fjall, folder.path()).unwrap(), BatchBuilder::default());
    engine.apply(&puts(&numbered_records(OLDER, 0, 10))).unwrap();
    (0..OLDER).step_by(1000).for_each(|number| batch.put(numbered_key(number), noise(number, 60)));
    engine.apply(&batch.finish().unwrap()).unwrap();
    drop(engine);
    let table = folder.path().join("records/tables/1");
    let mut bytes = fs::read(&table).unwrap();
    flip_value(&mut bytes, &noise(0, 60));
    fs::write(table, bytes).unwrap();
    let view = open(EngineKind::Fjall, folder.path()).unwrap().view().unwrap();
    let lost = (0..OLDER).filter(|number| view.get(&numbered_key(*number)).is_err()).count();
    // A filter of ten bits would let 300 more pass.
    assert!((30..45).contains(&lost), "{lost} records are lost");
}
