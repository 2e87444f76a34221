//! Reading and building nested values on Lua's stack, for `cjson` and `cmsgpack`.
//!
//! `mlua` takes a reference and a protected call for each value. Here a whole document takes one protected call. The types keep the
//! stack in order; the callers of [`read`] and [`build`] keep the contract's rule about dropping.

use super::push_bytes;
use mlua::ffi::{
    LUA_TBOOLEAN, LUA_TFUNCTION, LUA_TLIGHTUSERDATA, LUA_TNIL, LUA_TNUMBER, LUA_TSTRING, LUA_TTABLE, LUA_TTHREAD,
    lua_State, lua_checkstack, lua_createtable, lua_error, lua_gettop, lua_next, lua_pushboolean,
    lua_pushlightuserdata, lua_pushnil, lua_pushnumber, lua_rawgeti_, lua_rawset, lua_rawseti_, lua_settop,
    lua_toboolean, lua_tonumber, lua_touserdata, lua_type,
};
use mlua::{FromLuaMulti, IntoLuaMulti, Lua};
use std::ffi::c_int;
use std::marker::PhantomData;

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
    /// [`read`] is running, and the value at `index`, counted from the bottom, stays there while the result lives.
    #[inline]
    unsafe fn at(state: *mut lua_State, index: c_int) -> Self {
        // SAFETY: each accessor is used on its own type, so nothing is converted; the caller keeps the value on the stack.
        unsafe {
            match lua_type(state, index) {
                LUA_TNIL => Self::Nil,
                LUA_TBOOLEAN => Self::Boolean(lua_toboolean(state, index) != 0),
                LUA_TNUMBER => Self::Number(lua_tonumber(state, index)),
                LUA_TSTRING => Self::Text(super::write::text(state, index)),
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
    /// Calls `with` for each key and value, until it fails. Raises.
    pub fn pairs<E>(self, mut with: impl FnMut(ValueRef<'_>, ValueRef<'_>) -> Result<(), E>) -> Result<(), E> {
        let state = self.state;
        // SAFETY: `read` is running, and two places are reserved. `with` reaches the stack only through these methods, which
        // restore its height, so key and value stay in place during the call.
        unsafe {
            let top = lua_gettop(state);
            reserve(state, 2);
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
        // SAFETY: `read` is running, one place is reserved, and the value is popped only after `with` has returned.
        unsafe {
            let top = lua_gettop(state);
            reserve(state, 1);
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

/// Makes room for `count` more values. Raises.
unsafe fn reserve(state: *mut lua_State, count: c_int) {
    // SAFETY: the caller is in a protected call, where a full stack may be raised. Emptying the frame makes room for the text.
    unsafe {
        if lua_checkstack(state, count) == 0 {
            lua_settop(state, 0);
            push_bytes(state, b"stack overflow (too many nested values)");
            lua_error(state);
        }
    }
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

/// The values that `with` leaves in a builder. The outer error is one that Lua has raised.
///
/// # Safety
/// Lua's errors jump over `with`. So it owns nothing that needs dropping while it calls the [`Builder`], and it does not panic.
pub(in super::super) unsafe fn build<R: FromLuaMulti, E>(
    lua: &Lua,
    mut with: impl FnMut(&mut Builder<'_>) -> Result<(), E>,
) -> mlua::Result<Result<R, E>> {
    let mut outcome = Ok(());
    // SAFETY: `exec_raw` makes the protected call, with an empty stack. The closure only borrows.
    let values = unsafe {
        lua.exec_raw((), |state| {
            outcome = with(&mut Builder { state, height: 0, room: 0, call: PhantomData });
            if outcome.is_err() {
                lua_settop(state, 0);
            }
        })?
    };
    Ok(outcome.map(|()| values))
}

/// A stack on which values are put together. It exists only inside of [`build`], and its methods raise.
pub(in super::super) struct Builder<'a> {
    state: *mut lua_State,
    height: c_int,
    /// The height up to which places are reserved.
    room: c_int,
    call: PhantomData<&'a mut &'a ()>,
}

impl Builder<'_> {
    /// The state, with a place for the one value that the caller then pushes.
    #[inline]
    fn place(&mut self) -> *mut lua_State {
        if self.height == self.room {
            // SAFETY: `build` has made a protected call.
            unsafe { reserve(self.state, 1) };
            self.room += 1;
        }
        self.height += 1;
        self.state
    }

    pub fn push_nil(&mut self) {
        // SAFETY: `place` reserves room for the value.
        unsafe { lua_pushnil(self.place()) }
    }

    pub fn push_null(&mut self) {
        // SAFETY: `place` reserves room for the value.
        unsafe { lua_pushlightuserdata(self.place(), std::ptr::null_mut()) }
    }

    pub fn push_boolean(&mut self, value: bool) {
        // SAFETY: `place` reserves room for the value.
        unsafe { lua_pushboolean(self.place(), value.into()) }
    }

    pub fn push_number(&mut self, number: f64) {
        // SAFETY: `place` reserves room for the value.
        unsafe { lua_pushnumber(self.place(), number) }
    }

    pub fn push_text(&mut self, text: &[u8]) {
        // SAFETY: `place` reserves room for the value, and `build` has made a protected call.
        unsafe { push_bytes(self.place(), text) }
    }

    /// Pushes an empty table. It grows as in Redis, which decides the order of `pairs`.
    pub fn push_table(&mut self) {
        // SAFETY: `place` reserves room for the value, and `build` has made a protected call.
        unsafe { lua_createtable(self.place(), 0, 0) }
    }

    /// Whether the top value is a string or a table, for which `mlua` needs a reference.
    pub fn is_top_referenced(&self) -> bool {
        // SAFETY: the height says that there is a top value.
        self.height > 0 && matches!(unsafe { lua_type(self.state, -1) }, LUA_TSTRING | LUA_TTABLE)
    }

    /// Pops a value into the table below it.
    pub fn set_item(&mut self, index: c_int) {
        // SAFETY: `table_below` checks that value and table are there, and `build` has made a protected call.
        unsafe { lua_rawseti_(self.table_below(1), -2, index) }
    }

    /// Pops a key and a value into the table below them.
    pub fn set_pair(&mut self) {
        // SAFETY: `table_below` checks that key, value and table are there, and `build` has made a protected call.
        unsafe { lua_rawset(self.table_below(2), -3) }
    }

    /// The state, with a table below the `count` values that the caller then pops.
    #[inline]
    fn table_below(&mut self, count: c_int) -> *mut lua_State {
        // SAFETY: the index is checked against the height first, and `build` has made a protected call.
        unsafe {
            if self.height <= count || lua_type(self.state, -1 - count) != LUA_TTABLE {
                self.push_text(b"no table to put the value in");
                lua_error(self.state);
            }
        }
        self.height -= count;
        self.state
    }
}
