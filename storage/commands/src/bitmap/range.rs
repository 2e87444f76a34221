//! Converts a start, an end and a unit to a range of bits.
//!
//! Both ends are included, and negative ones count from the end of the string. BITCOUNT and BITPOS share this.

use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use std::ops::Range;

/// The unit of a request's offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetUnit {
    /// Bytes, unless the request says otherwise.
    Byte,
    /// Single bits.
    Bit,
}

impl OffsetUnit {
    /// The argument at `index`, if there is one.
    pub fn parse(args: &Args<'_>, index: usize) -> Result<Self, CommandError> {
        match args.get(index) {
            None => Ok(Self::Byte),
            Some(_) if args.is(index, "BIT") => Ok(Self::Bit),
            Some(_) if args.is(index, "BYTE") => Ok(Self::Byte),
            Some(_) => Err(CommandError::Syntax),
        }
    }
}

/// An offset as the client gave it.
pub fn offset(word: &[u8]) -> Result<i64, CommandError> {
    parse_i64(word).ok_or(CommandError::NotAnInteger)
}

/// The first and the last bit of the range in a string of `length` bytes; `None` if it is empty.
pub fn bits(length: usize, start: i64, end: i64, unit: OffsetUnit) -> Option<(usize, usize)> {
    let total = match unit {
        OffsetUnit::Byte => length as i64,
        OffsetUnit::Bit => length as i64 * 8,
    };
    let from_start = |offset: i64| if offset < 0 { (total + offset).max(0) } else { offset };
    let (start, end) = (from_start(start), from_start(end).min(total - 1));
    if start > end {
        return None;
    }
    let (start, end) = (start as usize, end as usize);
    Some(match unit {
        OffsetUnit::Byte => (start * 8, end * 8 + 7),
        OffsetUnit::Bit => (start, end),
    })
}

/// The bytes that `[start [end [BYTE | BIT]]]` picks, from argument `at` on.
pub fn picked_bytes(args: &Args<'_>, at: usize, length: usize) -> Option<Range<usize>> {
    let number = |at| args.get(at).and_then(parse_i64);
    let unit = OffsetUnit::parse(args, at + 2).ok()?;
    let (first, last) = bits(length, number(at).unwrap_or(0), number(at + 1).unwrap_or(-1), unit)?;
    Some(first / 8..last / 8 + 1)
}

/// Of the byte that holds the bit, that bit and those after it.
pub fn from(bit: usize) -> u8 {
    0xff >> (bit % 8)
}

/// Of the byte that holds the bit, that bit and those before it.
pub fn up_to(bit: usize) -> u8 {
    0xff << (7 - bit % 8)
}
