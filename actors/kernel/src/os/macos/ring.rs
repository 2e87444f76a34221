//! macOS has no io_uring. These types have no values, so no socket is ever on a ring.

use crate::net::Leftovers;
use socket2::Socket;
use std::io::{self, IoSlice};
use std::task::{Context, Poll};

/// Refuses.
pub fn start(_is_default: bool) -> io::Result<()> {
    Err(crate::os::needs_linux("io_uring"))
}

pub(crate) fn current(_is_wanted: bool) -> Option<SharedRing> {
    None
}

pub(crate) struct SharedRing(std::convert::Infallible);

/// A socket on a ring.
#[derive(Debug)]
pub struct RingSocket(std::convert::Infallible);

impl RingSocket {
    pub(crate) fn new(ring: SharedRing, _: Socket, _: Leftovers) -> Self {
        match ring.0 {}
    }

    pub(crate) fn socket(&self) -> &Socket {
        match self.0 {}
    }

    pub(crate) fn poll_readable(&self, _: &mut Context<'_>) -> Poll<()> {
        match self.0 {}
    }

    pub(crate) fn poll_read(&self, _: &mut Context<'_>, _: usize, _: impl FnOnce(&[u8])) -> Poll<io::Result<usize>> {
        match self.0 {}
    }

    pub(crate) fn poll_write(&self, _: &mut Context<'_>, _: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        match self.0 {}
    }

    pub(crate) fn poll_flush(&self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.0 {}
    }

    pub(crate) async fn leave(self) -> (Socket, Leftovers) {
        match self.0 {}
    }
}
