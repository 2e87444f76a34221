//! Running another program in an upgrade: checking its bytes, starting it, and standing in for it.

use crate::os::programs;
use nix::sys::signal::{SigHandler, SigSet, Signal, kill, killpg, signal};
use nix::sys::stat::{Mode, umask};
use nix::unistd::{Pid, geteuid};
use rustix::process::{WaitOptions, waitpgid};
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
    user == 0 || user == geteuid().as_raw()
}

/// Gives the files that `create` makes all the permissions that it asks for. No other thread may create files meanwhile.
pub fn without_umask<R>(create: impl FnOnce() -> R) -> R {
    let before = umask(Mode::empty());
    let created = create();
    umask(before);
    created
}

/// Sends a signal to a child that has not been waited for.
pub fn signal_child(child: u32, signal: crate::signal::Signal) {
    let signal = if signal == crate::signal::Signal::Interrupt { Signal::SIGINT } else { Signal::SIGTERM };
    let _ = kill(Pid::from_raw(child.cast_signed()), signal);
}

extern "C" fn forward(number: libc::c_int) {
    let _ = killpg(Pid::from_raw(FORWARDED_TO.load(Relaxed)), Signal::try_from(number).ok());
}

fn stop_signals() -> SigSet {
    Signal::SIGTERM | Signal::SIGINT
}

/// From now on, passes SIGTERM and SIGINT on to a process group, and adopts the orphans of this process's children.
pub fn stand_in_for(group: u32) {
    assert!(group.cast_signed() > 1, "to kill, smaller numbers mean other sets of processes");
    FORWARDED_TO.store(group.cast_signed(), Relaxed);
    for stop in &stop_signals() {
        #[expect(unsafe_code, reason = "a handler interrupts any code")]
        // SAFETY: the handler only reads an atomic and sends a signal.
        let _ = unsafe { signal(stop, SigHandler::Handler(forward)) };
    }
    programs::adopt_orphans();
    let _ = stop_signals().thread_unblock();
}

/// Replaces this process's program. SIGTERM and SIGINT wait for the next [`stand_in_for`]. Returns only if it fails.
pub fn replace_process(command: &mut Command) -> io::Error {
    let _ = stop_signals().thread_block();
    command.exec()
}

/// Waits until no child is left in a process group. Returns the status of the last one.
pub fn wait_for_group(group: u32) -> Option<ExitStatus> {
    let group = rustix::process::Pid::from_raw(group.cast_signed())?;
    let mut last = None;
    while let Ok(Some((_, status))) = rustix::io::retry_on_intr(|| waitpgid(group, WaitOptions::empty())) {
        last = Some(ExitStatus::from_raw(status.as_raw()));
    }
    last
}
