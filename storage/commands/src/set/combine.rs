//! SINTER, SUNION, SDIFF and their counting forms.
//!
//! Members go straight into the reply or the count, without an intermediate set.

use super::sources::with_sets;
use crate::context::Context;
use crate::effort::request::all_if_zero;
use crate::pass::Pass;
use crate::sorted_set::{Aggregate, CombineOperation, CombineSource};
use simurgh_keyspace::cold::LoadError;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::leaves::HashedMembers;
use simurgh_values::packed::listpack::Item;
use simurgh_values::primitives::key_hash::KeyHasher;
use simurgh_values::set::{Set, SetShape};
use std::cmp::Reverse;

/// A union of at most this many sets asks each member of the sets before it; of more, the members seen are gathered.
const ASKED_MAX: usize = 8;

/// Takes a member; whether it wants another.
type With<'w> = dyn FnMut(Item<'_>) -> bool + 'w;

fn sources_of<'s>(sets: &[Option<&'s Set>]) -> Vec<CombineSource<'s>> {
    sets.iter().map(|set| set.map_or(CombineSource::Absent, CombineSource::Plain)).collect()
}

/// Calls `with` for the members of the result. With a pass, it is first called when all reads have succeeded.
pub(super) fn combine(
    operation: CombineOperation,
    sets: &[Option<&Set>],
    pass: Option<&Pass<'_>>,
    hasher: &KeyHasher,
    with: &mut With<'_>,
) -> Result<(), LoadError> {
    match (operation, pass) {
        (CombineOperation::Union, _) => unite(sets, hasher, with),
        (_, Some(pass)) => {
            let members = operation.members_in_pass(pass, &sources_of(sets), &[], Aggregate::Sum)?;
            members.iter().all(|(member, _)| with(Item::Bytes(member)));
        }
        (CombineOperation::Intersection, None) => intersect(sets, with),
        (CombineOperation::Difference, None) => subtract(sets, hasher, with),
    }
    Ok(())
}

/// The sets that are there, each once, in order.
fn distinct<'s>(sets: &[Option<&'s Set>]) -> Vec<&'s Set> {
    let mut distinct: Vec<&Set> = Vec::with_capacity(sets.len());
    for set in sets.iter().flatten() {
        // Only a few are worth the search; naming one often is only slow.
        if distinct.len() > ASKED_MAX || !distinct.iter().any(|other| std::ptr::eq(*other, *set)) {
            distinct.push(set);
        }
    }
    distinct
}

/// The sets, the smallest first; none if one is missing.
pub(super) fn by_size<'s>(sets: &[Option<&'s Set>]) -> Option<Vec<&'s Set>> {
    let mut sets: Vec<&Set> = sets.iter().copied().collect::<Option<_>>()?;
    sets.sort_by_cached_key(|set| set.len());
    Some(sets)
}

/// The members of all sets, in the order of the smallest.
fn intersect(sets: &[Option<&Set>], with: &mut With<'_>) {
    let Some(sets) = by_size(sets) else { return };
    let [smallest, others @ ..] = &sets[..] else { return };
    smallest
        .iter()
        .filter(|member| others.iter().all(|set| set.has(*member)))
        .all(|member| member.with_item(&mut *with));
}

/// The members of any set.
fn unite(sets: &[Option<&Set>], hasher: &KeyHasher, with: &mut With<'_>) {
    let mut sets = distinct(sets);
    let integers = sets.iter().map(|set| if let SetShape::Ints(ints) = set.shape() { Some(ints) } else { None });
    if let Some(integers) = integers.collect::<Option<Vec<_>>>() {
        let mut all: Vec<i64> = integers.iter().flat_map(|ints| ints.iter()).collect();
        all.sort_unstable();
        all.dedup();
        all.into_iter().all(|number| with(Item::Int(number)));
        return;
    }
    // The largest first: its members are asked of no other.
    sets.sort_by_cached_key(|set| Reverse(set.len()));
    let mut seen = (sets.len() > ASKED_MAX).then(|| HashedMembers::new(hasher));
    for (index, set) in sets.iter().enumerate() {
        for member in set.iter() {
            let is_new = match &mut seen {
                Some(seen) => member.with_item(|item| seen.insert(item)),
                None => !sets[..index].iter().any(|before| before.has(member)),
            };
            if is_new && !member.with_item(&mut *with) {
                return;
            }
        }
    }
}

/// Whether the first set's members are best asked of each other set, as Redis weighs it; else the others' members are gathered.
pub(super) fn is_asking_cheaper(sets: &[Option<&Set>]) -> bool {
    let lengths: Vec<usize> = sets.iter().flatten().map(|set| set.len()).collect();
    let asking = lengths.first().copied().unwrap_or(0).saturating_mul(lengths.len()) / 2;
    asking <= lengths.iter().fold(0, |sum, length| sum.saturating_add(*length))
}

/// The members of the first set that no other has, in its order.
fn subtract(sets: &[Option<&Set>], hasher: &KeyHasher, with: &mut With<'_>) {
    let [Some(first), others @ ..] = sets else { return };
    if others.iter().flatten().any(|other| std::ptr::eq(*other, *first)) {
        return;
    }
    let is_asking = is_asking_cheaper(sets);
    let mut others = distinct(others);
    let gathered;
    if is_asking {
        // A member that is in another set is likelier to be in a large one.
        others.sort_by_cached_key(|set| Reverse(set.len()));
    } else {
        let mut table = HashedMembers::new(hasher);
        for member in others.iter().flat_map(|set| set.iter()) {
            member.with_item(|item| table.insert(item));
        }
        gathered = Set::of_table(table);
        others = vec![&gathered];
    }
    first.iter().filter(|member| !others.iter().any(|set| set.has(*member))).all(|member| member.with_item(&mut *with));
}

/// Replies with all members of the result.
fn reply_members(cx: &mut Context<'_>, args: &Args<'_>, operation: CombineOperation) -> Result<(), CommandError> {
    with_sets(cx, args.from(1), |cx, sets, pass| {
        let (mark, mut count) = (cx.reply.open_array(), 0);
        combine(operation, sets, pass, &cx.layout.hasher, &mut |item| {
            item.write_to(cx.reply);
            count += 1;
            true
        })?;
        cx.reply.close_set(mark, count);
        Ok(())
    })
}

/// `SINTER key [key ...]`: the members that all have.
pub fn sinter(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    reply_members(cx, args, CombineOperation::Intersection)
}

/// `SUNION key [key ...]`: the members that any has.
pub fn sunion(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    reply_members(cx, args, CombineOperation::Union)
}

/// `SDIFF key [key ...]`: the members that only the first has.
pub fn sdiff(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    reply_members(cx, args, CombineOperation::Difference)
}

/// Where the options of a counting command begin, behind a number of keys and the keys.
fn options_at(args: &Args<'_>) -> Result<usize, CommandError> {
    let count = parse_i64(args.at(1)).filter(|count| *count > 0);
    let count = count.ok_or(CommandError::Text("ERR numkeys should be greater than 0"))?;
    let end = usize::try_from(count).ok().and_then(|count| count.checked_add(2)).filter(|end| *end <= args.len());
    end.ok_or(CommandError::Text("ERR Number of keys can't be greater than number of args"))
}

/// Replies with the number of members in the result, up to the limit.
fn reply_count(cx: &mut Context<'_>, args: &Args<'_>, operation: CombineOperation) -> Result<(), CommandError> {
    let end = options_at(args)?;
    let (mut limit, mut index) = (0, end);
    while index < args.len() {
        if args.is(index, "LIMIT") && index + 1 < args.len() {
            let number = parse_i64(args.at(index + 1)).and_then(|number| usize::try_from(number).ok());
            limit = number.ok_or(CommandError::Text("ERR LIMIT can't be negative"))?;
            index += 2;
        } else if operation == CombineOperation::Union && args.is(index, "APPROX") {
            index += 1;
        } else {
            return Err(CommandError::Syntax);
        }
    }
    let count = with_sets(cx, args.from(2).take(end - 2), |cx, sets, pass| {
        if let Some(pass) = pass {
            return operation.count_in_pass(pass, &sources_of(sets), all_if_zero(limit));
        }
        let mut count = 0;
        combine(operation, sets, None, &cx.layout.hasher, &mut |_| {
            count += 1;
            count != limit
        })?;
        Ok(count)
    })?;
    cx.reply.count(count);
    Ok(())
}

/// `SINTERCARD numkeys key [key ...] [LIMIT limit]`: how many members all have.
pub fn sintercard(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    reply_count(cx, args, CombineOperation::Intersection)
}

/// `SUNIONCARD numkeys key [key ...] [APPROX] [LIMIT limit]`: how many members any has. What may be approximate is exact here.
pub fn sunioncard(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    reply_count(cx, args, CombineOperation::Union)
}

/// `SDIFFCARD numkeys key [key ...] [LIMIT limit]`: how many members only the first has.
pub fn sdiffcard(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    reply_count(cx, args, CombineOperation::Difference)
}
