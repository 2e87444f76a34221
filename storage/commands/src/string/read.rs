//! GET, GETRANGE, MGET, STRLEN, SUBSTR: commands that only read.

use super::{reply_value, reply_value_or_null};
use crate::context::Context;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::shared_bytes::RequestBuffer;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::string::StoredString;

/// `GET key`: the value, or null.
#[inline(never)]
pub fn get(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    match cx.lookup_inline(&key) {
        (Some(entry), reply) if entry.is_indirect() => {
            std::hint::cold_path();
            match entry.to_shared() {
                Some(bytes) => cx.reply_shared(bytes),
                None => reply_value(reply, entry.string()?),
            }
        }
        (Some(entry), reply) => match entry.string()? {
            StoredString::Bytes(bytes) => reply.bulk_inline(bytes),
            other @ (StoredString::Int(_) | StoredString::Paged(_)) => reply_value(reply, other),
        },
        (None, reply) => reply.null(),
    }
    Ok(())
}

/// `MGET key [key ...]`: the values, each of them or null.
pub fn mget(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    cx.reply.array(args.len() - 1);
    for bytes in args.from(1) {
        let key = cx.key(bytes);
        let (entry, reply) = cx.lookup(&key);
        match entry.and_then(|entry| entry.to_shared()) {
            Some(bytes) => cx.reply_shared(bytes),
            None => reply_value_or_null(reply, entry.and_then(|entry| entry.string().ok())),
        }
    }
    Ok(())
}

/// `STRLEN key`: the length in bytes, 0 when the key is not there.
pub fn strlen(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (entry, reply) = cx.lookup(&key);
    reply.count(entry.map_or(Ok(0), |entry| entry.string().map(|value| value.text_length()))?);
    Ok(())
}

/// `GETRANGE key start end`: the bytes between two offsets, both included; negative ones count from the end.
pub fn getrange(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let start = parse_i64(args.at(2)).ok_or(CommandError::NotAnInteger)?;
    let end = parse_i64(args.at(3)).ok_or(CommandError::NotAnInteger)?;
    let key = cx.first_key(args);
    let (entry, reply) = cx.lookup(&key);
    if let Some(bytes) = entry.and_then(|entry| entry.shared())
        && let part = range(bytes.len(), start, end)
        // A small part would keep a large buffer alive, and make the next change copy all of it.
        && RequestBuffer::is_worth_keeping(part.len(), bytes.len())
    {
        let part = bytes.slice(part);
        cx.reply_shared(part);
        return Ok(());
    }
    match entry {
        Some(entry) => {
            let string = entry.string()?;
            string.with_part(range(string.text_length(), start, end), |part| reply.bulk(part));
        }
        None => reply.bulk(b""),
    }
    Ok(())
}

/// `SUBSTR key start end`: GETRANGE under its old name.
pub fn substr(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    getrange(cx, args)
}

/// The bytes that GETRANGE's offsets pick from a string of `length`.
///
/// Two negative offsets in the wrong order pick nothing; otherwise offsets before the string mean its first byte, so that
/// `-100 -50` picks that byte, as in Redis.
pub(crate) fn range(length: usize, start: i64, end: i64) -> std::ops::Range<usize> {
    if length == 0 || (start < 0 && end < 0 && start > end) {
        return 0..0;
    }
    let length = length as i64;
    let from_start = |offset: i64| if offset < 0 { (length + offset).max(0) } else { offset };
    let (start, end) = (from_start(start), from_start(end).min(length - 1));
    if start > end {
        return 0..0;
    }
    start as usize..end as usize + 1
}
