//! The commands that change an array. Each depends only on the elements and the cursor, so it is recorded as it was sent.

use super::{check_indexes, parse_index, parse_position, parse_range, reply_unsigned};
use crate::context::Context;
use simurgh_arrays::{Array, SparseLimits};
use simurgh_keyspace::notify::Class;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::primitives::key_hash::Key;

type Outcome = Result<u64, CommandError>;

/// `ARSET key index value [value ...]`: the number of holes that were filled.
pub fn arset(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let first = parse_index(args.at(2))?;
    let values = args.from(3);
    let end = first.checked_add(values.len() as u64).ok_or(CommandError::Text("ERR array index overflow"))?;
    write(cx, args, "arset", values.len(), |array, limits| {
        Ok((first..end).zip(values).map(|(index, value)| u64::from(array.set(index, value, limits))).sum())
    })
}

/// `ARMSET key index value [index value ...]`: the number of holes that were filled.
pub fn armset(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if !args.len().is_multiple_of(2) {
        return Err(CommandError::WrongArity("armset"));
    }
    check_indexes(args.from(2).step_by(2))?;
    write(cx, args, "armset", args.len() / 2 - 1, |array, limits| {
        let mut filled = 0;
        for at in (2..args.len()).step_by(2) {
            filled += u64::from(array.set(parse_index(args.at(at))?, args.at(at + 1), limits));
        }
        Ok(filled)
    })
}

/// `ARINSERT key value [value ...]`: the index of the last value.
pub fn arinsert(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let values = args.from(2);
    write(cx, args, "arinsert", values.len(), |array, limits| {
        let end = array.cursor.checked_add(values.len() as u64);
        let end = end.ok_or(CommandError::Text("ERR insert index overflow"))?;
        for (index, value) in (array.cursor..end).zip(values) {
            array.set(index, value, limits);
        }
        array.cursor = end;
        Ok(end - 1)
    })
}

/// `ARRING key size value [value ...]`: the index of the last value.
pub fn arring(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let size = match parse_i64(args.at(2)).ok_or(CommandError::Text("ERR invalid size"))? {
        ..=0 => return Err(CommandError::Text("ERR size must be positive")),
        size => size.unsigned_abs(),
    };
    let values = args.from(3);
    write(cx, args, "arring", values.len(), |array, limits| {
        array.fit_ring(size, limits);
        Ok(values.fold(0, |_, value| array.push_ring(size, value, limits)))
    })
}

/// `ARSEEK key index`: 1, or 0 without an array.
pub fn arseek(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let cursor = parse_position(args.at(2))?;
    let key = cx.first_key(args);
    let exists = cx.edit::<Array>(&key)?.map(|mut array| array.cursor = cursor).is_some();
    if exists {
        announce(cx, &key, "arseek", 1);
    }
    cx.reply.integer(exists.into());
    Ok(())
}

/// `ARDEL key index [index ...]`: the number of elements deleted.
pub fn ardel(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    check_indexes(args.from(2))?;
    delete(cx, args, "ardel", |array, limits| {
        args.from(2).map(|word| Ok(u64::from(array.remove(parse_index(word)?, limits)))).sum()
    })
}

/// `ARDELRANGE key start end [start end ...]`: the number of elements deleted.
pub fn ardelrange(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if !args.len().is_multiple_of(2) {
        return Err(CommandError::WrongArity("ardelrange"));
    }
    check_indexes(args.from(2))?;
    delete(cx, args, "ardelrange", |array, limits| {
        (2..args.len()).step_by(2).map(|at| Ok(array.remove_range(parse_range(args, at)?, limits))).sum()
    })
}

fn sparse_limits(cx: &Context<'_>) -> SparseLimits {
    SparseLimits { most: cx.settings.packing.array_sparse_most, least: cx.settings.packing.array_sparse_least }
}

/// Lets `change` write `values` values into the array, which is created if it is missing. Replies with its result.
fn write(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    event: &'static str,
    values: usize,
    change: impl FnOnce(&mut Array, SparseLimits) -> Outcome,
) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (limits, slice_size) = (sparse_limits(cx), cx.settings.packing.array_slice_size);
    let result = {
        let mut array = cx.edit_or_create::<Array>(&key)?;
        if array.count() == 0 {
            *array = Array::new(slice_size);
        }
        change(&mut array, limits)?
    };
    announce(cx, &key, event, values as u64);
    reply_unsigned(cx.reply, result);
    Ok(())
}

/// Lets `remove` delete from the array, if there is one. Replies with the number of elements deleted.
fn delete(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    event: &'static str,
    remove: impl FnOnce(&mut Array, SparseLimits) -> Outcome,
) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let limits = sparse_limits(cx);
    let deleted = cx.edit::<Array>(&key)?.map_or(Ok(0), |mut array| remove(&mut array, limits))?;
    if deleted > 0 {
        announce(cx, &key, event, deleted);
        cx.notify_if_gone(&key);
    }
    reply_unsigned(cx.reply, deleted);
    Ok(())
}

fn announce(cx: &mut Context<'_>, key: &Key<'_>, event: &'static str, changes: u64) {
    // `changed` counts one change itself.
    cx.effects.change_many(changes - 1);
    cx.changed(key);
    cx.notify(Class::ARRAY, event, key);
}
