//! The commands that list names: in their order, or at random.

use super::Outcome;
use crate::VectorSet;
use simurgh_extension::FamilyContext;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError, Reply};
use std::collections::BTreeMap;
use std::ops::{Bound, RangeBounds};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The most names that may be drawn with repeats: a reply that could still be sent.
const REPEATED_MAX: u64 = 1 << 28;

/// The most names that a VRANGE returns. A negative count means all.
pub(crate) fn range_count(args: &Args<'_>) -> Outcome<usize> {
    let count = args.get(4).map_or(Some(-1), parse_i64).ok_or(CommandError::Text("ERR invalid COUNT value"))?;
    Ok(usize::try_from(count).unwrap_or(usize::MAX))
}

fn bound<'a>(word: &'a [u8], error: &'static str) -> Outcome<Bound<&'a [u8]>> {
    match word {
        b"-" | b"+" => Ok(Bound::Unbounded),
        [b'[', name @ ..] if !name.is_empty() => Ok(Bound::Included(name)),
        [b'(', name @ ..] if !name.is_empty() => Ok(Bound::Excluded(name)),
        _ => Err(CommandError::Text(error)),
    }
}

/// `VRANGE key start end [count]`: the names between two bounds, in the order of their bytes.
pub fn vrange(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    if args.len() > 5 {
        return Err(CommandError::WrongArity("VRANGE"));
    }
    let count = range_count(args)?;
    let start = bound(args.at(2), "ERR invalid start range format")?;
    let end = bound(args.at(3), "ERR invalid end range format")?;
    if args.at(2) == b"+" || args.at(3) == b"-" {
        return Err(CommandError::Text("ERR '-' can only be used as first argument, '+' only as second"));
    }
    cx.look(args.at(1), |set: Option<&VectorSet>, reply| {
        let names = set.into_iter().flat_map(|set| set.names_from(start));
        let (mark, mut listed) = (reply.open_array(), 0);
        for name in names.take_while(|name| (Bound::Unbounded, end).contains(name)).take(count) {
            reply.bulk(name);
            listed += 1;
        }
        reply.close_array(mark, listed);
        Ok(())
    })
}

/// Random numbers: the hashes of a counter.
struct Draws {
    seed: u64,
    drawn: u64,
}

impl Draws {
    fn below(&mut self, bound: u32) -> u32 {
        self.drawn += 1;
        ((u128::from(xxh3_64_with_seed(&self.drawn.to_le_bytes(), self.seed)) * u128::from(bound)) >> 64) as u32
    }
}

/// `VRANDMEMBER key [count]`: one name, `count` different ones, or `-count` with repeats.
pub fn vrandmember(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    if args.len() > 3 {
        return Err(CommandError::WrongArity("VRANDMEMBER"));
    }
    let count = args.get(2).map(|word| parse_i64(word).ok_or(CommandError::Text("ERR COUNT value is not an integer")));
    let count = count.transpose()?;
    if count == Some(0) {
        cx.reply().array(0);
        return Ok(());
    }
    let mut draws = Draws { seed: cx.random_seed(), drawn: 0 };
    cx.look(args.at(1), |set: Option<&VectorSet>, reply| {
        match (set, count) {
            (None, None) => reply.null(),
            (None, Some(_)) => reply.array(0),
            (Some(set), None) => reply.bulk(set.contents.element(draws.below(set.contents.elements.len())).name()),
            (Some(set), Some(count @ 0..)) => reply_different(set, count.unsigned_abs(), &mut draws, reply),
            (Some(set), Some(count)) => reply_repeated(set, count.unsigned_abs(), &mut draws, reply)?,
        }
        Ok(())
    })
}

fn reply_repeated(set: &VectorSet, count: u64, draws: &mut Draws, reply: &mut Reply) -> Outcome {
    if count > REPEATED_MAX {
        return Err(CommandError::Text("ERR value is out of range"));
    }
    reply.array(count as usize);
    for _ in 0..count {
        if reply.is_stopped() {
            break;
        }
        reply.bulk(set.contents.element(draws.below(set.contents.elements.len())).name());
    }
    Ok(())
}

/// The start of a shuffle (Fisher and Yates) that remembers only the places it has changed.
fn reply_different(set: &VectorSet, count: u64, draws: &mut Draws, reply: &mut Reply) {
    let size = set.contents.elements.len();
    let count = count.min(size.into()) as u32;
    let mut moved = BTreeMap::new();
    reply.array(count as usize);
    for place in 0..count {
        let (chosen, displaced) = (place + draws.below(size - place), moved.remove(&place).unwrap_or(place));
        let node = if chosen == place { displaced } else { moved.insert(chosen, displaced).unwrap_or(chosen) };
        reply.bulk(set.contents.element(node).name());
    }
}
