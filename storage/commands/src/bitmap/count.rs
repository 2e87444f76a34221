//! BITCOUNT: how many bits are set.

use super::range::{self, OffsetUnit};
use crate::context::Context;
use simurgh_processor::bits::count_ones;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::string::StoredString;

/// `BITCOUNT key [start end [BYTE | BIT]]`: the number of set bits, 0 when the key is not there.
pub fn bitcount(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let range = match args.len() {
        2 => None,
        4 | 5 => {
            let (start, end) = (range::offset(args.at(2))?, range::offset(args.at(3))?);
            Some((start, end, OffsetUnit::parse(args, 4)?))
        }
        _ => return Err(CommandError::Syntax),
    };
    let key = cx.first_key(args);
    let (entry, reply) = cx.lookup(&key);
    reply.count(match entry {
        Some(entry) => count(entry.string()?, range)?,
        None => 0,
    });
    Ok(())
}

fn count(string: StoredString<'_>, range: Option<(i64, i64, OffsetUnit)>) -> Result<usize, CommandError> {
    let (start, end, unit) = range.unwrap_or((0, -1, OffsetUnit::Byte));
    // Unlike elsewhere, two negative offsets in the wrong order mean nothing even if both lie before the string.
    let is_reversed = start < 0 && end < 0 && start > end;
    let Some((first, last)) = range::bits(string.text_length(), start, end, unit).filter(|_| !is_reversed) else {
        return Ok(0);
    };
    let mut sum = 0;
    string.each_piece(first / 8..last / 8 + 1, |offset, piece| {
        let byte_of = |bit: usize| piece.get((bit / 8).wrapping_sub(offset)).copied().unwrap_or(0);
        let (head, tail) = (byte_of(first) & !range::from(first), byte_of(last) & !range::up_to(last));
        sum += count_ones(piece) - (head.count_ones() + tail.count_ones()) as usize;
        true
    })?;
    Ok(sum)
}
