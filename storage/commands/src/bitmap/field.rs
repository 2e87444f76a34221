//! BITFIELD and BITFIELD_RO: integers of any width inside a string.
//!
//! All operations of a request are parsed before the first runs, so a request either runs whole or changes nothing.

use super::field_number::{FieldType, Overflow};
use super::{BAD_OFFSET, checked_offset};
use crate::context::Context;
use crate::string::edit_bytes;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::string::StoredString;
use std::ops::Range;

#[derive(Clone, Copy)]
enum BitfieldAction {
    Get,
    Set(i64),
    Increment(i64),
}

/// One operation of a request.
#[derive(Clone, Copy)]
struct BitfieldOperation {
    action: BitfieldAction,
    field: FieldType,
    offset: u64,
    overflow: Overflow,
}

impl BitfieldOperation {
    /// The bytes that the field lies in.
    fn bytes(&self) -> Range<usize> {
        usize::try_from(self.offset / 8).unwrap_or(usize::MAX)..self.field.end(self.offset)
    }
}

/// The bytes of each field of a request. None for a malformed request.
pub(crate) fn used_bytes(args: &Args<'_>) -> Vec<Range<usize>> {
    parse(u64::MAX, args).iter().flatten().map(BitfieldOperation::bytes).collect()
}

/// The offset of a field: of a bit, or with `#` how many such fields lie before it.
fn offset(bulk_max: u64, word: &[u8], field: FieldType) -> Result<u64, CommandError> {
    let offset = match word.strip_prefix(b"#") {
        Some(number) => parse_i64(number).and_then(|number| number.checked_mul(i64::from(field.bits))),
        None => parse_i64(word),
    };
    checked_offset(bulk_max, offset.ok_or(BAD_OFFSET)?)
}

fn overflow(args: &Args<'_>, index: usize) -> Result<Overflow, CommandError> {
    let known = [("WRAP", Overflow::Wrap), ("SAT", Overflow::Saturate), ("FAIL", Overflow::Fail)];
    let found = known.iter().find(|(name, _)| args.is(index, name));
    found.map(|(_, overflow)| *overflow).ok_or(CommandError::Text("ERR Invalid OVERFLOW type specified"))
}

fn parse(bulk_max: u64, args: &Args<'_>) -> Result<Vec<BitfieldOperation>, CommandError> {
    let mut operations = Vec::new();
    let (mut index, mut mode) = (2, Overflow::Wrap);
    while index < args.len() {
        let left = args.len() - index - 1;
        let has = |name: &str, words: usize| args.is(index, name) && left >= words;
        if has("OVERFLOW", 1) {
            mode = overflow(args, index + 1)?;
            index += 2;
            continue;
        }
        let writes = has("SET", 3) || has("INCRBY", 3);
        if !writes && !has("GET", 2) {
            return Err(CommandError::Syntax);
        }
        let field = FieldType::parse(args.at(index + 1)).ok_or(CommandError::Text(
            "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.",
        ))?;
        let offset = offset(bulk_max, args.at(index + 2), field)?;
        let action = if writes {
            let number = parse_i64(args.at(index + 3)).ok_or(CommandError::NotAnInteger)?;
            if args.is(index, "SET") { BitfieldAction::Set(number) } else { BitfieldAction::Increment(number) }
        } else {
            BitfieldAction::Get
        };
        operations.push(BitfieldOperation { action, field, offset, overflow: mode });
        index += if writes { 4 } else { 3 };
    }
    Ok(operations)
}

/// Runs one operation on its own bytes; the number to answer, or `None` where it does not fit, and whether the string was changed.
fn run(operation: &BitfieldOperation, bytes: &mut [u8]) -> (Option<i64>, bool) {
    let BitfieldOperation { action, field, offset, overflow } = *operation;
    let offset = offset % 8;
    let old = field.read(bytes, offset);
    let fitting = match action {
        BitfieldAction::Get => return (Some(old), false),
        BitfieldAction::Set(value) => field.fit(value, 0, overflow),
        BitfieldAction::Increment(by) => field.fit(old, by, overflow),
    };
    let Some(new) = fitting else { return (None, false) };
    field.write(bytes, offset, new);
    (Some(if matches!(action, BitfieldAction::Set(_)) { old } else { new }), field.read(bytes, offset) != old)
}

/// Answers operations that only read.
fn read(cx: &mut Context<'_>, args: &Args<'_>, operations: &[BitfieldOperation]) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (entry, reply) = cx.lookup(&key);
    let string = entry.map_or(Ok(StoredString::Bytes(b"")), |entry| entry.string())?;
    reply.array(operations.len());
    for operation in operations {
        reply.integer(string.with_part(operation.bytes(), |part| operation.field.read(part, operation.offset % 8)));
    }
    Ok(())
}

/// `BITFIELD key [GET type offset | [OVERFLOW WRAP|SAT|FAIL] SET type offset value | INCRBY type offset increment ...]`: for
/// each but OVERFLOW the number it read, replaced or made; null where it did not fit.
pub fn bitfield(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let operations = parse(cx.settings.bulk_max, args)?;
    let writes = operations.iter().filter(|operation| !matches!(operation.action, BitfieldAction::Get));
    let Some(length) = writes.map(|operation| operation.field.end(operation.offset)).max() else {
        return read(cx, args, &operations);
    };
    let key = cx.first_key(args);
    // A string that grows has changed, even if no number was written into it.
    let answers = edit_bytes(cx, &key, length, "setbit", |mut string| {
        let mut changed = false;
        let answers = operations.iter().map(|operation| {
            let (answer, has_changed) = string.change(operation.bytes(), |part| run(operation, part));
            changed |= has_changed;
            answer
        });
        (answers.collect::<Vec<_>>(), changed)
    })?;
    cx.reply.array(answers.len());
    for answer in answers {
        match answer {
            Some(number) => cx.reply.integer(number),
            None => cx.reply.null(),
        }
    }
    Ok(())
}

/// `BITFIELD_RO key [GET type offset ...]`.
pub fn bitfield_ro(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let operations = parse(cx.settings.bulk_max, args)?;
    if operations.iter().any(|operation| !matches!(operation.action, BitfieldAction::Get)) {
        return Err(CommandError::Text("ERR BITFIELD_RO only supports the GET subcommand"));
    }
    read(cx, args, &operations)
}
