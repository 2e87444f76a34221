//! `cjson`: JSON as lua-cjson 2.1 reads and writes it in Redis, with its settings and limits.

mod decode;
mod encode;

use super::arguments::{first_text, is_omitted, whole};
use super::native::arity::count_arguments;
use super::raise::bad_argument;
use mlua::IntoLuaMulti;
use mlua::{Lua, MultiValue, Table, Value};
use std::cell::Cell;
use std::ops::RangeInclusive;
use std::rc::Rc;

/// How NaN and infinities are handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Invalid {
    Refused,
    Allowed,
    /// Written as `null`.
    Null,
}

/// The settings, as `cjson.encode_max_depth` and similar functions change them.
#[derive(Clone, Copy, Debug)]
struct JsonSettings {
    sparse_convert: bool,
    sparse_ratio: i64,
    sparse_safe: i64,
    encode_depth_max: i64,
    decode_depth_max: i64,
    precision: i64,
    keeps_buffer: bool,
    encode_invalid: Invalid,
    decode_invalid: bool,
}

const FIRST: JsonSettings = JsonSettings {
    sparse_convert: false,
    sparse_ratio: 2,
    sparse_safe: 10,
    encode_depth_max: 1000,
    decode_depth_max: 1000,
    precision: 14,
    keeps_buffer: true,
    encode_invalid: Invalid::Refused,
    decode_invalid: true,
};

/// The deepest nesting that the settings allow in truth: each level takes of the thread's stack.
const DEPTH_MAX: i64 = 2000;

/// The settings of a library, so that what one script sets is not what the next one finds.
#[derive(Clone)]
pub(super) struct SharedJsonSettings(Rc<Cell<JsonSettings>>);

impl SharedJsonSettings {
    pub(super) fn new() -> Self {
        Self(Rc::new(Cell::new(FIRST)))
    }

    /// As at first.
    pub(super) fn reset(&self) {
        self.0.set(FIRST);
    }
}

/// The library.
pub(super) fn table(lua: &Lua, settings: &SharedJsonSettings) -> mlua::Result<Table> {
    let table = lua.create_table()?;
    table.raw_set("_NAME", "cjson")?;
    table.raw_set("_VERSION", "2.1.0")?;
    table.raw_set("null", Value::NULL)?;
    table.raw_set("new", lua.create_function(|lua, ()| self::table(lua, &SharedJsonSettings::new()))?)?;
    let of = settings.clone();
    let encode = lua.create_function(move |lua, args: MultiValue| {
        let Some(value) = args.front().filter(|_| args.len() == 1) else {
            return Err(bad_argument(lua, 1, "encode", "expected 1 argument"));
        };
        encode::encode(lua, value, &of.0.get())
    })?;
    table.raw_set("encode", encode)?;
    let of = settings.clone();
    let decode = lua.create_function(move |lua, args: MultiValue| {
        if args.len() != 1 {
            return Err(bad_argument(lua, 1, "decode", "expected 1 argument"));
        }
        let text = first_text(lua, &args, "decode")?;
        super::meter::spend(lua, text.as_bytes().len())?;
        decode::decode(lua, &text.as_bytes(), &of.0.get())
    })?;
    table.raw_set("decode", decode)?;
    for (name, setter) in SETTERS {
        let of = settings.clone();
        // A call that fails changes no setting.
        let function = lua.create_function(move |lua, args: MultiValue| {
            let mut changed = of.0.get();
            let results = setter(&SetterCall { lua, args, name }, &mut changed)?;
            of.0.set(changed);
            Ok(results)
        })?;
        table.raw_set(name, function)?;
    }
    count_arguments(lua, &table)?;
    Ok(table)
}

/// Changes the settings for which the call has arguments, and returns their values.
type Setter = fn(&SetterCall<'_>, &mut JsonSettings) -> mlua::Result<MultiValue>;

const INT_MAX: i64 = i32::MAX as i64;

const SETTERS: [(&str, Setter); 7] = [
    ("encode_max_depth", |call, json| call.answer(call.integer(0, 1..=INT_MAX, &mut json.encode_depth_max)?)),
    ("decode_max_depth", |call, json| call.answer(call.integer(0, 1..=INT_MAX, &mut json.decode_depth_max)?)),
    ("encode_number_precision", |call, json| call.answer(call.integer(0, 1..=14, &mut json.precision)?)),
    ("encode_sparse_array", |call, json| {
        let converts = call.switch(&mut json.sparse_convert)?;
        let ratio = call.integer(1, 0..=INT_MAX, &mut json.sparse_ratio)?;
        let safe = call.integer(2, 0..=INT_MAX, &mut json.sparse_safe)?;
        call.answer((converts, ratio, safe))
    }),
    ("encode_keep_buffer", |call, json| call.answer(call.switch(&mut json.keeps_buffer)?)),
    ("encode_invalid_numbers", |call, json| {
        json.encode_invalid = call.choice(true)?.unwrap_or(json.encode_invalid);
        match json.encode_invalid {
            Invalid::Refused => call.answer(false),
            Invalid::Allowed => call.answer(true),
            Invalid::Null => call.answer("null"),
        }
    }),
    ("decode_invalid_numbers", |call, json| call.answer(call.switch(&mut json.decode_invalid)?)),
];

/// A call of one of the [`SETTERS`].
struct SetterCall<'a> {
    lua: &'a Lua,
    args: MultiValue,
    name: &'static str,
}

impl SetterCall<'_> {
    /// Gives `setting` the argument at `index`, if there is one. Returns the setting.
    fn integer(&self, index: usize, allowed: RangeInclusive<i64>, setting: &mut i64) -> mlua::Result<i64> {
        if !is_omitted(&self.args, index) {
            *setting = whole(self.lua, &self.args, index, self.name)?;
        }
        if allowed.contains(setting) {
            return Ok(*setting);
        }
        let expected = format!("expected integer between {} and {}", allowed.start(), allowed.end());
        Err(bad_argument(self.lua, index + 1, self.name, &expected))
    }

    /// The same for a switch, which is always the first argument.
    fn switch(&self, setting: &mut bool) -> mlua::Result<bool> {
        *setting = self.choice(false)?.map_or(*setting, |chosen| chosen == Invalid::Allowed);
        Ok(*setting)
    }

    /// The first argument, if there is one: `true`, `false`, `on`, `off`, or `null` where there is a third state.
    fn choice(&self, has_null: bool) -> mlua::Result<Option<Invalid>> {
        Ok(Some(match self.args.front() {
            None | Some(Value::Nil) => return Ok(None),
            Some(Value::Boolean(true)) => Invalid::Allowed,
            Some(Value::Boolean(false)) => Invalid::Refused,
            Some(_) => match &*first_text(self.lua, &self.args, self.name)?.as_bytes() {
                b"on" => Invalid::Allowed,
                b"off" => Invalid::Refused,
                b"null" if has_null => Invalid::Null,
                other => {
                    let option = String::from_utf8_lossy(other);
                    return Err(bad_argument(self.lua, 1, self.name, &format!("invalid option '{option}'")));
                }
            },
        }))
    }

    fn answer(&self, results: impl IntoLuaMulti) -> mlua::Result<MultiValue> {
        results.into_lua_multi(self.lua)
    }
}
