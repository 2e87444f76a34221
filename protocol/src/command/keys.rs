//! Which words of a request are keys, and what the command does with them.
//!
//! [`KeyRange::positions`] walks keys at regular distances without reading an argument, which is how most requests find
//! their shards. [`keys`] follows the key specs, so it also handles `movablekeys` commands and gives each key's flags.
//! `COMMAND GETKEYSANDFLAGS` and access control use it.

use super::flags::{CommandFlags, KeyFlags};
use super::spec::{BeginSearch, CommandSpec, FindKeys, KeyRange, KeySpec};
use super::{Command, DataCommand, ServerCommand};
use crate::number::parse_i64;
use crate::resp::Args;

/// One key of a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KeyPosition {
    /// Which word it is; the command's name is word 0.
    pub index: usize,
    /// What the command does with it.
    pub flags: KeyFlags,
}

/// The request contradicts its command's key specs, as a count of keys larger than the request. A request that is to run
/// is best given to its handler all the same, with all shards held: the handler has the better error text.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("ERR Invalid arguments specified for command")]
pub struct InvalidKeys;

impl KeyRange {
    /// The words that are keys in a request of `count` words.
    #[inline]
    pub fn positions(self, count: usize) -> impl Iterator<Item = usize> + Clone {
        let first = usize::try_from(self.first).unwrap_or(0);
        let end = match usize::try_from(self.last) {
            Ok(last) => count.min(last + 1),
            Err(_) => (count + 1).saturating_sub(usize::from(self.last.unsigned_abs())),
        };
        let end = if first == 0 { 0 } else { end };
        (first..end).step_by(usize::try_from(self.step).unwrap_or(1).max(1))
    }
}

impl CommandSpec {
    /// Whether the command may have keys at all.
    pub fn has_keys(&self) -> bool {
        self.keys.iter().any(|spec| !spec.flags.contains(KeyFlags::NOT_KEY))
    }

    /// Whether argument 1 is the command's only key, whatever the other arguments are.
    #[inline]
    pub fn takes_one_key(&self) -> bool {
        self.has_key_range() && matches!(self.key_range, KeyRange { first: 1, last: 1, .. })
    }

    /// Whether [`CommandSpec::key_range`] covers all keys.
    #[inline]
    pub fn has_key_range(&self) -> bool {
        !self.flags.contains(CommandFlags::MOVABLEKEYS)
    }
}

/// All keys of a request that has the right number of words, in the order of the key specs. As in Redis, a spec that finds no key
/// is an error.
pub fn keys(spec: &CommandSpec, args: &Args<'_>) -> Result<Vec<KeyPosition>, InvalidKeys> {
    let mut found = Vec::new();
    follow_specs(spec, args, |key| found.push(key))?;
    Ok(found)
}

/// The keys that a request uses when it runs, one by one. What came before an error are no keys.
///
/// Only movable keys can be invalid: `PFMERGE key` lacks the keys of its second spec, and runs.
pub fn each_key(spec: &CommandSpec, args: &Args<'_>, with: impl FnMut(KeyPosition)) -> Result<(), InvalidKeys> {
    follow_specs(spec, args, with).or_else(|error| if spec.has_key_range() { Ok(()) } else { Err(error) })
}

/// Whether the command may use keys that its key specs do not find. They go by the first of a repeated keyword, and a handler by the last.
#[must_use]
pub fn has_unsure_keys(spec: &CommandSpec, args: &Args<'_>) -> bool {
    spec.keys.iter().any(|key_spec| match key_spec.begin {
        BeginSearch::Index(_) => false,
        BeginSearch::Keyword { keyword, .. } => (1..args.len()).filter(|at| args.is(*at, keyword)).nth(1).is_some(),
        BeginSearch::Unknown => true,
    })
}

fn follow_specs(spec: &CommandSpec, args: &Args<'_>, mut with: impl FnMut(KeyPosition)) -> Result<(), InvalidKeys> {
    if spec.command == Some(Command::Server(ServerCommand::Migrate)) {
        migrate_keys(args)?.for_each(|index| with(KeyPosition { index, flags: spec.keys[0].flags }));
        return Ok(());
    }
    for key_spec in spec.keys {
        if key_spec.flags.contains(KeyFlags::NOT_KEY) {
            continue;
        }
        let Some(begin) = begin(key_spec, args) else { continue };
        let flags = flags(spec, key_spec, args);
        let (first, last, step) = extent(key_spec, begin, args)?;
        if first < 1 || last < first || last >= count(args) {
            return Err(InvalidKeys);
        }
        let step = usize::try_from(step).map_err(|_| InvalidKeys)?.max(1);
        let words = (position(first)?..=position(last)?).step_by(step);
        words.for_each(|index| with(KeyPosition { index, flags }));
    }
    if spec.command == Some(Command::Data(DataCommand::Sort)) {
        let flags = KeyFlags::OW | KeyFlags::UPDATE;
        sort_destination(args).into_iter().for_each(|index| with(KeyPosition { index, flags }));
    }
    Ok(())
}

/// The options of MIGRATE, each as the words from its name to its last value. A password may be spelt like an option.
pub fn migrate_options(args: &Args<'_>) -> impl Iterator<Item = std::ops::Range<usize>> {
    let option_at = move |at| {
        (at < args.len()).then(|| match () {
            () if args.is(at, "AUTH") => at..at + 2,
            () if args.is(at, "AUTH2") => at..at + 3,
            () if args.is(at, "KEYS") => at..args.len(),
            () => at..at + 1,
        })
    };
    std::iter::successors(option_at(6), move |option| option_at(option.end))
}

/// The keys of MIGRATE. With the option KEYS, the single key must be empty.
pub fn migrate_keys(args: &Args<'_>) -> Result<std::ops::Range<usize>, InvalidKeys> {
    match (args.get(3), migrate_options(args).find(|option| args.is(option.start, "KEYS"))) {
        (Some(_), None) => Ok(3..4),
        (Some([]), Some(option)) => Ok(option.start + 1..option.end),
        _ => Err(InvalidKeys),
    }
}

/// Where SORT stores: the key behind the last `STORE` that is not another option's value.
fn sort_destination(args: &Args<'_>) -> Option<usize> {
    let (mut found, mut index) = (None, 2);
    while index < args.len() {
        let width = match () {
            () if args.is(index, "LIMIT") => 3,
            () if args.is(index, "BY") || args.is(index, "GET") => 2,
            () if args.is(index, "STORE") && index + 1 < args.len() => {
                found = Some(index + 1);
                2
            }
            () => 1,
        };
        index += width;
    }
    found
}

fn count(args: &Args<'_>) -> i64 {
    i64::try_from(args.len()).unwrap_or(i64::MAX)
}

fn position(index: i64) -> Result<usize, InvalidKeys> {
    usize::try_from(index).map_err(|_| InvalidKeys)
}

/// The word at which the keys of the spec begin; `None` if its keyword is missing.
fn begin(spec: &KeySpec, args: &Args<'_>) -> Option<i64> {
    let (keyword, from) = match spec.begin {
        BeginSearch::Index(index) => return Some(i64::from(index)),
        BeginSearch::Keyword { keyword, from } => (keyword, from),
        BeginSearch::Unknown => return None,
    };
    let start = usize::try_from(from.unsigned_abs()).unwrap_or(usize::MAX);
    let found = if from >= 0 {
        (start..args.len()).find(|&index| args.is(index, keyword))
    } else {
        (1..(args.len() + 1).saturating_sub(start)).rev().find(|&index| args.is(index, keyword))
    };
    found.and_then(|index| i64::try_from(index + 1).ok())
}

/// First key, last key and the distance between two, for keys that begin at `begin`.
fn extent(spec: &KeySpec, begin: i64, args: &Args<'_>) -> Result<(i64, i64, i64), InvalidKeys> {
    match spec.find {
        FindKeys::Range { last, step, limit } => {
            let last = match (last, limit) {
                (0.., _) => begin + i64::from(last),
                (_, ..=1) => count(args) + i64::from(last),
                (_, limit) => begin + (count(args) - begin) / i64::from(limit) + i64::from(last),
            };
            Ok((begin, last, i64::from(step)))
        }
        FindKeys::Counted { count: at, first, step } => {
            let word = args.get(position(begin + i64::from(at))?).ok_or(InvalidKeys)?;
            let keys = parse_i64(word).filter(|keys| (1..=count(args)).contains(keys)).ok_or(InvalidKeys)?;
            let first = begin + i64::from(first);
            Ok((first, first + (keys - 1) * i64::from(step), i64::from(step)))
        }
        FindKeys::Unknown => Err(InvalidKeys),
    }
}

/// The key flags, refined by the request's options.
fn flags(spec: &CommandSpec, key_spec: &KeySpec, args: &Args<'_>) -> KeyFlags {
    let says = |words: &[&str], from: usize| {
        args.from(from).any(|word| words.iter().any(|known| word.eq_ignore_ascii_case(known.as_bytes())))
    };
    const CONDITIONS: [&str; 4] = ["IFEQ", "IFNE", "IFDEQ", "IFDNE"];
    if spec.command == Some(Command::Data(DataCommand::Set)) {
        let update = KeyFlags::UPDATE;
        return match (says(&["GET"], 3), says(&CONDITIONS, 3)) {
            (true, _) => update | KeyFlags::RW | KeyFlags::ACCESS,
            (false, true) => update | KeyFlags::RW,
            (false, false) => update | KeyFlags::OW,
        };
    }
    if spec.command == Some(Command::Data(DataCommand::Delex)) {
        return KeyFlags::DELETE | if says(&CONDITIONS, 2) { KeyFlags::RW } else { KeyFlags::RM };
    }
    if spec.command == Some(Command::Data(DataCommand::Bitfield)) {
        return if bitfield_reads(args) {
            KeyFlags::RO | KeyFlags::ACCESS
        } else {
            KeyFlags::RW | KeyFlags::ACCESS | KeyFlags::UPDATE
        };
    }
    key_spec.flags
}

/// Whether a BITFIELD only reads; one that makes no sense may do anything.
fn bitfield_reads(args: &Args<'_>) -> bool {
    let mut index = 2;
    while index < args.len() {
        let words = if args.is(index, "GET") {
            3
        } else if args.is(index, "OVERFLOW") {
            2
        } else {
            return false;
        };
        index += words;
        if index > args.len() {
            return false;
        }
    }
    true
}
