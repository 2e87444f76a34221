//! ARLEN, ARCOUNT, ARNEXT, ARINFO: figures of an array.

use super::reply_unsigned;
use crate::context::Context;
use simurgh_arrays::{Array, INDEX_MAX, SliceStatistics};
use simurgh_protocol::resp::Reply;
use simurgh_protocol::{Args, CommandError};

/// `ARLEN key`: the highest index plus one, or 0 without an array.
pub fn arlen(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (array, reply) = cx.look::<Array>(&key)?;
    reply_unsigned(reply, array.map_or(0, |array| array.length()));
    Ok(())
}

/// `ARCOUNT key`: the number of elements.
pub fn arcount(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (array, reply) = cx.look::<Array>(&key)?;
    reply_unsigned(reply, array.map_or(0, |array| array.count()));
    Ok(())
}

/// `ARNEXT key`: the index that ARINSERT would use, or null if no index is left.
pub fn arnext(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let (array, reply) = cx.look::<Array>(&key)?;
    match array.map_or(0, |array| array.cursor) {
        cursor @ ..=INDEX_MAX => reply_unsigned(reply, cursor),
        _ => reply.null(),
    }
    Ok(())
}

/// `ARINFO key [FULL]`: Redis's fields, filled from this server's layout.
pub fn arinfo(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let is_full = match args.len() {
        2 => false,
        3 if args.is(2, "FULL") => true,
        _ => return Err(CommandError::Syntax),
    };
    let key = cx.first_key(args);
    let (array, reply) = cx.look::<Array>(&key)?;
    let array = array.ok_or(CommandError::NoSuchKey)?;
    // A directory of one block is Redis's flat directory, which has no upper level.
    let upper_entries = if array.block_count() > 1 { array.block_count() } else { 0 };
    reply.map(if is_full { 12 } else { 7 });
    for (name, number) in [
        ("count", array.count()),
        ("len", array.length()),
        ("next-insert-index", if array.cursor > INDEX_MAX { 0 } else { array.cursor }),
        ("slices", array.slice_count() as u64),
        ("directory-size", array.slice_count() as u64),
        ("super-dir-entries", upper_entries as u64),
        ("slice-size", array.slice_size().into()),
    ] {
        reply.bulk(name.as_bytes());
        reply_unsigned(reply, number);
    }
    if is_full {
        reply_statistics(reply, array.statistics());
    }
    Ok(())
}

fn reply_statistics(reply: &mut Reply, slices: SliceStatistics) {
    for (name, count) in [("dense-slices", slices.dense), ("sparse-slices", slices.sparse)] {
        reply.bulk(name.as_bytes());
        reply.count(count);
    }
    for (name, sum, divisor) in [
        ("avg-dense-size", slices.dense_positions as f64, slices.dense),
        ("avg-dense-fill", slices.dense_elements as f64, slices.dense_positions),
        ("avg-sparse-size", slices.sparse_capacity as f64, slices.sparse),
    ] {
        reply.bulk(name.as_bytes());
        reply.double(sum / divisor.max(1) as f64);
    }
}
