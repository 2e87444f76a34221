//! The commands that search and change arrays.

use super::access::{Context, PathArgument, at_most, integer, look, with_code, wrong_value};
use super::answers::{Update, answer_each};
use super::format::{Format, expand};
use crate::path::{Work, from_start};
use crate::text;
use crate::value::{Change, Container, Node, Value};
use simurgh_extension::Author;
use simurgh_protocol::{Args, CommandError, Reply};
use std::ops::Range;

pub(super) const NOT_AN_ARRAY: &str = " or not an array";
pub(super) const OUT_OF_BOUNDS: CommandError = CommandError::Text("ERR index out of bounds");

/// `JSON.ARRAPPEND key path value [value ...]`: adds the values to each array, and answers the new lengths.
pub fn arrappend(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let path = PathArgument::parse(cx.author(), args, args.get(2))?;
    let update = Update { key: args.at(1), path: &path, event: "json.arrappend" };
    let lengths = insert(cx, &update, None, &args.skip(3))?;
    update.answer(cx.reply(), lengths, || path.missing_as_written(NOT_AN_ARRAY), Reply::count)
}

/// `JSON.ARRINSERT key path index value [value ...]`: inserts the values before an index, and answers the new lengths.
pub fn arrinsert(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let path = PathArgument::parse(cx.author(), args, args.get(2))?;
    let update = Update { key: args.at(1), path: &path, event: "json.arrinsert" };
    let lengths = insert(cx, &update, Some(integer(args.at(3))?), &args.skip(4))?;
    update.answer(cx.reply(), lengths, || path.missing(NOT_AN_ARRAY), Reply::count)
}

fn insert(
    cx: &mut Context<'_>,
    update: &Update<'_>,
    index: Option<i64>,
    texts: &Args<'_>,
) -> Result<Vec<Option<usize>>, CommandError> {
    let author = update.path.path.author;
    let values: Vec<Node> = texts.from(0).map(|text| text::parse_as(author, text)).collect::<Result<_, _>>()?;
    let is_valkey = author == Author::Valkey;
    let plan = |value: Value<'_>| {
        let Some(length) = value.array().map(Container::len) else { return Ok((None, None)) };
        let index = index.filter(|_| length > 0 || !is_valkey);
        let position = index.map_or(Ok(length), |index| usize::try_from(from_start(index, length)));
        let position = position.ok().filter(|position| *position <= length).ok_or(OUT_OF_BOUNDS)?;
        Ok((Some(Change::Insert { position, values: &values }), Some(length + values.len())))
    };
    if index.is_some() || is_valkey { update.shift(cx, plan) } else { update.run(cx, plan) }
}

/// `JSON.ARRPOP key [FORMAT format] [path [index]]`: removes an element of each array, by default the last, and answers it.
pub fn arrpop(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    // Before an index, the word is a legacy path.
    let has_format = args.is(2, "FORMAT") && args.get(3).is_some_and(|word| integer(word).is_err());
    let path_at = if has_format { 4 } else { 2 };
    at_most(args, path_at + 2, "json.arrpop")?;
    let path = PathArgument::parse(cx.author(), args, args.get(path_at))?;
    let author = path.path.author;
    let is_answered = cx.client_limits().is_some() && !author.is_foreign();
    let format =
        if has_format && is_answered { Format::named(args.at(3), "STRINGS", cx.reply())? } else { Format::Text };
    if format != Format::Text && path.path.is_legacy() {
        return Err(CommandError::Text("Legacy paths are supported only with FORMAT STRINGS"));
    }
    // Redis passes over a malformed index.
    let index = args.get(path_at + 1).filter(|word| !author.is_redis() || integer(word).is_ok());
    let update = Update { key: args.at(1), path: &path, event: "json.arrpop" };
    let popped = update.shift(cx, |value| {
        let Some(array) = value.array() else { return Ok((None, None)) };
        let position = nearest_position(index.map_or(Ok(-1), integer)?, array.len());
        let element = array.get(position).map(Node::of);
        Ok((element.is_some().then_some(Change::Remove(position..position + 1)), Some(element)))
    })?;
    if has_format && is_answered && popped.iter().flatten().any(Option::is_some) {
        // A replica speaks RESP2, in which Redis refuses the option.
        cx.log_instead(&[b"JSON.ARRPOP", update.key, path.text, index.unwrap_or(b"-1")]);
    }
    let write = |reply: &mut Reply, element: Option<Node>| match element.as_ref().map(Node::value) {
        Some(value) if format.keeps_text(value) => reply.bulk(&value.to_text()),
        Some(value) => expand(reply, value),
        None => reply.null(),
    };
    update.answer(cx.reply(), popped, || path.missing(NOT_AN_ARRAY), write)
}

/// `JSON.ARRTRIM key path start stop`: keeps the elements from `start` to `stop`, and answers the new lengths.
pub fn arrtrim(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let path = PathArgument::after_key(cx.author(), args, 5, "json.arrtrim")?;
    let (start, stop) = (integer(args.at(3))?, integer(args.at(4))?);
    let update = Update { key: args.at(1), path: &path, event: "json.arrtrim" };
    let lengths = update.shift(cx, |value| {
        let Some(length) = value.array().map(Container::len) else { return Ok((None, None)) };
        // Valkey counts neither bound from the end.
        let (first, end) = if path.path.author == Author::Valkey {
            (start, stop.saturating_add(1).clamp(0, length as i64) as usize)
        } else {
            (from_start(start, length), length.min(nearest_position(stop, length) + 1))
        };
        let kept = (first.max(0) as usize).min(end)..end;
        Ok((Some(Change::Keep(kept.clone())), Some(kept.len())))
    })?;
    update.answer(cx.reply(), lengths, || path.missing(NOT_AN_ARRAY), Reply::count)
}

/// `JSON.ARRINDEX key path value [start [stop]]`: where a value first stands in each array, or -1.
pub fn arrindex(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let path = PathArgument::after_key(cx.author(), args, 6, "json.arrindex")?;
    let wanted = text::parse(args.at(3)).map_err(with_code)?;
    let (start, stop) = (args.get(4).map_or(Ok(0), integer)?, args.get(5).map_or(Ok(0), integer)?);
    let search = |array: Container<'_>| index_of(array, wanted.value(), searched_range(start, stop, array.len()));
    look(cx, args.at(1), |document, reply| {
        let root = document.ok_or_else(|| path.missing_as_written(""))?.root();
        let mut work = Work::for_document(root);
        let matches = path.path.select(root, &mut work)?;
        if path.path.is_legacy() {
            let first = matches.first().ok_or_else(|| path.missing(""))?;
            reply.integer(search(first.array().ok_or_else(|| wrong_value("array", first.type_name()))?));
        } else {
            work.spend(matches.iter().filter(|value| value.array().is_some()).map(|array| array.weight() / 4).sum())?;
            answer_each(reply, matches.iter().map(|value| value.array().map(search)), Reply::integer);
        }
        Ok(())
    })
}

/// A `stop` of 0 is the end.
fn searched_range(start: i64, stop: i64, length: usize) -> Range<usize> {
    let end = if stop == 0 { length } else { from_start(stop, length).clamp(0, length as i64) as usize };
    nearest_position(start, length)..end
}

fn index_of(array: Container<'_>, wanted: Value<'_>, range: Range<usize>) -> i64 {
    let mut elements = range.clone().zip(array.items_from(range.start));
    let found = elements.find(|(_, (_, element))| element.equals(wanted, |left, right| left == right));
    found.map_or(-1, |(position, _)| position as i64)
}

/// An index outside the array means its first or last element.
fn nearest_position(index: i64, length: usize) -> usize {
    (from_start(index, length).max(0) as usize).min(length.saturating_sub(1))
}
