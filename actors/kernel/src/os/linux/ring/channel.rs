//! What a ring knows of one socket: its bytes in both directions, and the operations that the kernel has under way.

use super::buffers::GROUP;
use io_uring::types::{Fd, Timespec};
use io_uring::{opcode, squeue};
use rustix::io::Errno;
use socket2::Socket;
use std::os::fd::RawFd;
use std::task::Waker;

/// Receiving stops while this much is unread, so that TCP slows the peer down.
const UNREAD_BYTES_MAX: usize = 64 * 1024;
/// The user data of cancellations, whose completions say nothing new.
const CANCELLATION: u64 = u64::MAX;

/// The pauses between sends that find the socket full although a poll has ended.
static PAUSES: [Timespec; 4] = [milliseconds(1), milliseconds(4), milliseconds(16), milliseconds(100)];

const fn milliseconds(count: u32) -> Timespec {
    Timespec::new().nsec(count * 1_000_000)
}

/// What a completion belongs to. A wait for room counts as part of the send.
#[derive(Clone, Copy)]
pub(super) enum Operation {
    Receive,
    Send,
}

impl Operation {
    fn user_data(self, index: usize) -> u64 {
        (index as u64) << 1 | self as u64
    }

    /// The channel and operation of a completion.
    pub fn of(user_data: u64) -> Option<(usize, Self)> {
        let operation = if user_data & 1 == Self::Send as u64 { Self::Send } else { Self::Receive };
        (user_data != CANCELLATION).then_some(((user_data >> 1) as usize, operation))
    }
}

/// ```text
/// Idle ──> Wanted ──> Submitted ──> Cancelled
///   ^─────────last completion─┴─────────┘
///
/// Submitted ──no buffer──> Starved ──its turn──> Wanted
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Stage {
    #[default]
    Idle,
    Wanted,
    Submitted,
    Cancelled,
    Starved,
}

impl Stage {
    pub fn is_with_kernel(self) -> bool {
        matches!(self, Self::Submitted | Self::Cancelled)
    }
}

#[derive(Debug, Default)]
pub(super) struct Channel {
    descriptor: RawFd,
    pub receive: Stage,
    pub received: Vec<u8>,
    /// How much of `received` has been read.
    pub read_bytes: usize,
    /// The end of the input, which follows `received`.
    pub end: Option<Result<(), Errno>>,
    pub reader: Option<Waker>,
    pub send: Stage,
    /// It must not change while the kernel has a send.
    pub unsent: Vec<u8>,
    /// Sends in a row that have found the socket full.
    refusals: usize,
    /// The send is at its wait for room.
    awaits_room: bool,
    pub send_error: Option<Errno>,
    pub writer: Option<Waker>,
    /// The socket leaves the ring, so its operations are cancelled.
    pub is_leaving: bool,
    /// The socket of a dropped stream, kept open while the kernel may use its number.
    pub dropped: Option<Socket>,
    /// The channel is in the ring's list of those to look at.
    pub is_due: bool,
}

impl Channel {
    pub fn new(descriptor: RawFd, received: Vec<u8>, unsent: Vec<u8>) -> Self {
        let send = if unsent.is_empty() { Stage::Idle } else { Stage::Wanted };
        Self { descriptor, received, unsent, send, ..Self::default() }
    }

    fn must_cancel_receive(&self) -> bool {
        self.receive == Stage::Submitted && (self.is_leaving || self.received.len() >= UNREAD_BYTES_MAX)
    }

    fn must_cancel_send(&self) -> bool {
        self.send == Stage::Submitted && self.is_leaving
    }

    pub fn has_submission(&self) -> bool {
        self.send == Stage::Wanted || self.must_cancel_receive()
    }

    /// The next entry for the kernel. A last send is submitted before its cancellation, so it fails only if the socket is full.
    pub fn next_submission(&mut self, index: usize) -> Option<squeue::Entry> {
        let socket = Fd(self.descriptor);
        let cancel = |what: Operation| opcode::AsyncCancel::new(what.user_data(index)).build().user_data(CANCELLATION);
        if self.send == Stage::Wanted {
            self.send = Stage::Submitted;
            self.awaits_room &= !self.is_leaving;
            Some(self.send_step().user_data(Operation::Send.user_data(index)))
        } else if self.receive == Stage::Wanted && !self.is_leaving {
            self.receive = Stage::Submitted;
            Some(opcode::RecvMulti::new(socket, GROUP).build().user_data(Operation::Receive.user_data(index)))
        } else if self.must_cancel_receive() {
            self.receive = Stage::Cancelled;
            Some(cancel(Operation::Receive))
        } else if self.must_cancel_send() {
            self.send = Stage::Cancelled;
            Some(cancel(Operation::Send))
        } else {
            None
        }
    }

    /// A send never waits in the kernel. A ring's poll also ends when the peer has half-closed, so such a send would move to a
    /// kernel thread that cannot be cancelled reliably. For the same reason, timers take over from a poll that has brought no room.
    fn send_step(&self) -> squeue::Entry {
        let socket = Fd(self.descriptor);
        if !self.awaits_room {
            let send = opcode::Send::new(socket, self.unsent.as_ptr(), self.unsent.len() as u32);
            send.flags(libc::MSG_NOSIGNAL | libc::MSG_DONTWAIT).build()
        } else if let Some(pauses) = self.refusals.checked_sub(2) {
            opcode::Timeout::new(&raw const PAUSES[pauses.min(PAUSES.len() - 1)]).build()
        } else {
            opcode::PollAdd::new(socket, libc::POLLOUT as u32).build()
        }
    }

    #[inline]
    pub fn add_received(&mut self, bytes: &[u8]) {
        if self.dropped.is_none() {
            self.received.extend_from_slice(bytes);
        }
    }

    /// Notes a completion of the receive. `goes_on` says that further ones will come.
    #[inline]
    pub fn receive_completed(&mut self, result: i32, goes_on: bool) {
        if result == -libc::ENOBUFS && !goes_on && self.receive == Stage::Submitted && !self.is_leaving {
            self.receive = Stage::Starved;
            return;
        }
        if !goes_on {
            self.receive = Stage::Idle;
        }
        match result {
            1.. => {}
            0 => self.end = Some(Ok(())),
            _ => self.end = lasting_error(result).map(Err),
        }
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
    }

    /// Notes the completion of the send, or of its wait.
    #[inline]
    pub fn sent(&mut self, result: i32) {
        match usize::try_from(result) {
            _ if self.awaits_room => self.awaits_room = false,
            Ok(count) if count < self.unsent.len() => {
                self.unsent.drain(..count);
                self.refusals = 0;
            }
            Ok(_) => (self.unsent, self.refusals) = (Vec::new(), 0),
            Err(_) if result == -libc::EAGAIN => (self.awaits_room, self.refusals) = (true, self.refusals + 1),
            Err(_) => self.send_error = lasting_error(result),
        }
        let goes_on = !self.unsent.is_empty() && self.send_error.is_none() && !self.is_leaving;
        self.send = if goes_on { Stage::Wanted } else { Stage::Idle };
        if let Some(writer) = self.writer.take() {
            writer.wake();
        }
    }

    /// Whether the kernel has no operation, and will get no send.
    pub fn is_settled(&self) -> bool {
        self.send == Stage::Idle && !self.receive.is_with_kernel()
    }

    pub fn is_done(&self) -> bool {
        self.dropped.is_some() && !self.is_due && self.is_settled()
    }

    pub fn leak_if_sending(self) {
        if self.send.is_with_kernel() {
            self.unsent.leak();
        }
    }
}

/// The error of a negative result, unless the operation only has to be submitted again.
fn lasting_error(result: i32) -> Option<Errno> {
    let error = Errno::from_raw_os_error(-result);
    (![Errno::CANCELED, Errno::NOBUFS, Errno::AGAIN, Errno::INTR].contains(&error)).then_some(error)
}
