//! Bytes that may hold a password, and so are overwritten before their memory is freed or reused.
//!
//! A `Vec` that grows leaves its old bytes behind. So a secret gets all its room at once, or grows by [`reserve`].

use crate::resp::encode_command;
use std::mem::MaybeUninit;
use std::ops::{Deref, DerefMut};
use zeroize::{Zeroizing, optimization_barrier};

/// The most bytes that RESP adds to a word, or puts before the words of a request.
pub const FRAMING_BYTES_MAX: usize = 25;
/// How far [`wipe_spare`] reaches. A large buffer must not make each request slow.
const SPARE_BYTES_MAX: usize = 64 * 1024;

/// Words that are wiped when they are dropped.
pub type SecretWords = Zeroizing<Vec<Vec<u8>>>;

/// Bytes that are wiped when they are dropped.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Secret(Vec<u8>);

impl Secret {
    /// The request with these words.
    #[must_use]
    pub fn command(words: &[&[u8]]) -> Self {
        let bytes_max: usize = words.iter().map(|word| word.len() + FRAMING_BYTES_MAX).sum();
        let mut request = Vec::with_capacity(FRAMING_BYTES_MAX + bytes_max);
        encode_command(&mut request, words.iter().copied());
        Self(request)
    }

    /// Appends `bytes`.
    pub fn append(&mut self, bytes: &[u8]) {
        reserve(&mut self.0, bytes.len());
        self.0.extend_from_slice(bytes);
    }
}

impl From<Vec<u8>> for Secret {
    fn from(bytes: Vec<u8>) -> Self {
        Self(bytes)
    }
}

impl Deref for Secret {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl DerefMut for Secret {
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.0
    }
}

impl Drop for Secret {
    fn drop(&mut self) {
        wipe(&mut self.0);
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("(redacted)")
    }
}

/// Overwrites `bytes` with zeros, even if nothing reads them again.
#[inline(never)]
pub fn wipe(bytes: &mut [u8]) {
    bytes.fill(0);
    optimization_barrier(bytes);
}

/// Wipes the room after the end of `buffer`, where `clear` and `drain` leave bytes.
#[inline(never)]
pub fn wipe_spare(buffer: &mut Vec<u8>) {
    let spare = buffer.spare_capacity_mut();
    let length = spare.len().min(SPARE_BYTES_MAX);
    spare[..length].fill(MaybeUninit::new(0));
    optimization_barrier(spare);
}

/// [`Vec::reserve`] that leaves no copy behind.
#[inline(never)]
pub fn reserve(buffer: &mut Vec<u8>, more: usize) {
    if buffer.capacity() - buffer.len() < more {
        let mut larger = Vec::with_capacity((buffer.len() + more).max(2 * buffer.capacity()));
        larger.extend_from_slice(buffer);
        wipe(&mut std::mem::replace(buffer, larger));
    }
}
