//! `cmsgpack`: MessagePack as lua-cmsgpack 0.4 reads and writes it (<https://github.com/msgpack/msgpack/blob/master/spec.md>).
#![allow(unsafe_code)]

use super::arguments::{first_text, int, is_omitted};
use super::memory::{CODEC_BUFFER_BYTES, REFERENCES_MAX, RESULTS_MAX};
use super::meter::{self, OutputMeter};
use super::native::arity::count_arguments;
use super::native::builder::{self, Builder};
use super::native::values::{self, TableRef, ValueRef};
use super::raise::{CodecError, bad_argument, fault};
use mlua::{Lua, MultiValue, Table, Value, Variadic};

/// Tables nested deeper are written as nil.
const ENCODE_DEPTH_MAX: usize = 16;
/// Input nested deeper is refused.
const DECODE_DEPTH_MAX: usize = 1000;

/// Arguments of `pack`.
const ARGUMENTS_MAX: usize = 4000;
/// Arguments that are read together: Lua's stack has no room for a second copy of all.
const PUSHED_MAX: usize = 1000;

/// The library.
pub(super) fn table(lua: &Lua) -> mlua::Result<Table> {
    let table = lua.create_table()?;
    table.raw_set("_NAME", "cmsgpack")?;
    table.raw_set("_VERSION", "lua-cmsgpack 0.4.0")?;
    table.raw_set("_COPYRIGHT", "Copyright (C) 2012, Salvatore Sanfilippo")?;
    table.raw_set("_DESCRIPTION", "MessagePack C implementation for Lua")?;
    let pack = lua.create_function(|lua, args: MultiValue| {
        if args.len() > ARGUMENTS_MAX {
            return Err(bad_argument(lua, 0, "pack", "Too many arguments for MessagePack pack."));
        }
        if args.is_empty() {
            return Err(bad_argument(lua, 0, "pack", "MessagePack pack needs input."));
        }
        let (mut out, mut meter) = (Vec::with_capacity(CODEC_BUFFER_BYTES), OutputMeter::new(lua));
        for some in args.into_vec().chunks(PUSHED_MAX) {
            let some: Variadic<_> = some.iter().collect();
            // SAFETY: the output is owned here, and `write` and `write_table` own nothing that needs dropping.
            let written = unsafe { values::read(lua, some, |value| write(value, 0, &mut out, &mut meter)) }?;
            written.map_err(|refusal| refusal.into_error(lua))?;
        }
        meter.next_value(out.len()).map_err(|refusal| refusal.into_error(lua))?;
        lua.create_string(out)
    })?;
    table.raw_set("pack", pack)?;
    let unpack = lua.create_function(|lua, args: MultiValue| read(lua, &args, "unpack", None, 0))?;
    table.raw_set("unpack", unpack)?;
    let one = lua.create_function(|lua, args: MultiValue| {
        let offset = offset(lua, &args, 1, "unpack_one")?;
        read(lua, &args, "unpack_one", Some(1), offset)
    })?;
    table.raw_set("unpack_one", one)?;
    let limited = lua.create_function(|lua, args: MultiValue| {
        let limit = i64::from(int(lua, &args, 1, "unpack_limit")?);
        let offset = offset(lua, &args, 2, "unpack_limit")?;
        read(lua, &args, "unpack_limit", Some(limit), offset)
    })?;
    table.raw_set("unpack_limit", limited)?;
    count_arguments(lua, &table)?;
    Ok(table)
}

/// The offset at `index`, which is 0 if it is omitted.
fn offset(lua: &Lua, args: &MultiValue, index: usize, function: &str) -> mlua::Result<i64> {
    if is_omitted(args, index) { Ok(0) } else { int(lua, args, index, function).map(i64::from) }
}

/// Appends `value` behind the first byte `kind` in as many bytes as its type has.
macro_rules! tagged {
    ($out:expr, $kind:expr, $value:expr) => {{
        $out.push($kind);
        $out.extend_from_slice(&$value.to_be_bytes());
    }};
}

fn write(value: ValueRef<'_>, depth: usize, out: &mut Vec<u8>, meter: &mut OutputMeter) -> Result<(), CodecError> {
    meter.next_value(out.len())?;
    match value {
        ValueRef::Text(text) => write_string(text, out),
        ValueRef::Boolean(value) => out.push(if value { 0xc3 } else { 0xc2 }),
        ValueRef::Number(number) => write_number(number, out),
        ValueRef::Table(table) if depth < ENCODE_DEPTH_MAX => write_table(table, depth, out, meter)?,
        _ => out.push(0xc0),
    }
    Ok(())
}

fn write_string(text: &[u8], out: &mut Vec<u8>) {
    match text.len() {
        length @ 0..32 => out.push(0xa0 | length as u8),
        length @ 32..0x100 => out.extend_from_slice(&[0xd9, length as u8]),
        length @ 0x100..0x1_0000 => tagged!(out, 0xda, (length as u16)),
        length => tagged!(out, 0xdb, (length as u32)),
    }
    out.extend_from_slice(text);
}

fn write_integer(number: i64, out: &mut Vec<u8>) {
    match number {
        0..0x80 => out.push(number as u8),
        0x80..0x100 => out.extend_from_slice(&[0xcc, number as u8]),
        0x100..0x1_0000 => tagged!(out, 0xcd, (number as u16)),
        0x1_0000..0x1_0000_0000 => tagged!(out, 0xce, (number as u32)),
        0x1_0000_0000.. => tagged!(out, 0xcf, (number as u64)),
        -32..0 => out.push(number as i8 as u8),
        -128..-32 => out.extend_from_slice(&[0xd0, number as i8 as u8]),
        -0x8000..-128 => tagged!(out, 0xd1, (number as i16)),
        -0x8000_0000..-0x8000 => tagged!(out, 0xd2, (number as i32)),
        _ => tagged!(out, 0xd3, number),
    }
}

fn write_number(number: f64, out: &mut Vec<u8>) {
    const LIMIT: f64 = 9_223_372_036_854_775_808.0;
    if number as i64 as f64 == number && (-LIMIT..LIMIT).contains(&number) {
        return write_integer(number as i64, out);
    }
    let short = number as f32;
    if f64::from(short) == number { tagged!(out, 0xca, short) } else { tagged!(out, 0xcb, number) }
}

/// A table whose keys are the whole numbers from 1 on without a gap is an array; so is an empty one.
fn write_table(
    table: TableRef<'_>,
    depth: usize,
    out: &mut Vec<u8>,
    meter: &mut OutputMeter,
) -> Result<(), CodecError> {
    let (mut highest, mut length) = (Some(0), 0_i32);
    table.pairs(|key, _| {
        highest = highest.and_then(|highest| Some(key.as_index()?.max(highest)));
        length += 1;
        Ok::<(), CodecError>(())
    })?;
    if highest == Some(length) {
        match length {
            0..16 => out.push(0x90 | length as u8),
            16..0x1_0000 => tagged!(out, 0xdc, (length as u16)),
            _ => tagged!(out, 0xdd, (length as u32)),
        }
        return table.items(length, |_, value| write(value, depth + 1, out, meter));
    }
    match length {
        length @ 0..16 => out.push(0x80 | length as u8),
        length @ 16..0x1_0000 => tagged!(out, 0xde, (length as u16)),
        length => tagged!(out, 0xdf, (length as u32)),
    }
    table.pairs(|key, value| {
        write(key, depth + 1, out, meter)?;
        write(value, depth + 1, out, meter)
    })
}

/// Decodes all values, or at most `limit`. With a limit, the next offset is returned first.
fn read(lua: &Lua, args: &MultiValue, function: &str, limit: Option<i64>, offset: i64) -> mlua::Result<MultiValue> {
    let text = first_text(lua, args, function)?;
    let bytes = text.as_bytes();
    if offset < 0 || limit.is_some_and(|limit| limit < 0) {
        let text = format!("Invalid request to unpack with offset of {offset} and limit of {}.", bytes.len());
        return Err(fault(lua, &text));
    }
    let start = usize::try_from(offset).unwrap_or(usize::MAX);
    if start > bytes.len() {
        return Err(fault(lua, &format!("Start offset {offset} greater than input length {}.", bytes.len())));
    }
    let most =
        limit.filter(|limit| *limit > 0).map_or(usize::MAX, |limit| usize::try_from(limit).unwrap_or(usize::MAX));
    let mut reader = MsgpackReader { bytes: &bytes, at: start, held: 0 };
    // SAFETY: the reader and its methods own nothing that needs dropping, and a refusal ends the parse.
    let built = unsafe { builder::build(lua, |out| reader.values(most, out)) }?;
    meter::spend(lua, reader.at - start)?;
    let mut values: MultiValue = built.map_err(|refusal| refusal.into_error(lua))?;
    if limit.is_some_and(|limit| limit > 0) {
        let next = if reader.at == bytes.len() { -1 } else { i64::try_from(reader.at).unwrap_or(-1) };
        values.push_front(Value::Number(next as f64));
    }
    Ok(values)
}

struct MsgpackReader<'a> {
    bytes: &'a [u8],
    at: usize,
    /// References to values that have been read.
    held: usize,
}

impl MsgpackReader<'_> {
    /// Reads up to `most` values.
    fn values(&mut self, most: usize, out: &mut Builder<'_>) -> Result<(), CodecError> {
        let mut count = 0;
        while self.at < self.bytes.len() && count < most {
            self.value(0, out)?;
            self.held += usize::from(out.is_top_referenced());
            count += 1;
            if count > RESULTS_MAX || self.held > REFERENCES_MAX {
                let many = "too many return values at once; use unpack_one or unpack_limit instead.";
                return CodecError::of(format!("stack overflow ({many})"));
            }
        }
        Ok(())
    }

    fn take(&mut self, length: usize) -> Result<&[u8], CodecError> {
        let end = self.at.checked_add(length).filter(|end| *end <= self.bytes.len());
        let Some(end) = end else { return CodecError::of("Missing bytes in input.") };
        let taken = &self.bytes[self.at..end];
        self.at = end;
        Ok(taken)
    }

    fn unsigned(&mut self, length: usize) -> Result<u64, CodecError> {
        Ok(self.take(length)?.iter().fold(0, |value, byte| value << 8 | u64::from(*byte)))
    }

    fn signed(&mut self, length: usize) -> Result<i64, CodecError> {
        let unused = 64 - 8 * length as u32;
        Ok(((self.unsigned(length)? << unused) as i64) >> unused)
    }

    fn length(&mut self, bytes: usize) -> Result<usize, CodecError> {
        Ok(usize::try_from(self.unsigned(bytes)?).unwrap_or(usize::MAX))
    }

    fn value(&mut self, depth: usize, out: &mut Builder<'_>) -> Result<(), CodecError> {
        let kind = self.take(1)?[0];
        let number = match kind {
            0x00..=0x7f => f64::from(kind),
            0xe0..=0xff => f64::from(kind as i8),
            // Redis takes the largest ones for negative.
            0xcc..=0xcf => self.unsigned(1 << (kind - 0xcc))? as i64 as f64,
            0xd0..=0xd3 => self.signed(1 << (kind - 0xd0))? as f64,
            0xca => f64::from(f32::from_bits(self.unsigned(4)? as u32)),
            0xcb => f64::from_bits(self.unsigned(8)?),
            _ => return self.other(kind, depth, out),
        };
        out.push_number(number);
        Ok(())
    }

    fn other(&mut self, kind: u8, depth: usize, out: &mut Builder<'_>) -> Result<(), CodecError> {
        match kind {
            0xc0 => out.push_nil(),
            0xc2 | 0xc3 => out.push_boolean(kind == 0xc3),
            0xa0..=0xbf => out.push_text(self.take(usize::from(kind & 0x1f))?),
            0xd9..=0xdb => {
                let length = self.length(1 << (kind - 0xd9))?;
                out.push_text(self.take(length)?)
            }
            0x90..=0x9f => self.array(usize::from(kind & 0xf), depth, out)?,
            0xdc | 0xdd => {
                let length = self.length(2 << (kind - 0xdc))?;
                self.array(length, depth, out)?
            }
            0x80..=0x8f => self.map(usize::from(kind & 0xf), depth, out)?,
            0xde | 0xdf => {
                let length = self.length(2 << (kind - 0xde))?;
                self.map(length, depth, out)?
            }
            _ => return CodecError::of("Bad data format in input."),
        }
        Ok(())
    }

    fn check(&self, depth: usize, what: &str) -> Result<(), CodecError> {
        // A table, a key and a value at each depth.
        if depth < DECODE_DEPTH_MAX && self.held + 3 * depth <= REFERENCES_MAX {
            return Ok(());
        }
        CodecError::of(format!("stack overflow (in function mp_decode_to_lua_{what})"))
    }

    fn array(&mut self, length: usize, depth: usize, out: &mut Builder<'_>) -> Result<(), CodecError> {
        self.check(depth, "array")?;
        out.push_table();
        for index in (1..=i32::MAX).take(length) {
            self.value(depth + 1, out)?;
            out.set_item(index);
        }
        Ok(())
    }

    fn map(&mut self, length: usize, depth: usize, out: &mut Builder<'_>) -> Result<(), CodecError> {
        self.check(depth, "hash")?;
        out.push_table();
        for _ in 0..length {
            self.value(depth + 1, out)?;
            self.value(depth + 1, out)?;
            out.set_pair();
        }
        Ok(())
    }
}
