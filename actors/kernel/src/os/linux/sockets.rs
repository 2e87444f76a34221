//! Accepting connections, and the flags for sending and receiving.

use rustix::net::{RecvFlags, SendFlags};
use socket2::{Domain, SockAddr, Socket, Type};
use std::io;
use std::net::Shutdown;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::SocketAddr;
use std::sync::OnceLock;
use std::task::{Context, Poll, ready};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// What an event loop waits in.
pub(crate) const READINESS_CALL: &str = "epoll";
/// Sending to a closed connection raises no SIGPIPE.
pub(crate) const NO_SIGNAL: SendFlags = SendFlags::NOSIGNAL;
/// Child processes do not inherit a received descriptor.
pub(crate) const CLOSE_ON_EXEC: RecvFlags = RecvFlags::CMSG_CLOEXEC;
/// Whether `MSG_DONTWAIT` keeps a send on a blocking socket from waiting.
pub(crate) const SENDS_HEED_DONTWAIT: bool = true;

/// Takes the connections of one listening socket, on the event loop of the first caller.
#[derive(Debug, Default)]
pub(crate) struct Acceptor(OnceLock<AsyncFd<Socket>>);

impl Acceptor {
    /// The next connection, which does not block and is in no event loop.
    pub fn poll_accept(&self, listener: &Socket, cx: &mut Context<'_>) -> Poll<io::Result<(Socket, SockAddr)>> {
        let opened = self.open(listener)?;
        loop {
            let accept = |opened: &AsyncFd<Socket>| opened.get_ref().accept4(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC);
            if let Ok(accepted) = ready!(opened.poll_read_ready(cx))?.try_io(accept) {
                return Poll::Ready(accepted);
            }
        }
    }

    #[expect(unsafe_code, reason = "the event loop knows a descriptor only by number")]
    fn open(&self, listener: &Socket) -> io::Result<&AsyncFd<Socket>> {
        if let Some(opened) = self.0.get() {
            return Ok(opened);
        }
        // SAFETY: the socket owns its descriptor, and nothing replaces it.
        let opened = unsafe { AsyncFd::register_with_interest(listener.try_clone()?, Interest::READABLE) }?;
        Ok(self.0.get_or_init(|| opened))
    }

    /// Frees the address of a TCP listener. Pending and later accepts fail with `InvalidInput`.
    pub fn stop(&self, listener: &Socket) -> io::Result<()> {
        listener.shutdown(Shutdown::Both)
    }
}

/// Two connected sockets that do not block.
pub(crate) fn pair() -> io::Result<(Socket, Socket)> {
    Socket::pair(Domain::UNIX, Type::STREAM.nonblocking(), None)
}

/// Whether a socket from another process listens.
pub(crate) fn is_listener(socket: &Socket) -> io::Result<bool> {
    socket.is_listener()
}

/// The address of a Unix socket that has a name and no file.
pub fn abstract_address(name: &str) -> io::Result<SocketAddr> {
    SocketAddr::from_abstract_name(name)
}
