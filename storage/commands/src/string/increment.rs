//! INCR, INCRBY, DECR, DECRBY, INCRBYFLOAT.

use super::set::log_set;
use crate::context::Context;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::long_double::LongDouble;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::entry::Encoding;
use simurgh_values::entry::Expiry;
use simurgh_values::string::{StoredString, StringValue};

/// `INCR key`: the number afterwards.
pub fn incr(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    add(cx, args, 1)
}

/// `DECR key`: the number afterwards.
pub fn decr(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    add(cx, args, -1)
}

/// `INCRBY key increment`: the number afterwards.
pub fn incrby(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    add(cx, args, parse_i64(args.at(2)).ok_or(CommandError::NotAnInteger)?)
}

/// `DECRBY key decrement`: the number afterwards.
pub fn decrby(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let decrement = parse_i64(args.at(2)).ok_or(CommandError::NotAnInteger)?;
    add(cx, args, decrement.checked_neg().ok_or(CommandError::Text("ERR decrement would overflow"))?)
}

/// A stored value as an integer.
pub(super) fn as_integer(value: StoredString<'_>) -> Result<i64, CommandError> {
    match value {
        StoredString::Int(number) => Ok(number),
        StoredString::Bytes(bytes) => parse_i64(bytes).ok_or(CommandError::NotAnInteger),
        StoredString::Paged(_) => Err(CommandError::NotAnInteger),
    }
}

/// No float has so many bytes, so no more of a string is read.
pub(crate) const FLOAT_BYTES: usize = 5 << 10;

/// A stored value as a float.
pub(super) fn as_float(value: StoredString<'_>) -> Result<LongDouble, CommandError> {
    value.with_part(0..FLOAT_BYTES, LongDouble::parse).ok_or(CommandError::NotAFloat)
}

fn add(cx: &mut Context<'_>, args: &Args<'_>, increment: i64) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let sum = match cx.write(&key) {
        Some(mut entry) => {
            let before = as_integer(entry.view().string()?)?;
            let sum = before.checked_add(increment).ok_or(CommandError::IncrementOverflow)?;
            entry.set_value(StringValue::Int(sum), Encoding::Int);
            cx.changed(&key);
            sum
        }
        None => {
            cx.store(&key, StringValue::Int(increment), Expiry::Clear);
            increment
        }
    };
    cx.notify(Class::STRING, "incrby", &key);
    cx.reply.integer(sum);
    Ok(())
}

/// `INCRBYFLOAT key increment`: the number afterwards, as text.
pub fn incrbyfloat(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let before = match cx.write(&key) {
        Some(entry) => as_float(entry.view().string()?)?,
        None => LongDouble::ZERO,
    };
    let increment = LongDouble::parse(args.at(2)).ok_or(CommandError::NotAFloat)?;
    let sum = before.checked_add(increment).filter(|sum| sum.is_finite());
    let text = sum.ok_or(CommandError::IncrementNotFinite)?.format();
    // Redis keeps the result as text even where it is a whole number.
    let value = StringValue::Bytes(text.as_bytes());
    cx.store_update(&key, value, value.encoding(), Expiry::Keep);
    cx.notify(Class::STRING, "incrbyfloat", &key);
    log_set(cx, key.bytes, text.as_bytes(), Expiry::Keep);
    cx.reply.bulk(text.as_bytes());
    Ok(())
}
