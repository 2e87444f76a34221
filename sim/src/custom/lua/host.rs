//! The functions of the simulator that `sandbox.lua` and `api.lua` call, and replies as Lua values.

use std::path::PathBuf;

use mlua::{AppDataRefMut, BString, IntoLua, Lua, Table};
use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::limits;
use crate::custom::plan::fault_names;
use crate::custom::{files, report};
use crate::random::SeededRandom;
use crate::world::SimWorld;

/// The client whose function runs.
#[derive(Clone)]
pub struct Caller {
    pub name: String,
    pub random: SeededRandom,
    /// `None` while the file loads.
    pub world: Option<SimWorld>,
}

pub fn caller(lua: &Lua) -> AppDataRefMut<'_, Caller> {
    lua.app_data_mut().expect("the user's code runs only for a caller")
}

pub fn functions(lua: &Lua, workload: PathBuf) -> mlua::Result<Table> {
    let read = move |_: &Lua, name: BString| match files::read_plain(&workload.with_file_name(name.to_string())) {
        Ok(bytes) => Ok((Some(BString::from(bytes)), None)),
        Err(problem) => Ok((None, Some(problem))),
    };
    let host = lua.create_table()?;
    host.set("faults", lua.create_table_from(fault_names().into_iter().map(|name| (name, true)))?)?;
    host.set("place", lua.create_function(|lua, level: Option<usize>| Ok(limits::place(lua, level.unwrap_or(1))))?)?;
    host.set("cjson", simurgh_scripting::cjson_for(lua, limits::INSTRUCTIONS_PER_LOOK)?)?;
    host.set("read", lua.create_function(read)?)?;
    host.set("now", lua.create_function(now_ms)?)?;
    host.set("running", lua.create_function(is_running)?)?;
    host.set("has_had_fault", lua.create_function(|_, ()| Ok(report::has_counted(report::FAULTS)))?)?;
    host.set("random", lua.create_function(fraction)?)?;
    host.set("print", lua.create_function(print)?)?;
    host.set("sometimes", lua.create_function(sometimes)?)?;
    Ok(host)
}

fn now_ms(lua: &Lua, (): ()) -> mlua::Result<u64> {
    Ok(if caller(lua).world.is_some() { time::monotonic_ns() / 1_000_000 } else { 0 })
}

fn is_running(lua: &Lua, (): ()) -> mlua::Result<bool> {
    Ok(caller(lua).world.as_ref().is_some_and(|world| !world.is_stopping()))
}

fn fraction(lua: &Lua, (): ()) -> mlua::Result<f64> {
    const STEPS: u64 = 1 << f64::MANTISSA_DIGITS;
    Ok(caller(lua).random.below(STEPS) as f64 / STEPS as f64)
}

fn print(lua: &Lua, text: mlua::LuaString) -> mlua::Result<()> {
    let caller = caller(lua);
    match &caller.world {
        Some(world) => world.trace.note(&caller.name, text.to_string_lossy()),
        None => eprintln!("{:.1000}", text.to_string_lossy()),
    }
    Ok(())
}

fn sometimes(_: &Lua, (name, holds): (BString, bool)) -> mlua::Result<()> {
    report::count(format!("{}{name}", report::SOMETIMES), holds.into());
    Ok(())
}

/// A null is `false`, as in scripts, because a Lua list cannot hold `nil`.
pub fn reply_to_lua(lua: &Lua, reply: Value) -> mlua::Result<mlua::Value> {
    let table_of = |entries: Vec<(Value, Value)>| {
        let table = lua.create_table()?;
        for (key, value) in entries {
            table.raw_set(reply_to_lua(lua, key)?, reply_to_lua(lua, value)?)?;
        }
        table.into_lua(lua)
    };
    match reply {
        Value::Null => false.into_lua(lua),
        Value::Boolean(is_true) => is_true.into_lua(lua),
        Value::Integer(number) => number.into_lua(lua),
        Value::Double(text) => String::from_utf8_lossy(&text).parse::<f64>().ok().into_lua(lua),
        Value::Simple(text) | Value::Bulk(text) | Value::BigNumber(text) | Value::Verbatim(_, text) => {
            BString::from(text).into_lua(lua)
        }
        Value::Error(text) => table_of(vec![(Value::Bulk(b"err".to_vec()), Value::Bulk(text))]),
        Value::Array(items) | Value::Set(items) | Value::Push(items) => {
            table_of((1..).map(Value::Integer).zip(items).collect())
        }
        Value::Map(entries) => table_of(entries),
    }
}
