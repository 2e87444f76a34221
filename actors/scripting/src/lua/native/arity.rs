//! Limits the number of arguments of `mlua`'s functions.
//!
//! `mlua` needs a reference slot for each argument and panics when it runs out. A script can pass more arguments than there are slots.
#![allow(unsafe_code)]

use super::super::memory::REFERENCES_MAX;
use super::protected::push_bytes;
use mlua::ffi::{
    lua_State, lua_concat, lua_error, lua_gettop, lua_getupvalue, lua_insert, lua_pushcclosure, lua_settop,
    lua_tocfunction, lua_upvalueindex, luaL_where,
};
use mlua::{Function, Lua, Table, Value};
use std::ffi::c_int;

/// Has every function of a library, each one of `mlua`'s, look first at how many arguments it is given.
pub(in super::super) fn count_arguments(lua: &Lua, library: &Table) -> mlua::Result<()> {
    let functions: Vec<(Value, Value)> = library.pairs().collect::<mlua::Result<_>>()?;
    for (name, value) in functions {
        let Value::Function(original) = value else { continue };
        // SAFETY: the closure runs in a protected call, with one value on its stack and two more at most. `mlua`'s functions have one
        // upvalue, which stays the first: they do not notice that the frame is ours.
        let counted: Function = unsafe {
            lua.exec_raw(original, |state| {
                if !lua_getupvalue(state, 1, 1).is_null() && lua_getupvalue(state, 1, 2).is_null() {
                    lua_insert(state, 1);
                    lua_pushcclosure(state, count, 2);
                }
            })?
        };
        library.raw_set(name, counted)?;
    }
    Ok(())
}

/// The upvalues are that of the original, and the original. Raises.
unsafe extern "C-unwind" fn count(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract; nothing here is to be dropped. There are twenty places beyond the arguments.
    unsafe {
        if lua_gettop(state) > REFERENCES_MAX as c_int {
            lua_settop(state, 0);
            luaL_where(state, 1);
            push_bytes(state, b"stack overflow (too many arguments)");
            lua_concat(state, 2);
            lua_error(state);
        }
        match lua_tocfunction(state, lua_upvalueindex(2)) {
            Some(original) => original(state),
            None => 0,
        }
    }
}
