//! Signals to the processes of a test.

use crate::kit::wait_until;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::process::{Command, ExitStatus};

/// Sends a signal such as `TERM`. After `STOP`, waits for every thread: they run on until one of them has taken the signal.
#[track_caller]
pub fn signal(name: &str, process: &str) {
    let status = send(name, process);
    assert!(status.is_ok_and(|status| status.success()), "SIG{name} could not be sent to {process}");
    if name == "STOP" {
        wait_until("every thread has stopped", || has_stopped(process));
    }
}

/// Kills the processes that upgrades have started for the server in `folder`. Such a process would otherwise try an
/// orderly stop, and keep running if it cannot write its files because the folder is gone.
pub fn kill_upgraded(folder: &Path) {
    // The server names its folder without symbolic links.
    let Ok(folder) = folder.canonicalize() else { return };
    let arguments = [b"\0--upgraded\0", folder.as_os_str().as_bytes(), b"\0"].concat();
    for process in std::fs::read_dir("/proc").into_iter().flatten().flatten() {
        if std::fs::read(process.path().join("cmdline")).is_ok_and(|line| line.ends_with(&arguments)) {
            // It may have ended by itself meanwhile.
            let _ = send("KILL", &process.file_name().to_string_lossy());
        }
    }
}

fn send(name: &str, process: &str) -> std::io::Result<ExitStatus> {
    // The shell has `kill` built in. A small system may lack the program.
    Command::new("sh").args(["-c", r#"kill -s "$0" "$1""#, name, process]).status()
}

fn has_stopped(process: &str) -> bool {
    let Ok(threads) = std::fs::read_dir(format!("/proc/{process}/task")) else { return true };
    threads
        .filter_map(|thread| std::fs::read_to_string(thread.ok()?.path().join("status")).ok())
        .all(|status| status.contains("State:\tT") || status.contains("State:\tZ"))
}
