//! What an upgrade needs of Linux: a sealed file in memory to run, and a process that adopts orphans.

use rustix::fs::{MemfdFlags, SealFlags, fcntl_add_seals, fcntl_get_seals, memfd_create};
use rustix::io::{FdFlags, fcntl_setfd};
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::{AsRawFd, OwnedFd};
use std::process::Command;

const SEALS: SealFlags = SealFlags::WRITE.union(SealFlags::GROW).union(SealFlags::SHRINK);

/// An executable file in memory that no process can change.
pub fn seal(bytes: &[u8]) -> io::Result<OwnedFd> {
    let flags = MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING;
    let create = |flags| memfd_create(c"simurgh", flags);
    // Linux before 6.3 does not know the last flag.
    let mut file = File::from(create(flags | MemfdFlags::EXEC).or_else(|_| create(flags))?);
    file.write_all(bytes)?;
    fcntl_add_seals(&file, SEALS)?;
    Ok(file.into())
}

/// A command that runs a file made by [`seal`]. `program` must stay open until the command is started.
pub fn sealed_command(program: &File) -> io::Result<Command> {
    if !fcntl_get_seals(program).is_ok_and(|seals| seals.contains(SEALS)) {
        return Err(io::Error::other("its bytes are not sealed"));
    }
    let mut front = [0; 2];
    std::os::unix::fs::FileExt::read_at(program, &mut front, 0)?;
    if front == *b"#!" {
        // The script's interpreter opens the file by its descriptor.
        fcntl_setfd(program, FdFlags::empty())?;
    }
    Ok(Command::new(format!("/proc/self/fd/{}", program.as_raw_fd())))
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
    let _ = nix::sys::prctl::set_child_subreaper(true);
}
