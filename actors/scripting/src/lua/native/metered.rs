//! Counts the work of those of Lua's own functions whose time depends on the size of a value.
//!
//! Each runs in the frame of its wrapper, so errors name the same function and line as without it.

use super::super::EngineShared;
use super::super::meter::BYTES_PER_STEP;
use super::sort::{SHORT_STRING_BYTES_MAX, sort_plain};
use super::write::text;
use super::{function, shared_of, spend};
use mlua::ffi::{
    LUA_GCCOUNT, LUA_TNIL, LUA_TSTRING, LUA_TTABLE, lua_State, lua_gc, lua_gettop, lua_isnumber, lua_lessthan,
    lua_next, lua_objlen, lua_pushboolean, lua_pushcclosure, lua_pushnil, lua_pushvalue, lua_rawgeti, lua_settop,
    lua_tocfunction, lua_tonumber, lua_type, lua_upvalueindex, luaL_argerror,
};
use mlua::{Function, Lua, Table, lua_CFunction};
use std::ffi::c_int;
use std::rc::Rc;

/// A longer table, or one with a longer string, is sorted with a comparison that counts.
const SORTED_AT_ONCE_MAX: usize = 1000;
const RANGE_BEYOND_TABLE_MAX: usize = 1 << 16;
const STEPS_PER_PAIR: usize = 4;
/// `table.insert` moves every place between its position and the end, also those before the first element.
const PLACES_BEFORE_FIRST_MAX: i64 = 1 << 20;
/// The instructions of a coroutine are counted only in whole slices, so each one pays a share of a slice in advance.
const COROUTINES_PER_SLICE: usize = 16;
const COROUTINE_STEPS_MIN: usize = 1000;
/// Collecting a KiB, and compiling a byte, take so many steps.
const STEPS_PER_COLLECTED_KIB: usize = 256;
const STEPS_PER_COMPILED_BYTE: usize = 8;

/// A library, or `_G`; some of its functions; and their wrapper.
const METERED: [(&str, &[&str], lua_CFunction); 10] = [
    ("string", &["byte", "format", "lower", "reverse", "sub", "upper"], by_results),
    ("table", &["concat"], concat),
    ("table", &["foreach", "foreachi", "maxn"], by_pairs),
    ("table", &["remove"], remove),
    ("table", &["sort"], sort),
    ("coroutine", &["create", "wrap"], new_coroutine),
    ("_G", &["unpack"], by_results),
    ("_G", &["tonumber"], to_number),
    ("_G", &["loadstring"], compile),
    ("_G", &["collectgarbage"], collect),
];

/// Wraps the functions in the state's true globals.
pub(in super::super) fn wrap_library(lua: &Lua, shared: &Rc<EngineShared>) -> mlua::Result<()> {
    for (library, names, wrapper) in METERED {
        let library: Table = lua.globals().raw_get(library)?;
        for name in names {
            let original: Function = library.raw_get(*name)?;
            assert_eq!(original.info().num_upvalues, 0, "it could take the wrapper's for its own");
            // SAFETY: each wrapper expects these upvalues, and checks the types of what it looks at.
            library.raw_set(*name, unsafe { function(lua, shared, original, wrapper)? })?;
        }
    }
    Ok(())
}

/// Pays, and then runs Lua's own function. Raises.
unsafe fn run_for(state: *mut lua_State, steps: usize) -> c_int {
    // SAFETY: by the contract; the second upvalue is a function that has none itself.
    unsafe {
        spend(state, shared_of(state), steps);
        lua_tocfunction(state, lua_upvalueindex(2)).map_or(0, |original| original(state))
    }
}

/// The length of the value at `index` if it has this type, and else 0.
unsafe fn length_if(state: *mut lua_State, index: c_int, kind: c_int) -> usize {
    // SAFETY: this converts nothing, and an index beyond the arguments has no type.
    unsafe { if lua_type(state, index) == kind { lua_objlen(state, index) } else { 0 } }
}

/// Runs Lua's own function, and pays for the number of its results and the bytes of the last. Raises.
pub(super) unsafe extern "C-unwind" fn by_results(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract; a C function leaves its results on top, and a place for an error.
    unsafe { pay_for_results(state, lua_tocfunction(state, lua_upvalueindex(2)).map_or(0, |original| original(state))) }
}

/// Pays for the `count` results on top of the stack, and returns `count`. Raises.
pub(super) unsafe fn pay_for_results(state: *mut lua_State, count: c_int) -> c_int {
    // SAFETY: by the contract.
    unsafe {
        let bytes = if count > 0 { length_if(state, -1, LUA_TSTRING) } else { 0 };
        shared_of(state).slices.fit(state);
        if shared_of(state).spend(count as usize + bytes / BYTES_PER_STEP) {
            lua_settop(state, 0);
            super::end_run(state);
        }
        count
    }
}

/// Raises.
unsafe extern "C-unwind" fn concat(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract.
    unsafe {
        let number = |index: c_int| (lua_isnumber(state, index) != 0).then(|| lua_tonumber(state, index));
        let length = length_if(state, 1, LUA_TTABLE);
        let range = number(4).unwrap_or(length as f64) - number(3).unwrap_or(1.0);
        // A range far beyond the table ends with an error at its first gap.
        spend(state, shared_of(state), (range as usize).min(length + RANGE_BEYOND_TABLE_MAX));
        by_results(state)
    }
}

/// Raises.
unsafe extern "C-unwind" fn by_pairs(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract; two places, which are free again when `lua_next` has found the end.
    unsafe {
        let mut pairs = 0;
        if lua_type(state, 1) == LUA_TTABLE {
            lua_pushnil(state);
            while lua_next(state, 1) != 0 {
                lua_settop(state, -2);
                pairs += 1;
            }
        }
        run_for(state, pairs * STEPS_PER_PAIR)
    }
}

/// Whether one of the first `length` elements of the table in argument 1 is a string that takes long to compare.
unsafe fn has_long_string(state: *mut lua_State, length: usize) -> bool {
    // SAFETY: by the contract; one place. With a length above 0 the argument is a table.
    (1..=length).any(|index| unsafe {
        lua_rawgeti(state, 1, index as _);
        let bytes = length_if(state, -1, LUA_TSTRING);
        lua_settop(state, -2);
        bytes > SHORT_STRING_BYTES_MAX
    })
}

/// The position in argument 2 as Lua takes it, and the length of the table in argument 1.
unsafe fn position_and_length(state: *mut lua_State) -> Option<(i64, i64)> {
    // SAFETY: this only reads arguments.
    unsafe {
        let position = (lua_isnumber(state, 2) != 0).then(|| lua_tonumber(state, 2) as i64 as c_int)?;
        Some((position.into(), length_if(state, 1, LUA_TTABLE) as i64))
    }
}

/// For `guard.rs`. Raises.
pub(super) unsafe fn insert(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract.
    unsafe {
        let place = (lua_gettop(state) == 3 && lua_type(state, 1) == LUA_TTABLE).then(|| position_and_length(state));
        let (position, length) = place.flatten().unwrap_or_default();
        if position < -PLACES_BEFORE_FIRST_MAX {
            luaL_argerror(state, 2, c"position out of bounds".as_ptr());
        }
        run_for(state, (length - position).max(0) as usize)
    }
}

/// Raises.
unsafe extern "C-unwind" fn remove(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract.
    unsafe {
        let (position, length) = position_and_length(state).filter(|(position, _)| *position > 0).unwrap_or_default();
        run_for(state, (length - position).max(0) as usize)
    }
}

/// Raises.
unsafe extern "C-unwind" fn sort(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract; three places. The comparison gets the upvalues of this function.
    unsafe {
        let length = length_if(state, 1, LUA_TTABLE);
        let steps = length * (length.max(1).ilog2() as usize + 1);
        if lua_type(state, 2) <= LUA_TNIL && length > 1 && sort_plain(state, length) {
            spend(state, shared_of(state), steps);
            return 0;
        }
        if lua_type(state, 2) > LUA_TNIL || (length <= SORTED_AT_ONCE_MAX && !has_long_string(state, length)) {
            return run_for(state, steps);
        }
        lua_settop(state, 1);
        (1..=3).for_each(|upvalue| lua_pushvalue(state, lua_upvalueindex(upvalue)));
        lua_pushcclosure(state, is_less, 3);
        run_for(state, 0)
    }
}

/// Raises.
unsafe extern "C-unwind" fn is_less(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract; `table.sort` passes two values.
    unsafe {
        spend(state, shared_of(state), 8 + length_if(state, 1, LUA_TSTRING) / BYTES_PER_STEP);
        lua_pushboolean(state, lua_lessthan(state, 1, 2));
        1
    }
}

/// Raises.
unsafe extern "C-unwind" fn new_coroutine(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract.
    unsafe {
        run_for(state, (shared_of(state).slices.full.get() as usize / COROUTINES_PER_SLICE).max(COROUTINE_STEPS_MIN))
    }
}

/// Raises.
unsafe extern "C-unwind" fn to_number(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract.
    unsafe { run_for(state, length_if(state, 1, LUA_TSTRING) / BYTES_PER_STEP) }
}

/// Raises.
unsafe extern "C-unwind" fn compile(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract.
    unsafe { run_for(state, length_if(state, 1, LUA_TSTRING) * STEPS_PER_COMPILED_BYTE) }
}

/// Raises.
unsafe extern "C-unwind" fn collect(state: *mut lua_State) -> c_int {
    // SAFETY: by the contract; the option is an argument, so it stays.
    unsafe {
        let collects = lua_type(state, 1) != LUA_TSTRING || matches!(text(state, 1), b"collect" | b"step");
        // Rounded, because the size of a heap differs a little from run to run.
        let kibibytes = (lua_gc(state, LUA_GCCOUNT, 0) as usize).next_multiple_of(1024);
        run_for(state, if collects { kibibytes * STEPS_PER_COLLECTED_KIB } else { 0 })
    }
}
