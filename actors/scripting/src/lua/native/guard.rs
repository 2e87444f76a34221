//! Checks that run before `table.insert` and `string.rep` see their arguments.
//!
//! `table.insert` would bypass the protection of shared tables: it alone of Lua's own functions sets a field of a table
//! without asking its metatable. (`table.remove` and `table.sort` find nothing to change in a table that stays empty.)

use super::super::EngineShared;
use super::frame::{Ending, Frame, entry};
use super::metered::{pay_for_moves, text_length};
use mlua::ffi::{LUA_TSTRING, LUA_TTABLE};
use mlua::{Function, Lua, Table};
use std::ffi::c_int;
use std::rc::Rc;

/// Lua builds a string of up to this size in one piece.
const LUA_BUFFER_BYTES: usize = 8192;
/// `table.insert` moves every place between its position and the end, also those before the first element.
const PLACES_BEFORE_FIRST_MAX: i64 = 1 << 20;

/// Makes `table.insert` from Lua's own and a table whose keys are the guarded tables.
pub(in super::super) fn maker(lua: &Lua, shared: &Rc<EngineShared>) -> mlua::Result<Function> {
    let shared = shared.clone();
    lua.create_function(move |lua, (original, guarded): (Function, Table)| {
        entry!(insert).function(lua, &shared, Some(original), Some(guarded))
    })
}

fn insert(frame: &mut Frame<'_>) -> Ending {
    let position = if frame.arguments() == 3 { frame.try_number(2) } else { None };
    if frame.is_in_kept_table(1) && (frame.arguments() == 2 || position.is_some()) {
        frame.call().raise("Attempt to modify a readonly table");
    }
    // Lua truncates the position to an int.
    let position = position.filter(|_| frame.type_of(1) == LUA_TTABLE).map(|it| i64::from(it as i64 as c_int));
    if position.is_some_and(|position| position < -PLACES_BEFORE_FIRST_MAX) {
        frame.bad_argument(2, c"position out of bounds");
    }
    pay_for_moves(frame, position)
}

/// Makes `string.rep` check the size of its result first. Lua's own would fill the whole memory limit, and cannot be killed.
pub(in super::super) fn limit_repetition(lua: &Lua, shared: &Rc<EngineShared>) -> mlua::Result<()> {
    let strings: Table = lua.globals().raw_get("string")?;
    strings.raw_set("rep", entry!(repeat).function(lua, shared, strings.raw_get("rep")?, None)?)
}

fn repeat(frame: &mut Frame<'_>) -> Ending {
    let Some(count) = frame.try_number(2).filter(|_| frame.type_of(1) == LUA_TSTRING) else {
        return Ending::PaidOriginal;
    };
    // Lua truncates the count to an int.
    let count = usize::try_from(count as i64 as c_int).unwrap_or(0);
    let length = text_length(frame, 1);
    if length == 0 {
        frame.results.push_text(b"");
        return Ending::Results;
    }
    // Lua holds all pieces while it joins them.
    let needed = length.saturating_mul(count).saturating_mul(2);
    if count > 1 && frame.shared().budget.try_borrow().is_ok_and(|budget| needed >= budget.run_max.get()) {
        // The allocator refuses this at once, with the error that the result would meet in the end.
        frame.require_memory(needed);
    } else if count > 1 && needed / 2 > LUA_BUFFER_BYTES {
        frame.push_repeated(frame.text(1), count);
        return Ending::PaidResults;
    }
    Ending::PaidOriginal
}
