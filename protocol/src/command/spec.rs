//! A command's description: plain data that the build script generates from `commands/`.

use super::flags::{Categories, CommandFlags, CommandTraits, KeyFlags};
use super::{Command, OtherDatabases, Senders, ValueNeed};

/// One command, subcommand or container.
#[derive(Debug)]
pub struct CommandSpec {
    /// The command to dispatch; `None` for a container that cannot run alone.
    pub command: Option<Command>,
    /// In lower case: `get`, `client|list`.
    pub name: &'static str,
    /// Number of words of a request; negative: at least so many.
    pub arity: i16,
    /// The flags that `COMMAND INFO` shows.
    pub flags: CommandFlags,
    /// How this server runs it.
    pub traits: CommandTraits,
    /// Who may send it besides a client.
    pub also_from: Senders,
    /// How much of its keys, if it has any, must be in memory.
    pub needs: ValueNeed,
    /// What it reaches besides the selected database.
    pub other_databases: OtherDatabases,
    /// The ACL categories it belongs to.
    pub categories: Categories,
    /// Which shards it holds while it runs.
    pub shards: ShardNeed,
    /// The regular keys. With [`CommandFlags::MOVABLEKEYS`], `keys` may find more.
    pub key_range: KeyRange,
    /// How to find its keys.
    pub keys: &'static [KeySpec],
    /// Hints for clients and proxies.
    pub tips: &'static [&'static str],
    /// The subcommands, by name.
    pub subcommands: &'static [&'static CommandSpec],
    /// The data for `COMMAND DOCS`.
    pub docs: &'static CommandDocs,
}

/// The part of a spec that only `COMMAND DOCS` needs.
#[derive(Debug)]
pub struct CommandDocs {
    /// One sentence.
    pub summary: &'static str,
    /// The version of the contract that brought it.
    pub since: &'static str,
    /// The command group.
    pub group: &'static str,
    /// The time complexity.
    pub complexity: Option<&'static str>,
    /// Versions and what they changed.
    pub history: &'static [(&'static str, &'static str)],
    /// `deprecated`, `syscmd`.
    pub flags: &'static [&'static str],
    /// The version that deprecated it.
    pub deprecated_since: Option<&'static str>,
    /// What to use instead.
    pub replaced_by: Option<&'static str>,
    /// Its grammar.
    pub arguments: &'static [Argument],
}

/// One argument of a command's grammar.
#[derive(Debug)]
pub struct Argument {
    /// The argument's name.
    pub name: &'static str,
    /// `string`, `integer`, `double`, `key`, `pattern`, `unix-time`, `pure-token`, `oneof` or `block`.
    pub kind: &'static str,
    /// The word before it, or that it is.
    pub token: Option<&'static str>,
    /// For a key, the index of its key spec.
    pub key_spec: Option<u8>,
    /// What to show in place of the name.
    pub display: Option<&'static str>,
    /// May be left out.
    pub optional: bool,
    /// May be repeated.
    pub multiple: bool,
    /// The token is repeated too.
    pub multiple_token: bool,
    /// A remark.
    pub summary: Option<&'static str>,
    /// The version that brought it.
    pub since: Option<&'static str>,
    /// The version that deprecated it.
    pub deprecated_since: Option<&'static str>,
    /// The alternatives of a `oneof`, the parts of a `block`.
    pub of: &'static [Argument],
}

/// Which shards a command holds while it runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ShardNeed {
    /// None: it is not a data command.
    None,
    /// The shards of its keys, or any shard for a request without keys.
    Keys,
    /// All shards.
    All,
}

/// Keys at `first`, `first + step` and so on up to `last`, which counts from the end of the request when it is
/// negative. All zero: no keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KeyRange {
    /// Word of the first key; 0: there are none.
    pub first: i16,
    /// Word of the last key; -1: the last word of the request.
    pub last: i16,
    /// Distance from key to key.
    pub step: i16,
}

/// How to find some of a command's keys in a request.
#[derive(Debug)]
pub struct KeySpec {
    /// How to find the first key.
    pub begin: BeginSearch,
    /// How to find the following keys.
    pub find: FindKeys,
    /// What the command does with them.
    pub flags: KeyFlags,
    /// A remark.
    pub notes: Option<&'static str>,
}

/// Where the keys of a [`KeySpec`] begin.
#[derive(Clone, Copy, Debug)]
pub enum BeginSearch {
    /// At this word.
    Index(i32),
    /// After this keyword, sought from `from` on (negative: backwards from the end).
    Keyword {
        /// In any case of letters.
        keyword: &'static str,
        /// Where to begin.
        from: i32,
    },
    /// Only the command itself finds them, while it runs.
    Unknown,
}

/// How to find the keys of a [`KeySpec`] from their beginning.
#[derive(Clone, Copy, Debug)]
pub enum FindKeys {
    /// Up to a last one.
    Range {
        /// Relative to the first; negative: from the end of the request.
        last: i32,
        /// From key to key.
        step: i32,
        /// With `last` = -1: only this share of what remains (2: one half).
        limit: i32,
    },
    /// An argument gives the number of keys.
    Counted {
        /// The position of that argument, relative to the beginning.
        count: i32,
        /// The position of the first key, relative to the beginning.
        first: i32,
        /// From key to key.
        step: i32,
    },
    /// Only the command itself finds them, while it runs.
    Unknown,
}
