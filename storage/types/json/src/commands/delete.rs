//! The commands that remove and empty values.

use super::access::{Context, NO_KEY, PathArgument, edit, in_own_words};
use crate::author::Author;
use crate::document::Json;
use crate::editor::{Editor, Overlap};
use crate::error::JsonError;
use crate::number::Number;
use crate::path::Path;
use crate::value::{Change, Container, Kind, Node, Value};
use simurgh_protocol::{Args, CommandError};

/// `JSON.DEL key [path]` and `JSON.FORGET`: removes the matches, and counts them. The key goes with the root or its last item.
pub fn del(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (key, path) = (args.at(1), PathArgument::after_key(args, 3, "json.del")?.path);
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
    let at_top = locations.iter().filter(|location| location.len() == 1).count();
    let empties_root = at_top > 0 && editor.root().container().map(Container::len) == Some(at_top);
    let removes_key = match path.author {
        Author::Simurgh | Author::Redis8 => empties_root,
        Author::SomeRedis if empties_root => return Err(JsonError::UncertainResult.into()),
        Author::RedisStack | Author::SomeRedis | Author::Valkey => false,
    };
    editor.each(&locations, |editor, location| {
        let (position, parent) = location.split_last().expect("it is not the root");
        Ok(editor.apply(parent, &Change::Remove(*position..position + 1))?)
    })?;
    Ok((locations.len(), removes_key))
}

/// `JSON.CLEAR key [path]`: empties arrays and objects, sets numbers to 0, and counts those that this changes.
pub fn clear(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let path = PathArgument::after_key(args, 3, "json.clear")?.path;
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
