//! The subscriptions of a connection. They tell how many confirmations a command gets, and which arrays are messages.

use super::is_command;
use simurgh_protocol::resp::decode::Value;
use std::collections::BTreeSet;

/// For channels, patterns and shard channels: the commands that begin and end a subscription, and the name of a message.
const KINDS: [[&str; 3]; 3] = [
    ["subscribe", "unsubscribe", "message"],
    ["psubscribe", "punsubscribe", "pmessage"],
    ["ssubscribe", "sunsubscribe", "smessage"],
];

/// The names that are subscribed to, for each of [`KINDS`].
#[derive(Default)]
pub struct Subscriptions([BTreeSet<Vec<u8>>; 3]);

impl Subscriptions {
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(BTreeSet::is_empty)
    }

    /// How many confirmations answer the command `words`. Other commands get none.
    pub fn confirmations_for(&self, words: &[Vec<u8>]) -> usize {
        let is_own = |[begin, end, _]: &[&str; 3]| is_command(words, begin) || is_command(words, end);
        match KINDS.iter().position(is_own) {
            None => 0,
            Some(_) if words.len() > 1 => words.len() - 1,
            Some(kind) => self.0[kind].len().max(1),
        }
    }

    /// If `value` is a message or a confirmation, notes it and returns its name.
    ///
    /// In RESP2 both look like the reply of LRANGE. So an array counts only if the caller `expects_array` to be one of them.
    pub fn note(&mut self, value: &Value, expects_array: bool) -> Option<&'static str> {
        let items = match value {
            Value::Push(items) => items,
            Value::Array(items) if expects_array => items,
            _ => return None,
        };
        let [Value::Bulk(name), subject, _, ..] = items.as_slice() else { return None };
        for (subscribed, names) in self.0.iter_mut().zip(KINDS) {
            let Some(found) = names.into_iter().find(|known| known.as_bytes() == name) else { continue };
            let [begin, end, _] = names;
            match subject {
                Value::Bulk(subject) if found == begin => subscribed.extend([subject.clone()]),
                Value::Bulk(subject) if found == end => _ = subscribed.remove(subject),
                _ => {}
            }
            return Some(found);
        }
        None
    }
}
