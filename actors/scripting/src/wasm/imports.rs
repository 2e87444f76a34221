//! The functions that a guest may import from the module `simurgh`.
//!
//! Each checks the guest's pointers, and takes fuel for its work: before doing it, or afterwards if only then its size is known.

use super::state::GuestState;
use super::{BYTES_PER_FUEL, refusal};
use crate::plugin::{BAD_TYPE_NAME, PLUGIN_BYTES_MAX};
use crate::{Function, LogLevel, ScriptFlags};
use simurgh_protocol::Reply;
use simurgh_protocol::command::{PluginCommand, PluginDeclaration, plugin_type_name};
use std::ops::Range;
use wasmi::{Engine, Error, Linker, TrapCode};

type Caller<'a> = wasmi::Caller<'a, GuestState>;

/// Fuel for a small function, for one that looks up a key, for a command, and for a line of the log.
const SMALL_FUEL: u64 = 30;
const KEY_FUEL: u64 = 500;
const CALL_FUEL: u64 = 2000;
const LOG_FUEL: u64 = 50_000;

/// Bytes for one unit of fuel, where the server copies them into new memory. A change is copied five times on its way to the value
/// and the log, and a reply twice. The first touch of new memory costs more than the copy.
const WRITTEN_BYTES_PER_FUEL: u64 = 1;
const REPLIED_BYTES_PER_FUEL: u64 = 2;

const LOG_BYTES_MAX: usize = 4096;
const TYPES_MAX: usize = 64;

/// The bits of a command's flags.
const NO_WRITES: u32 = 1;
const ALLOW_OOM: u32 = 2;

pub(super) fn linker(engine: &Engine) -> Result<Linker<GuestState>, Error> {
    let mut linker = Linker::new(engine);
    macro_rules! define {
        ($($function:ident)*) => { $(linker.func_wrap("simurgh", stringify!($function), $function)?;)* };
    }
    define!(declare_command declare_type argument_count argument now_us random log);
    define!(reply_null reply_integer reply_double reply_bulk reply_status reply_error reply_array reply_map);
    define!(value_length value_read value_write value_resize value_expire_at call_push call call_reply);
    Ok(linker)
}

fn charge(caller: &mut Caller<'_>, fuel: u64, bytes: u64) -> Result<(), Error> {
    let left = caller.get_fuel()?.checked_sub(fuel + bytes / u64::from(BYTES_PER_FUEL));
    caller.set_fuel(left.ok_or(TrapCode::OutOfFuel)?)
}

/// Takes the fuel, and returns the guest's memory and the server's state.
fn enter<'a>(caller: &'a mut Caller<'_>, fuel: u64, bytes: u32) -> Result<(&'a mut [u8], &'a mut GuestState), Error> {
    charge(caller, fuel, bytes.into())?;
    let memory = caller.data().memory.ok_or(TrapCode::MemoryOutOfBounds)?;
    Ok(memory.data_and_store_mut(caller))
}

fn range(memory: &[u8], pointer: u32, length: u32) -> Result<Range<usize>, Error> {
    let end = (pointer as usize).checked_add(length as usize).filter(|end| *end <= memory.len());
    Ok(pointer as usize..end.ok_or(TrapCode::MemoryOutOfBounds)?)
}

fn slice(memory: &[u8], pointer: u32, length: u32) -> Result<&[u8], Error> {
    Ok(&memory[range(memory, pointer, length)?])
}

/// Copies as much of `bytes` as fits. Returns their whole length.
fn copy_out(memory: &mut [u8], pointer: u32, capacity: u32, bytes: &[u8]) -> Result<u32, Error> {
    let target = range(memory, pointer, capacity)?;
    let count = bytes.len().min(target.len());
    memory[target][..count].copy_from_slice(&bytes[..count]);
    Ok(u32::try_from(bytes.len()).unwrap_or(u32::MAX))
}

#[expect(clippy::too_many_arguments, reason = "WebAssembly passes only numbers")]
fn declare_command(
    mut caller: Caller<'_>,
    name: u32,
    name_length: u32,
    arity: i32,
    keys: i32,
    flags: u32,
    description: u32,
    description_length: u32,
) -> Result<(), Error> {
    let (memory, state) = enter(&mut caller, SMALL_FUEL, description_length)?;
    let (name, description) = (slice(memory, name, name_length)?, slice(memory, description, description_length)?);
    let declaration = PluginDeclaration::new(name, arity.into(), keys.into(), description);
    let declaration = declaration.map_err(|error| refusal(error.to_string()))?;
    if state.is_loaded || state.commands.len() == PluginCommand::COUNT || flags > NO_WRITES | ALLOW_OOM {
        return Err(refusal("ERR the plug-in declares a command too late, too many of them, or an unknown flag"));
    }
    if state.commands.iter().any(|command| &*command.name == declaration.name()) {
        return Err(refusal(format!("ERR the plug-in declares {} twice", declaration.name())));
    }
    let flags =
        ScriptFlags { no_writes: flags & NO_WRITES != 0, allow_oom: flags & ALLOW_OOM != 0, ..ScriptFlags::default() };
    state.commands.push(Function::of_command(declaration, description, flags));
    Ok(())
}

fn declare_type(mut caller: Caller<'_>, name: u32, length: u32) -> Result<(), Error> {
    let (memory, state) = enter(&mut caller, SMALL_FUEL, 0)?;
    let name = plugin_type_name(slice(memory, name, length)?).ok_or_else(|| refusal(BAD_TYPE_NAME))?;
    if state.is_loaded || state.types.len() == TYPES_MAX {
        return Err(refusal("ERR the plug-in declares a type too late, or too many of them"));
    }
    state.types.push(name.into());
    Ok(())
}

fn argument_count(mut caller: Caller<'_>) -> Result<u32, Error> {
    Ok(enter(&mut caller, SMALL_FUEL, 0)?.1.arguments.args().len() as u32)
}

fn argument(mut caller: Caller<'_>, index: u32, pointer: u32, capacity: u32) -> Result<u32, Error> {
    let (memory, state) = enter(&mut caller, SMALL_FUEL, 0)?;
    let length = copy_out(memory, pointer, capacity, state.argument(index)?)?;
    charge(&mut caller, 0, length.min(capacity).into())?;
    Ok(length)
}

fn now_us(mut caller: Caller<'_>) -> Result<i64, Error> {
    enter(&mut caller, SMALL_FUEL, 0)?.1.with_host(|host| Ok(host.now_us()))
}

fn random(mut caller: Caller<'_>) -> Result<u64, Error> {
    Ok(enter(&mut caller, SMALL_FUEL, 0)?.1.next_random())
}

fn log(mut caller: Caller<'_>, pointer: u32, length: u32) -> Result<(), Error> {
    let (memory, state) = enter(&mut caller, LOG_FUEL, 0)?;
    let text = slice(memory, pointer, length)?;
    state.host.with(|host| host.log(LogLevel::Notice, &text[..text.len().min(LOG_BYTES_MAX)]));
    Ok(())
}

fn reply(mut caller: Caller<'_>, children: u64, write: impl FnOnce(&mut Reply)) -> Result<(), Error> {
    enter(&mut caller, SMALL_FUEL * 2, 0)?.1.answer.add(children, write)
}

fn reply_bytes(mut caller: Caller<'_>, pointer: u32, length: u32, write: fn(&mut Reply, &[u8])) -> Result<(), Error> {
    let (memory, state) = enter(&mut caller, SMALL_FUEL * 2 + u64::from(length) / REPLIED_BYTES_PER_FUEL, 0)?;
    let bytes = slice(memory, pointer, length)?;
    state.answer.add(0, |reply| write(reply, bytes))
}

fn reply_null(caller: Caller<'_>) -> Result<(), Error> {
    reply(caller, 0, Reply::null)
}

fn reply_integer(caller: Caller<'_>, number: i64) -> Result<(), Error> {
    reply(caller, 0, |reply| reply.integer(number))
}

fn reply_double(mut caller: Caller<'_>, number: f64) -> Result<(), Error> {
    charge(&mut caller, SMALL_FUEL * 10, 0)?;
    reply(caller, 0, |reply| reply.double(number))
}

fn reply_bulk(caller: Caller<'_>, pointer: u32, length: u32) -> Result<(), Error> {
    reply_bytes(caller, pointer, length, Reply::bulk)
}

fn reply_status(caller: Caller<'_>, pointer: u32, length: u32) -> Result<(), Error> {
    reply_bytes(caller, pointer, length, Reply::simple_bytes)
}

fn reply_error(caller: Caller<'_>, pointer: u32, length: u32) -> Result<(), Error> {
    reply_bytes(caller, pointer, length, Reply::error_bytes)
}

fn reply_array(caller: Caller<'_>, length: u32) -> Result<(), Error> {
    reply(caller, length.into(), |reply| reply.array(length as usize))
}

fn reply_map(caller: Caller<'_>, pairs: u32) -> Result<(), Error> {
    reply(caller, u64::from(pairs) * 2, |reply| reply.map(pairs as usize))
}

fn value_length(mut caller: Caller<'_>, name: u32, name_length: u32, key: u32) -> Result<u32, Error> {
    let (memory, state) = enter(&mut caller, KEY_FUEL, 0)?;
    let key = state.typed_key(slice(memory, name, name_length)?, key)?;
    Ok(state.with_host(|host| host.length(key))? as u32)
}

fn value_read(
    mut caller: Caller<'_>,
    name: u32,
    name_length: u32,
    key: u32,
    offset: u32,
    pointer: u32,
    capacity: u32,
) -> Result<u32, Error> {
    let (memory, state) = enter(&mut caller, KEY_FUEL, 0)?;
    let key = state.typed_key(slice(memory, name, name_length)?, key)?;
    let target = range(memory, pointer, capacity)?;
    let count = state.with_host(|host| host.read(key, offset as usize, &mut memory[target]))?;
    charge(&mut caller, 0, count as u64)?;
    Ok(count as u32)
}

fn value_write(
    mut caller: Caller<'_>,
    name: u32,
    name_length: u32,
    key: u32,
    offset: u32,
    pointer: u32,
    length: u32,
) -> Result<(), Error> {
    let (memory, state) = enter(&mut caller, KEY_FUEL + u64::from(length) / WRITTEN_BYTES_PER_FUEL, 0)?;
    let key = state.typed_key(slice(memory, name, name_length)?, key)?;
    let bytes = slice(memory, pointer, length)?;
    state.with_host(|host| host.write(key, offset as usize, bytes))
}

fn value_resize(mut caller: Caller<'_>, name: u32, name_length: u32, key: u32, length: u32) -> Result<(), Error> {
    let (memory, state) = enter(&mut caller, KEY_FUEL, 0)?;
    let key = state.typed_key(slice(memory, name, name_length)?, key)?;
    state.with_host(|host| host.resize(key, length as usize))
}

fn value_expire_at(mut caller: Caller<'_>, name: u32, name_length: u32, key: u32, at_ms: i64) -> Result<(), Error> {
    let (memory, state) = enter(&mut caller, KEY_FUEL, 0)?;
    let key = state.typed_key(slice(memory, name, name_length)?, key)?;
    state.with_host(|host| host.expire_at(key, at_ms))
}

fn call_push(mut caller: Caller<'_>, pointer: u32, length: u32) -> Result<(), Error> {
    let (memory, state) = enter(&mut caller, SMALL_FUEL * 10 + u64::from(length) / WRITTEN_BYTES_PER_FUEL, 0)?;
    let word = slice(memory, pointer, length)?;
    if state.request.bytes() + word.len() > PLUGIN_BYTES_MAX {
        return Err(refusal("ERR the plug-in's request is too long"));
    }
    state.request.push(word);
    Ok(())
}

fn call(mut caller: Caller<'_>) -> Result<u32, Error> {
    let length = enter(&mut caller, CALL_FUEL, 0)?.1.call()?;
    charge(&mut caller, 0, length as u64)?;
    Ok(u32::try_from(length).unwrap_or(u32::MAX))
}

fn call_reply(mut caller: Caller<'_>, pointer: u32, capacity: u32) -> Result<u32, Error> {
    let (memory, state) = enter(&mut caller, SMALL_FUEL, 0)?;
    let length = copy_out(memory, pointer, capacity, state.called.bytes())?;
    charge(&mut caller, 0, length.min(capacity).into())?;
    Ok(length)
}
