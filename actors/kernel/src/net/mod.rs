//! Listeners and streams. A [`NetStream`] is TCP, TLS or a Unix socket in production and a simulated TCP connection under madsim;
//! it reads and writes through tokio's traits, and [`NetStream::poll_read_into`] reads straight into a vector's spare room.
//!
//! An accepted connection arrives as [`AcceptedSocket`], not yet tied to an event loop, because the core that accepts is not the
//! core that will serve it: send it there and [`AcceptedSocket::open`] it.

use std::net::SocketAddr;
use std::task::{Context, Poll};
use std::{fmt, io};

use tokio::io::AsyncReadExt;

mod address_book;
pub mod faults;
#[cfg(not(madsim))]
pub mod inherited;
#[cfg(madsim)]
pub mod names;
#[cfg(not(madsim))]
mod real;
mod resolve;
#[cfg(madsim)]
mod simulated;
#[cfg(not(madsim))]
mod stream;
pub mod tls;
#[cfg(madsim)]
pub mod wires;

#[cfg(not(madsim))]
pub use crate::os::ring::start as start_ring;
pub use address_book::AddressBook;
#[cfg(not(madsim))]
pub use real::{AcceptedSocket, Listener};
pub use resolve::{connect_by, connect_host};
#[cfg(madsim)]
pub use simulated::{AcceptedSocket, Listener, NetStream, connect_tcp, connect_unix, start_ring};
#[cfg(not(madsim))]
pub use stream::{NetStream, connect_tcp, connect_unix};
pub use tokio::io::{AsyncRead, AsyncReadExt as ReadExt, AsyncWrite, AsyncWriteExt as WriteExt, ReadBuf, split};

/// What a core without a ring waits in: `epoll`, or `kqueue` on macOS.
#[cfg(not(madsim))]
pub const READINESS_CALL: &str = crate::os::sockets::READINESS_CALL;
/// A simulated machine claims to be Linux.
#[cfg(madsim)]
pub const READINESS_CALL: &str = "epoll";

/// Whether binding failed because the system lacks the protocol: a kernel without IPv6, for example.
pub fn lacks_protocol(error: &io::Error) -> bool {
    use libc::{EAFNOSUPPORT, ENOPROTOOPT, EPFNOSUPPORT, EPROTONOSUPPORT, ESOCKTNOSUPPORT};
    matches!(error.raw_os_error(), Some(ENOPROTOOPT | EPROTONOSUPPORT | ESOCKTNOSUPPORT | EPFNOSUPPORT | EAFNOSUPPORT))
}

/// Whether accepting failed because the process lacks descriptors or memory.
pub fn is_exhausted(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE | libc::ENOBUFS | libc::ENOMEM))
}

/// The bytes that a ring held for a socket which has left it.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Leftovers {
    /// Received, and not read yet.
    pub unread: Vec<u8>,
    /// Written, and not sent yet.
    pub unsent: Vec<u8>,
}

/// Who may connect to a Unix socket.
#[derive(Debug, Clone, Copy, Default)]
pub struct UnixAccess<'a> {
    /// The permission bits; `None` leaves them to the umask.
    pub mode: Option<u32>,
    /// The name of the socket's group; `None` leaves it to the process and the folder.
    pub group: Option<&'a [u8]>,
}

/// One end of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Address {
    /// An internet address.
    Tcp(SocketAddr),
    /// The path of the Unix socket that was connected to.
    Unix(String),
}

/// A Unix socket without a name.
impl Default for Address {
    fn default() -> Self {
        Address::Unix(String::new())
    }
}

impl Address {
    /// The IP address without the port, or the path. An IPv4 address is never written in the form of IPv6.
    pub fn host(&self) -> String {
        match self {
            Address::Tcp(address) => address.ip().to_canonical().to_string(),
            Address::Unix(path) => path.clone(),
        }
    }

    /// Whether the peer is on this machine, for protected mode.
    pub fn is_local(&self) -> bool {
        match self {
            Address::Tcp(address) => address.ip().to_canonical().is_loopback(),
            Address::Unix(_) => true,
        }
    }
}

/// Redis's form: `127.0.0.1:6379`, `[::1]:6379`, `/run/simurgh.sock:0`.
impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Address::Tcp(address) => write!(f, "{address}"),
            Address::Unix(path) => write!(f, "{path}:0"),
        }
    }
}

/// Both ends of an accepted connection.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PeerAddress {
    /// The client's end.
    pub remote: Address,
    /// Our end.
    pub local: Address,
}

impl NetStream {
    /// Pending if a read would find nothing, or if the task has used up its turn. Only a plain TCP socket and a ring can tell
    /// that without reading; any other stream is always ready.
    #[inline]
    #[cfg_attr(madsim, expect(unused_variables, reason = "a simulated stream is always ready"))]
    pub fn poll_readable(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        #[cfg(not(madsim))]
        match self {
            Self::Tcp(stream) => return stream.poll_read_ready(cx),
            Self::Ring(socket, _) => return socket.poll_readable(cx).map(Ok),
            Self::Unix(..) | Self::Tls(_) => {}
        }
        Poll::Ready(Ok(()))
    }

    /// A cheaper [`Self::poll_read_into`] that never yields while bytes keep coming. The caller must ask
    /// [`Self::poll_readable`] between two reads, or one peer could keep the core to itself.
    #[inline(always)]
    pub fn poll_receive(&mut self, cx: &mut Context<'_>, buffer: &mut Vec<u8>) -> Poll<io::Result<usize>> {
        #[cfg(not(madsim))]
        if let Self::Tcp(stream) = self
            && buffer.len() < buffer.capacity()
            && let Some(result) = stream::receive(stream, buffer)
        {
            return Poll::Ready(result);
        }
        self.poll_read_into(cx, buffer)
    }

    /// Reads the available bytes into the spare capacity of `buffer`, growing it first when there is none, and returns
    /// how many bytes arrived; 0 is the end of the stream. The capacity is neither zeroed nor copied.
    #[inline(never)]
    pub fn poll_read_into(&mut self, cx: &mut Context<'_>, buffer: &mut Vec<u8>) -> Poll<io::Result<usize>> {
        // The future holds two references and no state of its own, so recreating it for each poll costs nothing.
        let read = std::pin::pin!(self.read_buf(buffer));
        read.poll(cx)
    }

    /// [`NetStream::poll_read_into`] as a future; safe to drop when it has not finished.
    pub async fn read_into(&mut self, buffer: &mut Vec<u8>) -> io::Result<usize> {
        self.read_buf(buffer).await
    }
}

#[cfg(all(test, not(madsim)))]
mod tests;

#[cfg(all(test, madsim))]
mod simulated_tests;
