//! A running library function that is written in Rust: its arguments, what its closure keeps, and its results.
//!
//! The `unsafe` code relies on one rule: arguments and kept strings stay in place until the function's code has returned. Whatever
//! could remove them is an [`Ending`].
#![allow(unsafe_code)]

use super::super::EngineShared;
use super::super::meter::BYTES_PER_STEP;
use super::builder::Builder;
use super::protected::{ProtectedCall, push_bytes, reserve};
use super::sort::sort_plain;
use super::values::ValueRef;
use mlua::ffi::{
    LUA_GCCOUNT, LUA_TNIL, LUA_TNUMBER, LUA_TSTRING, LUA_TTABLE, lua_State, lua_concat, lua_error, lua_gc,
    lua_getmetatable, lua_gettop, lua_isnumber, lua_lessthan, lua_newuserdata, lua_objlen, lua_pop, lua_pushcclosure,
    lua_pushnumber, lua_pushvalue, lua_rawget_, lua_replace, lua_settop, lua_toboolean, lua_tocfunction, lua_tonumber,
    lua_touserdata, lua_type, lua_upvalueindex, luaL_argerror, luaL_checklstring, luaL_checknumber, luaL_optinteger,
    luaL_where,
};
use mlua::{Function, LightUserData, Lua, Table, Value, lua_CFunction};
use std::ffi::{CStr, c_int};
use std::io::Write;
use std::rc::Rc;

mod joined;
pub(in super::super) use joined::JoinedText;
pub(super) use joined::{Lookup, Replacement};

/// The upvalues that each function has: the engine's shared part, Lua's own function, and the owner of the shared part.
const COMMON_UPVALUES: c_int = 3;
/// The free places of every C function.
const RESULTS_ROOM: c_int = 20;
const TOO_MANY: &CStr = c"too many results";

/// What happens after a function's code has returned.
pub(super) enum Ending {
    /// The function returns its results.
    Results,
    /// The same, after paying for their number and for the bytes of the last.
    PaidResults,
    /// The last result is raised.
    Error,
    /// Lua's own function runs in this frame, so errors name the same function and line as without the wrapper.
    Original,
    /// The same, and its results are paid for.
    PaidOriginal,
    /// The same as `Original`, with the first argument and this function as arguments.
    OriginalWith(Entry),
}

/// Names a function's code at compile time. [`entry!`] implements it.
pub(super) trait Code {
    fn run(frame: &mut Frame<'_>) -> Ending;
}

/// The C function for some code.
#[derive(Clone, Copy)]
pub(super) struct Entry(lua_CFunction);

/// The [`Entry`] of a `fn(&mut Frame<'_>) -> Ending`. One C function for all would first have to look up which is meant.
macro_rules! entry {
    ($code:expr) => {{
        struct Named;
        impl super::frame::Code for Named {
            #[inline(always)]
            fn run(frame: &mut Frame<'_>) -> Ending {
                $code(frame)
            }
        }
        super::frame::Entry::of::<Named>()
    }};
}
pub(super) use entry;

impl Entry {
    pub const fn of<C: Code>() -> Self {
        Self(enter::<C>)
    }

    /// Makes the function. It may stand for one of Lua's own, and may keep a table.
    pub fn function(
        self,
        lua: &Lua,
        shared: &Rc<EngineShared>,
        original: Option<Function>,
        kept: Option<Table>,
    ) -> mlua::Result<Function> {
        assert!(original.as_ref().is_none_or(|it| it.info().num_upvalues == 0), "it could take ours for its own");
        let address = Value::LightUserData(LightUserData(Rc::as_ptr(shared).cast_mut().cast()));
        let upvalues = (address, original, lua.create_any_userdata(shared.clone())?, kept);
        // SAFETY: the closure runs in a protected call, with these four values on its stack.
        unsafe { lua.exec_raw(upvalues, |state| lua_pushcclosure(state, self.0, COMMON_UPVALUES + 1)) }
    }
}

/// Raises.
unsafe extern "C-unwind" fn enter<C: Code>(state: *mut lua_State) -> c_int {
    // SAFETY: Lua calls a C function in a protected call, with twenty free places. `Entry` has given it the common upvalues.
    unsafe {
        let results = Builder::on(state, RESULTS_ROOM, TOO_MANY);
        let mut frame = Frame { state, arguments: lua_gettop(state), results };
        match C::run(&mut frame) {
            Ending::Results => frame.results.height(),
            Ending::PaidResults => pay(&frame, frame.results.height()),
            Ending::Error if frame.results.height() > 0 => lua_error(state),
            Ending::Error => frame.call().raise("no error to raise"),
            Ending::Original => run_original(&mut frame),
            Ending::PaidOriginal => {
                let count = run_original(&mut frame);
                pay(&frame, count)
            }
            Ending::OriginalWith(entry) => {
                frame.results.pop(c_int::MAX);
                lua_settop(state, 1);
                push_closure(state, entry, &[]);
                run_original(&mut frame)
            }
        }
    }
}

/// Returns the number of its results. Afterwards the frame has no arguments or results to use. Raises.
unsafe fn run_original(frame: &mut Frame<'_>) -> c_int {
    if frame.results.height() > 0 {
        frame.results.pop(c_int::MAX);
    }
    // SAFETY: by the contract; the second upvalue is nil, or a function that has none itself.
    unsafe { lua_tocfunction(frame.state, lua_upvalueindex(2)).map_or(0, |original| original(frame.state)) }
}

/// Pays for the `count` results on top of the stack, and returns `count`. Raises.
unsafe fn pay(frame: &Frame<'_>, count: c_int) -> c_int {
    // SAFETY: by the contract; the caller has so many results.
    let bytes =
        unsafe { if count > 0 && lua_type(frame.state, -1) == LUA_TSTRING { lua_objlen(frame.state, -1) } else { 0 } };
    frame.fit_slice();
    if frame.shared().spend(count as usize + bytes / BYTES_PER_STEP) {
        frame.call().end_run();
    }
    count
}

/// Pushes a function with the common upvalues of the running one. It keeps these arguments, and then the number 0. Raises.
unsafe fn push_closure(state: *mut lua_State, entry: Entry, arguments: &[c_int]) {
    let count = COMMON_UPVALUES + arguments.len() as c_int + 1;
    // SAFETY: by the contract; the places are reserved.
    unsafe {
        reserve(state, count, TOO_MANY);
        (1..=COMMON_UPVALUES).for_each(|upvalue| lua_pushvalue(state, lua_upvalueindex(upvalue)));
        arguments.iter().for_each(|index| lua_pushvalue(state, argument(*index)));
        lua_pushnumber(state, 0.0);
        lua_pushcclosure(state, entry.0, count);
    }
}

/// Lua checks a positive index against the top of the stack, and no other.
#[inline(always)]
fn argument(index: c_int) -> c_int {
    index.max(1)
}

/// The index of a value that the closure keeps. Lua checks it.
#[inline(always)]
fn kept(number: u8) -> c_int {
    lua_upvalueindex(COMMON_UPVALUES + 1 + c_int::from(number))
}

/// One call of a function. Arguments count from 1, and are read before results are pushed. Kept values count from 0. Every method may
/// raise.
pub(in super::super) struct Frame<'a> {
    state: *mut lua_State,
    arguments: c_int,
    pub results: Builder<'a>,
}

impl<'a> Frame<'a> {
    #[inline]
    pub(super) fn call(&self) -> ProtectedCall<'a> {
        // SAFETY: the function is running.
        unsafe { ProtectedCall::on(self.state) }
    }

    #[inline]
    pub(super) fn shared(&self) -> &'a EngineShared {
        // SAFETY: the first upvalue points to it, and the third keeps it alive.
        unsafe { &*lua_touserdata(self.state, lua_upvalueindex(1)).cast::<EngineShared>() }
    }

    /// Counts work, and ends the run if it is killed or out of fuel.
    #[inline]
    pub fn spend(&self, steps: usize) {
        self.call().spend(self.shared(), steps);
    }

    /// Shortens the slice if the state has grown.
    #[inline]
    pub(super) fn fit_slice(&self) {
        // SAFETY: the thread is running.
        unsafe { self.shared().slices.fit(self.state) }
    }

    /// The size of the state in KiB.
    pub(super) fn state_kib(&self) -> usize {
        // SAFETY: this only reads a count.
        unsafe { lua_gc(self.state, LUA_GCCOUNT, 0) as usize }
    }

    /// How many arguments there are.
    #[inline]
    pub fn arguments(&self) -> c_int {
        self.arguments
    }

    /// An argument of any type. The borrow keeps results from being pushed while a table is read.
    #[inline]
    pub(super) fn value(&mut self, index: c_int) -> ValueRef<'_> {
        // SAFETY: an argument stays by the rule, and a result stays because of the borrow.
        unsafe { ValueRef::at(self.state, argument(index)) }
    }

    /// The type of an argument, such as `LUA_TTABLE`.
    #[inline]
    pub(super) fn type_of(&self, index: c_int) -> c_int {
        // SAFETY: this only reads a type.
        unsafe { lua_type(self.state, argument(index)) }
    }

    pub fn is_omitted(&self, index: c_int) -> bool {
        self.type_of(index) <= LUA_TNIL
    }

    pub(super) fn is_true(&self, index: c_int) -> bool {
        // SAFETY: this only reads an argument.
        unsafe { lua_toboolean(self.state, argument(index)) != 0 }
    }

    /// An argument that must be a number.
    #[inline]
    pub fn number(&self, index: c_int) -> f64 {
        // SAFETY: these only read an argument.
        unsafe {
            // Whatever is no number reads as 0, so only that needs the check.
            let number = lua_tonumber(self.state, argument(index));
            if number == 0.0 { luaL_checknumber(self.state, argument(index)) } else { number }
        }
    }

    /// An argument, if it is a number or the text of one.
    pub(super) fn try_number(&self, index: c_int) -> Option<f64> {
        // SAFETY: this only reads an argument.
        (unsafe { lua_isnumber(self.state, argument(index)) } != 0).then(|| self.number(index))
    }

    /// An argument that must be an integer, unless it is omitted.
    pub(super) fn integer_or(&self, index: c_int, default: i64) -> i64 {
        // SAFETY: this only reads an argument.
        unsafe { luaL_optinteger(self.state, argument(index), default) }
    }

    /// An argument that must be a string or a number.
    #[inline]
    pub fn text(&self, index: c_int) -> &'a [u8] {
        let text = self.text_at(argument(index));
        if argument(index) > self.arguments {
            self.bad_argument(index, c"string expected, got no value");
        }
        text
    }

    /// A kept string.
    pub(super) fn kept_text(&self, number: u8) -> &'a [u8] {
        self.text_at(kept(number))
    }

    #[inline]
    fn text_at(&self, index: c_int) -> &'a [u8] {
        let mut length = 0;
        // SAFETY: a number is converted in its place. The callers hand out only arguments and kept strings, which stay by the rule.
        unsafe { std::slice::from_raw_parts(luaL_checklstring(self.state, index, &raw mut length).cast(), length) }
    }

    /// A kept number.
    pub(super) fn kept_number(&self, number: u8) -> f64 {
        // SAFETY: this only reads an upvalue.
        unsafe { lua_tonumber(self.state, kept(number)) }
    }

    /// Replaces a kept number.
    pub(super) fn keep_number(&self, number: u8, value: f64) {
        // SAFETY: the upvalue exists and is no string (checked here). Its place is reserved.
        unsafe {
            if lua_type(self.state, kept(number)) == LUA_TNUMBER {
                reserve(self.state, 1, TOO_MANY);
                lua_pushnumber(self.state, value);
                lua_replace(self.state, kept(number));
            }
        }
    }

    /// Whether an argument has a metatable, and is a key of the kept table.
    pub(super) fn is_in_kept_table(&mut self, index: c_int) -> bool {
        // SAFETY: without results there are free places. The kept table's type is checked.
        let is_key = unsafe {
            if self.results.height() > 0 || lua_getmetatable(self.state, argument(index)) == 0 {
                return false;
            }
            lua_pop(self.state, 1);
            lua_pushvalue(self.results.place(), argument(index));
            lua_type(self.state, kept(0)) == LUA_TTABLE && {
                lua_rawget_(self.state, kept(0));
                lua_type(self.state, -1) != LUA_TNIL
            }
        };
        self.results.pop(1);
        is_key
    }

    /// Whether the first argument is less than the second. This may call their metamethod.
    pub(super) fn is_first_less(&self) -> bool {
        // SAFETY: Lua checks both indexes, and finds places for a call by itself.
        unsafe { lua_lessthan(self.state, 1, 2) != 0 }
    }

    /// Sorts the table in the first argument, if all its items are plain numbers or short strings. Returns false otherwise.
    pub(super) fn sort_plain(&mut self) -> bool {
        let ValueRef::Table(table) = self.value(1) else { return false };
        let length = table.length();
        // SAFETY: it is a table of this length, and without results there are free places.
        self.results.height() == 0 && unsafe { sort_plain(self.state, length) }
    }

    /// Pushes a function that keeps these arguments, and then the number 0.
    pub(super) fn push_function(&mut self, entry: Entry, arguments: &[c_int]) {
        // SAFETY: the running function has the common upvalues, and `place` counts the one value that is left.
        unsafe { push_closure(self.results.place(), entry, arguments) }
    }

    /// Raises the allocator's error, unless the state has room for so many bytes.
    pub(super) fn require_memory(&mut self, bytes: usize) {
        // SAFETY: `place` reserves room for the value.
        unsafe { lua_newuserdata(self.results.place(), bytes) };
        self.results.pop(1);
    }

    /// Pushes `count` copies of `piece` as one string. Joining piece after piece would leave several times the result as garbage.
    pub(super) fn push_repeated(&mut self, piece: &[u8], count: usize) {
        let bytes = piece.len().saturating_mul(count);
        // SAFETY: the stack keeps the room alive until the string replaces it, and the room is filled before it is read.
        unsafe {
            let room = lua_newuserdata(self.results.place(), bytes).cast::<u8>();
            let mut filled = piece.len().min(bytes);
            room.copy_from_nonoverlapping(piece.as_ptr(), filled);
            while filled < bytes {
                let more = filled.min(bytes - filled);
                room.add(filled).copy_from_nonoverlapping(room, more);
                filled += more;
            }
            reserve(self.state, 1, TOO_MANY);
            push_bytes(self.state, std::slice::from_raw_parts(room, bytes));
            lua_replace(self.state, -2);
        }
    }

    pub fn bad_argument(&self, index: c_int, what: &CStr) -> ! {
        // SAFETY: removing all but the arguments makes room for the error.
        unsafe {
            lua_settop(self.state, self.arguments);
            luaL_argerror(self.state, index, what.as_ptr());
        }
        unreachable!("it raises")
    }

    /// Raises an error with the place of the call. The text is cut at 128 bytes, because a `String` would not be dropped.
    pub fn fail(&self, text: std::fmt::Arguments<'_>) -> ! {
        let mut line = std::io::Cursor::new([0; 128]);
        let _ = line.write_fmt(text);
        // SAFETY: emptying the frame makes room for the error.
        unsafe {
            lua_settop(self.state, 0);
            luaL_where(self.state, 1);
            push_bytes(self.state, &line.get_ref()[..line.position() as usize]);
            lua_concat(self.state, 2);
            lua_error(self.state)
        }
    }
}
