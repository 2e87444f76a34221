//! A connected socket that reads and writes through a ring.
//!
//! A write may be reported before the kernel has its bytes, so a caller that closes after its last write must flush.

use super::channel::{Channel, Stage};
use super::{Ring, SharedRing};
use crate::net::Leftovers;
use socket2::Socket;
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::os::fd::AsRawFd;
use std::task::{Context, Poll};

/// A write of this size goes to the socket directly, because the copy would cost more than the system call.
const DIRECT_BYTES_MIN: usize = 8 * 1024;
/// The most that waits in the ring for one socket.
const UNSENT_BYTES_MAX: usize = 64 * 1024;

/// A TCP or Unix socket on the ring of a core.
pub struct RingSocket {
    /// Only leaving the ring takes it.
    socket: Option<Socket>,
    ring: SharedRing,
    index: usize,
}

impl std::fmt::Debug for RingSocket {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_tuple("RingSocket").field(&self.socket).finish()
    }
}

impl RingSocket {
    /// The socket must be non-blocking and in no epoll set.
    pub(crate) fn new(ring: SharedRing, socket: Socket, leftovers: Leftovers) -> Self {
        let mut locked = ring.lock();
        let index = locked.channels.insert(Channel::new(socket.as_raw_fd(), leftovers.unread, leftovers.unsent));
        locked.schedule(index);
        drop(locked);
        Self { socket: Some(socket), ring, index }
    }

    pub(crate) fn socket(&self) -> &Socket {
        self.socket.as_ref().expect("the socket has not left the ring")
    }

    /// Ready if a read would not wait.
    #[inline]
    pub(crate) fn poll_readable(&self, cx: &mut Context<'_>) -> Poll<()> {
        poll_input(&mut self.ring.lock(), self.index, cx)
    }

    /// Passes at most `room` received bytes to `with`, and returns their number. 0 is the end of the stream.
    #[inline]
    pub(crate) fn poll_read(
        &self,
        cx: &mut Context<'_>,
        room: usize,
        with: impl FnOnce(&[u8]),
    ) -> Poll<io::Result<usize>> {
        let mut ring = self.ring.lock();
        std::task::ready!(poll_input(&mut ring, self.index, cx));
        let channel = &mut ring.channels[self.index];
        let unread = &channel.received[channel.read_bytes..];
        if unread.is_empty() {
            return Poll::Ready(channel.end.unwrap_or(Ok(())).map(|()| 0).map_err(io::Error::from));
        }
        let count = unread.len().min(room);
        with(&unread[..count]);
        channel.read_bytes += count;
        if channel.read_bytes == channel.received.len() {
            (channel.received, channel.read_bytes) = (Vec::new(), 0);
        }
        Poll::Ready(Ok(count))
    }

    #[inline]
    pub(crate) fn poll_write(&self, cx: &mut Context<'_>, slices: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        let mut ring = self.ring.lock();
        let channel = &mut ring.channels[self.index];
        if let Some(error) = channel.send_error {
            return Poll::Ready(Err(error.into()));
        }
        let before = channel.unsent.len();
        if channel.send.is_with_kernel() || before >= UNSENT_BYTES_MAX {
            channel.writer = Some(cx.waker().clone());
            return Poll::Pending;
        }
        if before == 0 && slices.iter().map(|slice| slice.len()).sum::<usize>() >= DIRECT_BYTES_MIN {
            match self.socket().send_vectored_with_flags(slices, libc::MSG_NOSIGNAL) {
                // The ring waits for room.
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                sent => return Poll::Ready(sent),
            }
        }
        for slice in slices {
            let room = UNSENT_BYTES_MAX - channel.unsent.len();
            channel.unsent.extend_from_slice(&slice[..slice.len().min(room)]);
        }
        let count = channel.unsent.len() - before;
        if count > 0 {
            channel.send = Stage::Wanted;
            ring.schedule(self.index);
        }
        Poll::Ready(Ok(count))
    }

    /// Ready once the kernel has all that was written.
    pub(crate) fn poll_flush(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let channel = &mut self.ring.lock().channels[self.index];
        if channel.send == Stage::Idle {
            return Poll::Ready(channel.send_error.map_or(Ok(()), |error| Err(error.into())));
        }
        channel.writer = Some(cx.waker().clone());
        Poll::Pending
    }

    /// Takes the socket out of the ring, with the bytes that the ring holds. This never waits for the peer.
    pub(crate) async fn leave(mut self) -> (Socket, Leftovers) {
        self.begin_leaving(None);
        let channel = poll_fn(|cx| {
            let mut ring = self.ring.lock();
            let channel = &mut ring.channels[self.index];
            if !channel.is_settled() {
                (channel.reader, channel.writer) = (Some(cx.waker().clone()), Some(cx.waker().clone()));
                return Poll::Pending;
            }
            let index = self.index;
            ring.due.retain(|due| *due != index);
            Poll::Ready(ring.channels.remove(index))
        });
        let Channel { mut received, read_bytes, unsent, .. } = channel.await;
        received.drain(..read_bytes);
        (self.socket.take().expect("it leaves once"), Leftovers { unread: received, unsent })
    }

    fn begin_leaving(&self, dropped: Option<Socket>) {
        let mut ring = self.ring.lock();
        let channel = &mut ring.channels[self.index];
        (channel.is_leaving, channel.dropped) = (true, dropped);
        ring.schedule(self.index);
    }
}

impl Drop for RingSocket {
    fn drop(&mut self) {
        if let Some(socket) = self.socket.take() {
            self.begin_leaving(Some(socket));
        }
    }
}

/// Ready if the channel has bytes or has ended. Otherwise sees to it that the kernel receives.
#[inline]
fn poll_input(ring: &mut Ring, index: usize, cx: &mut Context<'_>) -> Poll<()> {
    let channel = &mut ring.channels[index];
    if !channel.received.is_empty() || channel.end.is_some() {
        return Poll::Ready(());
    }
    channel.reader = Some(cx.waker().clone());
    if channel.receive == Stage::Idle {
        channel.receive = Stage::Wanted;
        ring.schedule(index);
    }
    Poll::Pending
}
