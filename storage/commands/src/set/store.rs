//! SINTERSTORE, SUNIONSTORE, SDIFFSTORE.
//!
//! The result has the encoding that Redis would give it. Redis starts from an empty intset and adds members one by one.
//! An intersection whose smallest source is a listpack starts as a listpack, and becomes an intset at the end if it
//! can.

use super::combine::{by_size, combine, is_asking_cheaper};
use super::limits_of;
use super::sources::with_sets;
use crate::context::Context;
use crate::pass::Pass;
use crate::sorted_set::CombineOperation;
use simurgh_keyspace::cold::LoadError;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::collection::Collection;
use simurgh_values::packed::listpack::Listpack;
use simurgh_values::set::{Set, SetLimits, SetShape};

type Build = fn(&[Option<&Set>], Option<&Pass<'_>>, &SetLimits<'_>) -> Result<Set, LoadError>;

/// Stores the result of `build` and emits `event`.
fn store(cx: &mut Context<'_>, args: &Args<'_>, build: Build, event: &'static str) -> Result<(), CommandError> {
    let (to, limits) = (cx.first_key(args), limits_of(cx));
    let set = with_sets(cx, args.from(2), |_, sets, pass| build(sets, pass, &limits))?;
    let count = set.len();
    if cx.replace(&to, Collection::Set(set)) {
        cx.changed(&to);
        match count {
            0 => cx.notify(Class::GENERIC, "del", &to),
            _ => cx.notify(Class::SET, event, &to),
        }
    }
    cx.reply.count(count);
    Ok(())
}

fn intersection(sets: &[Option<&Set>], pass: Option<&Pass<'_>>, limits: &SetLimits<'_>) -> Result<Set, LoadError> {
    let ordered = by_size(sets).unwrap_or_default();
    let Some(smallest) = ordered.first() else { return Ok(Set::default()) };
    let mut result = if smallest.as_listpack().is_some() { Set::of_listpack(Listpack::new()) } else { Set::default() };
    combine(CombineOperation::Intersection, sets, pass, limits.hasher, &mut |item| {
        result.insert(item, limits);
        true
    })?;
    result.make_ints(limits);
    Ok(result)
}

fn union(sets: &[Option<&Set>], _: Option<&Pass<'_>>, limits: &SetLimits<'_>) -> Result<Set, LoadError> {
    let Some(largest) = sets.iter().flatten().max_by_key(|set| set.len()) else { return Ok(Set::default()) };
    // Copying a table's leaves saves adding its members one by one.
    let has_largest = matches!(largest.shape(), SetShape::Table(_)) && limits.force_table(largest.len());
    let mut result = if has_largest { Set::clone(largest) } else { Set::default() };
    let others = sets.iter().flatten().filter(|set| !(has_largest && std::ptr::eq(**set, *largest)));
    for member in others.flat_map(|set| set.iter()) {
        member.with_item(|item| result.insert(item, limits));
    }
    Ok(result)
}

fn difference(sets: &[Option<&Set>], pass: Option<&Pass<'_>>, limits: &SetLimits<'_>) -> Result<Set, LoadError> {
    let mut result = Set::default();
    let [Some(first), others @ ..] = sets else { return Ok(result) };
    if pass.is_some() || is_asking_cheaper(sets) {
        if others.iter().flatten().any(|other| std::ptr::eq(*other, *first)) {
            return Ok(result);
        }
        combine(CombineOperation::Difference, sets, pass, limits.hasher, &mut |item| {
            result.insert(item, limits);
            true
        })?;
        return Ok(result);
    }
    for member in first.iter() {
        member.with_item(|item| result.insert(item, limits));
    }
    for member in others.iter().flatten().flat_map(|set| set.iter()) {
        member.with_item(|item| result.remove(&item));
        if result.is_empty() {
            break;
        }
    }
    Ok(result)
}

/// `SINTERSTORE destination key [key ...]`: how many members all have.
pub fn sinterstore(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    store(cx, args, intersection, "sinterstore")
}

/// `SUNIONSTORE destination key [key ...]`: how many members any has.
pub fn sunionstore(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    store(cx, args, union, "sunionstore")
}

/// `SDIFFSTORE destination key [key ...]`: how many members only the first has.
pub fn sdiffstore(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    store(cx, args, difference, "sdiffstore")
}
