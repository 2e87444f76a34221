//! One key of a request, as the search for its pages sees it.

use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, KeyFlags, each_key};

/// What the pages of a request depend on beside its words.
#[derive(Clone, Copy, Debug)]
pub struct PageTerms {
    /// The time at which the request runs.
    pub now_ms: i64,
    /// Whether the request comes from a file or a primary.
    pub is_repeating: bool,
    /// `stream-node-max-entries`.
    pub node_entries: u64,
}

/// A request with the right number of words, and one of its keys.
#[derive(Clone, Copy)]
pub struct PageRequest<'a> {
    /// The command that its first words name.
    pub command: Command,
    /// All of its words.
    pub args: Args<'a>,
    /// The index of the key.
    pub word: usize,
    /// The time and the settings.
    pub terms: PageTerms,
}

impl PageRequest<'_> {
    /// Whether the command replaces the key, so that it reads nothing of it.
    pub(super) fn overwrites_key(&self) -> bool {
        let mut overwrites = false;
        // The handler reports a request whose keys cannot be found.
        let _ = each_key(self.command.spec(), &self.args, |key| {
            overwrites |= key.index == self.word && key.flags.contains(KeyFlags::OW);
        });
        overwrites
    }
}

/// The index of the word behind the keys of LMPOP or ZMPOP, whose `numkeys` is at `at`.
pub(super) fn behind_keys(args: &Args<'_>, at: usize) -> Option<usize> {
    crate::effort::request::count_at(args, at)?.checked_add(at + 1).filter(|behind| *behind < args.len())
}
