//! Counts the work of those of Lua's own functions whose time depends on the size of a value.

use super::super::EngineShared;
use super::super::meter::BYTES_PER_STEP;
use super::frame::{Ending, Entry, Frame, entry};
use super::sort::SHORT_STRING_BYTES_MAX;
use super::values::ValueRef;
use mlua::{Function, Lua, Table};
use std::ffi::c_int;
use std::rc::Rc;

/// A longer table, or one with a longer string, is sorted with a comparison that counts.
const SORTED_AT_ONCE_MAX: usize = 1000;
const RANGE_BEYOND_TABLE_MAX: usize = 1 << 16;
const STEPS_PER_PAIR: usize = 4;
/// The instructions of a coroutine are counted only in whole slices, so each one pays a share of a slice in advance.
const COROUTINES_PER_SLICE: usize = 16;
const COROUTINE_STEPS_MIN: usize = 1000;
/// Collecting a KiB, and compiling a byte, take so many steps.
const STEPS_PER_COLLECTED_KIB: usize = 256;
const STEPS_PER_COMPILED_BYTE: usize = 8;

/// A library, or `_G`; some of its functions; and their wrapper.
const METERED: [(&str, &[&str], Entry); 10] = [
    ("string", &["byte", "format", "lower", "reverse", "sub", "upper"], entry!(by_results)),
    ("table", &["concat"], entry!(concat)),
    ("table", &["foreach", "foreachi", "maxn"], entry!(by_pairs)),
    ("table", &["remove"], entry!(remove)),
    ("table", &["sort"], entry!(sort)),
    ("coroutine", &["create", "wrap"], entry!(new_coroutine)),
    ("_G", &["unpack"], entry!(by_results)),
    ("_G", &["tonumber"], entry!(to_number)),
    ("_G", &["loadstring"], entry!(compile)),
    ("_G", &["collectgarbage"], entry!(collect)),
];

/// Wraps the functions in the state's true globals.
pub(in super::super) fn wrap_library(lua: &Lua, shared: &Rc<EngineShared>) -> mlua::Result<()> {
    for (library, names, wrapper) in METERED {
        let library: Table = lua.globals().raw_get(library)?;
        for name in names {
            let original: Function = library.raw_get(*name)?;
            library.raw_set(*name, wrapper.function(lua, shared, Some(original), None)?)?;
        }
    }
    Ok(())
}

/// Pays, and then lets Lua's own function run.
fn run_for(frame: &Frame<'_>, steps: usize) -> Ending {
    frame.spend(steps);
    Ending::Original
}

/// The length of an argument if it is a string, and else 0.
pub(super) fn text_length(frame: &mut Frame<'_>, index: c_int) -> usize {
    if let ValueRef::Text(text) = frame.value(index) { text.len() } else { 0 }
}

/// The length of the first argument if it is a table, and else 0.
fn table_length(frame: &mut Frame<'_>) -> usize {
    if let ValueRef::Table(table) = frame.value(1) { table.length() } else { 0 }
}

fn by_results(_frame: &mut Frame<'_>) -> Ending {
    Ending::PaidOriginal
}

fn concat(frame: &mut Frame<'_>) -> Ending {
    let length = table_length(frame);
    let range = frame.try_number(4).unwrap_or(length as f64) - frame.try_number(3).unwrap_or(1.0);
    // A range far beyond the table ends with an error at its first gap.
    frame.spend((range as usize).min(length + RANGE_BEYOND_TABLE_MAX));
    Ending::PaidOriginal
}

fn by_pairs(frame: &mut Frame<'_>) -> Ending {
    let pairs = if let ValueRef::Table(table) = frame.value(1) { table.pair_count() } else { 0 };
    run_for(frame, pairs * STEPS_PER_PAIR)
}

/// Pays for moving the items of the table from `position` to its end, and then lets Lua's own function run.
pub(super) fn pay_for_moves(frame: &mut Frame<'_>, position: Option<i64>) -> Ending {
    let moved = position.map_or(0, |position| table_length(frame) as i64 - position);
    run_for(frame, moved.max(0) as usize)
}

fn remove(frame: &mut Frame<'_>) -> Ending {
    // Lua truncates the position to an int.
    let position = frame.try_number(2).map(|number| i64::from(number as i64 as c_int));
    pay_for_moves(frame, position.filter(|position| *position > 0))
}

/// Whether an item of the table is a string that takes long to compare.
fn has_long_string(frame: &mut Frame<'_>) -> bool {
    let ValueRef::Table(table) = frame.value(1) else { return false };
    let refuse_long = |_, item: ValueRef<'_>| {
        if matches!(item, ValueRef::Text(text) if text.len() > SHORT_STRING_BYTES_MAX) { Err(()) } else { Ok(()) }
    };
    table.items(table.length() as c_int, refuse_long).is_err()
}

fn sort(frame: &mut Frame<'_>) -> Ending {
    let length = table_length(frame);
    let steps = length * (length.max(1).ilog2() as usize + 1);
    if frame.is_omitted(2) && length > 1 && frame.sort_plain() {
        frame.spend(steps);
        return Ending::Results;
    }
    if !frame.is_omitted(2) || (length <= SORTED_AT_ONCE_MAX && !has_long_string(frame)) {
        return run_for(frame, steps);
    }
    Ending::OriginalWith(entry!(is_less))
}

fn is_less(frame: &mut Frame<'_>) -> Ending {
    let steps = 8 + text_length(frame, 1) / BYTES_PER_STEP;
    frame.spend(steps);
    frame.results.push_boolean(frame.is_first_less());
    Ending::Results
}

fn new_coroutine(frame: &mut Frame<'_>) -> Ending {
    run_for(frame, (frame.shared().slices.full.get() as usize / COROUTINES_PER_SLICE).max(COROUTINE_STEPS_MIN))
}

fn to_number(frame: &mut Frame<'_>) -> Ending {
    let steps = text_length(frame, 1) / BYTES_PER_STEP;
    run_for(frame, steps)
}

fn compile(frame: &mut Frame<'_>) -> Ending {
    let steps = text_length(frame, 1) * STEPS_PER_COMPILED_BYTE;
    run_for(frame, steps)
}

fn collect(frame: &mut Frame<'_>) -> Ending {
    let collects =
        if let ValueRef::Text(option) = frame.value(1) { matches!(option, b"collect" | b"step") } else { true };
    // Rounded, because the size of a heap differs a little from run to run.
    let kibibytes = frame.state_kib().next_multiple_of(1024);
    run_for(frame, if collects { kibibytes * STEPS_PER_COLLECTED_KIB } else { 0 })
}
