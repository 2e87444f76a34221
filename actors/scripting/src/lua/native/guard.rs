//! Checks that run before a function sees its arguments: their number, their size, and whether the first is writable.
//!
//! `mlua` needs a reference slot for each argument and panics when it runs out. A script can pass more arguments than
//! there are slots.
//!
//! `table.insert` would bypass the protection of shared tables: it alone of Lua's own functions sets a field of a table
//! without asking its metatable. (`table.remove` and `table.sort` find nothing to change in a table that stays empty.)

use super::super::EngineShared;
use super::super::memory::REFERENCES_MAX;
use super::{function, push_bytes};
use mlua::ffi::{
    LUA_TNIL, LUA_TSTRING, lua_State, lua_concat, lua_error, lua_getmetatable, lua_gettop, lua_getupvalue, lua_insert,
    lua_isnumber, lua_newuserdata, lua_objlen, lua_pop, lua_pushcclosure, lua_pushvalue, lua_rawget_, lua_settop,
    lua_tocfunction, lua_tonumber, lua_touserdata, lua_type, lua_upvalueindex, luaL_where,
};
use mlua::{Function, LightUserData, Lua, Table, Value};
use std::ffi::c_int;
use std::rc::Rc;

/// Lua builds a string of up to this size in one piece.
const LUA_BUFFER_BYTES: usize = 8192;

/// Makes `table.insert` from Lua's own and a table whose keys are the guarded tables.
pub(in super::super) fn maker(lua: &Lua, shared: &Rc<EngineShared>) -> mlua::Result<Function> {
    let shared = shared.clone();
    lua.create_function(move |lua, (original, guarded): (Function, Table)| -> mlua::Result<Function> {
        let parts = (
            LightUserData(Rc::as_ptr(&shared).cast_mut().cast()),
            original,
            lua.create_any_userdata(shared.clone())?,
            guarded,
        );
        // SAFETY: the closure runs in a protected call, with the upvalues of `function` and one more on its stack.
        unsafe { lua.exec_raw(parts, |state| lua_pushcclosure(state, insert, 4)) }
    })
}

/// The fourth upvalue has the tables that are guarded. Raises.
unsafe extern "C-unwind" fn insert(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract; nothing here is to be dropped.
    unsafe {
        let count = lua_gettop(state);
        if count > 0 && lua_getmetatable(state, 1) != 0 {
            lua_pushvalue(state, 1);
            lua_rawget_(state, lua_upvalueindex(4));
            let is_guarded = lua_type(state, -1) != LUA_TNIL;
            lua_pop(state, 2);
            if is_guarded && (count == 2 || count == 3 && lua_isnumber(state, 2) != 0) {
                push_bytes(state, b"Attempt to modify a readonly table");
                lua_error(state);
            }
        }
        super::metered::insert(state)
    }
}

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

/// Makes `string.rep` check the size of its result first. Lua's own would fill the whole memory limit, and cannot be killed.
pub(in super::super) fn limit_repetition(lua: &Lua, shared: &Rc<EngineShared>) -> mlua::Result<()> {
    let strings: Table = lua.globals().raw_get("string")?;
    let original: Function = strings.raw_get("rep")?;
    // SAFETY: `repeat` expects these upvalues, and checks the types of its arguments.
    let limited = unsafe { function(lua, shared, original, repeat)? };
    strings.raw_set("rep", limited)
}

/// The upvalues are an [`EngineShared`] and Lua's own `string.rep`, which has none itself. Raises.
unsafe extern "C-unwind" fn repeat(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract; nothing here is to be dropped, and one value is pushed at most. The third upvalue keeps the first alive.
    unsafe {
        if lua_type(state, 1) == LUA_TSTRING && lua_isnumber(state, 2) != 0 {
            // Lua truncates the count to an int.
            let count = usize::try_from(lua_tonumber(state, 2) as i64 as c_int).unwrap_or(0);
            let length = lua_objlen(state, 1);
            if length == 0 {
                lua_settop(state, 1);
                return 1;
            }
            let shared = &*lua_touserdata(state, lua_upvalueindex(1)).cast::<EngineShared>();
            // Lua holds all pieces while it joins them.
            let needed = length.saturating_mul(count).saturating_mul(2);
            if count > 1 && shared.budget.try_borrow().is_ok_and(|budget| needed >= budget.run_max.get()) {
                // The allocator refuses this at once, with the error that the result would meet in the end.
                lua_newuserdata(state, needed);
                lua_pop(state, 1);
            } else if count > 1 && needed / 2 > LUA_BUFFER_BYTES {
                push_repeated(state, count);
                return super::metered::pay_for_results(state, 1);
            }
        }
        super::metered::by_results(state)
    }
}

/// Pushes `count` copies of the string in argument 1. Lua's own joins piece after piece, which leaves several times the result as
/// garbage. Raises.
unsafe fn push_repeated(state: *mut lua_State, count: usize) {
    // SAFETY: by the contract; two places. The stack keeps the argument and the room alive, and the room is filled before it is read.
    unsafe {
        let piece = super::write::text(state, 1);
        let bytes = piece.len().saturating_mul(count);
        let room = lua_newuserdata(state, bytes).cast::<u8>();
        room.copy_from_nonoverlapping(piece.as_ptr(), piece.len());
        let mut filled = piece.len();
        while filled < bytes {
            let more = filled.min(bytes - filled);
            room.add(filled).copy_from_nonoverlapping(room, more);
            filled += more;
        }
        push_bytes(state, std::slice::from_raw_parts(room, bytes));
    }
}
