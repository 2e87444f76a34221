//! SORT and SORT_RO: the elements of a list, a set or a sorted set, in order.
//!
//! Commands: <https://redis.io/docs/latest/commands/sort/>. The keys that BY and GET name follow from the elements, so
//! all shards are held. Elements that compare equal are in the order of their texts, so that a replay stores the same
//! list. If hash fields were used, the outcome is recorded instead, because fields can expire. So it is after BY with
//! ALPHA, whose ties Redis and Valkey leave in another order.

mod batches;
mod lookup;
mod options;
mod order;
mod pattern;
#[cfg(test)]
mod tests;

use crate::context::Context;
use crate::pass::Pass;
use lookup::PatternValues;
use options::SortOptions;
use order::Weighed;
use pattern::SortPattern;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::command::Origin;
use simurgh_protocol::meter::Meter;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::collection::Collection;
use simurgh_values::list::{List, ListEnd, ListLimit};
use simurgh_values::packed::listpack::Item;
use simurgh_values::paged::ElementType;
use simurgh_values::primitives::key_hash::Key;
use std::ops::Range;

/// SORT may always copy so many bytes, however small `maxmemory` is.
const COPIED_BYTES_MIN: usize = 1 << 20;
const COPIES_TOO_MUCH: CommandError = CommandError::Text("OOM the command would copy more than 'maxmemory'");

/// `SORT key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA] [STORE destination]`: the elements, or how many
/// were stored.
pub fn sort(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let options = SortOptions::parse(args, true)?;
    run(cx, args, &options)
}

/// `SORT_RO key [...]`: as SORT, without STORE.
pub fn sort_ro(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let options = SortOptions::parse(args, false)?;
    run(cx, args, &options)
}

/// Whether a request keeps all `length` elements, and can have no error that Redis would answer.
pub(crate) fn keeps_all(args: &Args<'_>, length: usize) -> bool {
    SortOptions::parse(args, true).is_ok_and(|options| !options.is_numeric() && options.range(length).len() == length)
}

fn run(cx: &mut Context<'_>, args: &Args<'_>, options: &SortOptions<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let picked = &pick(cx, &key, options)?;
    options.get.iter().try_for_each(|pattern| pattern.load(cx, picked).map(drop))?;
    match options.store {
        Some(destination) => store(cx, &cx.key(destination), picked, options)?,
        None => answer(cx, picked, options),
    }
    Ok(())
}

/// The elements that LIMIT picks, in the order asked for.
fn pick(cx: &mut Context<'_>, key: &Key<'_>, options: &SortOptions<'_>) -> Result<Vec<Vec<u8>>, CommandError> {
    let must_repeat = options.store.is_some() || cx.origin == Origin::Script;
    let pass = Pass::over(cx, std::iter::once(key.bytes));
    let Some(entry) = cx.read(key) else { return Ok(Vec::new()) };
    let collection = entry.collection().ok_or(CommandError::WrongType)?;
    let of = match *collection {
        Collection::List(_) => ElementType::List,
        Collection::Set(_) => ElementType::Set,
        Collection::SortedSet(_) => ElementType::SortedSet,
        Collection::Hash(_) | Collection::Stream(_) | Collection::Extension(_) => return Err(CommandError::WrongType),
    };
    let (length, picked) = (collection.len(), options.range(collection.len()));
    // A set's own order would differ between two runs of a script, or in a replay.
    if options.is_unsorted() && !(must_repeat && of == ElementType::Set) {
        // A set has no order to be reversed.
        let is_reversed = options.is_descending && of != ElementType::Set;
        let ranks = if is_reversed { length - picked.end..length - picked.start } else { picked };
        let copied = match pass.zip(collection.pages()) {
            Some((pass, tree)) => batches::copy(&pass, &mut pass.reader(of, tree), ranks),
            None => Ok(elements(&collection, ranks)),
        };
        let mut copies = copied.map_err(|error| cx.fail_to_load(error))?;
        if is_reversed {
            copies.reverse();
        }
        return Ok(copies);
    }
    // A frozen tree does not borrow the context, which the weights need.
    if let Some((pass, tree)) = pass.and_then(|pass| Some((pass, collection.pages()?.freeze()))) {
        return batches::sort(cx, &pass, of, &tree, length, options);
    }
    let all = elements(&collection, 0..length);
    options.by.iter().try_for_each(|pattern| pattern.load(cx, &all).map(drop))?;
    let mut weighed = Weighed::new(cx, all, options)?;
    weighed.keep(picked, options);
    Ok(weighed.elements)
}

/// Copies the elements of these ranks in the collection's own order.
fn elements(collection: &Collection, ranks: Range<usize>) -> Vec<Vec<u8>> {
    let mut copies = Vec::with_capacity(ranks.len());
    match collection {
        Collection::List(list) => {
            list.for_each_from(ranks.start, ListEnd::Back, ranks.len(), |item| copies.push(item.to_vec()))
        }
        Collection::SortedSet(set) => copies.extend(set.members(ranks).map(|(member, _)| member.to_vec())),
        Collection::Set(set) => {
            copies.extend(set.iter().skip(ranks.start).take(ranks.len()).map(|member| member.to_vec()))
        }
        Collection::Hash(_) | Collection::Stream(_) | Collection::Extension(_) => {}
    }
    copies
}

/// Answers with the elements, or with what GET finds for each.
fn answer(cx: &mut Context<'_>, elements: &[Vec<u8>], options: &SortOptions<'_>) {
    cx.reply.array(elements.len() * options.get.len().max(1));
    let mut values = PatternValues::new(&options.get, elements);
    for element in elements {
        if cx.reply.is_stopped() {
            return;
        }
        if options.get.is_empty() {
            cx.reply.bulk(element);
        }
        for _ in &options.get {
            values.with_next(cx, |value, reply| match value {
                Some(value) => reply.bulk(value),
                None => reply.null(),
            });
        }
    }
}

/// Stores what [`answer`] would answer, empty texts in the place of nulls, and answers how many there are.
fn store(
    cx: &mut Context<'_>,
    destination: &Key<'_>,
    elements: &[Vec<u8>],
    options: &SortOptions<'_>,
) -> Result<(), CommandError> {
    let mut copies = meter_of_copies(cx);
    let mut found = Vec::new();
    let mut values = PatternValues::new(&options.get, elements);
    for _ in elements.iter().flat_map(|_| &options.get) {
        let value = values.with_next(cx, |value, _| value.unwrap_or_default().to_vec());
        copies.take(size_of::<Vec<u8>>() + value.len()).map_err(|_| COPIES_TOO_MUCH)?;
        found.push(value);
    }
    let stored = if options.get.is_empty() { elements } else { &found };
    let limit = ListLimit::new(&cx.settings.packing);
    let list = List::of_items(stored.iter().map(Item::from), limit);
    let was_there = cx.peek(destination).is_some();
    let is_changed = cx.replace(destination, Collection::List(list));
    if is_changed {
        cx.effects.change_many((stored.len() as u64).saturating_sub(1));
        cx.changed(destination);
    }
    if stored.is_empty() {
        if was_there {
            cx.notify(Class::GENERIC, "del", destination);
        }
    } else {
        cx.notify(Class::LIST, "sortstore", destination);
    }
    let may_tie = options.is_alphabetic && options.by.is_some();
    if is_changed && (may_tie || options.patterns().any(SortPattern::is_of_field)) {
        log_outcome(cx, destination, stored);
    }
    cx.reply.count(stored.len());
    Ok(())
}

fn log_outcome(cx: &mut Context<'_>, destination: &Key<'_>, stored: &[Vec<u8>]) {
    cx.log_instead(&[b"DEL", destination.bytes]);
    if !stored.is_empty() {
        let words: Vec<&[u8]> =
            [b"RPUSH", destination.bytes].into_iter().chain(stored.iter().map(Vec::as_slice)).collect();
        cx.log_instead(&words);
    }
}

/// Bounds the copied bytes by `maxmemory`, because a short pattern can name one value many times.
fn meter_of_copies(cx: &Context<'_>) -> Meter {
    match usize::try_from(cx.settings.memory_max) {
        Ok(most @ 1..) if !cx.is_repeating() => Meter::new(most.max(COPIED_BYTES_MIN)),
        _ => Meter::UNLIMITED,
    }
}
