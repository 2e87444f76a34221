//! PLUGIN.PATCH: the effect of a plug-in's command on one of its values. Replicas and replay run this, and no plug-in.

use crate::context::Context;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::command::plugin_type_name;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::plugin::{PluginValue, VALUE_BYTES_MAX};
use simurgh_values::primitives::key_hash::Key;

/// In place of a time: the key keeps its expiry.
pub const KEEP_EXPIRY: i64 = -1;
/// In place of a time: the key loses its expiry.
pub const NO_EXPIRY: i64 = 0;

const FIRST_WRITE: usize = 6;
const OUT_OF_RANGE: CommandError = CommandError::Text("ERR a length or an offset is outside the value");

/// `PLUGIN.PATCH key type kept length unix-time-milliseconds [offset bytes ...]`: keeps the first `kept` bytes, adds zeros up to
/// `length`, and then makes the writes. A length of 0 deletes the key.
pub fn patch(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let name = plugin_type_name(args.at(2)).ok_or(CommandError::Text("ERR invalid name of a type"))?;
    let length = size(args.at(4), VALUE_BYTES_MAX)?;
    let kept = size(args.at(3), length)?;
    let expiry = parse_i64(args.at(5)).filter(|at| *at >= KEEP_EXPIRY).ok_or(CommandError::NotAnInteger)?;
    if !(args.len() - FIRST_WRITE).is_multiple_of(2) {
        return Err(CommandError::Syntax);
    }
    let write_at = |index: usize| -> Result<(usize, &[u8]), CommandError> {
        let bytes = args.at(index + 1);
        Ok((size(args.at(index), length.checked_sub(bytes.len()).ok_or(OUT_OF_RANGE)?)?, bytes))
    };
    let writes = || (FIRST_WRITE..args.len()).step_by(2).map(write_at);
    writes().try_for_each(|write| write.map(drop))?;
    let change = |value: &mut PluginValue| {
        let target = value.reshape(kept, length);
        writes().flatten().for_each(|(offset, bytes)| target[offset..][..bytes.len()].copy_from_slice(bytes));
    };

    let key = cx.first_key(args);
    let is_deletion = length == 0 || (expiry > NO_EXPIRY && expiry <= cx.past());
    let exists = match cx.edit::<PluginValue>(&key)? {
        Some(value) if !value.has_type(name.as_bytes()) => return Err(CommandError::WrongType),
        Some(_) if is_deletion => true,
        Some(mut value) => {
            change(&mut value);
            true
        }
        None => false,
    };
    cx.reply.ok();
    if is_deletion {
        delete(cx, &key);
        return Ok(());
    }
    if !exists {
        let mut value = PluginValue::new(name);
        change(&mut value);
        cx.replace(&key, value.into());
    }
    if expiry != KEEP_EXPIRY {
        cx.set_expiry(&key, Some(expiry).filter(|at| *at != NO_EXPIRY));
    }
    cx.changed(&key);
    cx.notify(Class::MODULE, "plugin.patch", &key);
    Ok(())
}

fn size(word: &[u8], max: usize) -> Result<usize, CommandError> {
    let number = parse_i64(word).ok_or(CommandError::NotAnInteger)?;
    usize::try_from(number).ok().filter(|size| *size <= max).ok_or(OUT_OF_RANGE)
}

fn delete(cx: &mut Context<'_>, key: &Key<'_>) {
    if cx.remove(key) {
        cx.log_deletion(key, false);
        cx.notify(Class::GENERIC, "del", key);
    }
}
