//! The commands that plug-ins declare.
//!
//! Each distinct declaration gets a number and a spec for the life of the process. A number never changes its meaning, so a queued
//! request, a statistic or an ACL check that outlives its library stays right.

use super::flags::{Categories, CommandFlags, CommandTraits, KeyFlags};
use super::spec::{BeginSearch, CommandDocs, CommandSpec, FindKeys, KeyRange, KeySpec, ShardNeed};
use super::table::Command;
use super::{OtherDatabases, Senders, ValueNeed};
use crate::data_types::{self, DataType};
use std::sync::OnceLock;

const NAME_BYTES_MAX: usize = 64;
const SUMMARY_BYTES_MAX: usize = 1024;
const TYPE_NAME_BYTES_MAX: usize = 32;
const KEYS_MAX: i64 = 16;

/// Built-in types whose names a plug-in may use too. Stored values may have these names, and must still load.
const SHARED_TYPE_NAMES: [&str; 2] = [data_types::SUGGESTIONS.name, data_types::PLUGIN.name];

static DECLARED: [OnceLock<(PluginDeclaration, &'static CommandSpec)>; PluginCommand::COUNT] =
    [const { OnceLock::new() }; PluginCommand::COUNT];

/// Why a declaration is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "each variant is its text")]
pub enum DeclarationError {
    #[error("ERR a command's name must be two words with a dot, such as limit.take, of at most {NAME_BYTES_MAX} bytes")]
    Name,
    #[error("ERR the first word of the command's name is reserved")]
    Reserved,
    #[error("ERR a command must have 1 to {KEYS_MAX} keys, which are its first arguments")]
    Keys,
    #[error("ERR a command's arity must count its name and all its keys")]
    Arity,
    #[error("ERR a command's description must be UTF-8 of at most {SUMMARY_BYTES_MAX} bytes")]
    Summary,
    #[error(
        "ERR a process can see {} different declarations of commands; to forget old ones, run BGREWRITEAOF and restart",
        PluginCommand::COUNT
    )]
    Exhausted,
}

/// What a plug-in says about one of its commands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PluginDeclaration {
    name: String,
    arity: i16,
    keys: i16,
    /// Some of WRITE, READONLY and DENYOOM.
    flags: CommandFlags,
    summary: String,
}

/// Whether a plug-in's command could have this name.
#[must_use]
pub fn is_plugin_name(name: &[u8]) -> bool {
    check_name(name).is_ok()
}

/// The name as text, if a plug-in may give it to a type.
#[must_use]
pub fn plugin_type_name(name: &[u8]) -> Option<&str> {
    let is_letter = |byte: &u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-');
    let is_well_formed = (1..=TYPE_NAME_BYTES_MAX).contains(&name.len()) && name.iter().all(is_letter);
    std::str::from_utf8(name).ok().filter(|name| is_well_formed && !is_reserved_type(name))
}

/// Whether TYPE gives this name to other keys, or to a missing key.
fn is_reserved_type(name: &str) -> bool {
    name == "none" || (DataType::named(name.as_bytes()).is_some() && !SHARED_TYPE_NAMES.contains(&name))
}

fn check_name(name: &[u8]) -> Result<(), DeclarationError> {
    let is_word =
        |word: &[u8]| !word.is_empty() && word.iter().all(|byte| byte.is_ascii_alphanumeric() || *byte == b'_');
    let dot = memchr::memchr(b'.', name).filter(|_| name.len() <= NAME_BYTES_MAX).ok_or(DeclarationError::Name)?;
    if !is_word(&name[..dot]) || !is_word(&name[dot + 1..]) {
        return Err(DeclarationError::Name);
    }
    let mut prefixes = data_types::ALL.iter().filter_map(|row| row.command_prefix);
    let is_reserved = prefixes.any(|prefix| prefix.as_bytes().eq_ignore_ascii_case(&name[..dot]));
    if is_reserved { Err(DeclarationError::Reserved) } else { Ok(()) }
}

impl PluginDeclaration {
    /// Declares a command that may write and take memory. A negative `arity` is the least number of words.
    pub fn new(name: &[u8], arity: i64, keys: i64, summary: &[u8]) -> Result<Self, DeclarationError> {
        check_name(name)?;
        let keys = i16::try_from(keys).ok().filter(|_| (1..=KEYS_MAX).contains(&keys)).ok_or(DeclarationError::Keys)?;
        let arity = i16::try_from(arity).ok().filter(|arity| arity.checked_abs().is_some_and(|words| words > keys));
        let summary = std::str::from_utf8(summary).ok().filter(|summary| summary.len() <= SUMMARY_BYTES_MAX);
        Ok(Self {
            name: String::from_utf8_lossy(name).to_ascii_lowercase(),
            arity: arity.ok_or(DeclarationError::Arity)?,
            keys,
            flags: CommandFlags::WRITE | CommandFlags::DENYOOM,
            summary: summary.ok_or(DeclarationError::Summary)?.to_owned(),
        })
    }

    /// Applies the flags `no-writes` and `allow-oom`.
    #[must_use]
    pub fn with_flags(mut self, no_writes: bool, allow_oom: bool) -> Self {
        if no_writes {
            self.flags = CommandFlags::READONLY;
        } else if allow_oom {
            self.flags = CommandFlags::WRITE;
        }
        self
    }

    /// The command's name in lower case.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The ACL categories of the command.
    fn categories(&self) -> Categories {
        Categories::SLOW | if self.flags.contains(CommandFlags::WRITE) { Categories::WRITE } else { Categories::READ }
    }

    fn leak_spec(&self, command: PluginCommand) -> &'static CommandSpec {
        let (traits, key_flags) = if self.flags.contains(CommandFlags::WRITE) {
            let traits = CommandTraits::REPLICATED | CommandTraits::MAY_GROW;
            (traits, KeyFlags::RW | KeyFlags::ACCESS | KeyFlags::UPDATE)
        } else {
            (CommandTraits::empty(), KeyFlags::RO | KeyFlags::ACCESS)
        };
        let find = FindKeys::Range { last: i32::from(self.keys) - 1, step: 1, limit: 0 };
        let docs = CommandDocs {
            summary: self.summary.clone().leak(),
            since: "",
            group: "module",
            complexity: None,
            history: &[],
            flags: &[],
            deprecated_since: None,
            replaced_by: None,
            arguments: &[],
        };
        Box::leak(Box::new(CommandSpec {
            command: Some(Command::Plugin(command)),
            name: self.name.clone().leak(),
            arity: self.arity,
            // As for a script, monitors are shown the request before the commands that it calls.
            flags: self.flags | CommandFlags::SKIP_MONITOR,
            traits,
            also_from: Senders::empty(),
            needs: ValueNeed::Value,
            other_databases: OtherDatabases::None,
            categories: self.categories(),
            shards: ShardNeed::Keys,
            key_range: KeyRange { first: 1, last: self.keys, step: 1 },
            keys: vec![KeySpec { begin: BeginSearch::Index(1), find, flags: key_flags, notes: None }].leak(),
            tips: &[],
            subcommands: &[],
            docs: Box::leak(Box::new(docs)),
        }))
    }
}

/// A command of a plug-in, by the number of its declaration.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct PluginCommand(u8);

impl PluginCommand {
    /// How many different declarations a process can see.
    pub const COUNT: usize = 256;

    /// The command of this declaration. An equal declaration gets the same one.
    pub fn declare(declaration: &PluginDeclaration) -> Result<Self, DeclarationError> {
        let takes = |command: &Self| {
            let place = &DECLARED[command.number()];
            place.get_or_init(|| (declaration.clone(), declaration.leak_spec(*command))).0 == *declaration
        };
        (0..=u8::MAX).map(Self).find(takes).ok_or(DeclarationError::Exhausted)
    }

    /// Whether all these declarations would get a number.
    pub fn have_room<'a>(declarations: impl Iterator<Item = &'a PluginDeclaration>) -> bool {
        let known = || DECLARED.iter().map_while(OnceLock::get).map(|(declaration, _)| declaration);
        let new = declarations.filter(|declaration| known().all(|other| other != *declaration));
        known().count() + new.count() <= Self::COUNT
    }

    pub(super) const fn number(self) -> usize {
        self.0 as usize
    }

    /// The spec of the command with this number, if one was declared.
    #[cold]
    pub(super) fn spec_at(number: usize) -> Option<&'static CommandSpec> {
        DECLARED.get(number)?.get().map(|(_, spec)| *spec)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_declaration_keeps_its_number_and_another_gets_a_new_one() {
        let declare = |arity| PluginCommand::declare(&PluginDeclaration::new(b"Unit.Swap", arity, 2, b"").unwrap());
        assert_eq!(declare(3), declare(3));
        assert_ne!(declare(3), declare(-3));
        let spec = Command::Plugin(declare(3).unwrap()).spec();
        assert_eq!((spec.name, spec.arity, spec.key_range.last), ("unit.swap", 3, 2));
    }

    #[test]
    fn impossible_declarations_are_refused() {
        for (name, arity, keys, error) in [
            ("get", 2, 1, DeclarationError::Name),
            ("a.b.c", 2, 1, DeclarationError::Name),
            ("a|b.c", 2, 1, DeclarationError::Name),
            ("BF.add", 2, 1, DeclarationError::Reserved),
            ("a.b", 2, 0, DeclarationError::Keys),
            ("a.b", 99, 17, DeclarationError::Keys),
            ("a.b", -2, 2, DeclarationError::Arity),
            ("a.b", i16::MIN.into(), 1, DeclarationError::Arity),
        ] {
            assert_eq!(PluginDeclaration::new(name.as_bytes(), arity, keys, b""), Err(error), "{name}");
        }
    }
}
