//! The frames in which a member gets the change stream.
//!
//! ```text
//! length: u32, committed offset: u64, round: u64, then so many bytes of the stream
//! ```
//!
//! The header is no part of the stream, so confirming a read moves no offset and touches no disk. An empty frame also shows
//! that the primary is alive.

use bytes::{Buf, BufMut};

const HEADER_BYTES: usize = 20;

/// What a header says besides the length.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkFrame {
    /// 0 until the epoch has committed its first record.
    pub committed_offset: u64,
    /// The member answers it while it still follows this epoch.
    pub round: u64,
}

impl LinkFrame {
    /// Appends the frames for `stream`, at least one.
    pub fn encode(self, stream: &[u8], out: &mut Vec<u8>) {
        let mut pieces = stream.chunks(u32::MAX as usize);
        for piece in [pieces.next().unwrap_or_default()].into_iter().chain(pieces) {
            out.put_u32_le(piece.len() as u32);
            out.put_u64_le(self.committed_offset);
            out.put_u64_le(self.round);
            out.put_slice(piece);
        }
    }
}

/// Takes the headers out of the bytes that a member receives.
#[derive(Debug, Default)]
pub struct LinkReader {
    /// The highest values of all headers so far.
    pub newest: LinkFrame,
    /// Whether a header has arrived.
    pub has_begun: bool,
    header: Vec<u8>,
    /// Bytes of the current frame that have not arrived.
    missing: usize,
}

impl LinkReader {
    /// Removes the headers from `input[from..]`, which has just arrived. What stays is the stream.
    pub fn strip(&mut self, input: &mut Vec<u8>, from: usize) {
        let (mut read, mut written) = (from, from);
        while read < input.len() {
            let available = input.len() - read;
            if self.missing > 0 {
                let count = self.missing.min(available);
                input.copy_within(read..read + count, written);
                self.missing -= count;
                written += count;
                read += count;
            } else {
                let count = (HEADER_BYTES - self.header.len()).min(available);
                self.header.extend_from_slice(&input[read..read + count]);
                read += count;
                self.take_header();
            }
        }
        input.truncate(written);
    }

    fn take_header(&mut self) {
        let Some(mut header) = self.header.get(..HEADER_BYTES) else { return };
        self.missing = header.get_u32_le() as usize;
        self.newest.committed_offset = self.newest.committed_offset.max(header.get_u64_le());
        self.newest.round = self.newest.round.max(header.get_u64_le());
        self.has_begun = true;
        self.header.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn the_stream_is_the_same_however_it_arrives(
            pieces in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..40), 1..6),
            step in 1..50usize,
        ) {
            let mut sent = Vec::new();
            for (round, piece) in (1..).zip(&pieces) {
                LinkFrame { committed_offset: 7, round }.encode(piece, &mut sent);
            }
            let (mut reader, mut input) = (LinkReader::default(), Vec::new());
            for arrived in sent.chunks(step) {
                let from = input.len();
                input.extend_from_slice(arrived);
                reader.strip(&mut input, from);
            }
            prop_assert_eq!(input, pieces.concat());
            prop_assert_eq!(reader.newest, LinkFrame { committed_offset: 7, round: pieces.len() as u64 });
        }
    }
}
