//! What the commands of Bloom and cuckoo filters share.

use super::reply_counter;
use crate::context::Context;
use simurgh_extension::Extension;
use simurgh_protocol::resp::Reply;
use simurgh_protocol::{Args, CommandError};
use simurgh_sketches::Chunk;
use simurgh_values::collection::CollectionKind;
use simurgh_values::primitives::key_hash::Key;

pub(super) const NOT_FOUND: CommandError = CommandError::Text("ERR not found");
pub(super) const EXISTS: CommandError = CommandError::Text("ERR item exists");
pub(super) const UNKNOWN_ARGUMENT: CommandError = CommandError::Text("Unknown argument received");

/// Answers each item from argument 2 on. A key of another type counts as missing, as in Redis.
pub(super) fn answer_items<T: CollectionKind>(
    cx: &mut Context<'_>,
    args: &Args<'_>,
    answer: impl Fn(&mut Reply, Option<&T>, &[u8]),
) {
    let key = cx.first_key(args);
    match cx.look::<T>(&key) {
        Ok((filter, reply)) => args.from(2).for_each(|item| answer(reply, filter.as_deref(), item)),
        Err(_) => args.from(2).for_each(|item| answer(cx.reply, None, item)),
    }
}

pub(super) fn log_words(cx: &mut Context<'_>, words: &[Vec<u8>]) {
    cx.log_instead(&words.iter().map(Vec::as_slice).collect::<Vec<_>>());
}

/// The items of a request that adds to a filter.
#[derive(Clone, Copy)]
pub(super) enum Items {
    /// Argument 2 alone. The reply is no array.
    One,
    /// The arguments from this one on.
    From(usize),
}

/// Adds the items of a request one by one, until one is refused.
pub(super) struct Insertion<'a, 'k, Make, Admit> {
    pub key: &'a Key<'k>,
    pub args: &'a Args<'k>,
    pub items: Items,
    /// Gives the filter for a missing key, and the record that makes it. A replica or a later start may have other defaults.
    pub make: Make,
    /// May refuse the whole request for an existing filter.
    pub admit: Admit,
}

impl<T, Make, Admit> Insertion<'_, '_, Make, Admit>
where
    T: Extension,
    Make: Fn() -> Result<(T, Vec<Vec<u8>>), CommandError>,
    Admit: Fn(&T) -> Result<(), CommandError>,
{
    /// Runs it. `add` answers for an item, and returns whether the filter has changed.
    ///
    /// A refusal ends the reply. The log gets only the items before it, because a replica may have other limits.
    #[inline]
    pub fn run(
        &self,
        cx: &mut Context<'_>,
        mut add: impl FnMut(&mut T, &[u8], &mut Reply) -> Result<bool, CommandError>,
    ) -> Result<(), CommandError> {
        let existing = match cx.edit_with_reply::<T>(self.key)? {
            (Some(mut filter), reply) => {
                (self.admit)(&filter)?;
                Some(self.add_all(reply, |item, reply| add(&mut filter, item, reply))?)
            }
            (None, _) => None,
        };
        let is_new = existing.is_none();
        let outcome = match existing {
            Some(outcome) if !outcome.has_changed => return Ok(()),
            Some(outcome) => {
                cx.changed(self.key);
                outcome
            }
            None => {
                let (mut filter, reservation) = (self.make)()?;
                let outcome = self.add_all(cx.reply, |item, reply| add(&mut filter, item, reply))?;
                super::create(cx, self.key, filter);
                log_words(cx, &reservation);
                outcome
            }
        };
        let has_items = !matches!(self.items, Items::From(first) if first == outcome.end);
        if has_items && let Items::From(first @ 4..) = self.items {
            // The options are left out, because a replica would check them against its own directives.
            let front = [self.args.at(0), self.key.bytes, b"ITEMS"];
            cx.log_instead(
                &front.into_iter().chain(self.args.from(first).take(outcome.end - first)).collect::<Vec<_>>(),
            );
        } else if has_items && (is_new || outcome.end < self.args.len()) {
            cx.log_instead(&self.args.from(0).take(outcome.end).collect::<Vec<_>>());
        }
        Ok(())
    }

    #[inline]
    fn add_all(
        &self,
        reply: &mut Reply,
        mut add: impl FnMut(&[u8], &mut Reply) -> Result<bool, CommandError>,
    ) -> Result<Outcome, CommandError> {
        let Items::From(first) = self.items else {
            return Ok(Outcome { has_changed: add(self.args.at(2), reply)?, end: self.args.len() });
        };
        let mark = reply.open_array();
        let mut outcome = Outcome { has_changed: false, end: first };
        for item in self.args.from(first) {
            match add(item, reply) {
                Ok(has_changed) => outcome.has_changed |= has_changed,
                Err(error) => {
                    error.reply(reply);
                    break;
                }
            }
            outcome.end += 1;
        }
        reply.close_array(mark, (outcome.end + 1).min(self.args.len()) - first);
        Ok(outcome)
    }
}

struct Outcome {
    has_changed: bool,
    /// The position of the refused item, or the number of arguments.
    end: usize,
}

/// The reply of SCANDUMP before its end.
pub(super) fn reply_chunk(cx: &mut Context<'_>, chunk: Chunk) {
    cx.reply.array(2);
    reply_counter(cx.reply, chunk.cursor);
    cx.reply_owned(chunk.bytes);
}
