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
use simurgh_values::packed::listpack::{Item, Listpack};
use simurgh_values::set::probe::Probe;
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

/// The members of `source` that `keep` accepts, if `source` is a large table. Copying its layout saves the splits of a new table.
fn filter_large(source: &Set, limits: &SetLimits<'_>, keep: impl Fn(Probe<'_>) -> bool) -> Option<Set> {
    let SetShape::Table(table) = source.shape() else { return None };
    if !limits.force_table(table.len()) {
        return None;
    }
    let kept = table.copy_where(|member| keep(Probe::new(Item::Bytes(member))));
    if limits.force_table(kept.len()) && kept.len() >= table.len() / 8 {
        return Some(Set::of_table(kept));
    }
    // A small result gets the representation and layout that suit its own size.
    let mut result = Set::default();
    for member in kept.iter() {
        result.insert(Item::Bytes(member), limits);
    }
    Some(result)
}

fn intersection(sets: &[Option<&Set>], pass: Option<&Pass<'_>>, limits: &SetLimits<'_>) -> Result<Set, LoadError> {
    let ordered = by_size(sets).unwrap_or_default();
    let [smallest, others @ ..] = &ordered[..] else { return Ok(Set::default()) };
    if pass.is_none()
        && let Some(result) = filter_large(smallest, limits, |mut probe| others.iter().all(|set| probe.is_in(set)))
    {
        return Ok(result);
    }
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
    let mut result = filter_large(largest, limits, |_| true).unwrap_or_default();
    let has_largest = !result.is_empty();
    let others = sets.iter().flatten().filter(|set| !(has_largest && std::ptr::eq(**set, *largest)));
    for item in others.flat_map(|set| set.iter()) {
        result.insert(item, limits);
    }
    Ok(result)
}

fn difference(sets: &[Option<&Set>], pass: Option<&Pass<'_>>, limits: &SetLimits<'_>) -> Result<Set, LoadError> {
    let mut result = Set::default();
    let [Some(first), others @ ..] = sets else { return Ok(result) };
    if pass.is_some() || is_asking_cheaper(sets) {
        let others: Vec<&Set> = others.iter().flatten().copied().collect();
        if others.iter().any(|other| std::ptr::eq(*other, *first)) {
            return Ok(result);
        }
        if pass.is_none()
            && let Some(result) = filter_large(first, limits, |mut probe| !others.iter().any(|set| probe.is_in(set)))
        {
            return Ok(result);
        }
        combine(CombineOperation::Difference, sets, pass, limits.hasher, &mut |item| {
            result.insert(item, limits);
            true
        })?;
        return Ok(result);
    }
    for item in first.iter() {
        result.insert(item, limits);
    }
    for item in others.iter().flatten().flat_map(|set| set.iter()) {
        result.remove(&item);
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
