//! The commands that store values: JSON.SET and JSON.MERGE.

use super::access::{Context, edit};
use super::arrays::OUT_OF_BOUNDS;
use crate::document::Json;
use crate::editor::{Editor, Overlap};
use crate::error::JsonError;
use crate::merge::merge_at;
use crate::path::{LastStep, Path};
use crate::precision::{Precision, Rounding};
use crate::text;
use crate::value::{Change, DEPTH_MAX, Node, Value};
use simurgh_extension::Author;
use simurgh_protocol::{Args, CommandError};

pub(super) const NOT_AT_ROOT: CommandError = CommandError::Text("ERR new objects must be created at the root");

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition {
    Always,
    /// NX.
    IfAbsent,
    /// XX.
    IfPresent,
}

/// `JSON.SET key path value [NX | XX] [FPHA type]`: replaces each match, or adds a member. It answers a null if it does neither.
pub fn set(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let (condition, precision) = set_options(args)?;
    let (key, path) = (args.at(1), Path::of_request(cx.author(), args, args.at(2))?);
    let rounding = precision.map(if path.author.is_foreign() { Rounding::Exact } else { Rounding::Printed });
    let value = text::parse_with_precision(path.author, args.at(3), rounding)?;
    if matches!(rounding, Some(Rounding::Exact(_))) && is_rounded_in_part(value.value()) {
        return Err(JsonError::UncertainResult.into());
    }
    let is_set = match edit(cx, key, "json.set", |editor| set_matches(editor, &path, &value, condition))? {
        Some(is_set) => is_set,
        None => condition != Condition::IfPresent && create(cx, key, &path, value, "json.set")?,
    };
    answer(cx, is_set)
}

/// With FPHA, Redis also rounds the numbers at the front of a mixed array.
fn is_rounded_in_part(value: Value<'_>) -> bool {
    let is_number = |item: Value<'_>| item.number().is_some();
    value.array().is_some_and(|array| array.get(0).is_some_and(is_number) && !array.values().all(is_number))
        || value.container().is_some_and(|container| container.values().any(is_rounded_in_part))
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
            _ => {
                check_format(args, at)?;
                at += 1;
            }
        }
        at += 1;
    }
    Ok((condition, precision))
}

/// Both formats that are supported mean JSON text.
fn check_format(args: &Args<'_>, at: usize) -> Result<(), CommandError> {
    match args.get(at + 1).filter(|_| args.is(at, "FORMAT")) {
        Some(b"JSON" | b"STRING") => Ok(()),
        Some(b"BSON") => Err(CommandError::Text("ERR FORMAT BSON is not supported")),
        Some(_) => Err(CommandError::Text("ERR wrong format")),
        None => Err(CommandError::Syntax),
    }
}

fn named_precision(word: &[u8]) -> Result<Precision, CommandError> {
    let named = Precision::NAMED.into_iter().find(|(name, _)| word.eq_ignore_ascii_case(name.as_bytes()));
    named.map(|(_, precision)| precision).ok_or(CommandError::Text("ERR invalid FPHA type"))
}

pub(super) fn answer(cx: &mut Context<'_>, is_set: bool) -> Result<(), CommandError> {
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

/// Returns whether it has set something, and passed over nothing.
pub(super) fn set_matches(
    editor: &mut Editor<'_>,
    path: &Path,
    value: &Node,
    condition: Condition,
) -> Result<bool, CommandError> {
    if !matches!(path.author, Author::EarlyRedis8 | Author::Redis8) && value.value().container().is_some() {
        editor.check_overlaps(path, |_| true, Overlap::Nested)?;
    }
    let locations = editor.locate_outermost(path)?;
    match (locations.is_empty(), condition) {
        // Valkey logs a command only if its condition has held.
        _ if path.author == Author::Valkey && !path.is_singular() => set_as_valkey(editor, path, locations, value),
        (true, Condition::IfPresent) | (false, Condition::IfAbsent) => Ok(false),
        (true, _) => add_member(editor, path, value),
        (false, _) => replace_each(editor, path, locations, value),
    }
}

/// Passes over the places at which the value would lie too deep. For another server that is an error, because it may have no limit.
pub(super) fn replace_each(
    editor: &mut Editor<'_>,
    path: &Path,
    mut locations: Vec<Vec<usize>>,
    value: &Node,
) -> Result<bool, CommandError> {
    let matches = locations.len();
    if !path.is_root() && !path.author.is_foreign() {
        let depth = value.value().depth();
        locations.retain(|location| location.len() + depth <= DEPTH_MAX);
    }
    editor.check_copies(locations.len(), value)?;
    let change = Change::Replace(value.clone());
    editor.each(&locations, |editor, location| Ok(editor.apply(location, &change)?))?;
    Ok(matches > 0 && locations.len() == matches)
}

/// With a path such as `$[*].name`, Valkey also adds the member to each object that lacks it.
fn set_as_valkey(
    editor: &mut Editor<'_>,
    path: &Path,
    locations: Vec<Vec<usize>>,
    value: &Node,
) -> Result<bool, CommandError> {
    editor.begin_changes();
    if let Some(name) = path.last_name() {
        let parents = editor.locate_lacking(path, name)?;
        // After a single replacement, Valkey's module 1.0 adds the old value in place of the new one.
        if locations.len() == 1 && !parents.is_empty() {
            return Err(JsonError::UncertainResult.into());
        }
        for parent in parents {
            add_to(editor, path, &parent, name, value)?;
        }
    }
    replace_each(editor, path, locations, value).map(|_| true)
}

/// For a path without a match: adds the member that it names, if the object exists.
fn add_member(editor: &mut Editor<'_>, path: &Path, value: &Node) -> Result<bool, CommandError> {
    match path.split_last(editor.root()).ok_or(CommandError::Text("ERR wrong static path"))? {
        (LastStep::Index, _) if path.author == Author::Valkey => Ok(false),
        (LastStep::Index, _) => Err(OUT_OF_BOUNDS),
        (LastStep::Name(name), Some(parent)) => add_to(editor, path, &parent, name, value),
        (LastStep::Name(_), None) => Ok(false),
    }
}

/// The parent has no member of this name.
pub(super) fn add_to(
    editor: &mut Editor<'_>,
    path: &Path,
    parent: &[usize],
    name: &[u8],
    value: &Node,
) -> Result<bool, CommandError> {
    if editor.root().at(parent).object().is_none() {
        return Ok(false);
    }
    match editor.apply(parent, &Change::Add { name, value: value.clone() }) {
        Err(JsonError::DocumentTooDeep) if !path.author.is_foreign() => Ok(false),
        added => Ok(added.map(|()| true)?),
    }
}

/// `JSON.MERGE key path patch`: applies a merge patch to each match. Without a match, it stores the patch as JSON.SET would.
pub fn merge(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    (4..args.len()).step_by(2).try_for_each(|at| check_format(args, at))?;
    let (key, path) = (args.at(1), Path::of_request(cx.author(), args, args.at(2))?);
    let patch = text::parse_as(path.author, args.at(3))?;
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
    let depth = patch.value().depth();
    if locations.iter().any(|location| location.len() + depth > DEPTH_MAX) {
        return if path.author.is_foreign() { Err(JsonError::DocumentTooDeep.into()) } else { Ok(false) };
    }
    editor.check_overlaps(path, |_| true, Overlap::Nested)?;
    editor.check_copies(locations.len(), patch)?;
    editor.allow_for(patch.value());
    editor.begin_changes();
    editor.each(&locations, |editor, location| {
        Ok(merge_at(editor, &mut location.to_vec(), patch.value(), path.author)?)
    })?;
    Ok(true)
}
