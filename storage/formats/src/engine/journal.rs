//! A part of a large value's journal: the commands that have changed it between two checkpoints.
//!
//! ```text
//! the key that the commands name
//! for each command: its time, the number of words, the words
//! ```

use super::{damaged, read_bytes, read_number, write_bytes};
use simurgh_engines::Error;
use simurgh_protocol::Args;
use simurgh_protocol::resp::Range;
use simurgh_values::codec::cursor::{Cursor, RdbFault};
use simurgh_values::codec::length::write_length;

/// Appends a command to a part, which may be empty.
pub fn append<'w>(part: &mut Vec<u8>, key: &[u8], now_ms: i64, words: impl ExactSizeIterator<Item = &'w [u8]>) {
    if part.is_empty() {
        write_bytes(part, key);
    }
    part.extend_from_slice(&now_ms.to_le_bytes());
    write_length(part, words.len() as u64);
    words.for_each(|word| write_bytes(part, word));
}

/// Reads the commands of a part.
pub struct JournalReader<'a> {
    pub key: &'a [u8],
    part: &'a [u8],
    cursor: Cursor<'a>,
    ranges: Vec<Range>,
}

impl<'a> JournalReader<'a> {
    pub fn new(part: &'a [u8]) -> Result<Self, Error> {
        let mut cursor = Cursor::new(part);
        let key = read_bytes(&mut cursor).map_err(malformed)?;
        Ok(Self { key, part, cursor, ranges: Vec::new() })
    }

    /// The next command with its time.
    pub fn next_command(&mut self) -> Result<Option<(i64, Args<'_>)>, Error> {
        if self.cursor.remaining() == 0 {
            return Ok(None);
        }
        let now_ms = self.read_command().map_err(malformed)?;
        Ok(Some((now_ms, Args::new(self.part, &self.ranges))))
    }

    fn read_command(&mut self) -> Result<i64, RdbFault> {
        let now_ms = i64::from_le_bytes(self.cursor.array()?);
        self.ranges.clear();
        for _ in 0..read_number::<u32>(&mut self.cursor)? {
            let length = read_bytes(&mut self.cursor)?.len();
            let end = u32::try_from(self.cursor.consumed()).map_err(|_| RdbFault::TooLong)?;
            self.ranges.push(Range { start: end - length as u32, length: length as u32 });
        }
        if self.ranges.is_empty() { Err(RdbFault::Empty) } else { Ok(now_ms) }
    }
}

fn malformed(_: RdbFault) -> Error {
    damaged("the journal of a large value")
}
