//! Library functions that read their arguments from Lua's stack and push their results there, such as those of `bit` and `struct`.
//!
//! These do so little that `mlua`'s closure and references would cost several times their work.

use super::super::{EngineShared, bit, structure};
use super::{function, push_bytes, shared_of, spend};
use mlua::ffi::{
    lua_State, lua_concat, lua_error, lua_gettop, lua_isnoneornil, lua_isnumber, lua_pop, lua_pushnil, lua_pushnumber,
    lua_tonumber, luaL_Buffer, luaL_addlstring, luaL_addvalue, luaL_argerror, luaL_buffinit, luaL_checklstring,
    luaL_checknumber, luaL_checkstack_, luaL_pushresult, luaL_where,
};
use mlua::{Lua, Nil, Table, lua_CFunction};
use std::ffi::{CStr, c_int};
use std::io::Write;
use std::marker::PhantomData;
use std::mem::MaybeUninit;
use std::rc::Rc;

/// A function of such a library.
pub(in super::super) type Direct = fn(&mut DirectCall<'_>);

/// Lua's errors jump over these functions. So they must own nothing that needs dropping while they call their [`DirectCall`].
const LIBRARIES: [(&str, &[(&str, Direct)]); 2] = [("bit", bit::FUNCTIONS), ("struct", structure::FUNCTIONS)];

/// The C function for each function of the libraries, in their order. One for all would first have to look up which is meant.
const ENTRIES: [lua_CFunction; bit::FUNCTIONS.len() + structure::FUNCTIONS.len()] = [
    run::<0, 0>,
    run::<0, 1>,
    run::<0, 2>,
    run::<0, 3>,
    run::<0, 4>,
    run::<0, 5>,
    run::<0, 6>,
    run::<0, 7>,
    run::<0, 8>,
    run::<0, 9>,
    run::<0, 10>,
    run::<0, 11>,
    run::<1, 0>,
    run::<1, 1>,
    run::<1, 2>,
];

/// Puts the libraries into `known`.
pub(in super::super) fn add_libraries(lua: &Lua, shared: &Rc<EngineShared>, known: &Table) -> mlua::Result<()> {
    let mut entries = ENTRIES.into_iter();
    for (library, functions) in LIBRARIES {
        let table = lua.create_table()?;
        for ((name, _), entry) in functions.iter().zip(&mut entries) {
            // SAFETY: `run` expects no upvalue of its own.
            table.raw_set(*name, unsafe { function(lua, shared, Nil, entry)? })?;
        }
        known.raw_set(library, table)?;
    }
    Ok(())
}

/// Raises.
unsafe extern "C-unwind" fn run<const LIBRARY: usize, const FUNCTION: usize>(state: *mut lua_State) -> c_int {
    // SAFETY: the function is running.
    let arguments = unsafe { lua_gettop(state) };
    let mut call = DirectCall { state, arguments, results: 0, stack: PhantomData };
    let code = const { LIBRARIES[LIBRARY].1[FUNCTION].1 };
    code(&mut call);
    call.results
}

/// One call of a [`Direct`] function. Arguments count from 1. Every method may raise.
pub(in super::super) struct DirectCall<'a> {
    state: *mut lua_State,
    pub arguments: c_int,
    results: c_int,
    stack: PhantomData<&'a ()>,
}

impl<'a> DirectCall<'a> {
    pub fn number(&self, index: c_int) -> f64 {
        // SAFETY: the function is running, and an index beyond its stack has no value.
        unsafe {
            // Whatever is no number reads as 0, so only that needs the check.
            let number = lua_tonumber(self.state, index);
            if number == 0.0 { luaL_checknumber(self.state, index) } else { number }
        }
    }

    pub fn text(&self, index: c_int) -> &'a [u8] {
        let mut length = 0;
        // SAFETY: a number is converted in its place, and no method removes an argument, so the string stays until the call ends.
        unsafe { std::slice::from_raw_parts(luaL_checklstring(self.state, index, &raw mut length).cast(), length) }
    }

    pub fn is_omitted(&self, index: c_int) -> bool {
        // SAFETY: this only reads a type.
        unsafe { lua_isnoneornil(self.state, index) != 0 }
    }

    /// Counts work, and ends the run if it is killed or out of fuel.
    pub fn spend(&self, steps: usize) {
        // SAFETY: `add_libraries` has given the function its upvalues. Each result has reserved a place beyond itself.
        unsafe { spend(self.state, shared_of(self.state), steps) }
    }

    pub fn bad_argument(&self, index: c_int, what: &CStr) -> ! {
        // SAFETY: the function is running.
        unsafe { luaL_argerror(self.state, index, what.as_ptr()) };
        unreachable!("it raises")
    }

    /// Raises an error with the place of the call. The text is cut at 128 bytes, because a `String` would not be dropped.
    pub fn fail(&self, text: std::fmt::Arguments<'_>) -> ! {
        let mut line = std::io::Cursor::new([0; 128]);
        let _ = line.write_fmt(text);
        // SAFETY: two places are reserved first.
        unsafe {
            self.reserve();
            luaL_where(self.state, 1);
            push_bytes(self.state, &line.get_ref()[..line.position() as usize]);
            lua_concat(self.state, 2);
            lua_error(self.state)
        }
    }

    fn reserve(&self) {
        // SAFETY: the function is running.
        unsafe { luaL_checkstack_(self.state, 2, c"too many results".as_ptr()) }
    }

    /// The state, with a place for the result that the caller then pushes. The first ones have the places of every C function.
    fn add_result(&mut self) -> *mut lua_State {
        self.results += 1;
        if self.results > 8 {
            self.reserve();
        }
        self.state
    }

    pub fn push_number(&mut self, number: f64) {
        // SAFETY: `add_result` reserves its place.
        unsafe { lua_pushnumber(self.add_result(), number) }
    }

    pub fn push_text(&mut self, text: &[u8]) {
        // SAFETY: `add_result` reserves its place.
        unsafe { push_bytes(self.add_result(), text) }
    }

    /// Takes the last result back, if it is a number.
    pub fn pop_number(&mut self) -> Option<f64> {
        // SAFETY: the last result is on top.
        (self.results > 0 && unsafe { lua_isnumber(self.state, -1) } != 0).then(|| unsafe {
            let number = lua_tonumber(self.state, -1);
            lua_pop(self.state, 1);
            self.results -= 1;
            number
        })
    }

    /// Pushes the string that `write` puts together, as the only result. Meanwhile the first missing argument reads as nil.
    pub fn push_joined(&mut self, write: impl FnOnce(&Self, &mut JoinedText)) {
        let mut buffer = MaybeUninit::<luaL_Buffer>::uninit();
        // SAFETY: the buffer does not move, and keeps at most half of the free places. `write` cannot push without `&mut Self`.
        unsafe {
            lua_pushnil(self.state);
            luaL_buffinit(self.state, buffer.as_mut_ptr());
            write(self, &mut JoinedText { buffer: buffer.as_mut_ptr(), state: self.state, length: 0 });
            luaL_pushresult(buffer.as_mut_ptr());
        }
        self.results = 1;
    }
}

/// The string of [`DirectCall::push_joined`]. It lies in the state, so the memory limit of the run applies.
pub(in super::super) struct JoinedText {
    buffer: *mut luaL_Buffer,
    state: *mut lua_State,
    pub length: usize,
}

impl JoinedText {
    pub fn add(&mut self, bytes: &[u8]) {
        self.length += bytes.len();
        // SAFETY: `push_joined` is running, so nothing but the buffer's own values is on top of the stack.
        unsafe {
            // The first way copies byte by byte.
            if bytes.len() <= 64 {
                luaL_addlstring(self.buffer, bytes.as_ptr().cast(), bytes.len());
            } else {
                push_bytes(self.state, bytes);
                luaL_addvalue(self.buffer);
            }
        }
    }
}
