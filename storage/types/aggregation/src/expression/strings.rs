//! The functions on texts. They count bytes, not characters.

use memchr::memmem::Finder;

use super::allowance::Allowance;
use crate::error::{Error, Result, invalid};
use crate::value::Value;

/// Redis's error for an argument of the wrong type, with its numbers for types and its name for the check.
pub(super) fn type_error(function: &str, arguments: &[Value], position: usize, check: &str) -> Error {
    let kind = match arguments[position].plain() {
        Value::Number(_) => 1,
        Value::Text(_) => 3,
        Value::Missing | Value::Null => 4,
        Value::Array(_) | Value::Map(_) | Value::Matches(_) => 6,
    };
    invalid!("Invalid type ({kind}) for argument {position} in function '{function}'. VALIDATE_ARG__{check} was false.")
}

pub(super) fn text_argument<'a>(function: &str, arguments: &'a [Value], position: usize) -> Result<&'a [u8]> {
    arguments[position].as_text().ok_or_else(|| type_error(function, arguments, position, "STRING(v, 0)"))
}

fn integer_argument(function: &str, arguments: &[Value], position: usize) -> Result<i64> {
    let Value::Number(number) = arguments[position].plain() else {
        return Err(type_error(function, arguments, position, "TYPE(v, RSValue_Number)"));
    };
    Ok(*number as i64)
}

/// Converts a text. Anything else gives null.
pub(super) fn map(value: &Value, convert: fn(&[u8]) -> Vec<u8>, allowance: &mut Allowance) -> Result<Value> {
    let Some(text) = value.as_text() else { return Ok(Value::Null) };
    allowance.make(text.len())?;
    Ok(Value::text(&convert(text)))
}

pub(super) fn starts_with(arguments: &[Value], _: &mut Allowance) -> Result<Value> {
    let text = text_argument("startswith", arguments, 0)?;
    Ok(text.starts_with(text_argument("startswith", arguments, 1)?).into())
}

pub(super) fn length(arguments: &[Value], _: &mut Allowance) -> Result<Value> {
    Ok(Value::Number(text_argument("strlen", arguments, 0)?.len() as f64))
}

/// Counts the occurrences, also those that overlap.
pub(super) fn contains(arguments: &[Value], allowance: &mut Allowance) -> Result<Value> {
    let mut rest = text_argument("contains", arguments, 0)?;
    let needle = text_argument("contains", arguments, 1)?;
    if needle.is_empty() {
        return Ok(Value::Number(rest.len() as f64 + 1.0));
    }
    let finder = Finder::new(needle);
    let mut count = 0.0;
    while let Some(start) = finder.find(rest) {
        allowance.read(needle.len())?;
        count += 1.0;
        rest = &rest[start + 1..];
    }
    Ok(Value::Number(count))
}

/// A negative offset counts from the end. A negative length leaves that many bytes out at the end.
pub(super) fn substring(arguments: &[Value], allowance: &mut Allowance) -> Result<Value> {
    let offset = integer_argument("substr", arguments, 1)?;
    let length = integer_argument("substr", arguments, 2)?;
    let text = arguments[0].as_text().ok_or_else(|| invalid!("Invalid type for substr. Expected string"))?;
    let size = text.len() as i64;
    let start = if offset < 0 { size + offset } else { offset };
    if !(0..size).contains(&start) {
        return Ok(Value::text(b""));
    }
    let end = if length < 0 { size + length } else { start.saturating_add(length) };
    let part = &text[start as usize..end.clamp(start, size) as usize];
    allowance.make(part.len())?;
    Ok(Value::text(part))
}

pub(super) fn format(arguments: &[Value], allowance: &mut Allowance) -> Result<Value> {
    let pattern = text_argument("format", arguments, 0)?;
    allowance.make(pattern.len())?;
    let mut values = arguments[1..].iter();
    let mut bytes = pattern.iter();
    let mut out = Vec::new();
    while let Some(&byte) = bytes.next() {
        if byte != b'%' {
            out.push(byte);
            continue;
        }
        let specifier = *bytes.next().ok_or_else(|| invalid!("Bad format string!"))?;
        if specifier == b'%' {
            out.push(b'%');
            continue;
        }
        let value = values.next().ok_or_else(|| invalid!("Not enough arguments for format"))?;
        if specifier != b's' {
            return Err(invalid!("Unknown format specifier passed"));
        }
        let text = if *value.plain() == Value::Null { "(null)".into() } else { value.to_text() };
        allowance.make(text.len())?;
        out.extend_from_slice(&text);
    }
    Ok(Value::text(&out))
}

/// Splits at any of the separators, strips each part, and drops the empty parts.
pub(super) fn split(arguments: &[Value], allowance: &mut Allowance) -> Result<Value> {
    let text = text_argument("split", arguments, 0)?;
    let separators = byte_set(if arguments.len() > 1 { text_argument("split", arguments, 1)? } else { b"," });
    let stripped = byte_set(if arguments.len() > 2 { text_argument("split", arguments, 2)? } else { b" " });
    let is_kept = |byte: &u8| !stripped[usize::from(*byte)];
    let mut parts = Vec::new();
    for part in text.split(|&byte| separators[usize::from(byte)]) {
        if let (Some(first), Some(last)) = (part.iter().position(is_kept), part.iter().rposition(is_kept)) {
            allowance.make(size_of::<Value>() + part.len())?;
            parts.push(Value::text(&part[first..=last]));
        }
    }
    Ok(Value::Array(parts.into()))
}

fn byte_set(bytes: &[u8]) -> [bool; 256] {
    let mut set = [false; 256];
    bytes.iter().for_each(|&byte| set[usize::from(byte)] = true);
    set
}
