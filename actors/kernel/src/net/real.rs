//! Sockets of the operating system.

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::net::{Shutdown, SocketAddr};
use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::pin::Pin;
use std::sync::atomic::Ordering::Acquire;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use rustix::buffer::spare_capacity;
use rustix::io::Errno;
use rustix::net::{RecvFlags, SendFlags, recv, send};
use socket2::{Domain, SockAddr, SockRef, Socket, TcpKeepalive, Type};
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};

use super::inherited::{self, BoundSocket};
use super::tls::stream::TlsStream;
use super::{Address, PeerAddress, UnixAccess};
use crate::service;

/// A listening socket. It belongs to the event loop of the core that first accepts from it.
#[derive(Debug)]
pub struct Listener {
    bound: Arc<BoundSocket>,
    opened: OnceLock<ListeningSocket>,
}

#[derive(Debug)]
enum ListeningSocket {
    Tcp(TcpListener),
    Unix(UnixListener, String),
}

impl Listener {
    /// Listens on an internet address. An IPv6 address takes IPv6 connections only, so that `*` and `::*` can both be bound.
    pub fn bind_tcp(address: SocketAddr, backlog: u32) -> io::Result<Self> {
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
        Self { bound, opened: OnceLock::new() }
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
        let opened = self.open()?;
        poll_fn(|cx| if self.bound.is_released.load(Acquire) { Poll::Pending } else { opened.poll_accept(cx) }).await
    }

    /// Registers the socket with the event loop of the first caller.
    fn open(&self) -> io::Result<&ListeningSocket> {
        if let Some(opened) = self.opened.get() {
            return Ok(opened);
        }
        let socket = self.bound.duplicate()?;
        let opened = match &self.bound.address {
            Address::Tcp(_) => ListeningSocket::Tcp(TcpListener::from_std(socket.into())?),
            Address::Unix(path) => ListeningSocket::Unix(UnixListener::from_std(socket.into())?, path.clone()),
        };
        Ok(self.opened.get_or_init(|| opened))
    }

    /// The bound address, with the actual port if 0 was requested.
    pub fn local_address(&self) -> io::Result<Address> {
        Ok(self.bound.address.clone())
    }

    /// Stops a TCP listener and frees its address. Pending and later accepts fail.
    pub fn stop(&self) -> io::Result<()> {
        match &self.bound.address {
            Address::Tcp(_) => self.bound.socket.shutdown(Shutdown::Both),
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

impl ListeningSocket {
    fn poll_accept(&self, cx: &mut Context<'_>) -> Poll<io::Result<(AcceptedSocket, PeerAddress)>> {
        Poll::Ready(match self {
            Self::Tcp(listener) => {
                let (stream, remote) = ready!(listener.poll_accept(cx))?;
                AcceptedSocket::tcp(stream.into_std()?, remote)
            }
            Self::Unix(listener, path) => {
                Ok(AcceptedSocket::unix(ready!(listener.poll_accept(cx))?.0.into_std()?, path))
            }
        })
    }
}

/// Removes a socket's file, and only a socket's: a path given by mistake must not cost the user another file.
#[allow(clippy::disallowed_methods, reason = "a Unix socket's name is not data on a disk")]
fn remove_unix_socket(path: &str) -> io::Result<()> {
    use std::os::unix::fs::FileTypeExt;
    match std::fs::symlink_metadata(Path::new(path)) {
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
pub struct AcceptedSocket(IncomingKind);

#[derive(Debug)]
enum IncomingKind {
    Tcp(std::net::TcpStream),
    Unix(std::os::unix::net::UnixStream, String),
}

impl AcceptedSocket {
    /// Both ends of a connection within this process.
    pub fn pair() -> io::Result<(Self, Self)> {
        let (one, other) = Socket::pair(Domain::UNIX, Type::STREAM.nonblocking(), None)?;
        let end = |socket: Socket| Self(IncomingKind::Unix(socket.into(), String::new()));
        Ok((end(one), end(other)))
    }

    fn tcp(stream: std::net::TcpStream, remote: SocketAddr) -> io::Result<(Self, PeerAddress)> {
        // An inherited IPv6 socket may take IPv4 connections too.
        let plain = |mut address: SocketAddr| {
            address.set_ip(address.ip().to_canonical());
            Address::Tcp(address)
        };
        let addresses = PeerAddress { remote: plain(remote), local: plain(stream.local_addr()?) };
        Ok((Self(IncomingKind::Tcp(stream)), addresses))
    }

    fn unix(stream: std::os::unix::net::UnixStream, path: &str) -> (Self, PeerAddress) {
        let end = Address::Unix(path.to_owned());
        (Self(IncomingKind::Unix(stream, path.to_owned())), PeerAddress { remote: end.clone(), local: end })
    }

    /// The reverse of [`NetStream::detach`], in any process.
    pub fn reattach(socket: OwnedFd) -> io::Result<(Self, PeerAddress)> {
        let socket = Socket::from(socket);
        if let Some(path) = socket.local_addr()?.as_pathname() {
            return Ok(Self::unix(socket.into(), &path.to_string_lossy()));
        }
        let remote = socket.peer_addr()?.as_socket().ok_or(io::ErrorKind::Unsupported)?;
        Self::tcp(socket.into(), remote)
    }

    /// Gives the connection to the core of the caller.
    pub fn open(self) -> io::Result<NetStream> {
        Ok(match self.0 {
            IncomingKind::Tcp(stream) => NetStream::Tcp(TcpStream::from_std(stream)?),
            IncomingKind::Unix(stream, path) => NetStream::Unix(UnixStream::from_std(stream)?, path),
        })
    }
}

/// A connection.
#[derive(Debug)]
pub enum NetStream {
    /// Over the internet protocols.
    Tcp(TcpStream),
    /// Over a Unix socket, with its path.
    Unix(UnixStream, String),
    /// Encrypted, over the internet protocols. A write that was left pending must be continued with the same bytes.
    Tls(Box<TlsStream>),
}

/// Connects to an internet address.
pub async fn connect_tcp(address: SocketAddr) -> io::Result<NetStream> {
    Ok(NetStream::Tcp(TcpStream::connect(address).await?))
}

/// Connects to a Unix socket.
pub async fn connect_unix(path: &str) -> io::Result<NetStream> {
    Ok(NetStream::Unix(UnixStream::connect(path).await?, path.to_owned()))
}

impl NetStream {
    /// Whether another process could serve the socket. A TLS session and a socket pair end with this one.
    pub fn can_detach(&self) -> bool {
        match self {
            NetStream::Tcp(_) => true,
            NetStream::Unix(stream, _) => stream.local_addr().is_ok_and(|address| address.as_pathname().is_some()),
            NetStream::Tls(_) => false,
        }
    }

    /// Takes the socket out of the event loop.
    pub fn detach(self) -> io::Result<OwnedFd> {
        match self {
            NetStream::Tcp(stream) => Ok(stream.into_std()?.into()),
            NetStream::Unix(stream, _) => Ok(stream.into_std()?.into()),
            NetStream::Tls(_) => Err(io::ErrorKind::Unsupported.into()),
        }
    }

    /// Sends small segments at once (a Unix socket always does).
    pub fn set_nodelay(&self, on: bool) -> io::Result<()> {
        match self {
            NetStream::Tcp(stream) => stream.set_nodelay(on),
            NetStream::Tls(stream) => stream.socket().set_nodelay(on),
            NetStream::Unix(..) => Ok(()),
        }
    }

    /// Probes a silent peer after `seconds`, then three times at a third of that; 0 switches probing off.
    pub fn set_keepalive(&self, seconds: u32) -> io::Result<()> {
        let socket = match self {
            NetStream::Tcp(stream) => SockRef::from(stream),
            NetStream::Tls(stream) => SockRef::from(stream.socket()),
            NetStream::Unix(..) => return Ok(()),
        };
        socket.set_keepalive(seconds > 0)?;
        if seconds == 0 {
            return Ok(());
        }
        let probes = TcpKeepalive::new()
            .with_time(Duration::from_secs(seconds.into()))
            .with_interval(Duration::from_secs((seconds / 3).max(1).into()))
            .with_retries(3);
        socket.set_tcp_keepalive(&probes)
    }

    /// The peer's end.
    pub fn remote_address(&self) -> io::Result<Address> {
        match self {
            NetStream::Tcp(stream) => Ok(Address::Tcp(stream.peer_addr()?)),
            NetStream::Tls(stream) => Ok(Address::Tcp(stream.socket().peer_addr()?)),
            NetStream::Unix(_, path) => Ok(Address::Unix(path.clone())),
        }
    }

    /// Our end.
    pub fn local_address(&self) -> io::Result<Address> {
        match self {
            NetStream::Tcp(stream) => Ok(Address::Tcp(stream.local_addr()?)),
            NetStream::Tls(stream) => Ok(Address::Tcp(stream.socket().local_addr()?)),
            NetStream::Unix(_, path) => Ok(Address::Unix(path.clone())),
        }
    }
}

impl NetStream {
    /// Writes some of `bytes`, returning how many were taken. There is nearly always room, so that is tried before anything is
    /// prepared for waiting.
    #[inline(always)]
    pub fn poll_write_some(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = match self {
            NetStream::Tcp(stream) => {
                stream.try_io(Interest::WRITABLE, || Ok(send(&*stream, bytes, SendFlags::NOSIGNAL)?))
            }
            NetStream::Unix(stream, _) => stream.try_write(bytes),
            NetStream::Tls(stream) => return stream.poll_write(cx, bytes),
        };
        match written {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Pin::new(self).poll_write(cx, bytes),
            written => Poll::Ready(written),
        }
    }
}

/// Receives into the spare capacity of `buffer`; `None` if nothing has arrived. The direct system call saves the layers of
/// `AsyncRead` and libc's handling of thread cancellation, which together cost as much as finding a key.
#[inline(always)]
pub(super) fn receive(stream: &TcpStream, buffer: &mut Vec<u8>) -> Option<io::Result<usize>> {
    let mut received = Err(Errno::AGAIN);
    let _ = stream.try_io(Interest::READABLE, || {
        received = recv(stream, spare_capacity(buffer), RecvFlags::empty()).map(|(count, _)| count);
        // A short read has drained the socket too. `WouldBlock` clears its readiness, which saves the call that finds nothing.
        let is_drained =
            received.map_or_else(|error| error == Errno::AGAIN, |count| count > 0 && buffer.len() < buffer.capacity());
        if is_drained { Err(io::ErrorKind::WouldBlock.into()) } else { Ok(()) }
    });
    (received != Err(Errno::AGAIN)).then(|| Ok(received?))
}

impl AsyncRead for NetStream {
    #[inline]
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            NetStream::Tcp(stream) => Pin::new(stream).poll_read(cx, into),
            NetStream::Unix(stream, _) => Pin::new(stream).poll_read(cx, into),
            NetStream::Tls(stream) => stream.poll_read(cx, into),
        }
    }
}

impl AsyncWrite for NetStream {
    #[inline]
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            NetStream::Tcp(stream) => Pin::new(stream).poll_write(cx, bytes),
            NetStream::Unix(stream, _) => Pin::new(stream).poll_write(cx, bytes),
            NetStream::Tls(stream) => stream.poll_write(cx, bytes),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            NetStream::Tcp(stream) => Pin::new(stream).poll_write_vectored(cx, slices),
            NetStream::Unix(stream, _) => Pin::new(stream).poll_write_vectored(cx, slices),
            NetStream::Tls(stream) => {
                stream.poll_write(cx, slices.iter().find(|slice| !slice.is_empty()).map_or(&[], |slice| slice))
            }
        }
    }

    fn is_write_vectored(&self) -> bool {
        !matches!(self, NetStream::Tls(_))
    }

    fn poll_flush(self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            NetStream::Tcp(stream) => Pin::new(stream).poll_shutdown(cx),
            NetStream::Unix(stream, _) => Pin::new(stream).poll_shutdown(cx),
            NetStream::Tls(stream) => stream.poll_shutdown(cx),
        }
    }
}
