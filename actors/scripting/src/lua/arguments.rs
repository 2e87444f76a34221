//! Reads the arguments of a library's function, with the conversions and errors of Lua's own functions.

use super::raise::bad_type;
use mlua::{Lua, MultiValue};

/// The argument at `index`, counted from 0, without its fraction.
pub(super) fn whole(lua: &Lua, args: &MultiValue, index: usize, function: &str) -> mlua::Result<i64> {
    let value = args.get(index);
    let number = value.map_or(Ok(None), |value| lua.coerce_number(value.clone()))?;
    number.map(|number| number as i64).ok_or_else(|| bad_type(lua, index + 1, function, "number", value))
}

/// The same as a C `int`: what does not fit is cut.
pub(super) fn int(lua: &Lua, args: &MultiValue, index: usize, function: &str) -> mlua::Result<i32> {
    Ok(whole(lua, args, index, function)? as i32)
}

/// The first argument as a string.
pub(super) fn first_text(lua: &Lua, args: &MultiValue, function: &str) -> mlua::Result<mlua::LuaString> {
    let text = args.front().map_or(Ok(None), |value| lua.coerce_string(value.clone()))?;
    text.ok_or_else(|| bad_type(lua, 1, function, "string", args.front()))
}

/// Whether the argument at `index` is missing or nil.
pub(super) fn is_omitted(args: &MultiValue, index: usize) -> bool {
    args.get(index).is_none_or(mlua::Value::is_nil)
}
