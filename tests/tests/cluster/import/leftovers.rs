//! An import leaves nothing in `TMPDIR`, however it ends.

use super::path_in;
use simurgh_tests::kit::{assert_has, start, wait_until};
use simurgh_tests::server::{HARNESS_VARIABLES, Program};
use simurgh_tests::signal::signal;
use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

/// Enough for a replay that lasts until the signal comes.
const WRITES: usize = 100_000;

#[test]
fn an_interrupted_replay_leaves_no_folder() {
    let target = start(&[]);
    let log = path_in(&target, "source.aof");
    fs::write(&log, "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n".repeat(WRITES)).unwrap();
    let temporary = path_in(&target, "temporary files");
    fs::create_dir(&temporary).unwrap();
    for name in ["TERM", "KILL"] {
        let mut command = Command::new(Program::Ours.path().unwrap());
        for variable in HARNESS_VARIABLES {
            command.env_remove(variable);
        }
        command.args(["import", &log, &target.address.to_string()]).env("TMPDIR", &temporary);
        let mut import = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(import.stdout.take().unwrap()).lines();
        assert_has(&lines.next().unwrap().unwrap(), &format!("Replaying the append-only file in {temporary}"));
        signal(name, &import.id().to_string());
        import.wait().unwrap();
        wait_until("the folder is gone", || fs::read_dir(&temporary).unwrap().next().is_none());
    }
    assert!(fs::exists(&log).unwrap());
}
