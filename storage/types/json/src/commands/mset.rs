//! JSON.MSET, which changes copies of its documents until every part has been tried.

use super::access::{Context, in_own_words};
use super::set::{Condition, NOT_AT_ROOT, add_to, answer, replace_each, set_matches};
use crate::document::Json;
use crate::editor::{Editor, work_within};
use crate::error::JsonError;
use crate::path::{LastStep, Path, Work};
use crate::text;
use crate::value::{Node, Value};
use simurgh_protocol::{Args, CommandError};
use std::collections::BTreeMap;

/// `JSON.MSET key path value [key path value ...]`: several JSON.SET in their order. It answers a null if one of them would.
/// After an error, nothing is set.
pub fn mset(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if args.len() % 3 != 1 {
        return Err(CommandError::WrongArity("json.mset"));
    }
    let mut drafts = BTreeMap::new();
    let mut applied: Vec<&[u8]> = vec![b"JSON.MSET"];
    let mut work = work_within(cx.client_limits());
    for at in (1..args.len()).step_by(3) {
        let path = Path::of_request(cx.author(), args, args.at(at + 1))?;
        let value = text::parse_as(path.author, args.at(at + 2))?;
        if set_in_draft(cx, &mut drafts, &mut work, args.at(at), &path, value)? {
            applied.extend(args.from(at).take(3));
        }
    }
    for key in applied.iter().skip(1).step_by(3) {
        if let Some(draft) = drafts.remove(key) {
            replace(cx, key, draft)?;
        }
        cx.notify("json.mset", key);
    }
    // A replica of another release might refuse a part that was passed over.
    if (2..args.len()).contains(&applied.len()) && !cx.author().is_foreign() {
        cx.log_instead(&applied);
    }
    answer(cx, applied.len() == args.len())
}

/// Sets a value in a copy of the key's document. Returns whether the path allowed that.
fn set_in_draft<'a>(
    cx: &mut Context<'_>,
    drafts: &mut BTreeMap<&'a [u8], Json>,
    work: &mut Work,
    key: &'a [u8],
    path: &Path,
    value: Node,
) -> Result<bool, CommandError> {
    let stored = cx.edit(key, |document: Option<&mut Json>, _| Ok(document.cloned())).map_err(in_own_words)?;
    if path.is_root() {
        drafts.insert(key, Json { root: value });
        return Ok(true);
    }
    let (mut draft, original) = match drafts.remove(key) {
        Some(draft) => (draft, stored),
        None => (stored.ok_or(NOT_AT_ROOT)?, None),
    };
    let mut former_matches = Vec::new();
    if let Some(original) = &original {
        work.allow_for(original.root());
        former_matches = path.locate(original.root(), work)?;
    }
    // A part that sets only some of its matches is passed over as a whole.
    let unchanged = (!path.is_singular()).then(|| draft.clone());
    let (is_set, _) = Editor::run(&mut draft, cx.client_limits(), work, |editor| match &original {
        Some(original) if path.author.is_redis() => {
            set_as_before(editor, original.root(), path, &former_matches, &value)
        }
        // It is no error if an earlier part has removed the matches.
        _ if !former_matches.is_empty() && !names_a_member(path) && editor.locate(path)?.is_empty() => Ok(false),
        _ => set_matches(editor, path, &value, Condition::Always),
    })?;
    drafts.insert(key, unchanged.filter(|_| !is_set).unwrap_or(draft));
    Ok(is_set)
}

fn names_a_member(path: &Path) -> bool {
    path.is_singular() && path.last_name().is_some()
}

/// Redis finds the places for all parts of JSON.MSET before it sets the first.
fn set_as_before(
    editor: &mut Editor<'_>,
    original: Value<'_>,
    path: &Path,
    matches: &[Vec<usize>],
    value: &Node,
) -> Result<bool, CommandError> {
    if matches.is_empty()
        && let Some((LastStep::Name(name), Some(parent))) = path.split_last(original)
    {
        let lacks_name =
            |parent: &Vec<usize>| editor.root().at(parent).object().is_some_and(|object| object.find(name).is_none());
        let parent = same_place(original, &parent, editor.root()).filter(lacks_name);
        return parent.map_or(Ok(false), |parent| add_to(editor, path, &parent, name, value));
    }
    let mut locations: Vec<_> =
        matches.iter().filter_map(|location| same_place(original, location, editor.root())).collect();
    locations.sort_unstable();
    if locations.windows(2).any(|pair| pair[0] != pair[1] && pair[1].starts_with(&pair[0])) {
        return Err(JsonError::UncertainResult.into());
    }
    replace_each(editor, path, locations, value)
}

/// The location in `new` that has the same names and indexes as `location` has in `old`.
fn same_place(mut old: Value<'_>, location: &[usize], mut new: Value<'_>) -> Option<Vec<usize>> {
    let mut found = Vec::new();
    for &position in location {
        let (name, old_child) = old.container()?.items_from(position).next()?;
        let (position, new_child) =
            if old.object().is_some() { new.object()?.find(name)? } else { (position, new.array()?.get(position)?) };
        found.push(position);
        old = old_child;
        new = new_child;
    }
    Some(found)
}

/// A key that exists keeps its expiry.
fn replace(cx: &mut Context<'_>, key: &[u8], mut draft: Json) -> Result<(), CommandError> {
    let mut swap =
        |document: Option<&mut Json>| document.map(|document| std::mem::swap(document, &mut draft)).is_some();
    if cx.edit(key, |document, _| Ok(swap(document)))? {
        cx.changed(key);
        cx.discard(Box::new(draft));
    } else {
        cx.store(key, Box::new(draft));
    }
    Ok(())
}
