//! Listening sockets of the operating system, and the connections that they accept.

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::sync::Arc;
use std::sync::atomic::Ordering::Acquire;
use std::task::Poll;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use socket2::{Domain, SockAddr, Socket, Type};

use super::inherited::{self, BoundSocket};
use super::stream::{NetStream, set_keepalive};
use super::{Address, Leftovers, PeerAddress, UnixAccess};
use crate::os::IS_LINUX;
use crate::os::sockets::{self, Acceptor};
use crate::service;

/// A listening socket. It belongs to the event loop of the core that first accepts from it.
#[derive(Debug)]
pub struct Listener {
    bound: Arc<BoundSocket>,
    /// tokio's listeners would register each connection with this event loop, although another core serves it.
    acceptor: Acceptor,
}

impl Listener {
    /// Listens on an internet address. An IPv6 address takes IPv6 connections only, so that `*` and `::*` can both be bound.
    pub fn bind_tcp(address: SocketAddr, backlog: u32) -> io::Result<Self> {
        crate::probe::no_overlap(address)?;
        let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
        socket.set_nonblocking(true)?;
        socket.set_reuse_address(true)?;
        if address.is_ipv6() {
            socket.set_only_v6(true)?;
        }
        socket.bind(&address.into())?;
        socket.listen(clamp_backlog(backlog))?;
        BoundSocket::new(socket, false).map(Self::of)
    }

    /// Listens on a Unix socket at `path`, replacing a socket left there by an earlier run. The permissions are set
    /// between bind and listen: no client can connect before `listen`, so the socket is never open to more users than
    /// asked for (CVE-2023-45145), and the process's umask need not be touched.
    pub fn bind_unix(path: &str, access: UnixAccess<'_>, backlog: u32) -> io::Result<Self> {
        remove_unix_socket(path)?;
        let socket = Socket::new(Domain::UNIX, Type::STREAM, None)?;
        socket.set_nonblocking(true)?;
        socket.bind(&SockAddr::unix(path)?)?;
        if let Some(group) = access.group {
            let changed = service::group_id(group).and_then(|id| std::os::unix::fs::chown(path, None, Some(id)));
            changed
                .map_err(|error| io::Error::new(error.kind(), format!("group {}: {error}", group.escape_ascii())))?;
        }
        if let Some(mode) = access.mode {
            std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode))?;
        }
        socket.listen(clamp_backlog(backlog))?;
        BoundSocket::new(socket, false).map(Self::of)
    }

    fn of(bound: Arc<BoundSocket>) -> Self {
        Self { bound, acceptor: Acceptor::default() }
    }

    /// The same socket for any core's event loop, which watches it only while the twin lives. On macOS there is none, because
    /// [`Listener::stop`] would not reach it.
    pub fn twin(&self) -> Option<Self> {
        IS_LINUX.then(|| Self::of(self.bound.clone()))
    }

    /// Gives the connections that arrive from now on `TCP_NODELAY` and this keepalive. Returns false if each must be told by itself.
    pub fn preset(&self, keepalive_seconds: u32) -> bool {
        let socket = &self.bound.socket;
        IS_LINUX && socket.set_tcp_nodelay(true).and_then(|()| set_keepalive(socket, keepalive_seconds)).is_ok()
    }

    /// Whether no connection waits. An accept can also be pending because its task has used up its turn.
    pub fn is_drained(&self) -> bool {
        poll(&mut [PollFd::new(&self.bound.socket, PollFlags::IN)], Some(&Timespec::default())) == Ok(0)
    }

    /// Takes the inherited sockets whose address `is_wanted`.
    pub fn inherit(is_wanted: impl Fn(&Address) -> bool) -> Vec<Self> {
        inherited::take(is_wanted).into_iter().map(Self::of).collect()
    }

    /// Whether the service manager owns the socket.
    pub fn is_activated(&self) -> bool {
        self.bound.is_activated
    }

    /// The next connection. It never comes once the socket is released to another process.
    pub async fn accept(&self) -> io::Result<(AcceptedSocket, PeerAddress)> {
        let is_released = || self.bound.is_released.load(Acquire);
        let (socket, remote) =
            poll_fn(|cx| if is_released() { Poll::Pending } else { self.acceptor.poll_accept(&self.bound.socket, cx) })
                .await?;
        match &self.bound.address {
            Address::Tcp(_) => {
                let accepted =
                    AcceptedSocket::tcp(socket.into(), remote.as_socket().ok_or(io::ErrorKind::Unsupported)?);
                // On macOS, asking a reset connection for its address gives the error of a stopped listener.
                accepted.map_err(|error| io::Error::new(io::ErrorKind::ConnectionAborted, error))
            }
            Address::Unix(path) => Ok(AcceptedSocket::unix(socket, path)),
        }
    }

    /// The bound address, with the actual port if 0 was requested.
    pub fn local_address(&self) -> io::Result<Address> {
        Ok(self.bound.address.clone())
    }

    /// Stops a TCP listener and frees its address. Pending and later accepts fail.
    pub fn stop(&self) -> io::Result<()> {
        match &self.bound.address {
            Address::Tcp(_) => self.acceptor.stop(&self.bound.socket),
            Address::Unix(_) => Err(io::ErrorKind::Unsupported.into()),
        }
    }

    /// Closes the listener, and removes the file of a Unix socket.
    pub fn close(self) -> io::Result<()> {
        match &self.bound.address {
            Address::Tcp(_) => Ok(()),
            Address::Unix(path) => remove_unix_socket(path),
        }
    }
}

/// Removes a socket's file, and only a socket's: a path given by mistake must not cost the user another file.
#[allow(clippy::disallowed_methods, reason = "a Unix socket's name is not data on a disk")]
fn remove_unix_socket(path: &str) -> io::Result<()> {
    match std::fs::symlink_metadata(path) {
        Ok(found) if found.file_type().is_socket() => std::fs::remove_file(path),
        Ok(_) => Err(io::Error::new(io::ErrorKind::AlreadyExists, "not a socket")),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

fn clamp_backlog(backlog: u32) -> i32 {
    i32::try_from(backlog).unwrap_or(i32::MAX)
}

/// An accepted connection that no event loop owns yet.
#[derive(Debug)]
pub struct AcceptedSocket {
    socket: Socket,
    /// The path of a Unix socket.
    path: Option<String>,
}

impl AcceptedSocket {
    /// Both ends of a connection within this process.
    pub fn pair() -> io::Result<(Self, Self)> {
        let (one, other) = sockets::pair()?;
        let end = |socket| Self { socket, path: Some(String::new()) };
        Ok((end(one), end(other)))
    }

    fn tcp(stream: std::net::TcpStream, remote: SocketAddr) -> io::Result<(Self, PeerAddress)> {
        // An inherited IPv6 socket may take IPv4 connections too.
        let plain = |mut address: SocketAddr| {
            address.set_ip(address.ip().to_canonical());
            Address::Tcp(address)
        };
        let addresses = PeerAddress { remote: plain(remote), local: plain(stream.local_addr()?) };
        Ok((Self { socket: stream.into(), path: None }, addresses))
    }

    fn unix(socket: Socket, path: &str) -> (Self, PeerAddress) {
        let end = Address::Unix(path.to_owned());
        (Self { socket, path: Some(path.to_owned()) }, PeerAddress { remote: end.clone(), local: end })
    }

    /// The reverse of [`NetStream::detach`], in any process.
    pub fn reattach(socket: OwnedFd) -> io::Result<(Self, PeerAddress)> {
        let socket = Socket::from(socket);
        if let Some(path) = socket.local_addr()?.as_pathname() {
            return Ok(Self::unix(socket, &path.to_string_lossy()));
        }
        let remote = socket.peer_addr()?.as_socket().ok_or(io::ErrorKind::Unsupported)?;
        Self::tcp(socket.into(), remote)
    }

    /// Gives the connection to the core of the caller.
    pub fn open(self) -> io::Result<NetStream> {
        NetStream::open(self.socket, self.path, Leftovers::default(), false)
    }
}
