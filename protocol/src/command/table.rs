//! The generated command table, and the lookup from a request to a [`Command`].

use super::effort::Effort;
use super::error::{TableError, check_arity};
use super::flags::{Categories, CommandFlags, CommandTraits, KeyFlags};
use super::fold::{Folded, WHOLE, fold, place};
use super::plugin::PluginCommand;
use super::spec::{Argument, BeginSearch, CommandDocs, CommandSpec, FindKeys, KeyRange, KeySpec, ShardNeed};
use super::{OtherDatabases, Senders, ValueNeed};
use crate::resp::Args;

include!(concat!(env!("OUT_DIR"), "/commands.rs"));

/// Any command, by the place that runs it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Command {
    /// Runs on shards.
    Data(DataCommand),
    /// Runs in its connection.
    Connection(ConnectionCommand),
    /// Runs on the node.
    Server(ServerCommand),
    /// Runs in a plug-in, on the shards of its keys.
    Plugin(PluginCommand),
}

impl Command {
    /// EXEC, which is admitted and placed by the commands that it will run.
    pub const EXEC: Self = Self::Connection(ConnectionCommand::Exec);

    /// How many are built in. They have the first numbers, see [`Command::index`].
    pub const COUNT: usize = SPECS.len();

    /// How many numbers there are, with those of plug-ins.
    pub const NUMBERS: usize = Self::COUNT + PluginCommand::COUNT;

    /// Its number, below [`Command::NUMBERS`].
    #[inline]
    pub const fn index(self) -> usize {
        match self {
            Command::Data(command) => DataCommand::FIRST + command as usize,
            Command::Connection(command) => ConnectionCommand::FIRST + command as usize,
            Command::Server(command) => ServerCommand::FIRST + command as usize,
            Command::Plugin(command) => Self::COUNT + command.number(),
        }
    }

    /// The spec of the command with this [`Command::index`].
    #[inline]
    #[must_use]
    pub fn spec_at(index: usize) -> Option<&'static CommandSpec> {
        SPECS.get(index).or_else(|| PluginCommand::spec_at(index - Self::COUNT))
    }

    /// The spec from the command table, or from a plug-in's declaration.
    #[inline]
    pub fn spec(self) -> &'static CommandSpec {
        Self::spec_at(self.index()).expect("only a declaration makes a plug-in's command")
    }

    /// Whether its row has all of `traits`.
    #[inline]
    pub fn has(self, traits: CommandTraits) -> bool {
        self.spec().traits.contains(traits)
    }

    /// Whether it may give its core to others in the middle, and so runs in a fiber.
    #[inline]
    #[must_use]
    pub fn may_suspend(self) -> bool {
        self.spec().traits.intersects(CommandTraits::SUSPENDING) || matches!(self, Self::Plugin(_))
    }

    /// Whether its row lets `sender` send it.
    #[inline]
    pub fn may_come_from(self, sender: Senders) -> bool {
        self.spec().also_from.contains(sender)
    }
}

impl DataCommand {
    /// The spec from the command table.
    #[inline]
    pub fn spec(self) -> &'static CommandSpec {
        Command::Data(self).spec()
    }
}

/// The result of looking up a request's first words.
#[derive(Clone, Copy, Debug)]
pub enum Lookup {
    /// A command or subcommand.
    Found(Command),
    /// No command has this name.
    UnknownCommand,
    /// A container, but nothing in it.
    UnknownSubcommand(&'static CommandSpec),
    /// A container that needs a subcommand.
    MissingSubcommand(&'static CommandSpec),
}

impl Lookup {
    /// The command, if one was found.
    #[inline]
    #[must_use]
    pub fn command(self) -> Option<Command> {
        if let Self::Found(command) = self { Some(command) } else { None }
    }
}

/// A value in the lookup table.
#[derive(Clone, Copy)]
enum NameTarget {
    Command(Command),
    Container(u8, &'static CommandSpec),
}

/// A place in the lookup table.
struct Slot {
    name: Folded,
    entry: NameTarget,
}

impl Slot {
    /// No name has this tag, so nothing is found here.
    const EMPTY: Slot =
        Slot { name: Folded { head: 0, tail: 0, tag: u32::MAX }, entry: NameTarget::Container(0, &SPECS[0]) };
}

/// Looks up a command and, for a container, its subcommand, ignoring case.
#[inline]
pub fn lookup(name: &[u8], subcommand: Option<&[u8]>) -> Lookup {
    match (find(0, name), subcommand) {
        (Some(NameTarget::Command(command)), _) => Lookup::Found(command),
        (Some(NameTarget::Container(number, _)), Some(word))
            if let Some(NameTarget::Command(command)) = find(number, word) =>
        {
            Lookup::Found(command)
        }
        (Some(NameTarget::Container(_, spec)), Some(_)) => Lookup::UnknownSubcommand(spec),
        (Some(NameTarget::Container(_, spec)), None) => match spec.command {
            Some(command) => Lookup::Found(command),
            None => Lookup::MissingSubcommand(spec),
        },
        (None, _) => Lookup::UnknownCommand,
    }
}

/// Looks up a request's command and checks its arity.
#[inline]
pub fn resolve(args: &Args<'_>) -> Result<Command, TableError> {
    match lookup(args.at(0), args.get(1)) {
        Lookup::Found(command) => check_arity(command.spec(), args.len()).map(|()| command),
        Lookup::UnknownCommand => Err(TableError::unknown_command(args)),
        Lookup::UnknownSubcommand(container) => {
            Err(TableError::unknown_subcommand(container, args.get(1).unwrap_or_default()))
        }
        Lookup::MissingSubcommand(container) => Err(TableError::Arity(container.name)),
    }
}

/// The command, subcommand or container of a full name like `client|list`.
pub fn lookup_full_name(name: &[u8]) -> Option<&'static CommandSpec> {
    let (container, word) = match memchr::memchr(b'|', name) {
        Some(bar) => (&name[..bar], Some(&name[bar + 1..])),
        None => (name, None),
    };
    match (find(0, container)?, word) {
        (NameTarget::Command(command), None) => Some(command.spec()),
        (NameTarget::Container(_, spec), None) => Some(spec),
        (NameTarget::Container(number, _), Some(word)) => match find(number, word)? {
            NameTarget::Command(command) => Some(command.spec()),
            NameTarget::Container(..) => None,
        },
        (NameTarget::Command(_), Some(_)) => None,
    }
}

/// Commands and containers of one word, by name; subcommands hang below them.
pub fn top_level() -> &'static [&'static CommandSpec] {
    &TOP
}

#[inline]
fn find(container: u8, name: &[u8]) -> Option<NameTarget> {
    let folded = fold(container, name);
    let home = place(folded, SEED, SLOTS.len());
    let slot = [home, (home + 1) % SLOTS.len()].into_iter().map(|at| &SLOTS[at]).find(|slot| slot.name == folded)?;
    (name.len() <= WHOLE || is_long_name(slot.entry, name)).then_some(slot.entry)
}

/// Compares in full a name that is too long for its folded form.
#[cold]
fn is_long_name(entry: NameTarget, name: &[u8]) -> bool {
    let spec = match entry {
        NameTarget::Command(command) => command.spec(),
        NameTarget::Container(_, spec) => spec,
    };
    let word = spec.name.rsplit('|').next().unwrap_or_default();
    word.as_bytes().eq_ignore_ascii_case(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn each_command() -> impl Iterator<Item = (&'static CommandSpec, Option<&'static CommandSpec>)> {
        let below = |top: &'static CommandSpec| top.subcommands.iter().map(move |sub| (*sub, Some(top)));
        top_level().iter().flat_map(move |top| std::iter::once((*top, None)).chain(below(top)))
    }

    #[test]
    fn every_name_is_found_in_any_case() {
        for (spec, container) in each_command() {
            let Some(command) = spec.command else { continue };
            assert!(std::ptr::eq(command.spec(), spec), "{}", spec.name);
            for name in [spec.name.to_string(), spec.name.to_uppercase()] {
                let (first, second) = match name.split_once('|') {
                    Some((first, second)) => (first, Some(second.as_bytes())),
                    None => (name.as_str(), None),
                };
                assert_eq!(second.is_some(), container.is_some());
                assert!(matches!(lookup(first.as_bytes(), second), Lookup::Found(found) if found == command), "{name}");
                assert!(std::ptr::eq(lookup_full_name(name.as_bytes()).expect("it has a row"), spec));
            }
        }
    }

    #[test]
    fn what_only_looks_like_a_name_is_not_found() {
        for name in ["", "g", "ge", "gett", "get ", "g\u{5}t", "GE\u{94}", "incrbyfloatincrbyfloat", "object|freq"] {
            assert!(matches!(lookup(name.as_bytes(), None), Lookup::UnknownCommand), "{name:?}");
        }
        // A carriage return with bit 5 set is a minus sign, an at sign a backquote: bits of letters alone may be set.
        assert!(matches!(lookup(b"client", Some(b"no\revict")), Lookup::UnknownSubcommand(_)));
        assert!(matches!(lookup(b"CONFIG", Some(b"list")), Lookup::UnknownSubcommand(spec) if spec.name == "config"));
        assert!(matches!(lookup(b"CONFIG", None), Lookup::MissingSubcommand(spec) if spec.name == "config"));
        assert!(matches!(lookup(b"command", None), Lookup::Found(Command::Connection(ConnectionCommand::Command))));
    }

    #[test]
    fn numbers_count_through_all_places() {
        let data = DataCommand::ALL.into_iter().map(Command::Data);
        let connection = ConnectionCommand::ALL.into_iter().map(Command::Connection);
        let server = ServerCommand::ALL.into_iter().map(Command::Server);
        let all: Vec<usize> = data.chain(connection).chain(server).map(Command::index).collect();
        assert_eq!(all, (0..Command::COUNT).collect::<Vec<_>>());
    }
}
