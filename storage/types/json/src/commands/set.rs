//! The commands that store values: JSON.SET, JSON.MSET and JSON.MERGE.

use super::access::{Context, NO_FORMAT, edit, in_own_words};
use super::arrays::OUT_OF_BOUNDS;
use crate::document::Json;
use crate::editor::{Editor, work_within};
use crate::merge::merge_at;
use crate::path::{LastStep, Path, Work};
use crate::precision::Precision;
use crate::text;
use crate::value::{Change, Node};
use simurgh_protocol::{Args, CommandError};
use std::collections::BTreeMap;

const NOT_AT_ROOT: CommandError = CommandError::Text("ERR new objects must be created at the root");

#[derive(Clone, Copy, PartialEq, Eq)]
enum Condition {
    Always,
    /// NX.
    IfAbsent,
    /// XX.
    IfPresent,
}

/// `JSON.SET key path value [NX | XX] [FPHA type]`: replaces each match, or adds a member. It answers a null if it does neither.
pub fn set(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (condition, precision) = set_options(args)?;
    let (key, path) = (args.at(1), Path::parse(args.at(2))?);
    let value = text::parse_with_precision(args.at(3), precision)?;
    let is_set = match edit(cx, key, "json.set", |editor| set_matches(editor, &path, &value, condition))? {
        Some(is_set) => is_set,
        None => condition != Condition::IfPresent && create(cx, key, &path, value, "json.set")?,
    };
    answer(cx, is_set)
}

fn set_options(args: &Args<'_>) -> Result<(Condition, Option<Precision>), CommandError> {
    let (mut condition, mut precision) = (Condition::Always, None);
    let mut at = 4;
    while at < args.len() {
        match (condition, precision) {
            (Condition::Always, _) if args.is(at, "NX") => condition = Condition::IfAbsent,
            (Condition::Always, _) if args.is(at, "XX") => condition = Condition::IfPresent,
            (_, None) if args.is(at, "FPHA") => {
                at += 1;
                precision = Some(named_precision(args.get(at).ok_or(CommandError::WrongArity("json.set"))?)?);
            }
            _ => return Err(if args.is(at, "FORMAT") { NO_FORMAT } else { CommandError::Syntax }),
        }
        at += 1;
    }
    Ok((condition, precision))
}

fn named_precision(word: &[u8]) -> Result<Precision, CommandError> {
    let named = Precision::NAMED.into_iter().find(|(name, _)| word.eq_ignore_ascii_case(name.as_bytes()));
    named.map(|(_, precision)| precision).ok_or(CommandError::Text("ERR invalid FPHA type"))
}

fn answer(cx: &mut Context<'_>, is_set: bool) -> Result<(), CommandError> {
    if is_set {
        cx.reply().ok();
    } else {
        cx.reply().null();
    }
    Ok(())
}

fn create(
    cx: &mut Context<'_>,
    key: &[u8],
    path: &Path,
    root: Node,
    event: &'static str,
) -> Result<bool, CommandError> {
    if !path.is_root() {
        return Err(NOT_AT_ROOT);
    }
    cx.store(key, Box::new(Json { root }));
    cx.notify(event, key);
    Ok(true)
}

/// Returns whether it has set anything.
fn set_matches(editor: &mut Editor<'_>, path: &Path, value: &Node, condition: Condition) -> Result<bool, CommandError> {
    let locations = editor.locate_outermost(path)?;
    match (locations.is_empty(), condition) {
        (true, Condition::IfPresent) | (false, Condition::IfAbsent) => Ok(false),
        (true, _) => add_member(editor, path, value),
        (false, _) => {
            editor.check_copies(locations.len(), value)?;
            let change = Change::Replace(value.clone());
            editor.each(&locations, |editor, location| Ok(editor.apply(location, &change)?)).map(|_| true)
        }
    }
}

/// For a path without a match: adds the member that it names, if the object exists.
fn add_member(editor: &mut Editor<'_>, path: &Path, value: &Node) -> Result<bool, CommandError> {
    match path.split_last(editor.root()).ok_or(CommandError::Text("ERR wrong static path"))? {
        (LastStep::Index, _) => Err(OUT_OF_BOUNDS),
        (LastStep::Name(name), Some(parent)) if editor.root().at(&parent).object().is_some() => {
            editor.apply(&parent, &Change::Add { name, value: value.clone() })?;
            Ok(true)
        }
        (LastStep::Name(_), _) => Ok(false),
    }
}

/// `JSON.MERGE key path patch`: applies a merge patch to each match. Without a match, it stores the patch as JSON.SET would.
pub fn merge(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if args.len() > 4 {
        return Err(if args.is(4, "FORMAT") { NO_FORMAT } else { CommandError::Syntax });
    }
    let (key, path, patch) = (args.at(1), Path::parse(args.at(2))?, text::parse(args.at(3))?);
    let is_merged = match edit(cx, key, "json.merge", |editor| merge_matches(editor, &path, &patch))? {
        Some(is_merged) => is_merged,
        None => create(cx, key, &path, patch, "json.merge")?,
    };
    answer(cx, is_merged)
}

fn merge_matches(editor: &mut Editor<'_>, path: &Path, patch: &Node) -> Result<bool, CommandError> {
    let mut locations = editor.locate(path)?;
    // A patch that is applied twice changes nothing more.
    locations.sort_unstable();
    locations.dedup();
    if locations.is_empty() {
        return add_member(editor, path, patch);
    }
    editor.check_copies(locations.len(), patch)?;
    editor.allow_for(patch.value());
    editor.begin_changes();
    editor.each(&locations, |editor, location| Ok(merge_at(editor, &mut location.to_vec(), patch.value())?))?;
    Ok(true)
}

/// `JSON.MSET key path value [key path value ...]`: several JSON.SET in their order, all or none.
pub fn mset(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    if args.len() % 3 != 1 {
        return Err(CommandError::WrongArity("json.mset"));
    }
    let (mut drafts, mut changed_keys) = (BTreeMap::new(), Vec::new());
    let mut work = work_within(cx.client_limits());
    for at in (1..args.len()).step_by(3) {
        let (key, path, value) = (args.at(at), Path::parse(args.at(at + 1))?, text::parse(args.at(at + 2))?);
        if set_in_draft(cx, &mut drafts, &mut work, key, &path, value)? {
            changed_keys.push(key);
        } else if cx.client_limits().is_some() {
            // A Redis that has run this request skipped the path, so only a client is refused.
            return Err(CommandError::repeats("ERR Path '", args.at(at + 1), "' does not exist"));
        }
    }
    for key in changed_keys {
        if let Some(draft) = drafts.remove(key) {
            replace(cx, key, draft)?;
        }
        cx.notify("json.mset", key);
    }
    answer(cx, true)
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
    let (draft, is_set) = match drafts.remove(key).or(stored) {
        _ if path.is_root() => (Json { root: value }, true),
        None => return Err(NOT_AT_ROOT),
        Some(mut draft) => {
            let set = |editor: &mut Editor<'_>| set_matches(editor, path, &value, Condition::Always);
            let (is_set, _) = Editor::run(&mut draft, cx.client_limits(), work, set)?;
            (draft, is_set)
        }
    };
    drafts.insert(key, draft);
    Ok(is_set)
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
