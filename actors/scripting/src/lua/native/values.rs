//! Reading nested values on Lua's stack: a script's reply, a document to encode, or the arguments of a library function.
//!
//! `mlua` takes a reference and a protected call for each value. Here a whole document takes one protected call.
#![allow(unsafe_code)]

use super::caller::Upvalue;
use super::protected::reserve;
use mlua::ffi::{
    LUA_TBOOLEAN, LUA_TFUNCTION, LUA_TLIGHTUSERDATA, LUA_TNIL, LUA_TNONE, LUA_TNUMBER, LUA_TSTRING, LUA_TTABLE,
    LUA_TTHREAD, lua_State, lua_gettop, lua_next, lua_objlen, lua_pushnil, lua_pushvalue, lua_rawget_, lua_rawgeti_,
    lua_settop, lua_toboolean, lua_tolstring, lua_tonumber, lua_touserdata, lua_type,
};
use mlua::{IntoLuaMulti, Lua};
use std::ffi::{CStr, c_int};
use std::marker::PhantomData;

/// Why the stack overflows.
pub(super) const NESTED: &CStr = c"too many nested values";

/// A value that stays on the stack for `'a`.
#[derive(Clone, Copy)]
pub(in super::super) enum ValueRef<'a> {
    Nil,
    /// `cjson.null`.
    Null,
    Boolean(bool),
    Number(f64),
    Text(&'a [u8]),
    Table(TableRef<'a>),
    /// Any other value, by the name of its type.
    Other(&'static str),
}

impl ValueRef<'_> {
    /// # Safety
    /// A protected call is running, and the value at `index`, counted from the bottom, stays there while the result lives.
    #[inline]
    pub(super) unsafe fn at(state: *mut lua_State, index: c_int) -> Self {
        // SAFETY: each accessor is used on its own type, so nothing is converted; the caller keeps the value on the stack.
        unsafe {
            match lua_type(state, index) {
                LUA_TNIL | LUA_TNONE => Self::Nil,
                LUA_TBOOLEAN => Self::Boolean(lua_toboolean(state, index) != 0),
                LUA_TNUMBER => Self::Number(lua_tonumber(state, index)),
                LUA_TSTRING => Self::Text(text(state, index)),
                LUA_TTABLE => Self::Table(TableRef { state, index, stack: PhantomData }),
                LUA_TLIGHTUSERDATA if lua_touserdata(state, index).is_null() => Self::Null,
                LUA_TFUNCTION => Self::Other("function"),
                LUA_TTHREAD => Self::Other("thread"),
                _ => Self::Other("userdata"),
            }
        }
    }

    /// The name of the type.
    pub fn type_name(self) -> &'static str {
        match self {
            Self::Nil => "nil",
            Self::Null => "userdata",
            Self::Boolean(_) => "boolean",
            Self::Number(_) => "number",
            Self::Text(_) => "string",
            Self::Table(_) => "table",
            Self::Other(name) => name,
        }
    }

    /// The value as an index of an array: a whole number from 1 to the largest C `int`.
    pub fn as_index(self) -> Option<c_int> {
        let Self::Number(number) = self else { return None };
        Some(number as c_int).filter(|index| *index > 0 && f64::from(*index) == number)
    }
}

/// A table that stays on the stack for `'a`. Its metatable is never asked.
#[derive(Clone, Copy)]
pub(in super::super) struct TableRef<'a> {
    state: *mut lua_State,
    index: c_int,
    stack: PhantomData<&'a ()>,
}

impl TableRef<'_> {
    /// Reserves `count` places, and returns the height of the stack. Raises.
    #[inline]
    fn reserve(self, count: c_int) -> c_int {
        // SAFETY: a full stack may be raised in a protected call.
        unsafe {
            reserve(self.state, count, NESTED);
            lua_gettop(self.state)
        }
    }

    /// What Lua's `#` gives.
    pub fn length(self) -> usize {
        // SAFETY: this only reads the table.
        unsafe { lua_objlen(self.state, self.index) }
    }

    /// How many keys it has. Raises.
    pub fn pair_count(self) -> usize {
        let top = self.reserve(2);
        let mut count = 0;
        // SAFETY: two places are reserved, and the key is always that of the pair before.
        unsafe {
            lua_pushnil(self.state);
            while lua_next(self.state, self.index) != 0 {
                lua_settop(self.state, top + 1);
                count += 1;
            }
        }
        count
    }

    /// Calls `with` for each of these fields that the table has, until it returns true. Returns whether it has. Raises.
    #[inline]
    pub(super) fn any_field(self, names: &[Upvalue], mut with: impl FnMut(Upvalue, ValueRef<'_>) -> bool) -> bool {
        let top = self.reserve(1);
        // SAFETY: one place is reserved, and the value is popped only after `with` has returned. A missing upvalue reads as nil.
        names.iter().any(|name| unsafe {
            lua_pushvalue(self.state, name.index());
            lua_rawget_(self.state, self.index);
            let is_taken = lua_type(self.state, -1) != LUA_TNIL && with(*name, ValueRef::at(self.state, top + 1));
            lua_settop(self.state, top);
            is_taken
        })
    }

    /// Calls `with` for each key and value, until it fails. Raises.
    pub fn pairs<E>(self, mut with: impl FnMut(ValueRef<'_>, ValueRef<'_>) -> Result<(), E>) -> Result<(), E> {
        let state = self.state;
        let top = self.reserve(2);
        // SAFETY: two places are reserved. `with` reaches the stack only through these methods, which
        // restore its height, so key and value stay in place during the call.
        unsafe {
            lua_pushnil(state);
            while lua_next(state, self.index) != 0 {
                with(ValueRef::at(state, top + 1), ValueRef::at(state, top + 2))
                    .inspect_err(|_| lua_settop(state, top))?;
                lua_settop(state, top + 1);
            }
        }
        Ok(())
    }

    /// Calls `with` for each index from 1 to `length` and its value, until it fails. Raises.
    pub fn items<E>(self, length: c_int, mut with: impl FnMut(c_int, ValueRef<'_>) -> Result<(), E>) -> Result<(), E> {
        let state = self.state;
        let top = self.reserve(1);
        // SAFETY: one place is reserved, and the value is popped only after `with` has returned.
        unsafe {
            for index in 1..=length {
                lua_rawgeti_(state, self.index, index);
                let outcome = with(index, ValueRef::at(state, top + 1));
                lua_settop(state, top);
                outcome?;
            }
        }
        Ok(())
    }
}

/// The bytes of the string at `index`.
///
/// # Safety
/// It is a string, and stays on the stack for `'a`.
#[inline]
pub(super) unsafe fn text<'a>(state: *mut lua_State, index: c_int) -> &'a [u8] {
    let mut length = 0;
    // SAFETY: nothing is converted, and nothing moves a string.
    unsafe { std::slice::from_raw_parts(lua_tolstring(state, index, &raw mut length).cast(), length) }
}

/// Calls `with` for each of `values`, until it fails. The outer error is one that Lua has raised.
///
/// # Safety
/// Lua's errors jump over `with`. So it owns nothing that needs dropping while it calls a [`TableRef`], and it does not panic.
pub(in super::super) unsafe fn read<E>(
    lua: &Lua,
    values: impl IntoLuaMulti,
    mut with: impl FnMut(ValueRef<'_>) -> Result<(), E>,
) -> mlua::Result<Result<(), E>> {
    let mut outcome = Ok(());
    // SAFETY: `exec_raw` makes the protected call, with the values on its stack until the end. The closure only borrows.
    unsafe {
        lua.exec_raw::<()>(values, |state| {
            outcome = (1..=lua_gettop(state)).try_for_each(|index| with(ValueRef::at(state, index)));
            lua_settop(state, 0);
        })?;
    }
    Ok(outcome)
}
