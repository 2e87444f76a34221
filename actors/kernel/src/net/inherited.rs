//! Listening sockets that outlive a process: those from systemd's socket activation, and those passed on in an upgrade.
//!
//! They belong to the process, like its other descriptors. A start takes the offered sockets in place of binding.

use super::Address;
use crate::lock::Lock;
use crate::os::checked;
use crate::os::sockets::is_listener;
use socket2::{Socket, Type};
use std::io;
use std::os::fd::{FromRawFd, OwnedFd, RawFd};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

const FIRST_ACTIVATED: RawFd = 3;

static OFFERED: Lock<Vec<Arc<BoundSocket>>> = Lock::new(Vec::new());
static BOUND: Lock<Vec<Weak<BoundSocket>>> = Lock::new(Vec::new());

/// A listening socket, apart from any event loop.
#[derive(Debug)]
pub struct BoundSocket {
    pub(super) socket: Socket,
    pub(super) address: Address,
    /// The service manager owns it, so it must stay usable after this server.
    pub is_activated: bool,
    pub(super) is_released: AtomicBool,
}

impl BoundSocket {
    pub(super) fn new(socket: Socket, is_activated: bool) -> io::Result<Arc<Self>> {
        let name = socket.local_addr()?;
        let path = || Some(Address::Unix(name.as_pathname()?.to_str()?.to_owned()));
        let address = name.as_socket().map(Address::Tcp).or_else(path);
        let address = address.ok_or_else(|| io::Error::other("it has neither a TCP port nor a path"))?;
        let bound = Arc::new(Self { socket, address, is_activated, is_released: AtomicBool::new(false) });
        let mut all = BOUND.lock();
        all.retain(|earlier| earlier.strong_count() > 0);
        all.push(Arc::downgrade(&bound));
        Ok(bound)
    }

    /// A second descriptor of the socket.
    pub fn duplicate(&self) -> io::Result<OwnedFd> {
        Ok(self.socket.try_clone()?.into())
    }

    /// False once any process has stopped the socket.
    pub fn is_listening(&self) -> bool {
        is_listener(&self.socket).unwrap_or(false)
    }
}

/// Offers a listening socket to the next start.
pub fn offer(descriptor: OwnedFd, is_activated: bool) -> io::Result<()> {
    let socket = Socket::from(descriptor);
    if socket.r#type()? != Type::STREAM || !is_listener(&socket)? {
        return Err(io::Error::other("it is not a listening stream socket"));
    }
    socket.set_nonblocking(true)?;
    OFFERED.lock().push(BoundSocket::new(socket, is_activated)?);
    Ok(())
}

/// Offers the sockets of `LISTEN_FDS`, if `LISTEN_PID` names this process. Call it once, while no file is open.
#[expect(unsafe_code, reason = "inherited descriptors are known only by number")]
pub fn offer_activated() -> io::Result<()> {
    let number = |name| std::env::var(name).ok()?.parse::<u32>().ok();
    if number("LISTEN_PID") != Some(std::process::id()) {
        return Ok(());
    }
    let count = number("LISTEN_FDS").ok_or_else(|| io::Error::other("LISTEN_FDS is not a number"))?;
    for raw in (FIRST_ACTIVATED..).take(count as usize) {
        // SAFETY: the call takes no pointers.
        let opened = checked(unsafe { libc::fcntl(raw, libc::F_SETFD, libc::FD_CLOEXEC) });
        // SAFETY: the descriptor is open, and this process has not opened it, so it has no other owner.
        let offered = opened.and_then(|_| offer(unsafe { OwnedFd::from_raw_fd(raw) }, true));
        offered.map_err(|error| io::Error::other(format!("descriptor {raw}: {error}")))?;
    }
    Ok(())
}

/// Closes the offered sockets that a failed start has not taken.
pub fn withdraw_offers() {
    OFFERED.lock().clear();
}

pub(super) fn take(is_wanted: impl Fn(&Address) -> bool) -> Vec<Arc<BoundSocket>> {
    OFFERED.lock().extract_if(.., |offered| is_wanted(&offered.address)).collect()
}

fn in_use() -> Vec<Arc<BoundSocket>> {
    let is_used = |bound: &Arc<BoundSocket>| !bound.is_released.load(Ordering::Acquire) && bound.is_listening();
    BOUND.lock().iter().filter_map(Weak::upgrade).filter(is_used).collect()
}

/// Whether the file of the Unix socket belongs to the service manager.
pub fn has_activated_path() -> bool {
    in_use().iter().any(|bound| bound.is_activated && matches!(bound.address, Address::Unix(_)))
}

/// Ends all accepting in this process and returns the sockets. New connections wait in their queues.
pub fn release_all() -> Vec<Arc<BoundSocket>> {
    let sockets = in_use();
    sockets.iter().for_each(|bound| bound.is_released.store(true, Ordering::Release));
    sockets
}
