//! How handlers reach their arguments and their document.

use crate::document::Json;
use crate::editor::{Edited, Editor, work_within};
use crate::error::JsonError;
use crate::path::Path;
use simurgh_extension::{Author, FamilyContext};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError, Reply};

pub(super) type Context<'a> = dyn FamilyContext + 'a;

pub(super) const NO_KEY: CommandError =
    CommandError::Text("ERR could not perform this operation on a key that doesn't exist");

/// A path, with the text that errors repeat.
pub(super) struct PathArgument<'a> {
    pub path: Path,
    pub text: &'a [u8],
}

impl<'a> PathArgument<'a> {
    /// Without the argument it is the root as a legacy path.
    pub fn parse(author: Author, args: &Args<'_>, text: Option<&'a [u8]>) -> Result<Self, JsonError> {
        let text = text.unwrap_or(b".");
        Ok(Self { path: Path::of_request(author, args, text)?, text })
    }

    /// The path after the key, of a command that takes at most `count_max` words.
    pub fn after_key(
        author: Author,
        args: &Args<'a>,
        count_max: usize,
        command: &'static str,
    ) -> Result<Self, CommandError> {
        at_most(args, count_max, command)?;
        Ok(Self::parse(author, args, args.get(2))?)
    }

    /// See [`missing_path`].
    pub fn missing(&self, or_else: &str) -> CommandError {
        missing_path(self.text, or_else)
    }

    /// The same error with the path as the client wrote it, which some commands give.
    pub fn missing_as_written(&self, or_else: &str) -> CommandError {
        CommandError::repeats("ERR Path '", self.text, &format!("' does not exist{or_else}"))
    }
}

/// The error for a legacy path without a suitable match. It shows the path as a JSONPath.
pub(super) fn missing_path(legacy: &[u8], or_else: &str) -> CommandError {
    let (before, path): (_, &[u8]) = match legacy {
        b"." => ("ERR Path '$", b""),
        [b'.', ..] => ("ERR Path '$", legacy),
        _ => ("ERR Path '$.", legacy),
    };
    CommandError::repeats(before, path, &format!("' does not exist{or_else}"))
}

pub(super) fn wrong_value(expected: &str, found: &str) -> CommandError {
    CommandError::Owned(format!("WRONGTYPE wrong type of path value - expected {expected} but found {found}"))
}

pub(super) fn at_most(args: &Args<'_>, count_max: usize, command: &'static str) -> Result<(), CommandError> {
    if args.len() <= count_max { Ok(()) } else { Err(CommandError::WrongArity(command)) }
}

pub(super) fn integer(word: &[u8]) -> Result<i64, CommandError> {
    parse_i64(word).ok_or(CommandError::Text("Couldn't parse as integer"))
}

/// Some commands give the parser's errors a code.
pub(super) fn with_code(error: JsonError) -> CommandError {
    if let JsonError::Text(text) = error { CommandError::Owned(format!("ERR {text}")) } else { error.into() }
}

/// The JSON commands have their own text for a key of another type.
pub(super) fn in_own_words(error: CommandError) -> CommandError {
    if matches!(error, CommandError::WrongType) {
        CommandError::Text("Existing key has wrong Redis type")
    } else {
        error
    }
}

pub(super) fn look(
    cx: &mut Context<'_>,
    key: &[u8],
    read: impl FnOnce(Option<&Json>, &mut Reply) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    cx.look(key, read).map_err(in_own_words)
}

/// Edits a document, and announces a change as `event`. Returns `None` if the key does not exist.
pub(super) fn edit<T>(
    cx: &mut Context<'_>,
    key: &[u8],
    event: &'static str,
    change: impl FnOnce(&mut Editor<'_>) -> Result<T, CommandError>,
) -> Result<Option<T>, CommandError> {
    let limits = cx.client_limits();
    let work = &mut work_within(limits);
    let edited =
        cx.edit(key, |document, _| document.map(|document| Editor::run(document, limits, work, change)).transpose());
    let Some((result, Edited { has_changed, to_discard })) = edited.map_err(in_own_words)? else { return Ok(None) };
    if has_changed {
        cx.changed(key);
        cx.notify(event, key);
    }
    if let Some(original) = to_discard {
        cx.discard(Box::new(original));
    }
    Ok(Some(result))
}
