//! A result that is put together from pieces. It lies in the state, so the memory limit of the run applies.

use super::super::builder::Builder;
use super::super::protected::{push_bytes, reserve};
use super::super::values::ValueRef;
use super::{Frame, TOO_MANY, argument};
use mlua::ffi::{
    lua_State, lua_call, lua_gettable_, lua_gettop, lua_isstring, lua_objlen, lua_pop, lua_pushvalue, lua_replace,
    lua_toboolean, luaL_Buffer, luaL_addlstring, luaL_addvalue, luaL_buffinit, luaL_pushresult,
};
use std::ffi::c_int;
use std::mem::MaybeUninit;

/// The pieces that Lua's buffer keeps on the stack at most, and two more places.
const PLACES: c_int = 13;
/// Lua's buffer copies byte by byte, so a longer piece is added as a string.
const COPIED_BYTES_MAX: usize = 64;

impl Frame<'_> {
    /// Pushes the string that `write` puts together. Meanwhile the first missing argument reads as nil.
    pub fn push_joined(&mut self, write: impl FnOnce(&Self, &mut JoinedText)) {
        let mut buffer = MaybeUninit::<luaL_Buffer>::uninit();
        self.results.push_nil();
        // SAFETY: the buffer does not move, and its places are reserved. `write` cannot leave a value on the stack without `&mut Self`.
        unsafe {
            reserve(self.state, PLACES, TOO_MANY);
            luaL_buffinit(self.state, buffer.as_mut_ptr());
            write(self, &mut JoinedText { buffer: buffer.as_mut_ptr(), state: self.state, length: 0 });
            luaL_pushresult(buffer.as_mut_ptr());
            lua_replace(self.state, -2);
        }
    }
}

/// How an argument is asked for a piece.
#[derive(Clone, Copy)]
pub(in super::super) enum Lookup {
    /// It is called with the values.
    Call,
    /// It is indexed with the one value.
    Index,
}

/// What an argument has given for a piece.
pub(in super::super) enum Replacement {
    /// A string or a number of so many bytes, which has been added.
    Added(usize),
    /// False or nil.
    None,
    /// A value of the type with this name.
    Invalid(&'static str),
}

/// The string of [`Frame::push_joined`]. Its methods raise.
pub(in super::super::super) struct JoinedText {
    buffer: *mut luaL_Buffer,
    state: *mut lua_State,
    pub length: usize,
}

impl JoinedText {
    pub fn add(&mut self, bytes: &[u8]) {
        self.length += bytes.len();
        // SAFETY: `push_joined` is running, so nothing but the buffer's own values is on top of the stack.
        unsafe {
            if bytes.len() <= COPIED_BYTES_MAX {
                luaL_addlstring(self.buffer, bytes.as_ptr().cast(), bytes.len());
            } else {
                push_bytes(self.state, bytes);
                luaL_addvalue(self.buffer);
            }
        }
    }

    /// Adds what the argument at `index` gives for the values that `push` makes.
    pub(in super::super) fn add_from(
        &mut self,
        index: c_int,
        lookup: Lookup,
        push: impl FnOnce(&mut Builder<'_>),
    ) -> Replacement {
        let state = self.state;
        // SAFETY: `push_joined` is running, with two free places. Each way leaves one value above those of the buffer, which is then
        // added or popped.
        unsafe {
            if let Lookup::Call = lookup {
                lua_pushvalue(state, argument(index));
            }
            let mut values = Builder::on(state, 1, c"too many captures");
            push(&mut values);
            match lookup {
                Lookup::Call => lua_call(state, values.height(), 1),
                Lookup::Index if values.height() == 1 && argument(index) <= lua_gettop(state) => {
                    lua_gettable_(state, argument(index));
                }
                Lookup::Index => {
                    values.pop(c_int::MAX);
                    return Replacement::None;
                }
            }
            if lua_isstring(state, -1) != 0 {
                let bytes = lua_objlen(state, -1);
                self.length += bytes;
                luaL_addvalue(self.buffer);
                return Replacement::Added(bytes);
            }
            let is_true = lua_toboolean(state, -1) != 0;
            let type_name = ValueRef::at(state, lua_gettop(state)).type_name();
            lua_pop(state, 1);
            if is_true { Replacement::Invalid(type_name) } else { Replacement::None }
        }
    }
}
