//! What an upgrade needs of Linux: a sealed file in memory to run, and a process that adopts orphans.

use crate::os::checked;
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::process::Command;

const SEALS: libc::c_int = libc::F_SEAL_WRITE | libc::F_SEAL_GROW | libc::F_SEAL_SHRINK;

/// An executable file in memory that no process can change.
pub fn seal(bytes: &[u8]) -> io::Result<OwnedFd> {
    let flags = libc::MFD_CLOEXEC | libc::MFD_ALLOW_SEALING;
    // SAFETY: the name is a C string.
    let create = |flags| checked(unsafe { libc::memfd_create(c"simurgh".as_ptr(), flags) });
    // Linux before 6.3 does not know the last flag.
    let raw = create(flags | libc::MFD_EXEC).or_else(|_| create(flags))?;
    // SAFETY: the descriptor is new.
    let mut file = unsafe { File::from_raw_fd(raw) };
    file.write_all(bytes)?;
    // SAFETY: the call takes no pointers.
    checked(unsafe { libc::fcntl(raw, libc::F_ADD_SEALS, SEALS) })?;
    Ok(file.into())
}

/// A command that runs a file made by [`seal`]. `program` must stay open until the command is started.
pub fn sealed_command(program: &File) -> io::Result<Command> {
    let raw = program.as_raw_fd();
    // SAFETY: the call takes no pointers.
    if checked(unsafe { libc::fcntl(raw, libc::F_GET_SEALS) }).unwrap_or(0) & SEALS != SEALS {
        return Err(io::Error::other("its bytes are not sealed"));
    }
    let mut front = [0; 2];
    std::os::unix::fs::FileExt::read_at(program, &mut front, 0)?;
    if front == *b"#!" {
        // SAFETY: the call takes no pointers. It lets the script's interpreter open the file.
        checked(unsafe { libc::fcntl(raw, libc::F_SETFD, 0) })?;
    }
    Ok(Command::new(format!("/proc/self/fd/{raw}")))
}

/// A command that runs this process's program again, even if its file has been replaced.
pub fn own_command() -> Command {
    Command::new("/proc/self/exe")
}

/// Sets the name that `ps` and `top` show. A refusal is ignored.
pub fn set_process_name(name: &[u8]) {
    let _ = std::fs::write("/proc/self/comm", name);
}

/// Makes this process the parent of the orphans among its descendants.
pub(crate) fn adopt_orphans() {
    // SAFETY: the call takes no pointers here.
    unsafe { libc::prctl(libc::PR_SET_CHILD_SUBREAPER, libc::c_ulong::from(true)) };
}
