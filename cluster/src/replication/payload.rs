//! The framing of a snapshot on a link: `$<length>` and that many bytes, or `$EOF:<mark>` and bytes up to the same mark.

use super::{PeerError, parse_count};

/// The length of the mark.
pub const EOF_MARK_BYTES: usize = 40;

/// How the rest of a snapshot ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PayloadFrame {
    /// After this many more bytes.
    Length(u64),
    /// Before this mark. The primary sends nothing after it until the replica acknowledges.
    Mark([u8; EOF_MARK_BYTES]),
}

impl PayloadFrame {
    /// Reads the line before the snapshot.
    pub fn parse(line: &[u8]) -> Result<Self, PeerError> {
        let frame = match line.strip_prefix(b"$EOF:") {
            Some(mark) => mark.try_into().ok().map(Self::Mark),
            None => line.strip_prefix(b"$").and_then(parse_count).map(Self::Length),
        };
        frame.ok_or_else(|| PeerError::refused("PSYNC", line))
    }

    /// Whether the whole snapshot has been taken.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        *self == Self::Length(0)
    }

    /// Removes from `input` the bytes that certainly belong to the snapshot, and returns them.
    pub fn take(&mut self, input: &mut Vec<u8>) -> Vec<u8> {
        let length = match self {
            Self::Length(left) => {
                let length = (*left).min(input.len() as u64);
                *left -= length;
                length as usize
            }
            Self::Mark(mark) => {
                let length = input.len().saturating_sub(EOF_MARK_BYTES);
                if input.ends_with(mark) {
                    input.truncate(length);
                    *self = Self::Length(0);
                }
                length
            }
        };
        let rest = input.split_off(length);
        std::mem::replace(input, rest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_snapshot_arrives_whole_in_pieces_of_any_size(snapshot: Vec<u8>, piece in 1..90usize, has_mark: bool) {
            let mark = "0123456789".repeat(4);
            let (line, tail) = if has_mark { (format!("$EOF:{mark}"), &*mark) } else { (format!("${}", snapshot.len()), "*1") };
            let (mut frame, mut input, mut taken) = (PayloadFrame::parse(line.as_bytes()).unwrap(), Vec::new(), Vec::new());
            for bytes in [&snapshot, tail.as_bytes()].concat().chunks(piece) {
                input.extend_from_slice(bytes);
                taken.extend(frame.take(&mut input));
            }
            prop_assert!(frame.is_complete());
            prop_assert_eq!(taken, snapshot);
            prop_assert_eq!(input, if has_mark { &b""[..] } else { b"*1" });
        }
    }
}
