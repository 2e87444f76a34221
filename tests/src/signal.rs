//! Signals to the processes of a test.

use crate::kit::wait_until;
use std::process::Command;

/// Sends a signal such as `TERM`. After `STOP`, waits for every thread: they run on until one of them has taken the signal.
#[track_caller]
pub fn signal(name: &str, process: &str) {
    // The shell has `kill` built in. A small system may lack the program.
    let status = Command::new("sh").args(["-c", r#"kill -s "$0" "$1""#, name, process]).status();
    assert!(status.is_ok_and(|status| status.success()), "SIG{name} could not be sent to {process}");
    if name == "STOP" {
        wait_until("every thread has stopped", || has_stopped(process));
    }
}

fn has_stopped(process: &str) -> bool {
    let Ok(threads) = std::fs::read_dir(format!("/proc/{process}/task")) else { return true };
    threads
        .filter_map(|thread| std::fs::read_to_string(thread.ok()?.path().join("status")).ok())
        .all(|status| status.contains("State:\tT") || status.contains("State:\tZ"))
}
