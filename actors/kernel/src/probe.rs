//! Asks the system whether something would work, without doing it.

use crate::os;
use nix::errno::Errno;
use nix::fcntl::{AT_FDCWD, AtFlags};
use nix::unistd::{AccessFlags, faccessat};
use socket2::{Domain, SockAddr, Socket, Type};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::unix::fs::FileTypeExt;
use std::path::Path;

/// Whether a listener could bind `address`. The probe never listens, so it takes no connection and hinders no server.
pub fn tcp_address(address: SocketAddr) -> io::Result<()> {
    no_overlap(address)?;
    bind(address)
}

/// Linux refuses a listener on all addresses beside one on loopback, and the reverse. macOS allows both, and local clients
/// would then reach whichever server has loopback, such as a Redis that was installed earlier.
pub(crate) fn no_overlap(address: SocketAddr) -> io::Result<()> {
    let pairs: [(IpAddr, IpAddr); 2] = [
        (Ipv4Addr::UNSPECIFIED.into(), Ipv4Addr::LOCALHOST.into()),
        (Ipv6Addr::UNSPECIFIED.into(), Ipv6Addr::LOCALHOST.into()),
    ];
    let both_ways = pairs.into_iter().flat_map(|(all, loopback)| [(all, loopback), (loopback, all)]);
    let other = both_ways.filter(|_| !os::IS_LINUX).find(|(own, _)| *own == address.ip());
    match other.map(|(_, other)| bind(SocketAddr::new(other, address.port()))) {
        Some(Err(error)) if error.kind() == io::ErrorKind::AddrInUse => Err(error),
        Some(_) | None => Ok(()),
    }
}

fn bind(address: SocketAddr) -> io::Result<()> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.bind(&address.into())
}

/// Whether a Unix socket could be made at `path`, and `group` exists.
pub fn unix_socket(path: &Path, group: Option<&[u8]>) -> io::Result<()> {
    SockAddr::unix(path)?;
    if path.symlink_metadata().is_ok_and(|found| !found.file_type().is_socket()) {
        return Err(io::Error::new(io::ErrorKind::AlreadyExists, "not a socket"));
    }
    if let Some(group) = group {
        crate::service::group_id(group)
            .map_err(|error| io::Error::other(format!("group {}: {error}", group.escape_ascii())))?;
    }
    writable_folder(folder_of(path))
}

/// Whether this process could append to the file, or create it.
pub fn writable_file(path: &Path) -> io::Result<()> {
    match path.metadata() {
        Ok(found) if found.is_dir() => Err(io::ErrorKind::IsADirectory.into()),
        Ok(_) => permits(path, AccessFlags::W_OK),
        Err(error) if error.kind() == io::ErrorKind::NotFound => writable_folder(folder_of(path)),
        Err(error) => Err(error),
    }
}

/// Whether this process could create a file in the folder.
pub fn writable_folder(path: &Path) -> io::Result<()> {
    if !path.metadata()?.is_dir() {
        return Err(io::ErrorKind::NotADirectory.into());
    }
    permits(path, AccessFlags::W_OK | AccessFlags::X_OK)
}

/// Whether the file system at `path` is mounted read-only.
pub fn is_read_only(path: &Path) -> bool {
    rustix::fs::statvfs(path).is_ok_and(|found| found.f_flag.contains(rustix::fs::StatVfsMountFlags::RDONLY))
}

fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// A sandbox may forbid the question itself, so only a clear refusal counts.
fn permits(path: &Path, access: AccessFlags) -> io::Result<()> {
    match faccessat(AT_FDCWD, path, access, AtFlags::AT_EACCESS) {
        Err(error @ (Errno::EACCES | Errno::EROFS)) => Err(error.into()),
        Ok(()) | Err(_) => Ok(()),
    }
}
