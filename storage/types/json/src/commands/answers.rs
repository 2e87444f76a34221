//! The replies that follow from a path's dialect, and the limit of their size.

use super::access::{Context, NO_KEY, PathArgument, edit};
use crate::editor::{Overlap, Planned};
use crate::error::JsonError;
use crate::value::Value;
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::{CommandError, Reply};

/// A reply may always have this length.
const REPLY_BYTES_BASE: usize = 16 << 20;
/// The further bytes for each byte of the document. Its plain text has less than ten.
const REPLY_BYTES_PER_WEIGHT: usize = 16;

/// The longest reply about a document. Repeated matches and a long INDENT could make gigabytes of a small one.
pub(super) fn reply_bytes_max(root: Value<'_>) -> usize {
    REPLY_BYTES_BASE + REPLY_BYTES_PER_WEIGHT * root.weight()
}

/// Refuses matches that are too long together, before anything is written.
pub(super) fn check_reply_size<'a>(root: Value<'_>, matches: impl Iterator<Item = Value<'a>>) -> Result<(), JsonError> {
    let weight: usize = matches.map(Value::weight).sum();
    if weight > reply_bytes_max(root) { Err(JsonError::ReplyTooLarge) } else { Ok(()) }
}

pub(super) fn is_resp3(reply: &Reply) -> bool {
    reply.protocol() == Protocol::Resp3
}

/// An array with an answer for each match, or a null for a match of another type.
pub(super) fn answer_each<T>(
    reply: &mut Reply,
    answers: impl ExactSizeIterator<Item = Option<T>>,
    mut write: impl FnMut(&mut Reply, T),
) {
    reply.array(answers.len());
    for answer in answers {
        match answer {
            Some(answer) => write(reply, answer),
            None => reply.null(),
        }
    }
}

/// A command that changes each match of one type.
pub(super) struct Update<'a> {
    pub key: &'a [u8],
    pub path: &'a PathArgument<'a>,
    pub event: &'static str,
}

impl Update<'_> {
    /// Changes the matches. `plan` answers `None` for one of another type.
    pub fn run<'c, T>(
        &self,
        cx: &mut Context<'_>,
        plan: impl FnMut(Value<'_>) -> Planned<'c, Option<T>>,
    ) -> Result<Vec<Option<T>>, CommandError> {
        let answers = edit(cx, self.key, self.event, |editor| {
            let locations = editor.locate(&self.path.path)?;
            editor.change_each(&locations, plan)
        });
        answers?.ok_or(NO_KEY)
    }

    /// The same for a command that moves elements, and with them the matches inside an array.
    pub fn shift<'c, T>(
        &self,
        cx: &mut Context<'_>,
        plan: impl FnMut(Value<'_>) -> Planned<'c, Option<T>>,
    ) -> Result<Vec<Option<T>>, CommandError> {
        if self.path.path.author.is_foreign() {
            let is_array = |value: Value<'_>| value.array().is_some();
            edit(cx, self.key, self.event, |editor| {
                Ok(editor.check_overlaps(&self.path.path, is_array, Overlap::Nested)?)
            })?;
        }
        self.run(cx, plan)
    }

    /// A JSONPath gets every answer. A legacy path gets the last one of the right type, or else the error.
    pub fn answer<T>(
        &self,
        reply: &mut Reply,
        answers: Vec<Option<T>>,
        missing: impl FnOnce() -> CommandError,
        mut write: impl FnMut(&mut Reply, T),
    ) -> Result<(), CommandError> {
        if self.path.path.is_legacy() {
            write(reply, answers.into_iter().flatten().next_back().ok_or_else(missing)?);
        } else {
            answer_each(reply, answers.into_iter(), write);
        }
        Ok(())
    }
}
