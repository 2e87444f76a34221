//! Finding the other processes in a folder.
//!
//! This test is a program of its own. A starting child holds its parent's descriptors for a moment, and so other tests' locks.
#![cfg(not(madsim))]
#![allow(clippy::disallowed_methods, reason = "the test sets up real files")]

use simurgh_kernel::os::neighbours;
use std::fs::File;
use std::process::{Command, Stdio};

#[test]
fn a_process_in_a_folder_is_found_with_its_files_and_its_lock() {
    let folder = tempfile::tempdir().unwrap();
    let [open, closed] = ["open", "closed"].map(|name| folder.path().join(name));
    drop(File::create(&closed).unwrap());
    let locked = File::open(folder.path()).unwrap();
    locked.lock().unwrap();
    let mut command = Command::new("cat");
    command.current_dir(&folder).stdin(Stdio::piped()).stdout(File::create(&open).unwrap()).stderr(locked);
    let mut child = command.spawn().unwrap();
    let [found] = &neighbours::working_in(folder.path())[..] else { panic!("one process works there") };
    assert_eq!(found.id, child.id());
    assert!(found.has_open(&open) && !found.has_open(&closed));
    assert!(found.has_locked(folder.path()));
    drop(child.stdin.take());
    child.wait().unwrap();
}
