//! A run of a script or a function: one protected call that pushes the arguments, calls the code and writes the reply.
#![allow(unsafe_code)]

use super::super::EngineShared;
use super::super::raise::OF_COMMAND;
use super::protected::{ProtectedCall, push_bytes};
use super::slice;
use super::values::ValueRef;
use super::write::ReplyWriter;
use crate::ScriptRun;
use mlua::ffi::{
    LUA_OK, LUA_REGISTRYINDEX, LUA_TFUNCTION, LUA_TTABLE, lua_State, lua_call, lua_createtable, lua_error, lua_gettop,
    lua_pcall, lua_pushcclosure, lua_pushlightuserdata, lua_pushnumber, lua_pushvalue, lua_rawget_, lua_rawgeti_,
    lua_rawset, lua_rawseti_, lua_settop, lua_touserdata, lua_type, lua_upvalueindex,
};
use mlua::{Function, IntoLua, Lua, MultiValue, RegistryKey, Table, Value};
use simurgh_protocol::Reply;
use std::ffi::{c_int, c_void};
use std::ptr;

/// The upvalues of [`enter`]: tables first, then lookup keys.
#[derive(Clone, Copy)]
#[repr(i32)]
pub(super) enum Upvalue {
    Globals = 1,
    Functions,
    Keys,
    Argv,
    Err,
    Ok,
    Double,
    Map,
    Set,
    BigNumber,
    Verbatim,
    Format,
    String,
    OfCommand,
}

const NAMES: [&str; 12] = [
    "KEYS",
    "ARGV",
    "err",
    "ok",
    "double",
    "map",
    "set",
    "big_number",
    "verbatim_string",
    "format",
    "string",
    OF_COMMAND,
];

impl Upvalue {
    pub fn index(self) -> c_int {
        lua_upvalueindex(self as c_int)
    }
}

/// The script or function to call.
#[derive(Clone, Copy)]
pub(in super::super) enum CallTarget<'a> {
    /// A script, by its place in the registry.
    Script(c_int),
    /// A library's function.
    Function {
        /// The library's number.
        library: u64,
        /// The function's name.
        name: &'a str,
    },
}

/// The arguments of [`enter`].
struct CallFrame<'a> {
    called: CallTarget<'a>,
    run: &'a ScriptRun<'a>,
    shared: &'a EngineShared,
    reply: *mut Reply,
}

/// Calls scripts and functions in a state.
pub(in super::super) struct NativeCaller {
    /// The state's main thread, on whose stack nothing stands between two runs.
    state: *mut lua_State,
    /// Keeps the state alive.
    lua: Lua,
    enter: RegistryKey,
    locate: RegistryKey,
}

impl NativeCaller {
    /// Takes the parts of a sandboxed state: the writable table behind `_G`, the libraries' functions, and the error
    /// handler.
    pub fn new(lua: &Lua, globals: &Table, functions: &Table, locate: Function) -> mlua::Result<Self> {
        let mut upvalues = vec![Value::Table(globals.clone()), Value::Table(functions.clone())];
        for name in NAMES {
            upvalues.push(name.into_lua(lua)?);
        }
        let count = upvalues.len() as c_int;
        let mut main = ptr::null_mut();
        let upvalues: MultiValue = upvalues.into_iter().collect();
        // SAFETY: the closure runs in a protected call, with `count` values on its stack that become the function's upvalues.
        let enter: Function = unsafe {
            lua.exec_raw(upvalues, |state| {
                if mlua::ffi::lua_pushthread(state) == 1 {
                    main = state;
                }
                lua_settop(state, count);
                lua_pushcclosure(state, enter, count);
            })?
        };
        assert!(!main.is_null(), "a caller is not made in a coroutine, which could be collected");
        let (enter, locate) = (lua.create_registry_value(enter)?, lua.create_registry_value(locate)?);
        Ok(Self { state: main, lua: lua.clone(), enter, locate })
    }

    /// Runs the target and writes its reply.
    ///
    /// # Errors
    /// The value that was raised; what the handler made of it has been noted.
    pub fn run(
        &self,
        shared: &EngineShared,
        called: CallTarget<'_>,
        run: &ScriptRun<'_>,
        reply: &mut Reply,
    ) -> Result<(), Value> {
        shared.reply_max.set(reply.len().saturating_add(shared.output_max()));
        let mut entry = CallFrame { called, run, shared, reply };
        let (lua, state) = (&self.lua, self.state);
        // SAFETY: `lua` keeps the state, whose main thread it is, and nothing else uses that meanwhile. Its stack has room for three
        // values, none of which is allocated; all that may raise is inside of the protected call. `entry` outlives it.
        unsafe {
            let base = lua_gettop(state);
            lua_rawgeti_(state, LUA_REGISTRYINDEX, self.locate.id());
            lua_rawgeti_(state, LUA_REGISTRYINDEX, self.enter.id());
            lua_pushlightuserdata(state, (&raw mut entry).cast::<c_void>());
            let status = lua_pcall(state, 1, 0, base + 1);
            let outcome = if status == LUA_OK { Ok(()) } else { Err(lua.exec_raw_lua(|raw| raw.pop_value())) };
            lua_settop(state, base);
            slice::set(state, shared.slices.full.get());
            outcome
        }
    }
}

/// A run: its one argument is a [`CallFrame`]. Raises.
unsafe extern "C-unwind" fn enter(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract; `NativeCaller::run` is the only one that calls this, with a frame that nothing else
    // refers to. The stack has five values at most before the call.
    unsafe {
        let entry = &*lua_touserdata(state, 1).cast::<CallFrame<'_>>();
        lua_settop(state, 0);
        let words = match entry.called {
            CallTarget::Script(place) => {
                lua_pushvalue(state, Upvalue::Keys.index());
                push_words(state, entry.run.keys);
                lua_rawset(state, Upvalue::Globals.index());
                lua_pushvalue(state, Upvalue::Argv.index());
                push_words(state, entry.run.args);
                lua_rawset(state, Upvalue::Globals.index());
                lua_rawgeti_(state, LUA_REGISTRYINDEX, place);
                0
            }
            CallTarget::Function { library, name } => {
                push_function(state, library, name);
                push_words(state, entry.run.keys);
                push_words(state, entry.run.args);
                2
            }
        };
        entry.shared.slices.fit(state);
        lua_call(state, words, 1);
        let mut writer = ReplyWriter { call: ProtectedCall::on(state), shared: entry.shared, reply: &mut *entry.reply };
        writer.value(ValueRef::at(state, lua_gettop(state)), 0);
        0
    }
}

/// The table of these words. Raises.
unsafe fn push_words(state: *mut lua_State, words: &[&[u8]]) {
    // SAFETY: by the contract; two values at most.
    unsafe {
        lua_createtable(state, c_int::try_from(words.len()).unwrap_or(0), 0);
        for (index, word) in (1..).zip(words) {
            push_bytes(state, word);
            lua_rawseti_(state, -2, index);
        }
    }
}

/// A library's function. Raises.
unsafe fn push_function(state: *mut lua_State, library: u64, name: &str) {
    // SAFETY: by the contract; two values at most.
    unsafe {
        lua_pushnumber(state, library as f64);
        lua_rawget_(state, Upvalue::Functions.index());
        if lua_type(state, -1) == LUA_TTABLE {
            push_bytes(state, name.as_bytes());
            lua_rawget_(state, -2);
        }
        if lua_type(state, -1) != LUA_TFUNCTION {
            push_bytes(state, b"Function not found");
            lua_error(state);
        }
    }
}
