//! Runs `simurgh cli` or redis-cli, in a pipe or in a pseudo-terminal.

use crate::kit::wait_until;
use crate::server::{HARNESS_VARIABLES, Program, oracles};
use std::io::{Read, Write};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread;

/// The start of a shell's line that runs our client.
///
/// # Panics
/// If there is no binary.
#[must_use]
pub fn our_cli() -> String {
    format!("'{}' cli", Program::Ours.path().expect("ours has a path").display())
}

/// The same for the client of Redis 8.8.
#[must_use]
pub fn redis_cli() -> String {
    format!("'{}'", oracles().join("redis-8.8.0/redis-cli").display())
}

/// What a line for the shell has done.
#[derive(Debug, PartialEq, Eq)]
pub struct Finished {
    /// The exit code.
    pub code: Option<i32>,
    /// Standard output, with escapes for bytes outside printable ASCII.
    pub output: String,
    /// Standard error.
    pub errors: String,
}

fn command(program: &str) -> Command {
    let mut command = Command::new(program);
    for variable in HARNESS_VARIABLES.into_iter().chain(["REDISCLI_AUTH"]) {
        command.env_remove(variable);
    }
    command.env("SIMURGHCLI_HISTFILE", "").env("REDISCLI_HISTFILE", "/dev/null").env("TERM", "xterm");
    command.env("SHELL", "/bin/sh");
    command
}

/// util-linux's `script` gives the line a pseudo-terminal.
fn on_terminal(line: &str) -> Command {
    // A shell starts a background job, such as `cargo test &`, with Ctrl-C ignored, and children inherit that.
    let mut command = command("env");
    command.args(["--default-signal=INT", "script"]);
    command.args(["--quiet", "--return", "--command", line, "/dev/null"]);
    command
}

fn finish(mut command: Command, input: &[u8]) -> Finished {
    let piped = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = piped.spawn().expect("the program starts");
    let mut stdin = child.stdin.take().expect("the input is a pipe");
    let done = thread::scope(|scope| {
        // A client may end before it has read all of its input.
        scope.spawn(move || drop(stdin.write_all(input)));
        child.wait_with_output().expect("the program ends")
    });
    let lines: Vec<String> =
        done.stdout.split(|&byte| byte == b'\n').map(|line| line.escape_ascii().to_string()).collect();
    let output = lines.join("\n").replace("\\\"", "\"").replace("\\'", "'");
    Finished { code: done.status.code(), output, errors: String::from_utf8_lossy(&done.stderr).into_owned() }
}

/// Runs a line for the shell, with pipes for its input and output.
#[must_use]
pub fn run_in_pipe(line: &str, input: &[u8]) -> Finished {
    let mut command = command("sh");
    command.args(["-c", line]);
    finish(command, input)
}

/// Runs a line for the shell, with a terminal for its output. The terminal passes the bytes on unchanged.
#[must_use]
pub fn run_on_terminal(line: &str) -> Finished {
    finish(on_terminal(&format!("stty -opost -echo; {line}")), b"")
}

/// A program at which the test types.
pub struct Terminal {
    process: Child,
    shown: Arc<Mutex<Vec<u8>>>,
    /// How much of the output the earlier expectations have used.
    seen: usize,
}

impl Terminal {
    /// Starts a line for the shell.
    ///
    /// # Panics
    /// If `script` is missing.
    #[must_use]
    pub fn start(line: &str) -> Self {
        let mut command = on_terminal(&format!("stty cols 200 rows 50; exec {line}"));
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("script starts");
        let mut stdout = process.stdout.take().expect("the output is a pipe");
        let shown = Arc::new(Mutex::new(Vec::new()));
        let collected = shown.clone();
        thread::spawn(move || {
            let mut chunk = [0; 4096];
            while let Ok(count @ 1..) = stdout.read(&mut chunk) {
                collected.lock().expect("no holder panics").extend(&chunk[..count]);
            }
        });
        Self { process, shown, seen: 0 }
    }

    /// Types these keys.
    ///
    /// # Panics
    /// If the program has ended.
    pub fn press(&mut self, keys: &str) {
        self.process
            .stdin
            .as_mut()
            .expect("the input is a pipe")
            .write_all(keys.as_bytes())
            .expect("the program reads");
    }

    /// All that the program has written.
    #[must_use]
    pub fn shown(&self) -> String {
        String::from_utf8_lossy(&self.shown.lock().expect("no holder panics")).into_owned()
    }

    /// Waits until `text` appears after that of the last expectation.
    #[track_caller]
    pub fn expect(&mut self, text: &str) {
        let mut found = None;
        wait_until(&format!("the terminal shows {text:?}"), || {
            found = self.shown()[self.seen..].find(text);
            found.is_some()
        });
        self.seen += found.unwrap_or(0) + text.len();
    }

    /// Waits for the prompt, types a line, and waits for the reply.
    #[track_caller]
    pub fn ask(&mut self, prompt: &str, line: &str, reply: &str) {
        self.expect(prompt);
        self.press(&format!("{line}\r"));
        // The editor repeats the prompt while it draws the line, and then begins a new line.
        self.expect("\n");
        self.expect(reply);
    }

    /// Waits for the program's end, and returns its exit code.
    ///
    /// # Panics
    /// If it does not end.
    pub fn wait(&mut self) -> Option<i32> {
        wait_until("the program's end", || self.process.try_wait().is_ok_and(|status| status.is_some()));
        self.process.wait().expect("the program has ended").code()
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("the terminal has shown: {:?}", self.shown());
        }
        // The program on the terminal gets SIGHUP when `script` ends.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
