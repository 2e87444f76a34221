//! A channel between two processes on one machine. Its frames carry words and at most one descriptor.
//!
//! ```text
//! "SMG1"  has descriptor: u8  length: u64  (length: u64  word)...        little-endian
//! ```

use crate::lock::Lock;
use crate::os::sockets::{CLOSE_ON_EXEC, NO_SIGNAL, SENDS_HEED_DONTWAIT};
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, ReturnFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags,
};
use std::collections::VecDeque;
use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

const MAGIC: &[u8] = b"SMG1";
const HEADER_BYTES: usize = 13;
const READ_BYTES: usize = 64 << 10;

/// One message.
#[derive(Debug)]
pub struct ChannelFrame {
    /// The first word is the frame's name.
    pub words: Vec<Vec<u8>>,
    /// A file or socket that the sender shares.
    pub descriptor: Option<OwnedFd>,
}

impl ChannelFrame {
    /// A word as text; empty if the frame has fewer.
    pub fn text(&self, index: usize) -> std::borrow::Cow<'_, str> {
        self.words.get(index).map_or_else(Default::default, |word| String::from_utf8_lossy(word))
    }
}

/// One end of a channel, on the event loop that made it.
#[derive(Debug)]
pub struct ProcessChannel {
    socket: AsyncFd<UnixStream>,
    scratch: Vec<u8>,
    input: Vec<u8>,
    /// Where the next frame begins in `input`.
    start: usize,
    descriptors: VecDeque<OwnedFd>,
}

impl ProcessChannel {
    /// Uses a connected socket.
    #[expect(unsafe_code, reason = "the event loop knows a descriptor only by number")]
    pub fn new(socket: UnixStream) -> io::Result<Self> {
        // Calls that must not block say so themselves, because a `BlockingSender` shares the socket's mode. Only an upgrade
        // has such a sender, so on macOS the socket itself can be non-blocking.
        socket.set_nonblocking(!SENDS_HEED_DONTWAIT)?;
        // SAFETY: the stream owns its descriptor and is never replaced.
        let socket = unsafe { AsyncFd::register(socket) }?;
        Ok(Self { socket, scratch: vec![0; READ_BYTES], input: Vec::new(), start: 0, descriptors: VecDeque::new() })
    }

    /// Connects to a Unix socket.
    pub async fn connect(path: &std::path::Path) -> io::Result<Self> {
        Self::new(tokio::net::UnixStream::connect(path).await?.into_std()?)
    }

    /// The user of the other process, as the kernel knows it.
    pub fn peer_user(&self) -> io::Result<u32> {
        let socket = self.socket.get_ref();
        socket.set_nonblocking(true)?;
        let credentials = tokio::net::UnixStream::from_std(socket.try_clone()?)?.peer_cred();
        socket.set_nonblocking(!SENDS_HEED_DONTWAIT)?;
        Ok(credentials?.uid())
    }

    /// Sends a frame. If the future is dropped early, nothing more may be sent.
    pub async fn send(&self, words: &[impl AsRef<[u8]>], descriptor: Option<BorrowedFd<'_>>) -> io::Result<()> {
        let (bytes, mut sent) = (encode(words, descriptor.is_some()), 0);
        while sent < bytes.len() {
            let send = |socket: &UnixStream| send_some(socket, &bytes[sent..], descriptor.filter(|_| sent == 0));
            sent += self.socket.async_io(Interest::WRITABLE, send).await?;
        }
        Ok(())
    }

    /// The next whole frame. The end of the channel is `UnexpectedEof`. The future may be dropped without loss.
    pub async fn receive(&mut self) -> io::Result<ChannelFrame> {
        loop {
            if let Some(frame) = self.take_frame()? {
                return Ok(frame);
            }
            self.input.drain(..std::mem::take(&mut self.start));
            if self.input.len() < READ_BYTES {
                // The room of a large frame would count towards `maxmemory`.
                self.input.shrink_to(4 * READ_BYTES);
            }
            let receive = |socket: &UnixStream| receive_some(socket, &mut self.scratch, &mut self.descriptors);
            match self.socket.async_io(Interest::READABLE, receive).await {
                Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Ok(count) => self.input.extend_from_slice(&self.scratch[..count]),
                // The peer has ended with unread input. What it sent before can still be read.
                Err(error) if error.kind() == io::ErrorKind::ConnectionReset => {}
                Err(error) => return Err(error),
            }
        }
    }

    fn take_frame(&mut self) -> io::Result<Option<ChannelFrame>> {
        let invalid = || io::Error::new(io::ErrorKind::InvalidData, "it sent bytes that are no message of an upgrade");
        let input = &self.input[self.start..];
        if !MAGIC.starts_with(&input[..input.len().min(MAGIC.len())]) {
            return Err(invalid());
        }
        let Some((mut body, _)) = input.get(MAGIC.len() + 1..).and_then(split_counted) else { return Ok(None) };
        let (length, mut words) = (HEADER_BYTES + body.len(), Vec::new());
        while !body.is_empty() {
            let (word, rest) = split_counted(body).ok_or_else(invalid)?;
            words.push(word.to_vec());
            body = rest;
        }
        let descriptor =
            (input[MAGIC.len()] != 0).then(|| self.descriptors.pop_front().ok_or_else(invalid)).transpose()?;
        self.start += length;
        Ok(Some(ChannelFrame { words, descriptor }))
    }

    /// Ends the channel for both sides. Frames that have arrived can still be received.
    pub fn close(&self) {
        let _ = self.socket.get_ref().shutdown(std::net::Shutdown::Both);
    }

    /// A sender for all threads, to be used in place of [`Self::send`].
    pub fn blocking_sender(&self) -> io::Result<BlockingSender> {
        Ok(BlockingSender(Lock::new(self.socket.get_ref().try_clone()?)))
    }
}

/// Sends frames that the peer can read even if this process is killed right afterwards.
#[derive(Debug)]
pub struct BlockingSender(Lock<UnixStream>);

impl BlockingSender {
    /// Blocks the thread until the kernel has the whole frame.
    pub fn send(&self, words: &[impl AsRef<[u8]>]) -> io::Result<()> {
        io::Write::write_all(&mut *self.0.lock(), &encode(words, false))
    }
}

/// The bytes that a leading length announces, and those after them.
fn split_counted(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(u64::from_le_bytes(*length).try_into().ok()?)
}

fn encode(words: &[impl AsRef<[u8]>], has_descriptor: bool) -> Vec<u8> {
    let length: usize = words.iter().map(|word| 8 + word.as_ref().len()).sum();
    let mut bytes = Vec::with_capacity(HEADER_BYTES + length);
    bytes.extend_from_slice(MAGIC);
    bytes.push(has_descriptor.into());
    bytes.extend_from_slice(&(length as u64).to_le_bytes());
    for word in words.iter().map(AsRef::as_ref) {
        bytes.extend_from_slice(&(word.len() as u64).to_le_bytes());
        bytes.extend_from_slice(word);
    }
    bytes
}

fn send_some(socket: &UnixStream, bytes: &[u8], descriptor: Option<BorrowedFd<'_>>) -> io::Result<usize> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    if descriptor.is_some() {
        control.push(SendAncillaryMessage::ScmRights(descriptor.as_slice()));
    }
    Ok(rustix::net::sendmsg(socket, &[IoSlice::new(bytes)], &mut control, SendFlags::DONTWAIT | NO_SIGNAL)?)
}

fn receive_some(socket: &UnixStream, into: &mut [u8], descriptors: &mut VecDeque<OwnedFd>) -> io::Result<usize> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let flags = RecvFlags::DONTWAIT | CLOSE_ON_EXEC;
    let received = rustix::net::recvmsg(socket, &mut [IoSliceMut::new(into)], &mut control, flags)?;
    if received.flags.contains(ReturnFlags::CTRUNC) {
        return Err(io::Error::other("a descriptor was lost; raise the limit of open files"));
    }
    for message in control.drain() {
        if let RecvAncillaryMessage::ScmRights(received) = message {
            descriptors.extend(received);
        }
    }
    Ok(received.bytes)
}
