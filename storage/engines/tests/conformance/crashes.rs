//! Batches stay whole when the process is killed during `apply`, or when a file cannot grow.

use crate::child::{self, Test};
use crate::subject::{Map, apply_to_map, assert_holds, contents, noise, numbered_key, numbered_records};
use crate::subject::{open, puts, scratch, seeded, setting};
use fastrand::Rng;
use simurgh_engines::{Batch, BatchBuilder, Engine, Error, View};
use std::os::unix::process::ExitStatusExt;
use std::thread;
use std::time::Instant;

/// The key under which a batch stores its own number, as a checkpoint stores its position.
const ROOT: &str = "root";

fn numbered_batch(number: usize) -> Batch {
    let mut rng = Rng::with_seed(number as u64);
    let mut batch = BatchBuilder::default();
    for _ in 0..100 {
        batch.put(numbered_key(rng.usize(..400)), noise(rng.usize(..), rng.usize(..500)));
        batch.delete(numbered_key(rng.usize(..1200)));
    }
    batch.put(ROOT, number.to_string());
    batch.finish().unwrap()
}

fn last_batch(view: &dyn View) -> usize {
    view.get(ROOT.as_bytes()).unwrap().map_or(0, |number| str::from_utf8(&number).unwrap().parse().unwrap())
}

/// Reports each batch that has been applied. The batches are made ahead, so that the time is spent in `apply`.
fn apply_until_killed(engine: &dyn Engine) {
    let mut number = last_batch(&*engine.view().unwrap());
    loop {
        let batches: Vec<Batch> = (1..=10).map(|ahead| numbered_batch(number + ahead)).collect();
        for batch in &batches {
            engine.apply(batch).unwrap();
            number += 1;
            child::report(number);
        }
    }
}

pub fn a_kill_leaves_whole_batches(test: &Test) {
    if let Some(folder) = child::folder() {
        return apply_until_killed(&*open(test.kind, &folder).unwrap());
    }
    let mut rng = seeded();
    let folder = scratch();
    let mut expected = Map::new();
    let mut stored = 0;
    for _ in 0..setting("ENGINES_KILLS", 5) {
        let mut child = test.spawn(folder.path());
        child.next_report().unwrap();
        let begin = Instant::now();
        let mut reported = child.next_report().unwrap();
        // Somewhere within the next few batches, however fast the engine and the disk are.
        thread::sleep(begin.elapsed().mul_f64(rng.f64() * 4.0));
        assert_eq!(child.kill().signal(), Some(libc::SIGKILL));
        while let Some(later) = child.next_report() {
            reported = later;
        }
        let acknowledged: usize = reported.parse().unwrap();

        let view = open(test.kind, folder.path()).unwrap().view().unwrap();
        let found = last_batch(&*view);
        assert!((acknowledged..=acknowledged + 1).contains(&found), "batch {found} is stored, after {acknowledged}");
        (stored + 1..=found).for_each(|number| apply_to_map(&mut expected, &numbered_batch(number)));
        stored = found;
        assert_holds(&*view, &expected);
    }
    assert!(stored > 0, "no round was run");
}

/// Makes writes beyond `bytes` in any file of this process fail, which needs no privileges and fills no real disk.
#[expect(unsafe_code, reason = "std cannot set limits or ignore signals")]
fn limit_files_to(bytes: libc::rlim_t) {
    // SAFETY: ignoring a signal installs no handler.
    assert_ne!(unsafe { libc::signal(libc::SIGXFSZ, libc::SIG_IGN) }, libc::SIG_ERR);
    // SAFETY: the pointer is to a valid `rlimit` that outlives the call.
    assert_eq!(unsafe { libc::setrlimit(libc::RLIMIT_FSIZE, &libc::rlimit { rlim_cur: bytes, rlim_max: bytes }) }, 0);
}

pub fn a_full_disk_is_named_and_loses_nothing(test: &Test) {
    let small = numbered_records(10, 0, 100);
    let large = numbered_records(500, 1, 4000);
    if let Some(folder) = child::folder() {
        let engine = open(test.kind, &folder).unwrap();
        engine.apply(&puts(&small)).unwrap();
        limit_files_to(1 << 20);
        for _ in 0..2 {
            let result = engine.apply(&puts(&large));
            assert!(matches!(result, Err(Error::DiskFull(_))), "{result:?}");
            assert_holds(&*engine.view().unwrap(), &small);
        }
        return child::report("refused");
    }
    let folder = scratch();
    let mut child = test.spawn(folder.path());
    assert_eq!(child.next_report().unwrap(), "refused");
    assert!(child.wait().success());

    let engine = open(test.kind, folder.path()).unwrap();
    assert!(contents(&*engine.view().unwrap()).unwrap() == small);
    engine.apply(&puts(&large)).unwrap();
    assert_holds(&*engine.view().unwrap(), &large);
}
