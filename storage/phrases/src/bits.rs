//! Writes and reads codes of any length, the lowest bit first.

/// Writes into a buffer that has eight bytes of room behind the last code.
pub(crate) struct BitWriter<'a> {
    out: &'a mut [u8],
    written: usize,
    pending: u64,
    pending_count: u32,
}

impl<'a> BitWriter<'a> {
    pub fn new(out: &'a mut [u8]) -> Self {
        Self { out, written: 0, pending: 0, pending_count: 0 }
    }

    /// Up to [`WINDOW_BITS`] may be added after each flush.
    #[inline(always)]
    pub fn add(&mut self, bits: u32, count: u8) {
        self.pending |= u64::from(bits) << (self.pending_count % 64);
        self.pending_count += u32::from(count);
    }

    /// Fails if the buffer is full.
    #[inline(always)]
    #[must_use]
    pub fn flush(&mut self) -> Option<()> {
        self.out.get_mut(self.written..self.written + 8)?.copy_from_slice(&self.pending.to_le_bytes());
        self.written += self.pending_count as usize / 8;
        self.pending >>= self.pending_count & 56;
        self.pending_count %= 8;
        Some(())
    }

    /// Returns the number of bytes, unless the buffer is full.
    pub fn finish(mut self) -> Option<usize> {
        self.flush()?;
        Some(self.written + usize::from(self.pending_count > 0))
    }
}

/// Reads zeros behind the end of its input.
pub(crate) struct BitReader<'a> {
    input: &'a [u8],
    /// The first byte that is not wholly in the window.
    next: usize,
    window: u64,
    /// Only its lowest six bits have a meaning.
    window_count: u32,
}

/// So many bits may be taken after each [`BitReader::fill`].
pub(crate) const WINDOW_BITS: u32 = 56;

impl<'a> BitReader<'a> {
    pub fn new(input: &'a [u8]) -> Self {
        Self { input, next: 0, window: 0, window_count: 0 }
    }

    /// The address of its load does not depend on the latest codes, so the processor need not wait for it.
    #[inline(always)]
    pub fn fill(&mut self) {
        self.window |= word_at(self.input, self.next).wrapping_shl(self.window_count);
        self.next = self.next.wrapping_add((!self.window_count & 63) as usize / 8);
        self.window_count |= WINDOW_BITS;
    }

    /// The next `count` bits, which stay.
    #[inline(always)]
    pub fn peek(&self, count: u32) -> usize {
        (self.window & ((1 << count) - 1)) as usize
    }

    /// Only the lowest six bits of `count` count, so a caller need not take its number apart.
    #[inline(always)]
    pub fn skip(&mut self, count: u32) {
        self.window = self.window.wrapping_shr(count);
        self.window_count = self.window_count.wrapping_sub(count);
    }
}

/// The eight bytes from `at` on, with zeros for those behind the end.
#[inline(always)]
pub(crate) fn word_at(bytes: &[u8], at: usize) -> u64 {
    // No text is so long, and the compiler can then leave out a check.
    let at = at as u32 as usize;
    match bytes.get(at..at + 8) {
        Some(word) => u64::from_le_bytes(word.try_into().expect("the range has eight bytes")),
        None => last_word(bytes, at),
    }
}

#[cold]
fn last_word(bytes: &[u8], at: usize) -> u64 {
    let rest = bytes.get(at..).unwrap_or_default();
    match bytes.last_chunk() {
        Some(last) => u64::from_le_bytes(*last).unbounded_shr(64 - 8 * rest.len() as u32),
        None => rest.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte)),
    }
}
