//! Encodes JSON. Tables become arrays or objects, or are refused, by lua-cjson's rules.

use super::super::native::values::{self, TableRef, ValueRef};
use super::super::number::push_g;
use super::super::raise::CodecError;
use super::{DEPTH_MAX, Invalid, JsonSettings};
use crate::lua::memory::CODEC_BUFFER_BYTES;
use crate::lua::meter::OutputMeter;
use mlua::{Lua, Value};

/// A value as JSON text.
#[allow(unsafe_code)]
pub(super) fn encode(lua: &Lua, value: &Value, settings: &JsonSettings) -> mlua::Result<mlua::LuaString> {
    let mut writer = JsonWriter { settings, meter: OutputMeter::new(lua), out: Vec::with_capacity(CODEC_BUFFER_BYTES) };
    // SAFETY: the output is owned here. The writer's methods own nothing across a call of a table, and a refusal ends the walk.
    unsafe { values::read(lua, value, |value| writer.value(value, 0)) }?.map_err(|refusal| refusal.into_error(lua))?;
    writer.meter.next_value(writer.out.len()).map_err(|refusal| refusal.into_error(lua))?;
    lua.create_string(writer.out)
}

struct JsonWriter<'a> {
    settings: &'a JsonSettings,
    meter: OutputMeter,
    out: Vec<u8>,
}

/// The JSON form of a table.
enum JsonShape {
    Array(i32),
    Object,
}

fn refuse<T>(value: ValueRef<'_>, reason: &str) -> Result<T, CodecError> {
    CodecError::of(format!("Cannot serialise {}: {reason}", value.type_name()))
}

impl JsonWriter<'_> {
    fn value(&mut self, value: ValueRef<'_>, depth: i64) -> Result<(), CodecError> {
        self.meter.next_value(self.out.len())?;
        match value {
            ValueRef::Text(text) => self.string(text),
            ValueRef::Number(number) => self.number(number)?,
            ValueRef::Boolean(true) => self.out.extend_from_slice(b"true"),
            ValueRef::Boolean(false) => self.out.extend_from_slice(b"false"),
            ValueRef::Nil | ValueRef::Null => self.out.extend_from_slice(b"null"),
            ValueRef::Table(table) => self.table(table, depth + 1)?,
            ValueRef::Other(_) => return refuse(value, "type not supported"),
        }
        Ok(())
    }

    fn number(&mut self, number: f64) -> Result<(), CodecError> {
        if !number.is_finite() {
            match self.settings.encode_invalid {
                Invalid::Refused => return refuse(ValueRef::Number(number), "must not be NaN or Inf"),
                Invalid::Null => {
                    self.out.extend_from_slice(b"null");
                    return Ok(());
                }
                Invalid::Allowed if number.is_nan() => {
                    self.out.extend_from_slice(b"nan");
                    return Ok(());
                }
                Invalid::Allowed => {}
            }
        }
        push_g(&mut self.out, number, self.settings.precision as usize);
        Ok(())
    }

    fn number_key(&mut self, number: f64) -> Result<(), CodecError> {
        self.out.push(b'"');
        self.number(number)?;
        self.out.push(b'"');
        Ok(())
    }

    fn string(&mut self, text: &[u8]) {
        self.out.reserve(text.len() + 2);
        self.out.push(b'"');
        for byte in text {
            match byte {
                b'"' | b'\\' | b'/' => self.out.extend_from_slice(&[b'\\', *byte]),
                8 => self.out.extend_from_slice(b"\\b"),
                9 => self.out.extend_from_slice(b"\\t"),
                10 => self.out.extend_from_slice(b"\\n"),
                12 => self.out.extend_from_slice(b"\\f"),
                13 => self.out.extend_from_slice(b"\\r"),
                0..32 | 127 => self.out.extend_from_slice(format!("\\u{byte:04x}").as_bytes()),
                _ => self.out.push(*byte),
            }
        }
        self.out.push(b'"');
    }

    fn table(&mut self, table: TableRef<'_>, depth: i64) -> Result<(), CodecError> {
        if depth > self.settings.encode_depth_max.min(DEPTH_MAX) {
            return CodecError::of(format!("Cannot serialise, excessive nesting ({depth})"));
        }
        match self.shape(table)? {
            JsonShape::Array(length) => self.array(table, length, depth),
            JsonShape::Object => self.object(table, depth),
        }
    }

    /// An array has only whole numbers above 0 as keys, and not too few of them for the highest.
    fn shape(&self, table: TableRef<'_>) -> Result<JsonShape, CodecError> {
        let (mut highest, mut items) = (0, 0_i64);
        let indexes: Result<(), ()> = table.pairs(|key, _| {
            highest = key.as_index().ok_or(())?.max(highest);
            items += 1;
            Ok(())
        });
        if indexes.is_err() {
            return Ok(JsonShape::Object);
        }
        let JsonSettings { sparse_convert, sparse_ratio, sparse_safe, .. } = *self.settings;
        if sparse_ratio > 0 && i64::from(highest) > items.saturating_mul(sparse_ratio).max(sparse_safe) {
            if !sparse_convert {
                return refuse(ValueRef::Table(table), "excessively sparse array");
            }
            return Ok(JsonShape::Object);
        }
        Ok(if highest > 0 { JsonShape::Array(highest) } else { JsonShape::Object })
    }

    fn array(&mut self, table: TableRef<'_>, length: i32, depth: i64) -> Result<(), CodecError> {
        self.out.push(b'[');
        table.items(length, |index, value| {
            if index > 1 {
                self.out.push(b',');
            }
            self.value(value, depth)
        })?;
        self.out.push(b']');
        Ok(())
    }

    fn object(&mut self, table: TableRef<'_>, depth: i64) -> Result<(), CodecError> {
        self.out.push(b'{');
        let start = self.out.len();
        table.pairs(|key, value| {
            if self.out.len() > start {
                self.out.push(b',');
            }
            match key {
                ValueRef::Text(text) => self.string(text),
                ValueRef::Number(number) => self.number_key(number)?,
                _ => return refuse(key, "table key must be a number or string"),
            }
            self.out.push(b':');
            self.value(value, depth)
        })?;
        self.out.push(b'}');
        Ok(())
    }
}
