//! Free ports for the servers of tests that run side by side.

use anyhow::{Context, Result, bail};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicU16, Ordering};

/// Frees a port at once. Dropping is not enough: a process that another test is just starting has a copy of every socket.
pub fn stop_listening(listener: TcpListener) {
    let _ = TcpStream::from(OwnedFd::from(listener)).shutdown(Shutdown::Both);
}

/// Whether a server could listen on this port of loopback.
#[must_use]
pub fn is_free(port: u16) -> bool {
    TcpListener::bind(("127.0.0.1", port)).map(stop_listening).is_ok()
}

/// Leaves a port in TIME_WAIT. For a minute the kernel gives it to no other test, but a server can bind it with SO_REUSEADDR.
fn reserve_address() -> Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    let _client = TcpStream::connect(address)?;
    listener.accept()?.0.shutdown(Shutdown::Both)?;
    stop_listening(listener);
    Ok(address)
}

/// An unused address: from `SIMURGH_PORTS` (`FIRST-LAST`) if that is set, else from the kernel.
pub fn free_address() -> Result<SocketAddr> {
    let Ok(range) = std::env::var("SIMURGH_PORTS") else {
        return reserve_address();
    };
    let (first, last) = range.split_once('-').context("SIMURGH_PORTS is FIRST-LAST")?;
    let (first, last) = (first.parse::<u16>()?, last.parse::<u16>()?);
    static STARTED: AtomicU16 = AtomicU16::new(0);
    // Begin at a place of this process's own, so that two harnesses do not race for the same port, and two threads neither.
    let count = last - first + 1;
    let offset =
        (std::process::id() as u16 % count).wrapping_mul(7).wrapping_add(STARTED.fetch_add(1, Ordering::Relaxed));
    for step in 0..count {
        let port = first + (offset.wrapping_add(step)) % count;
        if is_free(port) {
            return Ok(SocketAddr::from(([127, 0, 0, 1], port)));
        }
    }
    bail!("no free port in {range}")
}
