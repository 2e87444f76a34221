//! ARGET, ARMGET, ARGETRANGE, ARSCAN, ARLASTITEMS: read elements of an array.

use super::{parse_index, parse_limit, parse_range, reply_element, reply_pair};
use crate::context::Context;
use simurgh_arrays::{Array, IndexRange};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use std::ops::ControlFlow;

/// ARGETRANGE answers holes too, so its range has Redis's limit.
const RANGE_MAX: u64 = 1_000_000;

/// `ARGET key index`: the element, or null.
pub fn arget(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (array, reply) = cx.look::<Array>(&key)?;
    let index = parse_index(args.at(2))?;
    reply_element(reply, array.as_ref().and_then(|array| array.get(index)));
    Ok(())
}

/// `ARMGET key index [index ...]`: the element or null for each index.
pub fn armget(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (array, reply) = cx.look::<Array>(&key)?;
    let indexes = args.from(2).map(parse_index).collect::<Result<Vec<_>, _>>()?;
    reply.array(indexes.len());
    for index in indexes {
        // One long element can be named many times.
        if reply.is_stopped() {
            break;
        }
        reply_element(reply, array.as_ref().and_then(|array| array.get(index)));
    }
    Ok(())
}

/// `ARGETRANGE key start end`: the element or null for each index, backwards if `start` is the larger one.
pub fn argetrange(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (start, end) = (parse_index(args.at(2))?, parse_index(args.at(3))?);
    let key = cx.first_key(args);
    let (array, reply) = cx.look::<Array>(&key)?;
    let length = start.abs_diff(end) + 1;
    if length > RANGE_MAX {
        return Err(CommandError::Text("ERR range exceeds maximum of 1000000 items"));
    }
    reply.array(length as usize);
    let mut answered = 0;
    if let Some(array) = array {
        array.visit(IndexRange::new(start, end), |index, element| {
            let position = index.abs_diff(start);
            (answered..position).for_each(|_| reply.null());
            reply_element(reply, Some(element));
            answered = position + 1;
            ControlFlow::Continue(())
        });
    }
    (answered..length).for_each(|_| reply.null());
    Ok(())
}

/// `ARSCAN key start end [LIMIT limit]`: a pair of index and element for each element.
pub fn arscan(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let range = parse_range(args, 2)?;
    let limit = match args.len() {
        4 => usize::MAX,
        6 if args.is(4, "LIMIT") => parse_limit(args.at(5))?,
        6 => return Err(CommandError::Syntax),
        _ => return Err(CommandError::WrongArity("arscan")),
    };
    let key = cx.first_key(args);
    let (array, reply) = cx.look::<Array>(&key)?;
    let mark = reply.open_array();
    let mut found = 0;
    if let Some(array) = array {
        array.visit(range, |index, element| {
            reply_pair(reply, index, element);
            found += 1;
            if found < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
    }
    reply.close_array(mark, found);
    Ok(())
}

/// `ARLASTITEMS key count [REV]`: the positions before the cursor, oldest first or with REV newest first.
pub fn arlastitems(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let count = parse_i64(args.at(2)).ok_or(CommandError::Text("ERR invalid COUNT"))?;
    if count <= 0 {
        cx.reply.array(0);
        return Ok(());
    }
    let is_newest_first = match args.len() {
        3 => false,
        4 if args.is(3, "REV") => true,
        4 => return Err(CommandError::Syntax),
        _ => return Err(CommandError::WrongArity("arlastitems")),
    };
    let key = cx.first_key(args);
    let (array, reply) = cx.look::<Array>(&key)?;
    let Some(array) = array else {
        reply.array(0);
        return Ok(());
    };
    let indexes = array.last_indexes(count.unsigned_abs());
    reply.array(indexes.len());
    let answer = |index| reply_element(reply, array.get(index));
    if is_newest_first {
        indexes.for_each(answer);
    } else {
        indexes.rev().for_each(answer);
    }
    Ok(())
}
