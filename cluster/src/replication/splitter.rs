//! Splits the bytes from a primary into whole commands and whole transactions.
//!
//! A transaction is handed out only with its EXEC, so a replica's offset never lies inside one. Parsing resumes where it
//! stopped, so a large command costs the same in any number of pieces.

use super::{PeerError, parse_count};
use simurgh_protocol::Args;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::resp::Range;

/// A batch ends at the first boundary after this many commands, which bounds how long readers wait for it.
const BATCH_COMMANDS: usize = 512;
/// A type byte, 19 digits and CR LF.
const HEADER_BYTES_MAX: usize = 22;

/// Where a command's bytes and the ranges of its arguments end.
#[derive(Clone, Copy, Debug, Default)]
struct CommandEnd {
    byte: usize,
    range: usize,
    /// A transaction is open behind it.
    in_transaction: bool,
}

/// The parser's place in the input that is not consumed yet.
#[derive(Debug, Default)]
pub struct CommandSplitter {
    scanned: usize,
    arguments_left: u64,
    /// Each counts from the start of its command.
    ranges: Vec<Range>,
    ends: Vec<CommandEnd>,
    /// How many commands precede the open transaction, or all of them.
    whole: usize,
}

/// Whole commands and transactions.
#[derive(Clone, Copy, Debug)]
pub struct StreamCommands<'a> {
    /// Their bytes as they were received.
    pub bytes: &'a [u8],
    ranges: &'a [Range],
    ends: &'a [CommandEnd],
}

/// A batch without its bytes, which can move to another thread.
#[derive(Debug)]
pub struct BatchOutline {
    ranges: Vec<Range>,
    ends: Vec<CommandEnd>,
}

impl BatchOutline {
    /// The batch, given the input that it was split from.
    #[must_use]
    pub fn commands<'a>(&'a self, input: &'a [u8]) -> StreamCommands<'a> {
        let length = self.ends.last().map_or(0, |last| last.byte);
        StreamCommands { bytes: &input[..length], ranges: &self.ranges, ends: &self.ends }
    }
}

impl<'a> StreamCommands<'a> {
    /// Copies all but the bytes.
    #[must_use]
    pub fn outline(self) -> BatchOutline {
        BatchOutline { ranges: self.ranges.to_vec(), ends: self.ends.to_vec() }
    }

    /// The arguments and the bytes of each command.
    pub fn iter(self) -> impl Iterator<Item = (Args<'a>, &'a [u8])> {
        self.ends.iter().scan(CommandEnd::default(), move |previous, end| {
            let start = std::mem::replace(previous, *end);
            let bytes = &self.bytes[start.byte..end.byte];
            Some((Args::new(bytes, &self.ranges[start.range..end.range]), bytes))
        })
    }

    /// Whether a transaction is open behind the command at `index`.
    #[must_use]
    pub fn is_in_transaction_after(self, index: usize) -> bool {
        self.ends[index].in_transaction
    }
}

impl CommandSplitter {
    /// The next batch at the front of `input`. After a batch, call again with the input behind the commands that were applied.
    pub fn split<'a>(&'a mut self, input: &'a [u8]) -> Result<Option<StreamCommands<'a>>, PeerError> {
        if self.whole > 0 {
            self.ranges.clear();
            self.ranges.shrink_to(BATCH_COMMANDS * 16);
            self.ends.clear();
            (self.scanned, self.arguments_left, self.whole) = (0, 0, 0);
        }
        while self.whole < Knob::PrimaryBatch.or(BATCH_COMMANDS) && self.scan_command(input)? {}
        let ends = &self.ends[..self.whole];
        Ok(ends.last().map(|last| StreamCommands { bytes: &input[..last.byte], ranges: &self.ranges, ends }))
    }

    /// Returns whether one more command is complete.
    fn scan_command(&mut self, input: &[u8]) -> Result<bool, PeerError> {
        let start = self.ends.last().copied().unwrap_or_default();
        if self.arguments_left == 0 {
            let Some((count, next)) = header(input, self.scanned, b'*')? else { return Ok(false) };
            if count == 0 {
                return Err(PeerError::Malformed("an empty command"));
            }
            (self.arguments_left, self.scanned) = (count, next);
        }
        while self.arguments_left > 0 {
            let Some((length, first)) = header(input, self.scanned, b'$')? else { return Ok(false) };
            if (first - start.byte) as u64 + length > u64::from(u32::MAX) {
                return Err(PeerError::Malformed("a command is longer than 4 GiB"));
            }
            let end = first + length as usize;
            match input.get(end..end + 2) {
                None => return Ok(false),
                Some(b"\r\n") => self.ranges.push(Range { start: (first - start.byte) as u32, length: length as u32 }),
                Some(_) => return Err(PeerError::Malformed("an argument does not end with CR LF")),
            }
            (self.arguments_left, self.scanned) = (self.arguments_left - 1, end + 2);
        }
        let args = Args::new(&input[start.byte..], &self.ranges[start.range..]);
        let in_transaction = if start.in_transaction { !args.is(0, "EXEC") } else { args.is(0, "MULTI") };
        self.ends.push(CommandEnd { byte: self.scanned, range: self.ranges.len(), in_transaction });
        if !in_transaction {
            self.whole = self.ends.len();
        }
        Ok(true)
    }
}

/// The number in the line at `at`, which begins with `kind`, and where the line ends.
#[inline(always)]
fn header(input: &[u8], at: usize, kind: u8) -> Result<Option<(u64, usize)>, PeerError> {
    let digit = |byte: u8| u64::from(byte - b'0');
    match input[at..] {
        [first, ones @ b'0'..=b'9', b'\r', b'\n', ..] if first == kind => Ok(Some((digit(ones), at + 4))),
        [first, tens @ b'1'..=b'9', ones @ b'0'..=b'9', b'\r', b'\n', ..] if first == kind => {
            Ok(Some((digit(tens) * 10 + digit(ones), at + 5)))
        }
        _ => any_header(input, at, kind),
    }
}

/// As [`header`], for a line of any length, also an incomplete one.
fn any_header(input: &[u8], at: usize, kind: u8) -> Result<Option<(u64, usize)>, PeerError> {
    const BAD_LENGTH: PeerError = PeerError::Malformed("an invalid length");
    let line = &input[at..input.len().min(at + HEADER_BYTES_MAX)];
    if line.first().is_some_and(|&first| first != kind) {
        return Err(PeerError::Malformed("a command is not an array of strings"));
    }
    let Some(end) = line.iter().position(|&byte| byte == b'\n') else {
        return if line.len() < HEADER_BYTES_MAX { Ok(None) } else { Err(BAD_LENGTH) };
    };
    let number = line[1..end].strip_suffix(b"\r").and_then(parse_count).ok_or(BAD_LENGTH)?;
    Ok(Some((number, at + end + 1)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use simurgh_protocol::resp::encode_command;

    const UNITS: [&str; 4] = ["ping", "SET k ", "multi;SELECT 3;SET k EXEC;exec", "RPUSH list *1\r\n $3"];

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        #[test]
        fn batches_end_between_transactions_and_lose_nothing(
            units in prop::collection::vec(prop::sample::select(&UNITS[..]), 1..120),
            piece in prop_oneof![1..60usize, Just(9999)],
        ) {
            let (mut stream, mut boundaries) = (Vec::new(), Vec::new());
            for unit in units {
                for command in unit.split(';') {
                    encode_command(&mut stream, command.split(' ').map(str::as_bytes).collect::<Vec<_>>().into_iter());
                }
                boundaries.push(stream.len());
            }
            let (mut splitter, mut applied) = (CommandSplitter::default(), Vec::new());
            for end in (0..stream.len()).step_by(piece).chain([stream.len()]) {
                while let Some(batch) = splitter.split(&stream[applied.len()..end]).unwrap() {
                    for (index, (args, _)) in batch.iter().enumerate() {
                        encode_command(&mut applied, args.from(0));
                        prop_assert_eq!(batch.is_in_transaction_after(index), !boundaries.contains(&applied.len()));
                    }
                    prop_assert!(boundaries.contains(&applied.len()) && applied.ends_with(batch.bytes));
                }
            }
            prop_assert_eq!(applied, stream);
        }
    }

    #[test]
    fn anything_but_commands_is_refused() {
        for input in ["\n", "#TS:1\r\n", "PING\r\n", "*0\r\n", "*-1\r\n", "*1\r\n$4294967296\r\n", "*1\r\n$1\r\nabc"] {
            assert!(CommandSplitter::default().split(input.as_bytes()).is_err(), "{input:?}");
        }
    }
}
