//! Which folders an engine refuses, and what it says about them.

use crate::child::{self, Test};
use crate::subject::{Map, assert_holds, numbered_records, open, puts, scratch};
use simurgh_engines::{EngineKind, Error, check_built};
use std::io::Read;
use std::{fs, io};

pub fn a_folder_of_another_engine_is_refused(test: &Test) {
    let folder = scratch();
    let records = numbered_records(3, 0, 10);
    open(test.kind, folder.path()).unwrap().apply(&puts(&records)).unwrap();
    for wanted in EngineKind::ALL.into_iter().filter(|kind| *kind != test.kind) {
        let expected = if check_built(wanted).is_ok() {
            Error::OtherEngine { found: test.kind.to_string(), wanted }
        } else {
            Error::NotBuilt { feature: wanted.name() }
        };
        assert_eq!(open(wanted, folder.path()).err(), Some(expected));
    }
    assert_holds(&*open(test.kind, folder.path()).unwrap().view().unwrap(), &records);

    fs::write(folder.path().join("ENGINE"), "redb\n").unwrap();
    let expected = Error::OtherEngine { found: "redb".to_owned(), wanted: test.kind };
    assert_eq!(open(test.kind, folder.path()).err(), Some(expected));
}

pub fn a_folder_that_another_process_holds_is_refused(test: &Test) {
    if let Some(folder) = child::folder() {
        let _engine = open(test.kind, &folder).unwrap();
        child::report("open");
        // Waits for the kill, or for the parent's end.
        io::stdin().read_to_end(&mut Vec::new()).unwrap();
        return;
    }
    let folder = scratch();
    let mut child = test.spawn(folder.path());
    assert_eq!(child.next_report().unwrap(), "open");
    assert_eq!(open(test.kind, folder.path()).err(), Some(Error::Locked));
    child.kill();
    open(test.kind, folder.path()).unwrap();
}

pub fn a_creation_that_was_cut_short_starts_over(test: &Test) {
    let folder = scratch();
    let leftover = folder.path().join("records/half-written");
    fs::create_dir(folder.path().join("records")).unwrap();
    fs::write(&leftover, "").unwrap();
    // Without the unfinished marker, these could be somebody's files.
    assert!(matches!(open(test.kind, folder.path()), Err(Error::Damaged(_))));
    assert!(leftover.exists());

    fs::write(folder.path().join("ENGINE.new"), "").unwrap();
    assert_holds(&*open(test.kind, folder.path()).unwrap().view().unwrap(), &Map::new());
    assert!(!leftover.exists());
}

#[cfg(feature = "lmdb")]
#[test]
fn a_full_map_of_lmdb_can_be_reopened_larger() {
    let folder = scratch();
    let records = numbered_records(20, 0, 100_000);
    let options = simurgh_engines::Options { map_bytes: 1_000_000, ..Default::default() };
    let engine = simurgh_engines::open(EngineKind::Lmdb, folder.path(), &options).unwrap();
    assert!(matches!(engine.apply(&puts(&records)), Err(Error::DiskFull(_))));
    assert_holds(&*engine.view().unwrap(), &Map::new());
    drop(engine);
    open(EngineKind::Lmdb, folder.path()).unwrap().apply(&puts(&records)).unwrap();
}
