//! A subcommand of our binary that runs beside the test.

use crate::kit::wait_until;
use crate::server::{HARNESS_VARIABLES, Program};
use crate::signal::signal;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// Dropping it interrupts the tool, and waits for its end.
pub struct RunningTool {
    process: Child,
    output: PathBuf,
}

impl RunningTool {
    /// Starts the tool, which prints into the file `output`.
    pub fn start(words: &[&str], output: &Path) -> Self {
        Self::start_with(words, &[], output)
    }

    /// The same with further variables in its environment.
    pub fn start_with(words: &[&str], variables: &[(&str, &str)], output: &Path) -> Self {
        let file = fs::File::create(output).unwrap();
        let mut command = Command::new(Program::Ours.path().unwrap());
        for variable in HARNESS_VARIABLES {
            command.env_remove(variable);
        }
        command.args(words).envs(variables.iter().copied());
        command.stdin(Stdio::null()).stdout(file.try_clone().unwrap()).stderr(file);
        Self { process: command.spawn().unwrap(), output: output.to_owned() }
    }

    /// What it has printed so far.
    pub fn output(&self) -> String {
        fs::read_to_string(&self.output).unwrap()
    }

    /// Waits until it has printed the text, and fails if it ends without.
    #[track_caller]
    pub fn wait_for(&mut self, text: &str) {
        wait_until(text, || self.process.try_wait().unwrap().is_some() || self.output().contains(text));
        assert!(self.output().contains(text), "{}", self.output());
    }

    /// Sends a signal such as `TERM`, unless the tool has ended.
    pub fn signal(&mut self, name: &str) {
        if self.process.try_wait().unwrap().is_none() {
            signal(name, &self.process.id().to_string());
        }
    }

    /// As Ctrl-C does.
    pub fn interrupt(&mut self) {
        self.signal("INT");
    }

    /// Waits for its end. Returns whether it has succeeded, and its output.
    pub fn end(&mut self) -> (bool, String) {
        (self.process.wait().unwrap().success(), self.output())
    }
}

impl Drop for RunningTool {
    fn drop(&mut self) {
        self.interrupt();
        let _ = self.process.wait();
    }
}
