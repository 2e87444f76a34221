//! The faults that only the model has, on the simulator's order.

use crate::subject::{assert_holds, numbered_records, puts};
use simurgh_engines::{ApplyFault, Error, KeyRange, ModelDisk};

#[test]
fn a_fault_keeps_or_loses_one_whole_batch() {
    let full = Error::DiskFull("simulated".to_owned());
    let (old, new) = (numbered_records(5, 0, 10), numbered_records(5, 1, 10));
    let cases = [
        (ApplyFault::FailAndLose(full.clone()), &old, false),
        (ApplyFault::FailAndKeep(full.clone()), &new, false),
        (ApplyFault::CrashAndLose, &old, true),
        (ApplyFault::CrashAndKeep, &new, true),
    ];
    for (fault, expected, crashes) in cases {
        let disk = ModelDisk::default();
        let mut engine = disk.open().unwrap();
        engine.apply(&puts(&old)).unwrap();
        disk.set_next_apply(Some(fault));
        let error = engine.apply(&puts(&new)).unwrap_err();
        if crashes {
            assert!(engine.view().is_err());
            engine = disk.open().unwrap();
        } else {
            assert_eq!(error, full);
        }
        assert_holds(&*engine.view().unwrap(), expected);
        engine.apply(&puts(&new)).unwrap();
        assert_eq!(*disk.records(), new);
    }
}

#[test]
fn what_a_crashed_process_held_stays_dead() {
    let disk = ModelDisk::default();
    let crashed = disk.open().unwrap();
    let view = crashed.view().unwrap();
    disk.crash();
    let _restarted = disk.open().unwrap();
    assert!(crashed.apply(&puts(&numbered_records(1, 0, 1))).is_err());
    assert!(view.get(b"key").is_err());
    drop((crashed, view));
    assert!(disk.records().is_empty());
    assert_eq!(disk.open().err(), Some(Error::Locked));
}

#[test]
fn reads_fail_until_the_error_is_taken_back() {
    let disk = ModelDisk::default();
    let view = disk.open().unwrap().view().unwrap();
    let damaged = Error::Damaged("simulated".to_owned());
    disk.set_read_error(Some(damaged.clone()));
    assert_eq!(view.get(b"absent"), Err(damaged.clone()));
    assert_eq!(view.scan(&KeyRange::all(), 1), Err(damaged));
    disk.set_read_error(None);
    assert_eq!(view.get(b"absent"), Ok(None));
}
