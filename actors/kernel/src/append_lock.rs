//! A mutex around a state with a buffer, to which threads can append without taking the mutex.
//!
//! While nobody holds the mutex, the buffer's spare capacity is an open *window*:
//!
//! ```text
//! [ the buffer's bytes ][ reserved, and being copied ][ room ]
//!                       └──────────── window ────────────────┘
//! ```
//!
//! An append reserves its bytes by one compare-and-swap, copies them, and reports that by one addition. Taking the mutex closes the
//! window, waits for the copies under way, and gives their bytes to the state. So a holder always sees every append, in one order.
//!
//! `tests/append_lock_model.rs` explores the interleavings of this module with shuttle.
#![allow(unsafe_code)]

use crate::lock::ignore_poison;
use crate::sim_hooks::CriticalSection;
use crate::spin::atomic::{AtomicPtr, AtomicU64};
use crate::spin::{self, Mutex, MutexGuard};
use std::ops::{Deref, DerefMut};
use std::sync::TryLockError;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release, SeqCst};

/// The low bits of the window's words count bytes.
const BYTE_BITS: u32 = 20;
const BYTES_MAX: u64 = (1 << BYTE_BITS) - 1;
/// How many bits a tag may have.
pub const TAG_BITS: u32 = u64::BITS - BYTE_BITS;

/// The state behind an [`AppendLock`].
pub trait Appendable {
    /// The buffer that is appended to.
    fn buffer(&mut self) -> &mut Vec<u8>;

    /// What may be appended until the mutex is next taken, if anything.
    fn offer(&self) -> Option<Offer>;

    /// The last `bytes` of the buffer have come from so many `appends`.
    fn note_appended(&mut self, bytes: usize, appends: u64);
}

/// The terms of a window.
#[derive(Clone, Copy, Debug)]
pub struct Offer {
    /// Only appends with this tag are taken.
    pub tag: u64,
    /// The position at the buffer's end, from which the results of appends count.
    pub position: u64,
}

/// All that an append touches besides the buffer.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Window {
    /// The tag, and the bytes of room. A closed window has no room.
    room: AtomicU64,
    /// The number of finished appends, and their bytes.
    copied: AtomicU64,
    /// The address and the position at which the room ends.
    end: AtomicPtr<u8>,
    end_position: AtomicU64,
}

#[derive(Debug)]
struct Guarded<T> {
    state: T,
    /// The buffer while its window is open. The state does not have it then, so nothing can move it.
    lent: Option<Vec<u8>>,
}

/// See the module.
#[derive(Debug)]
pub struct AppendLock<T> {
    window: Window,
    guarded: Mutex<Guarded<T>>,
}

/// Access to the state. Dropping it opens the next window.
pub struct AppendGuard<'a, T: Appendable> {
    window: &'a Window,
    guarded: MutexGuard<'a, Guarded<T>>,
    _section: CriticalSection,
}

fn window_bytes(buffer: &Vec<u8>) -> u64 {
    ((buffer.capacity() - buffer.len()) as u64).min(BYTES_MAX)
}

impl<T: Appendable> AppendLock<T> {
    /// A lock whose window is closed until its first release.
    pub fn new(state: T) -> Self {
        Self { window: Window::default(), guarded: Mutex::new(Guarded { state, lent: None }) }
    }

    /// Appends `bytes`, and returns the position after them. Returns `None` if the window is closed, is too full, or has another tag.
    #[inline]
    pub fn try_append(&self, tag: u64, bytes: &[u8]) -> Option<u64> {
        let window = &self.window;
        let length = bytes.len() as u64;
        let fits = |word: u64| word >> BYTE_BITS == tag && (1..=word & BYTES_MAX).contains(&length);
        let room = window.room.try_update(SeqCst, Relaxed, |word| fits(word).then(|| word - length)).ok()? & BYTES_MAX;
        let position = window.end_position.load(Relaxed).wrapping_sub(room - length);
        // SAFETY: the update has reserved these bytes of the lent buffer's spare capacity for this call alone. The window keeps its
        // buffer and its end until the addition below.
        unsafe { window.end.load(Relaxed).sub(room as usize).copy_from_nonoverlapping(bytes.as_ptr(), bytes.len()) };
        window.copied.fetch_add(1 << BYTE_BITS | length, Release);
        Some(position)
    }

    /// Blocks the thread until it has the state. Like [`crate::lock::Lock`], this ignores poisoning.
    pub fn lock(&self) -> AppendGuard<'_, T> {
        self.close_window(ignore_poison(self.guarded.lock()))
    }

    /// `None` while another thread has the state.
    pub fn try_lock(&self) -> Option<AppendGuard<'_, T>> {
        match self.guarded.try_lock() {
            Ok(guarded) => Some(self.close_window(guarded)),
            Err(TryLockError::Poisoned(poisoned)) => Some(self.close_window(poisoned.into_inner())),
            Err(TryLockError::WouldBlock) => None,
        }
    }

    fn close_window<'a>(&'a self, mut guarded: MutexGuard<'a, Guarded<T>>) -> AppendGuard<'a, T> {
        let window = &self.window;
        if let Some(mut buffer) = guarded.lent.take() {
            let reserved = window_bytes(&buffer) - (window.room.swap(0, SeqCst) & BYTES_MAX);
            spin::until(|| window.copied.load(Acquire) & BYTES_MAX == reserved);
            // SAFETY: reservations follow each other from the buffer's end on, and all of them are copied.
            unsafe { buffer.set_len(buffer.len() + reserved as usize) };
            *guarded.state.buffer() = buffer;
            if reserved > 0 {
                guarded.state.note_appended(reserved as usize, window.copied.load(Relaxed) >> BYTE_BITS);
            }
        }
        AppendGuard { window, guarded, _section: CriticalSection::enter() }
    }
}

impl<T: Appendable> Drop for AppendGuard<'_, T> {
    fn drop(&mut self) {
        let Guarded { state, lent } = &mut *self.guarded;
        let Some(offer) = state.offer().filter(|offer| offer.tag >> TAG_BITS == 0) else { return };
        let buffer = lent.insert(std::mem::take(state.buffer()));
        let room = window_bytes(buffer);
        self.window.end.store(buffer.as_mut_ptr().wrapping_add(buffer.len() + room as usize), Relaxed);
        self.window.end_position.store(offer.position.wrapping_add(room), Relaxed);
        self.window.copied.store(0, Relaxed);
        self.window.room.store(offer.tag << BYTE_BITS | room, Release);
    }
}

impl<T: Appendable> Deref for AppendGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.guarded.state
    }
}

impl<T: Appendable> DerefMut for AppendGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.guarded.state
    }
}
