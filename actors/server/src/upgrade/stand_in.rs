//! What remains of the first process after an upgrade. Service managers, containers and pid files know the server by that
//! process, so it stays: it passes signals on, and exits as the last server process does.

use super::restore_process_name;
use crate::server_process::ServerProcess;
use crate::stop_requests::StopRequests;
use anyhow::Context as _;
use simurgh_kernel::os::programs;
use simurgh_kernel::{program, time};
use std::ffi::OsStr;
use std::os::fd::OwnedFd;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::ExitCode;
use std::time::Duration;

/// The first argument of this role. The second is the process group of the servers.
pub const FLAG: &str = "--stand-in";

/// Ends a process that `successor` has replaced. The first one runs its own binary anew as the stand-in, which frees its memory.
pub async fn retire(process: ServerProcess, mut stops: StopRequests, successor: u32) -> ExitCode {
    let Some(anchor) = process.anchor else { return ExitCode::SUCCESS };
    program::stand_in_for(successor);
    if let Ok(signal) = time::timeout(Duration::from_millis(1), stops.next()).await {
        program::signal_child(successor, signal);
    }
    let mut command = programs::own_command();
    command.arg0(&process.installed).args([FLAG, &successor.to_string()]).stdin(OwnedFd::from(anchor));
    let error = program::replace_process(&mut command);
    tracing::warn!("upgrade: the old process cannot free its memory: {error}. Restart the server to get it back");
    wait(successor)
}

/// Runs the role.
pub fn run(group: &OsStr) -> anyhow::Result<ExitCode> {
    let group = group.to_str().and_then(|text| text.parse::<i32>().ok()).filter(|&group| group > 1);
    let group = group.with_context(|| format!("{FLAG} is for a running server only; see simurgh upgrade --help"))?;
    restore_process_name();
    Ok(wait(group.cast_unsigned()))
}

fn wait(group: u32) -> ExitCode {
    program::stand_in_for(group);
    let code = program::wait_for_group(group).and_then(|last| last.code().or(last.signal().map(|signal| 128 + signal)));
    code.map_or(ExitCode::FAILURE, |code| ExitCode::from(code as u8))
}
