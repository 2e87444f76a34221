//! Runs the tool. A faulty binary is a shell script, which mostly runs the real one under some handicap.

use simurgh_tests::kit::{assert_has, connect, info, wait_until};
use simurgh_tests::server::{Program, Server};
pub use simurgh_tests::signal::signal;
use std::io::{BufRead, BufReader, PipeReader, Read};
use std::path::PathBuf;
use std::process::{Child, Command};

/// Replaces the script by the real binary.
pub const REAL: &str = r#"exec "$real" "$@""#;
/// Options for an upgrade that is to succeed on a loaded machine.
pub const SHORT: &str = "--probation 0.1 --timeout 60";
/// Options for a probation that the test ends.
pub const ENDLESS: &str = "--probation 600 --timeout 60";

/// A running tool.
pub struct UpgradeRun {
    child: Child,
    output: BufReader<PipeReader>,
    printed: String,
}

pub fn our_binary() -> PathBuf {
    Program::parse("ours").unwrap().path().unwrap()
}

pub fn script(server: &Server, body: &str) -> PathBuf {
    let path = server.folder().join("candidate");
    std::fs::write(&path, format!("#!/bin/sh\nreal='{}'\n{body}\n", our_binary().display())).unwrap();
    path
}

impl UpgradeRun {
    pub fn of_script(server: &Server, body: &str, options: &str) -> Self {
        Self::start(server, script(server, body), &format!("--no-verify {options}"))
    }

    /// Paths in `options` are relative to the data folder.
    pub fn start(server: &Server, file: PathBuf, options: &str) -> Self {
        let mut command = Command::new(our_binary());
        command.arg("upgrade").arg(file).args(options.split_whitespace()).current_dir(server.folder());
        Self::of_command(command)
    }

    pub fn of_command(mut command: Command) -> Self {
        let (reader, writer) = std::io::pipe().unwrap();
        let child = command.stdout(writer.try_clone().unwrap()).stderr(writer).spawn().unwrap();
        Self { child, output: BufReader::new(reader), printed: String::new() }
    }

    /// Waits until the tool has printed `text`. Returns the id of the new process.
    #[track_caller]
    pub fn reach(&mut self, text: &str) -> String {
        while !self.printed.contains(text) {
            assert_ne!(self.output.read_line(&mut self.printed).unwrap(), 0, "no {text:?} in:\n{}", self.printed);
        }
        word_after(&self.printed, "in process ").into()
    }

    #[track_caller]
    fn end(mut self, code: i32, text: &str) -> String {
        self.output.read_to_string(&mut self.printed).unwrap();
        assert_eq!(self.child.wait().unwrap().code(), Some(code), "{}", self.printed);
        assert_has(&self.printed, text);
        self.printed.clone()
    }

    #[track_caller]
    pub fn succeeds(self, text: &str) -> String {
        self.end(0, text)
    }

    #[track_caller]
    pub fn fails(self, text: &str) -> String {
        self.end(1, text)
    }
}

impl Drop for UpgradeRun {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

pub fn word_after<'a>(text: &'a str, marker: &str) -> &'a str {
    text.split_once(marker).and_then(|(_, rest)| rest.split_whitespace().next()).unwrap_or_default()
}

#[track_caller]
pub fn upgrade(server: &Server) -> String {
    UpgradeRun::of_script(server, REAL, SHORT).succeeds("has passed its probation")
}

/// Upgrades, runs `meanwhile` during the probation, and kills the new process.
#[track_caller]
pub fn roll_back(server: &Server, meanwhile: impl FnOnce()) {
    let mut run = UpgradeRun::of_script(server, REAL, ENDLESS);
    let new = run.reach("Handed over");
    meanwhile();
    signal("KILL", &new);
    run.fails("Rolled back");
}

pub fn serving_process(server: &Server) -> String {
    info(&mut connect(server), "process_id")
}

#[track_caller]
pub fn wait_for_end(process: &str) {
    let status = || std::fs::read_to_string(format!("/proc/{process}/status")).ok();
    wait_until("the end of a process", || {
        status().is_none_or(|text| text.contains("zombie") && text.contains("Threads:\t1\n"))
    });
}

/// Kills the process that serves, and starts the server from its files.
pub fn crash_and_restart(server: &mut Server) {
    signal("KILL", &serving_process(server));
    wait_until("the end of the first process", || !server.is_alive());
    server.launch().unwrap();
}
