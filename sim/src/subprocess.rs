//! Runs a process with a limit of real time.

use std::io::{self, Read};
use std::process::{Command, Output, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// The end of the error output of a process that has exceeded its limit.
const LATE: &str = " of real time\n";

/// Whether the process was killed for its time.
pub fn was_late(output: &Output) -> bool {
    output.stderr.ends_with(LATE.as_bytes())
}

/// Runs a command and collects its output. A process that exceeds `limit` is killed, and its error output says so.
pub fn output_within(mut command: Command, limit: Duration) -> io::Result<Output> {
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let (stdout, stderr) = (child.stdout.take(), child.stderr.take());
    std::thread::scope(|scope| {
        let (open, closed) = mpsc::channel::<()>();
        let stdout = scope.spawn(move || {
            let _open = open;
            read_all(stdout)
        });
        let stderr = scope.spawn(move || read_all(stderr));
        let is_late = closed.recv_timeout(limit) == Err(RecvTimeoutError::Timeout);
        if is_late {
            child.kill()?;
        }
        let status = child.wait()?;
        let stdout = stdout.join().expect("reading a pipe does not panic")?;
        let mut stderr = stderr.join().expect("reading a pipe does not panic")?;
        if is_late {
            stderr.extend(format!("killed after {limit:?}{LATE}").bytes());
        }
        Ok(Output { status, stdout, stderr })
    })
}

fn read_all(pipe: Option<impl Read>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if let Some(mut pipe) = pipe {
        pipe.read_to_end(&mut bytes)?;
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str, limit: Duration) -> Output {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        output_within(command, limit).unwrap()
    }

    #[test]
    fn a_process_that_ends_keeps_its_code_and_output() {
        let output = shell("echo out; echo error >&2; exit 10", Duration::from_secs(60));
        assert_eq!(output.status.code(), Some(10));
        assert_eq!(output.stdout, b"out\n");
        assert_eq!(output.stderr, b"error\n");
    }

    #[test]
    fn a_process_that_spins_is_killed() {
        let output = shell("while :; do :; done", Duration::from_millis(50));
        assert_eq!(output.status.code(), None);
        assert!(was_late(&output));
        assert_eq!(output.stderr, b"killed after 50ms of real time\n");
    }
}
