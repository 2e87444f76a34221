//! `rename-command`: the names under which clients and scripts reach commands.
//!
//! A request for a renamed command gets the original name back before it runs. The append-only file therefore holds original
//! names only, and loads under any configuration.

use super::flags::CommandFlags;
use super::spec::CommandSpec;
use super::table::{Lookup, lookup, lookup_full_name, top_level};
use crate::resp::{Args, Range};

/// The commands that are renamed or disabled.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Renames(Vec<Rename>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Rename {
    original: &'static str,
    /// `None` for a disabled command.
    name: Option<Vec<u8>>,
}

/// What the first word of a request means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Naming {
    /// What the command table says.
    Unchanged,
    /// Nothing: the command of this name is renamed or disabled.
    Removed,
    /// The command with this original name.
    Renamed(&'static str),
}

impl Renames {
    /// Whether every command has its original name.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Gives the command now called `from` the name `to`; an empty name disables it.
    pub fn rename(&mut self, from: &[u8], to: &[u8]) -> Result<(), &'static str> {
        let original = self.original(from).and_then(known).ok_or("No such command in rename-command")?;
        if self.original(to).and_then(known).is_some_and(|other| other != original) {
            return Err("Target command name already exists");
        }
        let writes = lookup_full_name(original.as_bytes()).is_some_and(|spec| spec.flags.contains(CommandFlags::WRITE));
        if writes && known(to).is_some_and(|other| other != original) {
            return Err("a write command cannot take the original name of another command, because append-only files \
                        would be ambiguous; choose another name");
        }
        self.0.retain(|rename| rename.original != original);
        self.0.push(Rename { original, name: (!to.is_empty()).then(|| to.to_vec()) });
        Ok(())
    }

    /// Each original name with the name in force, which is empty for a disabled command.
    pub fn pairs(&self) -> impl Iterator<Item = (&'static str, &[u8])> {
        self.0.iter().map(|rename| (rename.original, rename.name.as_deref().unwrap_or_default()))
    }

    /// Adds one of another table's [`Self::pairs`]. `None` if the command is unknown.
    pub(crate) fn add_pair(&mut self, original: &[u8], name: &[u8]) -> Option<()> {
        self.0.push(Rename { original: known(original)?, name: (!name.is_empty()).then(|| name.to_vec()) });
        Some(())
    }

    /// What `word` means as the first word of a request.
    pub fn naming(&self, word: &[u8]) -> Naming {
        let mut naming = Naming::Unchanged;
        for Rename { original, name } in &self.0 {
            if name.as_ref().is_some_and(|name| name.eq_ignore_ascii_case(word)) {
                return Naming::Renamed(original);
            }
            if original.as_bytes().eq_ignore_ascii_case(word) {
                naming = Naming::Removed;
            }
        }
        naming
    }

    fn original<'a>(&self, word: &'a [u8]) -> Option<&'a [u8]> {
        match self.naming(word) {
            Naming::Unchanged => Some(word),
            Naming::Removed => None,
            Naming::Renamed(original) => Some(original.as_bytes()),
        }
    }

    /// [`lookup`] by the names in force.
    pub fn lookup(&self, name: &[u8], subcommand: Option<&[u8]>) -> Lookup {
        self.original(name).map_or(Lookup::UnknownCommand, |name| lookup(name, subcommand))
    }

    /// [`lookup`] for a record of an append-only file, which has original names if written here and new ones if written by Redis.
    #[inline]
    pub fn lookup_recorded(&self, name: &[u8], subcommand: Option<&[u8]>) -> Lookup {
        let found = lookup(name, subcommand);
        if !matches!(found, Lookup::UnknownCommand) {
            return found;
        }
        // Redis 8 records a change of its indexes under an internal name, such as `_FT.SYNUPDATE`.
        if name.get(..4).is_some_and(|front| front.eq_ignore_ascii_case(b"_FT.")) {
            return lookup(&name[1..], subcommand);
        }
        self.lookup(name, subcommand)
    }

    /// [`lookup_full_name`] by the names in force.
    pub(super) fn lookup_full_name(&self, name: &[u8]) -> Option<&'static CommandSpec> {
        let (first, rest) = name.split_at(memchr::memchr(b'|', name).unwrap_or(name.len()));
        if rest.is_empty() {
            return lookup_full_name(self.original(first)?);
        }
        lookup_full_name(&[self.original(first)?, rest].concat())
    }

    /// [`top_level`] without the disabled commands.
    pub(super) fn enabled(&self) -> impl Iterator<Item = &'static CommandSpec> + Clone {
        let is_disabled = |name| self.0.iter().any(|rename| rename.original == name && rename.name.is_none());
        top_level().iter().copied().filter(move |spec| !is_disabled(spec.name))
    }
}

fn known(word: &[u8]) -> Option<&'static str> {
    let mut names = top_level().iter().map(|spec| spec.name);
    names.find(|name| name.as_bytes().eq_ignore_ascii_case(word))
}

/// A copy of `args` whose first word is `name`. The ranges count from `offset`; `None` if they do not fit 32 bits.
pub fn with_name(name: &str, args: &Args<'_>, offset: usize) -> Option<(Vec<u8>, Vec<Range>)> {
    let mut bytes = Vec::with_capacity(name.len() + args.from(1).map(<[u8]>::len).sum::<usize>());
    let mut ranges = Vec::with_capacity(args.len());
    for word in std::iter::once(name.as_bytes()).chain(args.from(1)) {
        let start = u32::try_from(offset + bytes.len()).ok()?;
        ranges.push(Range { start, length: u32::try_from(word.len()).ok()? });
        bytes.extend_from_slice(word);
    }
    Some((bytes, ranges))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rename_sees_the_names_left_by_earlier_ones() {
        let mut renames = Renames::default();
        renames.rename(b"GET", b"fetch").unwrap();
        renames.rename(b"Fetch", b"read").unwrap();
        renames.rename(b"sync", b"").unwrap();
        assert_eq!(renames.naming(b"READ"), Naming::Renamed("get"));
        assert_eq!(renames.naming(b"get"), Naming::Removed);
        assert_eq!(renames.naming(b"fetch"), Naming::Unchanged);
        assert_eq!(renames.naming(b""), Naming::Unchanged);
        for (from, to) in [("get", "x"), ("nope", "x"), ("config|get", "x"), ("ttl", "read"), ("set", "get")] {
            assert!(renames.rename(from.as_bytes(), to.as_bytes()).is_err(), "{from} {to}");
        }
    }
}
