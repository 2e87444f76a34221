//! Large strings in reference-counted buffers, so that a request, the keyspace and replies can use one copy.

use crate::knobs::Knob;
use std::ops::{Deref, Range};
use std::sync::{Arc, Weak};

/// Arguments and replies of at least this many bytes keep their buffers. Shorter ones are cheaper to copy.
pub const SHARED_BYTES_MIN: usize = 65 * 1024;
/// A value of this size keeps its buffer even if that wastes address space, because a copy would double the peak of memory.
const COPIED_BYTES_MAX: usize = 1 << 20;
/// Stored strings of at least this many bytes are sent from their own buffers.
pub const SHARED_VALUE_MIN: usize = 16 * 1024;

/// This many bytes are moved in about two milliseconds.
const MOVED_BYTES_MAX: usize = 8 << 20;

/// Whether the unsent bytes should move to the front of their buffer. Moving them for every piece would take quadratic time, and
/// moving half of a huge reply would stop the core for long.
#[must_use]
#[inline]
pub fn is_worth_moving(sent: usize, unsent: usize) -> bool {
    sent > unsent && (unsent <= MOVED_BYTES_MAX || sent / 16 > unsent)
}

/// A range of a shared buffer. A change copies the buffer first if another holder still uses it.
#[derive(Clone, Debug)]
pub struct SharedBytes {
    buffer: Arc<Vec<u8>>,
    range: Range<usize>,
}

impl SharedBytes {
    /// The bytes allocated for the whole buffer.
    #[must_use]
    pub fn capacity(&self) -> usize {
        self.buffer.capacity()
    }

    /// By how many bytes the range can grow within its buffer.
    #[must_use]
    pub fn spare(&self) -> usize {
        self.buffer.capacity() - self.range.end
    }

    /// Drops the first `count` bytes from the range.
    pub fn advance(&mut self, count: usize) {
        assert!(count <= self.range.len(), "only bytes of the range are dropped");
        self.range.start += count;
    }

    /// Frees the bytes before the range, if they are many and nobody else holds the buffer.
    pub fn free_front(&mut self) {
        if self.range.start >= SHARED_BYTES_MIN
            && is_worth_moving(self.range.start, self.range.len())
            && let Some(buffer) = Arc::get_mut(&mut self.buffer)
        {
            buffer.drain(..self.range.start);
            buffer.shrink_to_fit();
            self.range = 0..self.range.len();
        }
    }

    /// A part of the bytes, in the same buffer.
    #[must_use]
    pub fn slice(&self, part: Range<usize>) -> Self {
        assert!(part.start <= part.end && part.end <= self.range.len(), "the part lies in the range");
        Self { buffer: self.buffer.clone(), range: self.range.start + part.start..self.range.start + part.end }
    }

    /// The bytes, to be changed.
    pub fn make_mut(&mut self) -> &mut [u8] {
        &mut Arc::make_mut(&mut self.buffer)[self.range.clone()]
    }

    /// Appends `count` zeros. `round_up` chooses the capacity for a size.
    pub fn grow(&mut self, count: usize, round_up: fn(usize) -> usize) {
        if count == 0 {
            return;
        }
        let buffer = Arc::make_mut(&mut self.buffer);
        buffer.truncate(self.range.end);
        self.range.end += count;
        buffer.reserve_exact(round_up(self.range.end) - buffer.len());
        buffer.resize(self.range.end, 0);
    }
}

impl From<Vec<u8>> for SharedBytes {
    fn from(bytes: Vec<u8>) -> Self {
        Arc::new(bytes).into()
    }
}

impl From<Arc<Vec<u8>>> for SharedBytes {
    fn from(buffer: Arc<Vec<u8>>) -> Self {
        Self { range: 0..buffer.len(), buffer }
    }
}

impl Deref for SharedBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.buffer[self.range.clone()]
    }
}

/// The read buffer of a large request, which a stored value may keep. It does not keep the buffer alive by itself.
#[derive(Debug, Default)]
pub struct RequestBuffer(Weak<Vec<u8>>);

impl RequestBuffer {
    /// No buffer: every value is copied.
    pub const NONE: &Self = &Self(Weak::new());

    /// Offers `buffer` for as long as it lives.
    #[must_use]
    pub fn of(buffer: &Arc<Vec<u8>>) -> Self {
        Self(Arc::downgrade(buffer))
    }

    /// Whether a value of `length` bytes wastes little enough of a buffer to keep it.
    #[must_use]
    pub fn is_worth_keeping(length: usize, buffer_bytes: usize) -> bool {
        // The allocator has four sizes to each doubling, and the words around the value must not cost the next one.
        let size = length.next_multiple_of((length.next_power_of_two() / 8).max(1));
        length >= Knob::SharedString.or(SHARED_BYTES_MIN)
            && length >= buffer_bytes - buffer_bytes / 16
            && (buffer_bytes <= size || length >= COPIED_BYTES_MAX)
    }

    /// The buffer, if `bytes` are nearly all of it.
    #[must_use]
    pub fn filled_by(&self, bytes: &[u8]) -> Option<Arc<Vec<u8>>> {
        self.0.upgrade().filter(|buffer| {
            buffer.as_ptr_range().contains(&bytes.as_ptr()) && Self::is_worth_keeping(bytes.len(), buffer.capacity())
        })
    }

    /// Shares `bytes` if they are nearly all of this buffer, and copies them otherwise.
    #[must_use]
    pub fn share_or_copy(&self, bytes: &[u8]) -> SharedBytes {
        let Some(buffer) = self.filled_by(bytes) else { return bytes.to_vec().into() };
        let start = bytes.as_ptr().addr() - buffer.as_ptr().addr();
        SharedBytes { buffer, range: start..start + bytes.len() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_value_that_fills_the_buffer_keeps_it() {
        let buffer = Arc::new(vec![7; 2 * SHARED_BYTES_MIN]);
        let other = buffer.to_vec();
        for (bytes, is_kept) in [(&buffer[30..], true), (&buffer[SHARED_BYTES_MIN..], false), (&other[..], false)] {
            let shared = RequestBuffer::of(&buffer).share_or_copy(bytes);
            assert!(*shared == *bytes);
            assert_eq!(shared.as_ptr() == bytes.as_ptr(), is_kept);
        }
    }

    #[test]
    fn a_change_spares_other_holders_and_never_reveals_bytes_after_the_range() {
        let sent = SharedBytes { buffer: Arc::new(b"<abc>".to_vec()), range: 1..4 };
        let mut stored = sent.clone();
        stored.grow(2, |size| size);
        stored.make_mut()[0] = b'x';
        assert_eq!((&*sent, &*stored), (&b"abc"[..], &b"xbc\0\0"[..]));
    }
}
