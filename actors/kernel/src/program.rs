//! Running another program in an upgrade: checking its bytes, starting it, and standing in for it.
#![allow(unsafe_code)]

use crate::os::{checked, programs};
use rustls::pki_types::SubjectPublicKeyInfoDer;
use rustls::pki_types::pem::PemObject;
use std::io;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicI32, Ordering::Relaxed};

/// What precedes the 32 bytes of an Ed25519 public key in DER.
const ED25519_PREFIX: &[u8] = b"\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00";

/// The process group that gets this process's signals.
static FORWARDED_TO: AtomicI32 = AtomicI32::new(0);

/// SHA-256 as `sha256sum` prints it.
pub fn sha256_hex(bytes: &[u8]) -> String {
    ring::digest::digest(&ring::digest::SHA256, bytes).as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Whether `signature` is valid for `bytes`. `None` if `key_pem` is no Ed25519 public key.
pub fn is_signed(bytes: &[u8], signature: &[u8], key_pem: &[u8]) -> Option<bool> {
    let key = SubjectPublicKeyInfoDer::from_pem_slice(key_pem).ok()?;
    let key = ring::signature::UnparsedPublicKey::new(&ring::signature::ED25519, key.strip_prefix(ED25519_PREFIX)?);
    Some(key.verify(bytes, signature).is_ok())
}

/// Whether `user` is root or the user of this process.
pub fn is_trusted_user(user: u32) -> bool {
    // SAFETY: the call takes no arguments and cannot fail.
    user == 0 || user == unsafe { libc::geteuid() }
}

/// Gives the files that `create` makes all the permissions that it asks for. No other thread may create files meanwhile.
pub fn without_umask<R>(create: impl FnOnce() -> R) -> R {
    // SAFETY: the call takes no pointers and cannot fail.
    let set = |mask| unsafe { libc::umask(mask) };
    let before = set(0);
    let created = create();
    set(before);
    created
}

/// Sends a signal to a child that has not been waited for.
pub fn signal_child(child: u32, signal: crate::signal::Signal) {
    let number = if signal == crate::signal::Signal::Interrupt { libc::SIGINT } else { libc::SIGTERM };
    // SAFETY: the call takes no pointers.
    unsafe { libc::kill(child.cast_signed(), number) };
}

extern "C" fn forward(signal: libc::c_int) {
    // SAFETY: `kill` may be called in a signal handler.
    unsafe { libc::kill(-FORWARDED_TO.load(Relaxed), signal) };
}

fn mask_stop_signals(how: libc::c_int) {
    let mut set = std::mem::MaybeUninit::uninit();
    // SAFETY: `sigemptyset` initialises the set, which outlives the calls.
    unsafe {
        libc::sigemptyset(set.as_mut_ptr());
        libc::sigaddset(set.as_mut_ptr(), libc::SIGTERM);
        libc::sigaddset(set.as_mut_ptr(), libc::SIGINT);
        libc::pthread_sigmask(how, set.as_ptr(), std::ptr::null_mut());
    }
}

/// From now on, passes SIGTERM and SIGINT on to a process group, and adopts the orphans of this process's children.
pub fn stand_in_for(group: u32) {
    assert!(group.cast_signed() > 1, "to kill, smaller numbers mean other sets of processes");
    FORWARDED_TO.store(group.cast_signed(), Relaxed);
    // SAFETY: the handler only reads an atomic and calls `kill`.
    unsafe {
        libc::signal(libc::SIGTERM, forward as *const () as libc::sighandler_t);
        libc::signal(libc::SIGINT, forward as *const () as libc::sighandler_t);
    }
    programs::adopt_orphans();
    mask_stop_signals(libc::SIG_UNBLOCK);
}

/// Replaces this process's program. SIGTERM and SIGINT wait for the next [`stand_in_for`]. Returns only if it fails.
pub fn replace_process(command: &mut Command) -> io::Error {
    mask_stop_signals(libc::SIG_BLOCK);
    command.exec()
}

/// Waits until no child is left in a process group. Returns the status of the last one.
pub fn wait_for_group(group: u32) -> Option<ExitStatus> {
    let mut last = None;
    loop {
        let mut status = 0;
        // SAFETY: the pointer is to a live integer.
        match checked(unsafe { libc::waitpid(-group.cast_signed(), &raw mut status, 0) }) {
            Ok(_) => last = Some(ExitStatus::from_raw(status)),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(_) => return last,
        }
    }
}
