//! Calling a script, and its most frequent operations, through Lua's C API instead of `mlua`.
//!
//! Most scripts make one or two calls, and `mlua`'s overhead (a protected call, a closure, and a reference for each
//! value) costs several times as much as the calls. So a run is one protected call of [`enter`], which converts the
//! arguments, runs the script and writes the reply. `redis.call` (`call.rs`) reads its arguments directly from the
//! stack.
//!
//! # The contract of this directory
//!
//! A function of Lua's interface that allocates or calls may raise an error, which jumps over the frames between it and the nearest
//! protected call without dropping anything. So all that is marked *raises* here
//!
//! * is called in a protected call only: below [`enter`], or as a function of the state;
//! * has nothing to drop where it calls into Lua: what owns memory lives in the engine or in frames below the protected call;
//! * borrows no cell there.
//!
//! A C function finds twenty free places on its stack, and must reserve any more. The contract is the safety rule of every `unsafe fn`
//! here: its caller keeps it, and leaves as many free places as the function's safety comment counts.
#![allow(unsafe_code)]

pub(super) mod call;
pub(super) mod direct;
pub(super) mod guard;
pub(super) mod metered;
mod read;
pub(super) mod slice;
mod sort;
pub(super) mod strings;
pub(super) mod values;
mod write;

use super::EngineShared;
use super::raise::OF_COMMAND;
use crate::ScriptRun;
use mlua::ffi::{
    LUA_OK, LUA_REGISTRYINDEX, LUA_TFUNCTION, LUA_TTABLE, lua_State, lua_call, lua_createtable, lua_error, lua_gettop,
    lua_pcall, lua_pushboolean, lua_pushcclosure, lua_pushlightuserdata, lua_pushlstring_, lua_pushnumber,
    lua_pushvalue, lua_rawget_, lua_rawgeti_, lua_rawset, lua_rawseti_, lua_settop, lua_touserdata, lua_type,
    lua_upvalueindex,
};
use mlua::{Function, IntoLua, Lua, MultiValue, RegistryKey, Table, Value};
use simurgh_protocol::Reply;
use std::ffi::{c_int, c_void};
use std::ptr;
use std::rc::Rc;

/// The upvalues of [`enter`]: tables first, then lookup keys.
#[derive(Clone, Copy)]
#[repr(i32)]
enum Upvalue {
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
    fn index(self) -> c_int {
        lua_upvalueindex(self as c_int)
    }
}

/// The script or function to call.
#[derive(Clone, Copy)]
pub(super) enum CallTarget<'a> {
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
pub(super) struct NativeCaller {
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

/// A run: its one argument is an [`CallFrame`]. Raises.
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
        let value = lua_gettop(state);
        write::write(state, value, &mut *entry.reply, entry.shared, 0);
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

/// A string. Raises.
unsafe fn push_bytes(state: *mut lua_State, bytes: &[u8]) {
    // SAFETY: by the contract; Lua copies the bytes.
    unsafe { lua_pushlstring_(state, bytes.as_ptr().cast(), bytes.len()) }
}

/// `{name = text}`. Raises.
unsafe fn push_field(state: *mut lua_State, name: &[u8], text: &[u8]) {
    // SAFETY: by the contract; three values at most.
    unsafe {
        lua_createtable(state, 0, 1);
        push_bytes(state, name);
        push_bytes(state, text);
        lua_rawset(state, -3);
    }
}

/// The error of a command: besides its text it says that it has been counted, as Redis's do. Raises.
unsafe fn push_error(state: *mut lua_State, text: &[u8]) {
    // SAFETY: by the contract; three values at most.
    unsafe {
        push_field(state, b"err", text);
        push_bytes(state, OF_COMMAND.as_bytes());
        lua_pushboolean(state, 1);
        lua_rawset(state, -3);
    }
}

/// What a function of [`function`] shares with its engine.
///
/// # Safety
/// Such a function is running. Its third upvalue keeps the result alive meanwhile.
unsafe fn shared_of<'a>(state: *mut lua_State) -> &'a EngineShared {
    // SAFETY: `function` has made the first upvalue point to it.
    unsafe { &*lua_touserdata(state, lua_upvalueindex(1)).cast::<EngineShared>() }
}

/// Counts work, and ends the run if it is killed or out of fuel. Raises.
#[inline]
unsafe fn spend(state: *mut lua_State, shared: &EngineShared, steps: usize) {
    // SAFETY: by the contract.
    unsafe {
        if steps >= slice::STEPS_OF_LONG_STRING {
            shared.slices.cut_short(state);
        }
        if shared.spend(steps) {
            end_run(state);
        }
    }
}

/// Raises the error of a run that is marked as killed. No `pcall` catches it.
#[cold]
unsafe fn end_run(state: *mut lua_State) -> ! {
    // SAFETY: by the contract; one value.
    unsafe {
        push_bytes(state, b"the script ends");
        lua_error(state)
    }
}

/// A function of a state, with what it shares with the engine and one more value as upvalues.
///
/// # Safety
/// `code` is sound with these upvalues and any arguments.
unsafe fn function(
    lua: &Lua,
    shared: &Rc<EngineShared>,
    value: impl IntoLua,
    code: mlua::lua_CFunction,
) -> mlua::Result<Function> {
    // The third upvalue keeps alive what the first points to.
    let owner = lua.create_any_userdata(shared.clone())?;
    let shared = mlua::LightUserData(Rc::as_ptr(shared).cast_mut().cast::<c_void>());
    // SAFETY: the closure runs in a protected call, with three values on its stack.
    unsafe { lua.exec_raw((shared, value, owner), |state| lua_pushcclosure(state, code, 3)) }
}

#[cfg(test)]
mod tests;
