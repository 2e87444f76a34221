//! An upgrade runs a sealed file in memory, and adopts orphans. macOS can do neither.

use crate::os::needs_linux;
use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::process::Command;

/// Refuses.
pub fn seal(_bytes: &[u8]) -> io::Result<OwnedFd> {
    Err(needs_linux("an upgrade"))
}

/// Refuses.
pub fn sealed_command(_program: &File) -> io::Result<Command> {
    Err(needs_linux("an upgrade"))
}

/// A command that runs this process's program again.
pub fn own_command() -> Command {
    Command::new(std::env::current_exe().unwrap_or_default())
}

/// Does nothing: without sealed programs, a process already has the name of its file.
pub fn set_process_name(_name: &[u8]) {}

/// Does nothing: orphans always go to launchd.
pub(crate) fn adopt_orphans() {}
