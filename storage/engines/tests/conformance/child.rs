//! Runs half of a test in a child process, which may be killed, limited, or ended by a signal.
//!
//! The child is this test binary, running the same test. A variable tells it to take the child's part.

use simurgh_engines::EngineKind;
use std::env;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{self, ChildStdout, Command, ExitStatus, Stdio};

const FOLDER_VARIABLE: &str = "ENGINES_CHILD_FOLDER";

/// Sets the child's reports apart from the harness's own output.
const REPORT: &str = "child reports: ";

/// A test of an engine on disk.
pub struct Test {
    pub kind: EngineKind,
    /// The name by which the harness finds the test.
    pub name: &'static str,
}

impl Test {
    pub fn spawn(&self, folder: &Path) -> Child {
        let mut process = Command::new(env::current_exe().unwrap())
            .args([self.name, "--exact", "--nocapture"])
            .env(FOLDER_VARIABLE, folder)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let output = BufReader::new(process.stdout.take().unwrap());
        Child { process, output }
    }
}

/// Returns the folder to work on, if this process is the child.
pub fn folder() -> Option<PathBuf> {
    env::var_os(FOLDER_VARIABLE).map(PathBuf::from)
}

/// Sends a line to the parent. It panics if the parent is gone, so a child that reports does not outlive it.
pub fn report(line: impl std::fmt::Display) {
    println!("{REPORT}{line}");
}

/// A running child. Dropping it kills it.
pub struct Child {
    process: process::Child,
    output: BufReader<ChildStdout>,
}

impl Child {
    /// Waits for the next report. Returns `None` if the child has ended.
    pub fn next_report(&mut self) -> Option<String> {
        let mut lines = (&mut self.output).lines().map(Result::unwrap);
        lines.find_map(|line| line.split_once(REPORT).map(|(_, report)| report.to_owned()))
    }

    /// Sends SIGKILL, and waits for the end.
    pub fn kill(&mut self) -> ExitStatus {
        self.process.kill().unwrap();
        self.wait()
    }

    pub fn wait(&mut self) -> ExitStatus {
        self.process.wait().unwrap()
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
