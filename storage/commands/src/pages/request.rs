//! One key of a request, as the search for its pages sees it.

use crate::list::search::search_goal;
use crate::string::will_set;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, CommandFlags, DataCommand, KeyFlags, ValueNeed, each_key};
use simurgh_values::paged::SearchGoal;

/// What the pages of a request depend on beside its words.
#[derive(Clone, Copy, Debug)]
pub struct PageTerms {
    /// The time at which the request runs.
    pub now_ms: i64,
    /// Whether the request comes from a file or a primary.
    pub is_repeating: bool,
    /// Whether it gets its pages even beyond `maxmemory`.
    pub takes_any_size: bool,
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

impl<'a> PageRequest<'a> {
    /// What LPOS, LREM or LINSERT looks for.
    #[must_use]
    pub fn search_goal(&self) -> Option<SearchGoal<'a>> {
        let Command::Data(command) = self.command else { return None };
        (command.spec().needs == ValueNeed::Search).then(|| search_goal(command, &self.args))?
    }

    /// Whether the command replaces the key, so that it reads nothing of it.
    pub(crate) fn overwrites_key(&self) -> bool {
        self.has_key_flag(KeyFlags::OW)
    }

    /// Whether the command will delete or replace the key whatever it holds, so that it can run on a damaged one.
    #[must_use]
    pub fn ends_any_value(&self) -> bool {
        let Command::Data(command) = self.command else { return false };
        let is_deletion = matches!(command, DataCommand::Del | DataCommand::Unlink);
        command.spec().needs.is_blind(&self.args) && (is_deletion || will_set(command, &self.args, self.terms.now_ms))
    }

    /// Whether the command may take most of the key's value away, as DEL, SET, RENAME, EXPIRE and LTRIM do.
    #[must_use]
    pub fn may_end_value(&self) -> bool {
        let spec = self.command.spec();
        let is_trim = spec.needs == ValueNeed::Range && self.has_key_flag(KeyFlags::DELETE);
        let changes_head = spec.needs == ValueNeed::Head && spec.flags.contains(CommandFlags::WRITE);
        is_trim || changes_head || self.has_key_flag(KeyFlags::OW) || self.has_key_flag(KeyFlags::RM)
    }

    fn has_key_flag(&self, flag: KeyFlags) -> bool {
        let mut has_flag = false;
        // The handler reports a request whose keys cannot be found.
        let _ = each_key(self.command.spec(), &self.args, |key| {
            has_flag |= key.index == self.word && key.flags.contains(flag);
        });
        has_flag
    }
}

/// The index of the word behind the keys of LMPOP or ZMPOP, whose `numkeys` is at `at`.
pub(super) fn behind_keys(args: &Args<'_>, at: usize) -> Option<usize> {
    crate::effort::request::count_at(args, at)?.checked_add(at + 1).filter(|behind| *behind < args.len())
}
