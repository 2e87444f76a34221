//! The commands that remove and empty values.

use super::access::{Context, NO_KEY, PathArgument, edit, in_own_words};
use crate::document::Json;
use crate::editor::{Editor, Overlap};
use crate::error::JsonError;
use crate::number::Number;
use crate::path::Path;
use crate::value::{Change, Container, Kind, Node, Value};
use simurgh_extension::Author;
use simurgh_protocol::{Args, CommandError};
use std::cmp::{Ordering, Reverse};

/// `JSON.DEL key [path]` and `JSON.FORGET`: removes the matches, and counts them. The key goes with the root or its last item.
pub fn del(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    // As in Redis, further arguments are skipped.
    let (key, path) = (args.at(1), PathArgument::parse(cx.author(), args, args.get(2))?.path);
    let (count, is_gone) = if path.is_root() {
        let exists = cx.edit(key, |document: Option<&mut Json>, _| Ok(document.is_some())).map_err(in_own_words)?;
        (usize::from(exists), exists)
    } else {
        edit(cx, key, "json.del", |editor| remove_matches(editor, &path))?.unwrap_or((0, false))
    };
    if is_gone {
        cx.remove(key);
    }
    if is_gone && path.is_root() {
        cx.notify("json.del", key);
    } else if is_gone {
        // A replica with RedisJSON 2 would keep an empty document.
        cx.log_instead(&[b"JSON.DEL", key]);
    }
    cx.reply().count(count);
    Ok(())
}

/// Returns their number, and whether the key must go.
fn remove_matches(editor: &mut Editor<'_>, path: &Path) -> Result<(usize, bool), CommandError> {
    editor.check_overlaps(path, |_| true, Overlap::Repeated)?;
    let mut locations = editor.locate_outermost(path)?;
    // A filter can match a scalar root, which nothing contains.
    locations.retain(|location| !location.is_empty());
    if path.author.is_redis() && path.author != Author::Redis8 && has_prefix_among(editor.root(), &locations, 0) {
        return Err(JsonError::UncertainResult.into());
    }
    let at_top = locations.iter().filter(|location| location.len() == 1).count();
    let empties_root = at_top > 0 && editor.root().container().map(Container::len) == Some(at_top);
    let removes_key = match path.author {
        Author::Simurgh | Author::EarlyRedis8 | Author::Redis8 => empties_root,
        Author::SomeRedis if empties_root => return Err(JsonError::UncertainResult.into()),
        Author::RedisStack | Author::SomeRedis | Author::Valkey => false,
    };
    if locations.len() > 1 {
        editor.begin_changes();
    }
    // A removal moves the items beside it, so those inside them go first.
    locations.sort_by_key(|location| Reverse(location.len()));
    for siblings in locations.chunk_by(|left, right| parent_of(left) == parent_of(right)) {
        remove_siblings(editor, siblings, path.author)?;
    }
    Ok((locations.len(), removes_key))
}

/// Some releases up to Redis 8.2.0 pass over a match whose path begins with the text of another, as index 10 does with index 1.
/// The locations ascend, and go on from `depth` inside `value`.
fn has_prefix_among(value: Value<'_>, locations: &[Vec<usize>], depth: usize) -> bool {
    let Some(container) = value.container().filter(|_| locations.len() > 1) else { return false };
    let mut steps = Vec::new();
    for inside in locations.chunk_by(|left, right| left[depth] == right[depth]) {
        let position = inside[0][depth];
        let (name, child) = container.items_from(position).next().expect("the location exists");
        if has_prefix_among(child, inside, depth + 1) {
            return true;
        }
        let text = if value.object().is_some() { name.to_vec() } else { position.to_string().into_bytes() };
        steps.push((text, inside[0].len() == depth + 1));
    }
    steps.sort_unstable();
    steps.windows(2).any(|pair| pair[0].1 && pair[1].0.starts_with(&pair[0].0))
}

fn parent_of(location: &[usize]) -> &[usize] {
    &location[..location.len() - 1]
}

/// The locations ascend. Members go in Redis's order, because that decides the order of the others.
fn remove_siblings(editor: &mut Editor<'_>, locations: &[Vec<usize>], author: Author) -> Result<(), JsonError> {
    let parent = parent_of(&locations[0]);
    let positions = locations.iter().map(|location| location[parent.len()]);
    let Some(object) = editor.root().at(parent).object().filter(|_| locations.len() > 1) else {
        return positions.rev().try_for_each(|position| editor.remove(parent, position, author));
    };
    let mut names = Vec::from_iter(positions.filter_map(|at| Some(object.items_from(at).next()?.0.to_vec())));
    names.sort_by(|left, right| order_of_removal(left, right));
    for name in names {
        let member = editor.root().at(parent).object().and_then(|object| object.find(&name));
        editor.remove(parent, member.expect("each name is there once").0, author)?;
    }
    Ok(())
}

/// Words ascend. Names that look like indexes follow, and descend.
fn order_of_removal(left: &[u8], right: &[u8]) -> Ordering {
    let index = |name| std::str::from_utf8(name).ok()?.parse::<u64>().ok().map(Reverse);
    match (index(left), index(right)) {
        (None, None) => left.cmp(right),
        (left, right) => left.cmp(&right),
    }
}

/// `JSON.CLEAR key [path]`: empties arrays and objects, sets numbers to 0, and counts those that this changes.
pub fn clear(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let path = PathArgument::after_key(cx.author(), args, 3, "json.clear")?.path;
    let changed = edit(cx, args.at(1), "json.clear", |editor| {
        let locations = editor.locate_outermost(&path)?;
        editor.change_each(&locations, |value| {
            let empty = if path.author == Author::Valkey { cleared_by_valkey(value) } else { cleared(value) };
            let count = usize::from(empty.is_some());
            Ok((empty.map(Change::Replace), count))
        })
    });
    let count = changed?.ok_or(NO_KEY)?.iter().sum();
    cx.reply().count(count);
    Ok(())
}

fn cleared(value: Value<'_>) -> Option<Node> {
    match value {
        Value::Array(array) => (!array.is_empty()).then(|| Node::empty(Kind::Array)),
        Value::Object(object) => (!object.is_empty()).then(|| Node::empty(Kind::Object)),
        Value::Number(number) => (number.to_f64() != 0.0).then(|| Node::of(Value::Number(Number::Integer(0)))),
        Value::Null | Value::Boolean(_) | Value::String(_) => None,
    }
}

fn cleared_by_valkey(value: Value<'_>) -> Option<Node> {
    match value {
        Value::Boolean(_) => Some(Node::of(Value::Boolean(false))),
        Value::String(_) => Some(Node::of(Value::String(b""))),
        Value::Number(Number::Float(_)) => Some(Node::of(Value::Number(Number::Float(0.0)))),
        Value::Null | Value::Number(_) | Value::Array(_) | Value::Object(_) => cleared(value),
    }
}
