//! Commands on arrays: <https://redis.io/docs/latest/commands/?group=array>. The type is in `storage/types/arrays`.

mod aggregate;
mod grep;
mod info;
mod read;
mod write;

pub use aggregate::arop;
pub use grep::argrep;
pub use info::{arcount, arinfo, arlen, arnext};
pub use read::{arget, argetrange, arlastitems, armget, arscan};
pub use write::{ardel, ardelrange, arinsert, armset, arring, arseek, arset};

use simurgh_arrays::{Element, INDEX_MAX, IndexRange};
use simurgh_protocol::number::{parse_i64, parse_u64};
use simurgh_protocol::resp::{Protocol, Reply};
use simurgh_protocol::{Args, CommandError};

const INVALID_INDEX: CommandError = CommandError::Text("ERR invalid array index");

/// Reads an unsigned number as Redis does, so that a Redis primary's commands all apply. A plain negative integer is refused.
/// Anything else is read as by C's `strtoull`, which allows blanks, a sign and zeros first, and wraps a negative number around.
fn parse_position(word: &[u8]) -> Result<u64, CommandError> {
    let lenient = || {
        if parse_i64(word).is_some() {
            return None;
        }
        let text = std::str::from_utf8(word.split(|byte| *byte == 0).next()?).ok()?;
        let text = text.trim_start_matches([' ', '\t', '\n', '\x0b', '\x0c', '\r']);
        match text.strip_prefix('-') {
            Some(digits) if !digits.starts_with('+') => digits.parse().ok().map(u64::wrapping_neg),
            _ => text.parse().ok(),
        }
    };
    parse_u64(word).or_else(lenient).ok_or(INVALID_INDEX)
}

fn parse_index(word: &[u8]) -> Result<u64, CommandError> {
    let index = parse_position(word)?;
    if index <= INDEX_MAX { Ok(index) } else { Err(INVALID_INDEX) }
}

/// The range that argument `at` and the next one name.
fn parse_range(args: &Args<'_>, at: usize) -> Result<IndexRange, CommandError> {
    Ok(IndexRange::new(parse_index(args.at(at))?, parse_index(args.at(at + 1))?))
}

/// Checks every index before a command acts on the first.
fn check_indexes<'a>(mut words: impl Iterator<Item = &'a [u8]>) -> Result<(), CommandError> {
    words.try_for_each(|word| parse_index(word).map(drop))
}

fn parse_limit(word: &[u8]) -> Result<usize, CommandError> {
    match parse_i64(word).ok_or(CommandError::NotAnInteger)? {
        ..=0 => Err(CommandError::Text("ERR LIMIT must be positive")),
        limit => Ok(usize::try_from(limit).unwrap_or(usize::MAX)),
    }
}

/// RESP's integers are signed, so a larger number is sent as a big number, which is a string in RESP2.
fn reply_unsigned(reply: &mut Reply, number: u64) {
    match i64::try_from(number) {
        Ok(integer) => reply.integer(integer),
        Err(_) if reply.protocol() == Protocol::Resp3 => {
            reply.encoded(format!("({number}\r\n").as_bytes());
        }
        Err(_) => reply.bulk(itoa::Buffer::new().format(number).as_bytes()),
    }
}

fn reply_element(reply: &mut Reply, element: Option<Element<'_>>) {
    match element {
        Some(element) => element.with_text(|text| reply.bulk(text)),
        None => reply.null(),
    }
}

fn reply_pair(reply: &mut Reply, index: u64, element: Element<'_>) {
    reply.array(2);
    reply_unsigned(reply, index);
    reply_element(reply, Some(element));
}
