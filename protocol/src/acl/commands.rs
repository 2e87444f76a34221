//! The commands that a selector allows: one bit for each, and the rules that led there.

use super::rule::{RuleFault, is_one_word};
use crate::command::{Categories, Command, CommandFlags, CommandSpec, is_plugin_name, lookup_full_name, top_level};

/// Commands of Redis 8.2 and Valkey 9.1 that the command table may lack. Rules about them are kept, so that the files of
/// those servers load here and can go back.
const FOREIGN_COMMANDS: &str = "clusterscan cluster|cancelslotmigrations cluster|flushslot \
    cluster|getslotmigrations cluster|migrateslots cluster|syncslots";

const WORDS: usize = Command::COUNT.div_ceil(64);

#[derive(Clone, Debug, PartialEq)]
pub(super) struct CommandRights {
    bits: [u64; WORDS],
    /// Commands that are allowed with this first argument only, as by `+select|0`.
    first_arguments: Vec<(Command, Vec<u8>)>,
    /// `+@all` or `-@all`, then the later rules that have not been overruled, in lower case.
    rules: Vec<Vec<u8>>,
}

impl CommandRights {
    /// All commands, or none.
    pub fn new(allows: bool) -> Self {
        let (word, rule) = if allows { (u64::MAX, b"+@all") } else { (0, b"-@all") };
        Self { bits: [word; WORDS], first_arguments: Vec::new(), rules: vec![rule.to_vec()] }
    }

    /// Applies `+name` or `-name`; the name is in lower case.
    pub fn apply(&mut self, allows: bool, name: &[u8]) -> Result<(), RuleFault> {
        if let Some(category) = name.strip_prefix(b"@") {
            self.set_category(Categories::named(category).ok_or(RuleFault::UnknownName)?, allows);
        } else if let Some(spec) = lookup_full_name(name) {
            self.set(spec, allows);
        } else if !is_plugin_name(name) && !FOREIGN_COMMANDS.split(' ').any(|foreign| foreign.as_bytes() == name) {
            let bar = memchr::memrchr(b'|', name).filter(|_| allows).ok_or(RuleFault::UnknownName)?;
            self.allow_first_argument(&name[..bar], &name[bar + 1..])?;
        }
        self.rules.retain(|rule| !matches!(rule[1..].strip_prefix(name), Some([] | [b'|', ..])));
        self.rules.push([if allows { b"+" } else { b"-" }, name].concat());
        Ok(())
    }

    fn set_category(&mut self, category: Categories, allows: bool) {
        let specs = top_level().iter().flat_map(|spec| std::iter::once(spec).chain(spec.subcommands));
        specs.filter(|spec| spec.categories.contains(category)).for_each(|spec| self.set(spec, allows));
    }

    fn set(&mut self, spec: &CommandSpec, allows: bool) {
        if let Some(command) = spec.command {
            let (word, bit) = (&mut self.bits[command.index() / 64], 1 << (command.index() % 64));
            *word = if allows { *word | bit } else { *word & !bit };
            self.first_arguments.retain(|(other, _)| *other != command);
        }
        spec.subcommands.iter().for_each(|subcommand| self.set(subcommand, allows));
    }

    fn allow_first_argument(&mut self, name: &[u8], argument: &[u8]) -> Result<(), RuleFault> {
        let spec = lookup_full_name(name).ok_or(RuleFault::UnknownName)?;
        if spec.name.contains('|') {
            return Err(RuleFault::ArgumentOfSubcommand);
        }
        if argument.is_empty() || !is_one_word(argument) {
            return Err(RuleFault::Syntax);
        }
        let command = spec.command.filter(|_| spec.subcommands.is_empty()).ok_or(RuleFault::UnknownName)?;
        let allowed = (command, argument.to_vec());
        self.first_arguments.retain(|other| *other != allowed);
        self.first_arguments.push(allowed);
        Ok(())
    }

    /// Commands that sign in or out, such as AUTH, cannot be taken away.
    pub fn allows(&self, command: Command, first_argument: Option<&[u8]>) -> bool {
        if let Command::Plugin(_) = command {
            return self.allows_plugin(command.spec());
        }
        let is_given = |argument: &[u8]| first_argument.is_some_and(|given| given.eq_ignore_ascii_case(argument));
        self.bits[command.index() / 64] & 1 << (command.index() % 64) != 0
            || command.spec().flags.contains(CommandFlags::NO_AUTH)
            || self.first_arguments.iter().any(|(other, argument)| *other == command && is_given(argument))
    }

    /// A plug-in may be loaded after the rules were given, so its commands have no bits. The last rule that covers one decides.
    fn allows_plugin(&self, spec: &CommandSpec) -> bool {
        let covers = |rule: &&Vec<u8>| match &rule[1..] {
            b"@all" => true,
            [b'@', category @ ..] => Categories::named(category).is_some_and(|named| spec.categories.contains(named)),
            name => name == spec.name.as_bytes(),
        };
        self.rules.iter().rfind(covers).is_some_and(|rule| rule[0] == b'+')
    }

    /// Whether no rule takes a command from a plug-in that may yet be loaded.
    pub fn allows_all_plugins(&self) -> bool {
        self.rules.iter().all(|rule| rule[0] == b'+')
    }

    pub fn rules(&self) -> &[Vec<u8>] {
        &self.rules
    }
}
