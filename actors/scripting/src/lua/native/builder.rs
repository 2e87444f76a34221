//! Building values on Lua's stack: a command's reply, a decoded document, or the results of a library function.
#![allow(unsafe_code)]

use super::protected::{ProtectedCall, push_bytes, reserve};
use super::values::NESTED;
use mlua::ffi::{
    LUA_TSTRING, LUA_TTABLE, lua_State, lua_createtable, lua_isnumber, lua_pop, lua_pushboolean, lua_pushlightuserdata,
    lua_pushnil, lua_pushnumber, lua_rawset, lua_rawseti_, lua_settop, lua_tonumber, lua_type,
};
use mlua::{FromLuaMulti, Lua};
use std::ffi::{CStr, c_int};
use std::marker::PhantomData;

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
            outcome = with(&mut Builder::on(state, 0, NESTED));
            if outcome.is_err() {
                lua_settop(state, 0);
            }
        })?
    };
    Ok(outcome.map(|()| values))
}

/// The top of a stack, on which values are put together. Its methods raise.
pub(in super::super) struct Builder<'a> {
    state: *mut lua_State,
    /// How many values it has.
    height: c_int,
    /// The height up to which places are reserved.
    room: c_int,
    /// A bit for each of the upper values, the top one first. It is set only for a table, and saves asking Lua for the type.
    tables: u64,
    /// What there are too many of, if the stack overflows.
    overflow: &'static CStr,
    call: PhantomData<&'a mut &'a ()>,
}

impl Builder<'_> {
    /// # Safety
    /// A C function runs on this state, in a protected call, with `room` free places. While the result lives, whoever else pushes
    /// a value removes it before the builder is used again.
    #[inline]
    pub(super) unsafe fn on(state: *mut lua_State, room: c_int, overflow: &'static CStr) -> Self {
        Self { state, height: 0, room, tables: 0, overflow, call: PhantomData }
    }

    /// How many values it has.
    #[inline]
    pub(super) fn height(&self) -> c_int {
        self.height
    }

    /// The state, with a place for the one value that the caller then pushes.
    #[inline]
    pub(super) fn place(&mut self) -> *mut lua_State {
        if self.height >= self.room {
            // SAFETY: a full stack may be raised in a protected call.
            unsafe { reserve(self.state, 1, self.overflow) };
            self.room += 1;
        }
        self.height += 1;
        self.tables <<= 1;
        self.state
    }

    /// The state, from which the caller then pops `count` values. The builder has that many.
    #[inline]
    fn give_up(&mut self, count: c_int) -> *mut lua_State {
        self.height -= count;
        self.tables = self.tables.unbounded_shr(count as u32);
        self.state
    }

    #[inline]
    pub fn push_nil(&mut self) {
        // SAFETY: `place` reserves room for the value.
        unsafe { lua_pushnil(self.place()) }
    }

    #[inline]
    pub fn push_null(&mut self) {
        // SAFETY: `place` reserves room for the value.
        unsafe { lua_pushlightuserdata(self.place(), std::ptr::null_mut()) }
    }

    #[inline]
    pub fn push_boolean(&mut self, value: bool) {
        // SAFETY: `place` reserves room for the value.
        unsafe { lua_pushboolean(self.place(), value.into()) }
    }

    #[inline]
    pub fn push_number(&mut self, number: f64) {
        // SAFETY: `place` reserves room for the value.
        unsafe { lua_pushnumber(self.place(), number) }
    }

    #[inline]
    pub fn push_text(&mut self, text: &[u8]) {
        // SAFETY: `place` reserves room for the value.
        unsafe { push_bytes(self.place(), text) }
    }

    /// Pushes an empty table. It grows as in Redis, which decides the order of `pairs`.
    #[inline]
    pub fn push_table(&mut self) {
        self.push_sized_table(0, 0);
    }

    /// Pushes an empty table that has room for so many items and fields.
    #[inline]
    pub fn push_sized_table(&mut self, items: c_int, fields: c_int) {
        // SAFETY: `place` reserves room for the value.
        unsafe { lua_createtable(self.place(), items.max(0), fields.max(0)) };
        self.tables |= 1;
    }

    /// Whether the top value is a string or a table, for which `mlua` needs a reference.
    pub fn is_top_referenced(&self) -> bool {
        // SAFETY: the height says that there is a top value.
        self.height > 0 && matches!(unsafe { lua_type(self.state, -1) }, LUA_TSTRING | LUA_TTABLE)
    }

    /// Pops a value into the table below it.
    #[inline]
    pub fn set_item(&mut self, index: c_int) {
        // SAFETY: `table_below` checks that value and table are there.
        unsafe { lua_rawseti_(self.table_below(1), -2, index) }
    }

    /// Pops a key and a value into the table below them.
    #[inline]
    pub fn set_pair(&mut self) {
        // SAFETY: `table_below` checks that key, value and table are there.
        unsafe { lua_rawset(self.table_below(2), -3) }
    }

    /// The state, with a table below the `count` values that the caller then pops.
    #[inline]
    fn table_below(&mut self, count: c_int) -> *mut lua_State {
        // SAFETY: the index is checked against the height first, and the builder exists only in a protected call.
        unsafe {
            if self.tables >> count & 1 == 0 && (self.height <= count || lua_type(self.state, -1 - count) != LUA_TTABLE)
            {
                ProtectedCall::on(self.state).raise("no table to put the value in");
            }
        }
        self.give_up(count)
    }

    /// Removes up to `count` values.
    pub fn pop(&mut self, count: c_int) {
        let count = count.clamp(0, self.height);
        // SAFETY: the builder has so many values.
        unsafe { lua_pop(self.give_up(count), count) }
    }

    /// Takes the top value back, if it is a number.
    pub fn pop_number(&mut self) -> Option<f64> {
        // SAFETY: the height says that there is a top value.
        let number =
            unsafe { (self.height > 0 && lua_isnumber(self.state, -1) != 0).then(|| lua_tonumber(self.state, -1)) };
        number.inspect(|_| self.pop(1))
    }
}
