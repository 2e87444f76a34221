//! Accepting connections, and the flags for sending and receiving.
#![allow(unsafe_code, reason = "no safe crate has these calls")]

use crate::lock::Lock;
use crate::os::{checked, needs_linux};
use rustix::net::{RecvFlags, SendFlags};
use socket2::{Domain, SockAddr, Socket, Type};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::net::SocketAddr;
use std::task::{Context, Poll, Waker, ready};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// What an event loop waits in.
pub(crate) const READINESS_CALL: &str = "kqueue";
/// No flag is needed, because a Rust program ignores SIGPIPE.
pub(crate) const NO_SIGNAL: SendFlags = SendFlags::empty();
/// There is no such flag. It matters only in an upgrade, which needs Linux.
pub(crate) const CLOSE_ON_EXEC: RecvFlags = RecvFlags::empty();
/// Whether `MSG_DONTWAIT` keeps a send on a blocking socket from waiting.
pub(crate) const SENDS_HEED_DONTWAIT: bool = false;

/// Takes the connections of one listening socket, on the event loop of the first caller.
#[derive(Debug, Default)]
pub(crate) struct Acceptor(Lock<Accepting>);

#[derive(Debug, Default)]
struct Accepting {
    opened: Option<AsyncFd<Socket>>,
    waiting: Option<Waker>,
    is_stopped: bool,
}

impl Acceptor {
    /// The next connection, which does not block and is in no event loop.
    pub fn poll_accept(&self, listener: &Socket, cx: &mut Context<'_>) -> Poll<io::Result<(Socket, SockAddr)>> {
        let state = &mut *self.0.lock();
        if state.is_stopped {
            return Poll::Ready(Err(io::ErrorKind::InvalidInput.into()));
        }
        state.waiting = Some(cx.waker().clone());
        let opened = match &mut state.opened {
            Some(opened) => opened,
            // SAFETY: the socket owns its descriptor, and nothing replaces it.
            none => none.insert(unsafe { AsyncFd::register_with_interest(listener.try_clone()?, Interest::READABLE) }?),
        };
        loop {
            if let Ok(accepted) = ready!(opened.poll_read_ready(cx))?.try_io(|opened| accept(opened.get_ref())) {
                return Poll::Ready(accepted);
            }
        }
    }

    /// Frees the address of a TCP listener. Pending and later accepts fail with `InvalidInput`.
    ///
    /// macOS cannot shut a listener down, so both its descriptors are closed. The caller's then refers to an unbound socket.
    pub fn stop(&self, listener: &Socket) -> io::Result<()> {
        let unbound = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        let mut state = self.0.lock();
        // SAFETY: both descriptors are open and stay so. Only the copy in `opened` is in an event loop.
        checked(unsafe { libc::dup2(unbound.as_raw_fd(), listener.as_raw_fd()) })?;
        state.is_stopped = true;
        state.opened = None;
        let waiting = state.waiting.take();
        drop(state);
        waiting.into_iter().for_each(Waker::wake);
        listener.set_cloexec(true)
    }
}

/// `Socket::accept` would also set an option, which fails like a stopped listener if the peer has gone already.
fn accept(listener: &Socket) -> io::Result<(Socket, SockAddr)> {
    let (socket, remote) = listener.accept_raw()?;
    socket.set_cloexec(true)?;
    socket.set_nonblocking(true)?;
    Ok((socket, remote))
}

/// Two connected sockets that do not block.
pub(crate) fn pair() -> io::Result<(Socket, Socket)> {
    let (one, other) = Socket::pair(Domain::UNIX, Type::STREAM, None)?;
    one.set_nonblocking(true)?;
    other.set_nonblocking(true)?;
    Ok((one, other))
}

/// Refuses: macOS cannot tell whether a socket listens.
pub(crate) fn is_listener(_socket: &Socket) -> io::Result<bool> {
    Err(needs_linux("taking over a listening socket"))
}

/// Refuses: every Unix socket of macOS has a file.
pub fn abstract_address(_name: &str) -> io::Result<SocketAddr> {
    Err(needs_linux("a socket whose name begins with @"))
}
