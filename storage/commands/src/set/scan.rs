//! SSCAN: incremental iteration over a set.
//!
//! A packed set is returned in one call, as in Redis; a table in steps with the guarantee of `leaves/hash_order.rs`.

use crate::context::Context;
use crate::scan::found::ScanResults;
use crate::scan::options::ScanOptions;
use crate::scan::parse_cursor;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::packed::listpack::Item;
use simurgh_values::set::Set;

/// `SSCAN key cursor [MATCH pattern] [COUNT count]`: the next cursor, 0 at the end, and some members.
pub fn sscan(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let mut cursor = parse_cursor(args.at(2)).ok_or(CommandError::InvalidCursor)?;
    let key = cx.first_key(args);
    let (set, reply) = cx.look::<Set>(&key)?;
    let mut found = ScanResults::new(reply);
    match set {
        None => cursor = 0,
        Some(set) => {
            let options = ScanOptions::parse(args, 3, |index| ScanOptions::without_values(args, index))?;
            cursor = walk(&set, cursor, &options, &mut found);
        }
    }
    found.answer(cursor, reply);
    Ok(())
}

/// Walks on from `cursor` until enough members were seen; the next cursor.
fn walk(set: &Set, cursor: u64, options: &ScanOptions, found: &mut ScanResults) -> u64 {
    found.walk(cursor, options, |found, cursor| {
        set.scan(cursor, usize::try_from(options.count).unwrap_or(usize::MAX), |member| {
            found.meet(&Item::Bytes(member), options, |reply| {
                reply.bulk(member);
                1
            });
        })
    })
}
