//! ZSCAN: incremental iteration over a sorted set.
//!
//! A packed set is returned in one call, with its scores as they are stored, as in Redis. A large one is returned in steps, with the
//! guarantee of `leaves/hash_order.rs`. Its scores come with 17 digits, as Redis writes them here and nowhere else.

use crate::context::Context;
use crate::scan::found::ScanResults;
use crate::scan::options::ScanOptions;
use crate::scan::parse_cursor;
use simurgh_protocol::number::format_f64_17;
use simurgh_protocol::{Args, CommandError, Reply};
use simurgh_values::packed::listpack::Item;
use simurgh_values::sorted_set::SortedSet;

/// The options of ZSCAN.
struct ZscanOptions {
    common: ScanOptions,
    has_scores: bool,
}

impl ZscanOptions {
    fn parse(args: &Args<'_>) -> Result<Self, CommandError> {
        let mut has_scores = true;
        let common = ScanOptions::parse(args, 3, |index| {
            // Valkey has brought it.
            if args.is(index, "NOSCORES") {
                has_scores = false;
                return Ok(1);
            }
            ScanOptions::without_values(args, index)
        })?;
        Ok(Self { common, has_scores })
    }
}

/// `ZSCAN key cursor [MATCH pattern] [COUNT count] [NOSCORES]`: the next cursor, 0 at the end, and some members with their scores.
pub fn zscan(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let mut cursor = parse_cursor(args.at(2)).ok_or(CommandError::InvalidCursor)?;
    let key = cx.first_key(args);
    let (set, reply) = cx.look::<SortedSet>(&key)?;
    let mut found = ScanResults::new(reply);
    match set {
        None => cursor = 0,
        Some(set) => cursor = walk(&set, cursor, &ZscanOptions::parse(args)?, &mut found),
    }
    found.answer(cursor, reply);
    Ok(())
}

/// Walks on from `cursor` until enough members were seen; the next cursor.
fn walk(set: &SortedSet, cursor: u64, options: &ZscanOptions, found: &mut ScanResults) -> u64 {
    let meet = |found: &mut ScanResults, member: Item<'_>, write_score: &dyn Fn(&mut Reply)| {
        found.meet(&member, &options.common, |reply| {
            member.write_to(reply);
            if options.has_scores {
                write_score(reply);
            }
            1 + usize::from(options.has_scores)
        });
    };
    if let Some(list) = set.as_listpack() {
        let mut items = list.iter();
        while let Some((member, score)) = items.next().zip(items.next()) {
            meet(found, member, &|reply| score.write_to(reply));
        }
        return 0;
    }
    found.walk(cursor, &options.common, |found, cursor| {
        set.scan(cursor, |member, score| {
            meet(found, Item::Bytes(member), &|reply| reply.bulk(format_f64_17(score).as_bytes()))
        })
    })
}
