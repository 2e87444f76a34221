//! Frees the input that a waiting client has executed already.

use super::{Incoming, SourceBuffer};

/// So much may be copied after every read.
const PACKED_BYTES: usize = 16 * 1024;

impl Incoming {
    /// Releases a batch whose last request has begun to wait. Returns whether no input is left.
    #[cold]
    pub fn release_if_done(&mut self) -> bool {
        if self.peek().is_none() && self.unparsed().is_empty() {
            self.release();
        }
        self.is_at_rest()
    }

    /// Keeps nothing but the bytes that have not run, unless that would copy much to free little. They are parsed again, so the
    /// next request must not have begun.
    pub fn pack(&mut self) {
        let (in_large, start) = match self.peek() {
            None => (&[][..], self.start),
            Some(next) if next.source == SourceBuffer::Read => (&[][..], next.request.start),
            Some(next) if next.source == SourceBuffer::Large => (&self.source(next)[next.request.start..], 0),
            // The place of its own bytes is not known.
            Some(_) => return,
        };
        if self.error.is_none() && in_large.len() + self.buffer.len() - start <= PACKED_BYTES.max(self.memory() / 4) {
            let buffer = [in_large, &self.buffer[start..]].concat();
            self.wipe_secrets();
            *self = Self { buffer, ..Self::default() };
        }
    }
}
