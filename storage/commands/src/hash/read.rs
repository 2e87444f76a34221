//! Commands that read a hash: HGET, HMGET, HGETALL, HKEYS, HVALS, HLEN, HSTRLEN, HEXISTS.

use super::expired::forget_read;
use super::field_clock;
use crate::context::Context;
use crate::pass::Pass;
use simurgh_keyspace::cold::LoadError;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_values::hash::{Hash, HashRow};
use simurgh_values::paged::{ElementType, PageTree};

/// Answers a field's value, or null without the field.
pub(super) fn reply_value(reply: &mut Reply, row: Option<HashRow<'_>>) {
    match row {
        Some(row) => row.value.write_to(reply),
        None => reply.null(),
    }
}

/// `HGET key field`: the value, or null.
pub fn hget(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (key, now_ms) = (cx.first_key(args), field_clock(cx));
    forget_read(cx, &key, args.from(2));
    let (hash, reply) = cx.look::<Hash>(&key)?;
    reply_value(reply, hash.as_deref().and_then(|hash| hash.get(args.at(2), now_ms)));
    Ok(())
}

/// `HMGET key field ...`: the values, null where there is no such field.
pub fn hmget(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (key, now_ms) = (cx.first_key(args), field_clock(cx));
    forget_read(cx, &key, args.from(2));
    let (hash, reply) = cx.look::<Hash>(&key)?;
    reply.array(args.len() - 2);
    let mut get = hash.as_deref().map(|hash| hash.getter(args.len() - 2, now_ms));
    for field in args.from(2) {
        reply_value(reply, get.as_mut().and_then(|get| get(field)));
    }
    Ok(())
}

/// `HGETALL key`: a map of fields and values.
pub fn hgetall(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (key, now_ms) = (cx.first_key(args), field_clock(cx));
    let (hash, reply) = cx.look::<Hash>(&key)?;
    let Some(hash) = hash else {
        reply.map(0);
        return Ok(());
    };
    reply.map(hash.live_len(now_ms));
    hash.each_live(now_ms, |row| {
        row.field.write_to(reply);
        row.value.write_to(reply);
    });
    Ok(())
}

/// `HKEYS key`: the fields.
pub fn hkeys(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    list(cx, args, |row, reply| row.field.write_to(reply))
}

/// `HVALS key`: the values.
pub fn hvals(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    list(cx, args, |row, reply| row.value.write_to(reply))
}

fn list(cx: &mut Context<'_>, args: &Args<'_>, write: impl Fn(HashRow<'_>, &mut Reply)) -> Result<(), CommandError> {
    let (key, now_ms) = (cx.first_key(args), field_clock(cx));
    let pass = Pass::over(cx, std::iter::once(key.bytes));
    let (hash, reply) = cx.look::<Hash>(&key)?;
    let Some(hash) = hash else {
        reply.array(0);
        return Ok(());
    };
    if let Some((pass, tree)) = pass.zip(hash.pages()) {
        return list_in_pass(&pass, tree, now_ms, reply, &write).map_err(|error| cx.fail_to_load(error));
    }
    reply.array(hash.live_len(now_ms));
    hash.each_live(now_ms, |row| write(row, reply));
    Ok(())
}

fn list_in_pass(
    pass: &Pass<'_>,
    tree: &PageTree,
    now_ms: i64,
    reply: &mut Reply,
    write: &dyn Fn(HashRow<'_>, &mut Reply),
) -> Result<(), LoadError> {
    // The client's own buffer would keep its room after a refusal.
    let mut part = reply.for_part();
    let mut count = 0;
    pass.gather(&mut |size| {
        part.truncate(0);
        count = 0;
        pass.reader(ElementType::Hash, tree).each_row(&mut |row| {
            let mark = part.len();
            if row.is_live(now_ms) {
                write(row, &mut part);
                count += 1;
            }
            if !size.add(part.len() - mark)? {
                part.truncate(mark);
            }
            Ok(!part.is_stopped())
        })
    })?;
    reply.array(count);
    reply.append(&part);
    Ok(())
}

/// `HLEN key`: the number of fields, including expired ones that are not yet removed.
pub fn hlen(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (hash, reply) = cx.look::<Hash>(&key)?;
    reply.count(hash.map_or(0, |hash| hash.len()));
    Ok(())
}

/// `HSTRLEN key field`: the length of the value, 0 without one.
pub fn hstrlen(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (key, now_ms) = (cx.first_key(args), field_clock(cx));
    forget_read(cx, &key, args.from(2));
    let (hash, reply) = cx.look::<Hash>(&key)?;
    let row = hash.as_deref().and_then(|hash| hash.get(args.at(2), now_ms));
    reply.count(row.map_or(0, |row| row.value.text_length()));
    Ok(())
}

/// `HEXISTS key field`: 1 or 0.
pub fn hexists(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (key, now_ms) = (cx.first_key(args), field_clock(cx));
    forget_read(cx, &key, args.from(2));
    let (hash, reply) = cx.look::<Hash>(&key)?;
    let row = hash.as_deref().and_then(|hash| hash.get(args.at(2), now_ms));
    reply.integer(i64::from(row.is_some()));
    Ok(())
}
