//! Converts Lua values to replies (<https://redis.io/docs/latest/develop/programmability/lua-api/>, "Data type
//! conversion").

use super::super::EngineShared;
use super::super::memory::NO_MEMORY;
use super::super::meter::STEPS_PER_VALUE;
use super::caller::Upvalue;
use super::protected::ProtectedCall;
use super::values::{TableRef, ValueRef};
use simurgh_protocol::Reply;
use simurgh_protocol::resp::Protocol;
use std::convert::Infallible;
use std::ffi::c_int;

/// How deep a value may nest before its inside is answered with an error.
const DEPTH_MAX: usize = 1000;
const MOVED_BYTES_PER_STEP: usize = 64;
/// How many errors of one reply are counted: a note takes more than an error of the reply.
const NOTED_MAX: usize = 1 << 16;

/// The fields that make a table something other than an array. The first one with the right type counts.
const MARKS: [Upvalue; 7] =
    [Upvalue::Err, Upvalue::Ok, Upvalue::Double, Upvalue::Map, Upvalue::Set, Upvalue::BigNumber, Upvalue::Verbatim];

/// Writes the value that a run has returned. Its methods raise.
pub(super) struct ReplyWriter<'a> {
    pub call: ProtectedCall<'a>,
    pub shared: &'a EngineShared,
    pub reply: &'a mut Reply,
}

impl ReplyWriter<'_> {
    /// If the script has asked for RESP3, booleans are booleans.
    #[inline(always)]
    pub fn value(&mut self, value: ValueRef<'_>, depth: usize) {
        if self.reply.len() > self.shared.reply_max.get() {
            self.call.raise(NO_MEMORY);
        }
        if self.reply.is_stopped() {
            return;
        }
        self.call.spend(self.shared, STEPS_PER_VALUE);
        if depth > DEPTH_MAX {
            return self.error(b"ERR reached lua stack limit", false);
        }
        match value {
            ValueRef::Text(text) => self.reply.bulk(text),
            ValueRef::Boolean(value) if self.shared.protocol.get() == Protocol::Resp3 => self.reply.boolean(value),
            ValueRef::Boolean(true) => self.reply.integer(1),
            ValueRef::Number(number) => self.reply.integer(truncated(number)),
            ValueRef::Table(table) => self.table(table, depth),
            ValueRef::Boolean(false) | ValueRef::Nil | ValueRef::Null | ValueRef::Other(_) => self.reply.null(),
        }
    }

    /// Writes an error, and notes it for the counters.
    #[cold]
    fn error(&mut self, text: &[u8], of_command: bool) {
        let from = self.reply.len();
        self.reply.error_bytes(text);
        let mut errors = self.shared.errors.borrow_mut();
        if errors.len() < NOTED_MAX {
            errors.push((self.reply.bytes()[from..].to_vec(), of_command));
        }
    }

    #[inline(never)]
    fn table(&mut self, table: TableRef<'_>, depth: usize) {
        if !table.any_field(&MARKS, |name, value| self.marked(table, name, value, depth)) {
            self.array(table, depth);
        }
    }

    /// Writes a table by one of its [`MARKS`]. Returns false if that field has the wrong type.
    #[inline(never)]
    fn marked(&mut self, table: TableRef<'_>, name: Upvalue, value: ValueRef<'_>, depth: usize) -> bool {
        match (name, value) {
            (Upvalue::Err, ValueRef::Text(text)) => {
                let of_command = table.any_field(&[Upvalue::OfCommand], |_, it| matches!(it, ValueRef::Boolean(true)));
                self.error(line(text), of_command);
            }
            (Upvalue::Ok, ValueRef::Text(text)) => self.reply.simple_bytes(line(text)),
            (Upvalue::Double, ValueRef::Number(number)) => self.reply.double(number),
            (Upvalue::Map, ValueRef::Table(pairs)) => self.pairs(pairs, true, depth),
            (Upvalue::Set, ValueRef::Table(pairs)) => self.pairs(pairs, false, depth),
            (Upvalue::BigNumber, ValueRef::Text(text)) => write_big_number(line(text), self.reply),
            (Upvalue::Verbatim, ValueRef::Table(parts)) => return self.verbatim(parts),
            _ => return false,
        }
        true
    }

    /// Returns false if the table lacks a part.
    fn verbatim(&mut self, parts: TableRef<'_>) -> bool {
        parts.any_field(&[Upvalue::Format], |_, format| {
            parts.any_field(&[Upvalue::String], |_, text| {
                let (ValueRef::Text(format), ValueRef::Text(text)) = (format, text) else { return false };
                self.reply.verbatim(&format!("{:<3.3}", String::from_utf8_lossy(line(format))), text);
                true
            })
        })
    }

    /// The array ends before its first nil.
    fn array(&mut self, table: TableRef<'_>, depth: usize) {
        let mark = self.reply.open_array();
        let mut length = 0;
        let _ = table.items(c_int::MAX, |index, item| {
            if let ValueRef::Nil = item {
                return Err(());
            }
            self.value(item, depth + 1);
            length = index;
            Ok(())
        });
        // The header moves all that is behind it.
        self.call.spend(self.shared, (self.reply.len() - mark) / MOVED_BYTES_PER_STEP);
        self.reply.close_array(mark, length as usize);
    }

    /// Writes a map, or the keys as a set.
    fn pairs(&mut self, table: TableRef<'_>, is_map: bool, depth: usize) {
        if is_map {
            self.reply.map(table.pair_count());
        } else {
            self.reply.set(table.pair_count());
        }
        let Ok(()) = table.pairs(|key, value| {
            [key, value].into_iter().take(if is_map { 2 } else { 1 }).for_each(|part| self.value(part, depth + 1));
            Ok::<_, Infallible>(())
        });
    }
}

/// A number as C casts it to `long long`.
fn truncated(number: f64) -> i64 {
    const LIMIT: f64 = 9_223_372_036_854_775_808.0;
    if (-LIMIT..LIMIT).contains(&number) { number as i64 } else { i64::MIN }
}

/// A string as C sees it, up to the first zero byte.
fn line(text: &[u8]) -> &[u8] {
    text.split(|byte| *byte == 0).next().unwrap_or_default()
}

fn write_big_number(digits: &[u8], reply: &mut Reply) {
    if reply.protocol() == Protocol::Resp2 {
        let plain = |byte: &u8| if matches!(byte, b'\r' | b'\n') { b' ' } else { *byte };
        return reply.bulk(&digits.iter().map(plain).collect::<Vec<u8>>());
    }
    let from = reply.len();
    reply.error_bytes(digits);
    reply.buffer()[from] = b'(';
}
