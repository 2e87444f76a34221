//! After damage to a file, each read returns the right value or an error: never an absent, old or wrong one.

use crate::child::{self, Test};
use crate::subject::{Map, apply_to_map, contents, noise, numbered_key, open, scratch, seeded, setting};
use simurgh_engines::{Batch, BatchBuilder, EngineKind, Error};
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
    // fjall begins with a journal of 64 MiB of zeros, and cuts it at the next opening.
    drop(open(kind, folder.path()).unwrap());
    let engine = open(kind, folder.path()).unwrap();
    history().iter().for_each(|batch| engine.apply(batch).unwrap());
    drop(engine);
    let mut files = Files::new();
    read_files(folder.path(), Path::new(""), &mut files);
    files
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
    let live = noise(KEYS + 1, 60);
    for bytes in files.values_mut() {
        let places: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(&live)).collect();
        places.into_iter().for_each(|at| bytes[at] ^= 1);
    }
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
