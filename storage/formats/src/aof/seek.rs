//! Finds where a member's increments pass a given offset of the change stream. Their checksums are left to the replay.

use super::mark::StreamMark;
use super::record::{self, Parsed, RecordLimits};
use super::seal::{self, Annotation, AnnotationLine, first_line};

/// What a piece of an increment has shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sought {
    /// The offset does not lie in so many bytes at the front. Go on behind them, or with a longer piece if there are none.
    Later(usize),
    /// The records that begin in front of this byte of the piece are those up to the offset.
    Found {
        /// Counted from the front of the piece.
        byte: usize,
        /// The last mark up to the offset. It belongs to another history than `next` if it ends a tail that was undone.
        previous: Option<StreamMark>,
        /// The first mark beyond the offset.
        next: StreamMark,
    },
    /// The files begin beyond the offset, or hold other bytes than the stream around it.
    Missing,
    /// No record follows, however long the piece is. That is damage, unless the file is about to end.
    Unreadable,
}

/// A search through consecutive increments.
#[derive(Debug)]
pub struct OffsetSearch {
    wanted: u64,
    /// The last mark so far.
    reached: Option<StreamMark>,
}

impl OffsetSearch {
    /// A search for the end of the record that brings the stream to `offset`.
    #[must_use]
    pub fn new(offset: u64) -> Self {
        Self { wanted: offset, reached: None }
    }

    /// `piece` begins at the front of an increment, behind a seal, or where the last call has asked for.
    pub fn read(&mut self, piece: &[u8]) -> Sought {
        let mut ranges = Vec::new();
        // The start and the length of each record since the last mark, which ends at `passed`.
        let mut records = Vec::new();
        let mut passed = 0;
        let mut at = 0;
        loop {
            let rest = &piece[at..];
            if !rest.starts_with(b"#") {
                ranges.clear();
                let length = match record::parse(rest, &RecordLimits::default(), &mut ranges) {
                    Parsed::Complete { length } => length,
                    Parsed::Incomplete { .. } => return Sought::Later(passed),
                    Parsed::Malformed { .. } => return Sought::Unreadable,
                };
                records.push((at, length));
                at += length;
                continue;
            }
            let line = match first_line(rest, false) {
                AnnotationLine::Whole(line) => line,
                AnnotationLine::Unfinished => return Sought::Later(passed),
                AnnotationLine::Endless { .. } => return Sought::Unreadable,
            };
            at += line.len();
            let Annotation::Mark(mark, is_same) = seal::parse(line) else { continue };
            if mark.offset > self.wanted {
                let is_at_front =
                    self.reached.is_some_and(|reached| reached.offset == self.wanted || records.is_empty());
                let within = start_of_last(mark.offset - self.wanted, &records).filter(|_| is_same);
                let byte = if is_at_front { Some(passed) } else { within };
                return byte.map_or(Sought::Missing, |byte| Sought::Found { byte, previous: self.reached, next: mark });
            }
            self.reached = Some(mark);
            records.clear();
            passed = at;
        }
    }
}

/// Where the last `bytes` of the records begin, if a record begins there.
fn start_of_last(mut bytes: u64, records: &[(usize, usize)]) -> Option<usize> {
    for &(start, length) in records.iter().rev() {
        bytes = bytes.checked_sub(length as u64)?;
        if bytes == 0 {
            return Some(start);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lineage::ReplicationId;

    /// Its argument looks like a mark.
    const RECORD: &[u8] = b"*1\r\n$19\r\n\r\n#OFFSET:999999\r\n.\r\n";

    fn records_up_to(offset: u64, file: &[u8], first_window: usize) -> Option<usize> {
        let mut search = OffsetSearch::new(offset);
        let mut window = first_window;
        let mut at = 0;
        loop {
            match search.read(&file[at..file.len().min(at + window)]) {
                Sought::Found { byte, .. } => {
                    return Some(memchr::memmem::find_iter(&file[..at + byte], RECORD).count());
                }
                Sought::Missing | Sought::Unreadable => return None,
                Sought::Later(0) => window *= 2,
                Sought::Later(bytes) => at += bytes,
            }
        }
    }

    #[test]
    fn an_offset_is_found_only_where_the_marks_prove_it() {
        assert_eq!(RECORD.len(), 30);
        let mut file = Vec::new();
        for (records, offset, is_same) in [(1, 100, false), (3, 190, true), (0, 300, false), (2, 360, false)] {
            file.extend([b"#TS:1\r\n", RECORD].concat().repeat(records));
            StreamMark { offset, replicated: Some((ReplicationId::of([1; 3]), 0)) }.write(&mut file, is_same);
        }
        let found = [(100, 1), (130, 2), (160, 3), (190, 4), (250, 4), (300, 4)];
        for window in 1..=file.len() {
            for (offset, records) in found {
                assert_eq!(records_up_to(offset, &file, window), Some(records), "{offset}");
            }
            for offset in [70, 131, 330] {
                assert_eq!(records_up_to(offset, &file, window), None, "{offset}");
            }
        }
    }
}
