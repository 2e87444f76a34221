//! BITPOS: the first bit that is set, or clear.

use super::range::{self, OffsetUnit};
use crate::context::Context;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::string::StoredString;

/// The bit to find and the range to search.
struct BitposRequest {
    bit: bool,
    start: i64,
    end: Option<i64>,
    unit: OffsetUnit,
}

impl BitposRequest {
    fn parse(args: &Args<'_>) -> Result<Self, CommandError> {
        let bit = match parse_i64(args.at(2)).ok_or(CommandError::NotAnInteger)? {
            0 => false,
            1 => true,
            _ => return Err(CommandError::Text("ERR The bit argument must be 1 or 0.")),
        };
        if args.len() > 6 {
            return Err(CommandError::Syntax);
        }
        let start = args.get(3).map_or(Ok(0), range::offset)?;
        let unit = OffsetUnit::parse(args, 5)?;
        let end = args.get(4).map(range::offset).transpose()?;
        Ok(Self { bit, start, end, unit })
    }

    /// Without an end the string goes on with zeros, so a clear bit is always found, the first one behind it at the latest.
    fn find(&self, string: StoredString<'_>) -> Result<Option<usize>, CommandError> {
        let Some((first, last)) = range::bits(string.text_length(), self.start, self.end.unwrap_or(-1), self.unit)
        else {
            return Ok(None);
        };
        let mut found = None;
        string.each_piece(first / 8..last / 8 + 1, |offset, piece| {
            let (own_first, own_last) =
                (first.saturating_sub(offset * 8), (last - offset * 8).min(piece.len() * 8 - 1));
            found = find(piece, self.bit, own_first, own_last).map(|position| offset * 8 + position);
            found.is_none()
        })?;
        Ok(found.or((!self.bit && self.end.is_none()).then_some(last + 1)))
    }
}

/// `BITPOS key bit [start [end [BYTE | BIT]]]`: the offset of the first such bit, or -1.
pub fn bitpos(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let request = BitposRequest::parse(args)?;
    let key = cx.first_key(args);
    let (entry, reply) = cx.lookup(&key);
    let found = match entry {
        Some(entry) => request.find(entry.string()?)?,
        // A missing key reads as zeros.
        None => (!request.bit).then_some(0),
    };
    match found {
        Some(position) => reply.count(position),
        None => reply.integer(-1),
    }
    Ok(())
}

/// The first bit of that value from `first` to `last`, which both lie in the string. Whole cache lines are skipped.
fn find(bytes: &[u8], bit: bool, first: usize, last: usize) -> Option<usize> {
    let flip = if bit { 0 } else { 0xff };
    let (head, tail) = (first / 8, last / 8);
    // As if set bits were sought: flipped, and those outside of the range cleared.
    let sought = |index: usize| {
        let mut byte = bytes[index] ^ flip;
        if index == head {
            byte &= range::from(first);
        }
        if index == tail {
            byte &= range::up_to(last);
        }
        byte
    };
    let in_byte = |index: usize| match sought(index) {
        0 => None,
        byte => Some(index * 8 + byte.leading_zeros() as usize),
    };
    if let Some(found) = in_byte(head) {
        return Some(found);
    }
    let (lines, _) = bytes[head + 1..(tail + 1).max(head + 1)].as_chunks::<64>();
    let is_skipped = |line: &&[u8; 64]| line.iter().fold(0, |sought, byte| sought | (byte ^ flip)) == 0;
    (head + 1 + lines.iter().take_while(is_skipped).count() * 64..=tail).find_map(in_byte)
}
