//! The frames in which a member gets the change stream.
//!
//! ```text
//! length: u32, committed offset: u64, round: u64, then so many bytes of the stream
//! ```
//!
//! The header is no part of the stream, so confirming a read moves no offset and touches no disk. An empty frame also shows
//! that the primary is alive. The highest byte of the round has [`LinkTerms`].

use bytes::{Buf, BufMut};

const HEADER_BYTES: usize = 20;

const TERMS_SHIFT: u32 = 56;

/// What a member may rely on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkTerms {
    /// Nobody waits for the sync of this frame.
    pub is_unhurried: bool,
    /// The stream has `PING <second>` before the first write of each second.
    pub tells_time: bool,
    /// Replies wait until the member has written this frame, and its answer to the round grants a lease.
    pub is_replicated: bool,
    /// A majority has written the frame's offset, and may not have synced it.
    pub is_offset_unsynced: bool,
}

impl LinkTerms {
    fn bits(self) -> u64 {
        u64::from(self.is_unhurried)
            | u64::from(self.tells_time) << 1
            | u64::from(self.is_replicated) << 2
            | u64::from(self.is_offset_unsynced) << 3
    }

    fn from_bits(bits: u64) -> Self {
        Self {
            is_unhurried: bits & 1 != 0,
            tells_time: bits & 2 != 0,
            is_replicated: bits & 4 != 0,
            is_offset_unsynced: bits & 8 != 0,
        }
    }
}

/// What a header says besides the length.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkFrame {
    /// What the member may show. 0 until the epoch has committed its first record.
    pub visible_offset: u64,
    /// The member answers it while it still follows this epoch.
    pub round: u64,
    /// What else the primary says.
    pub terms: LinkTerms,
}

impl LinkFrame {
    /// Appends the frames for `stream`, at least one.
    pub fn encode(self, stream: &[u8], out: &mut Vec<u8>) {
        let mut pieces = stream.chunks(u32::MAX as usize);
        for piece in [pieces.next().unwrap_or_default()].into_iter().chain(pieces) {
            out.put_u32_le(piece.len() as u32);
            out.put_u64_le(self.visible_offset);
            out.put_u64_le(self.round | self.terms.bits() << TERMS_SHIFT);
            out.put_slice(piece);
        }
    }
}

/// Takes the headers out of the bytes that a member receives.
#[derive(Debug, Default)]
pub struct LinkReader {
    /// The highest values of all headers so far.
    pub newest: LinkFrame,
    /// The highest offset that a majority has synced.
    pub synced_offset: u64,
    /// Whether a header has arrived.
    pub has_begun: bool,
    /// Whether any header has had [`LinkTerms::is_replicated`].
    pub has_been_replicated: bool,
    is_sync_wanted: bool,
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

    /// Whether the primary waits for a sync of what the member has applied. The wish ends once that `is_all` that it has sent.
    pub fn take_wish_for_sync(&mut self, is_all: bool) -> bool {
        let is_wanted = self.is_sync_wanted || !self.newest.terms.is_unhurried;
        self.is_sync_wanted &= !is_all || (self.missing > 0 && !self.newest.terms.is_unhurried);
        is_wanted
    }

    fn take_header(&mut self) {
        let Some(mut header) = self.header.get(..HEADER_BYTES) else { return };
        self.missing = header.get_u32_le() as usize;
        let offset = header.get_u64_le();
        self.newest.visible_offset = self.newest.visible_offset.max(offset);
        let word = header.get_u64_le();
        self.newest.round = self.newest.round.max(word & ((1 << TERMS_SHIFT) - 1));
        self.newest.terms = LinkTerms::from_bits(word >> TERMS_SHIFT);
        self.is_sync_wanted |= !self.newest.terms.is_unhurried;
        if !self.newest.terms.is_offset_unsynced {
            self.synced_offset = self.synced_offset.max(offset);
        }
        self.has_been_replicated |= self.newest.terms.is_replicated;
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
            let (mut sent, terms) = (Vec::new(), LinkTerms::from_bits(step as u64));
            for (round, piece) in (1..).zip(&pieces) {
                LinkFrame { visible_offset: 7, round, terms }.encode(piece, &mut sent);
            }
            let (mut reader, mut input) = (LinkReader::default(), Vec::new());
            for arrived in sent.chunks(step) {
                let from = input.len();
                input.extend_from_slice(arrived);
                reader.strip(&mut input, from);
            }
            prop_assert_eq!(input, pieces.concat());
            prop_assert_eq!(reader.newest, LinkFrame { visible_offset: 7, round: pieces.len() as u64, terms });
        }
    }
}
