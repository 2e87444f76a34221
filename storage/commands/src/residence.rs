//! With a storage engine: loads the keys that a command names before its handler runs, so that each command keeps its one
//! implementation.

use super::growth::{check_growth, may_amplify, named_memory};
use crate::context::{Context, HandlerSettings};
use crate::pages::{PageRequest, PageTerms, probes};
use simurgh_keyspace::cold::{Backlog, LoadError, Need, Tier};
use simurgh_keyspace::database::Database;
use simurgh_keyspace::notify::Class;
use simurgh_protocol::command::{BeginSearch, Command, CommandFlags, DataCommand, Effort, Origin, ValueNeed, each_key};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::access::AccessPolicy;
use simurgh_values::collection::Collection;
use simurgh_values::primitives::key_hash::Key;
use simurgh_values::primitives::random::Random;
use std::sync::atomic::Ordering::Relaxed;

/// With so many unread keys, a request waits for its keys as usual. That bounds the reads that an exact count needs. One that
/// was let through already, or cannot wait, may go up to twice as many.
pub const UNREAD_KEYS_MAX: u64 = 4096;

/// How much of its keys a command needs.
#[must_use]
#[inline]
pub fn need_of(command: Command, args: &Args<'_>) -> Need {
    if command.spec().needs.is_head_enough(args) { Need::Head } else { Need::Value }
}

/// Calls `with` for the database, the word and the need of each key that a command names. It has the right number of words.
pub fn each_needed_key(
    command: Command,
    args: &Args<'_>,
    (database, databases): (usize, usize),
    mut with: impl FnMut(usize, usize, Need),
) {
    let need = need_of(command, args);
    if command.spec().takes_one_key() {
        with(database, 1, need);
    } else if let Some(BeginSearch::Keyword { keyword, .. }) = command.spec().keys.first().map(|keys| keys.begin)
        && (1..args.len()).filter(|at| args.is(*at, keyword)).nth(1).is_some()
    {
        // The group of XREADGROUP may have the name of the keyword. Such a request holds all shards.
        (1..args.len()).for_each(|word| with(database, word, need));
    } else {
        // The handler reports a request whose keys cannot be found.
        let _ = each_key(command.spec(), args, |key| with(database, key.index, need));
    }
    let others = command.spec().other_databases;
    let Some(key) = others.written_key() else { return };
    let numbers = others.words(args).filter_map(|at| usize::try_from(parse_i64(args.at(at))?).ok());
    numbers.filter(|other| *other < databases).for_each(|other| with(other, key, Need::Head));
}

impl Context<'_> {
    /// Makes a key resident in the client's database. A handler calls this for a key that its command does not name.
    pub fn load(&mut self, key: &Key<'_>, need: Need) -> Result<(), CommandError> {
        let need = if need == Need::Value && self.takes_any_size() { Need::ValueAtAnySize } else { need };
        self.database_of(key).load(key, need).map_err(|error| self.fail_to_load(error))
    }

    /// The error for the client. A command of a file or a primary must not be skipped, so its caller is told too.
    #[cold]
    pub(crate) fn fail_to_load(&mut self, error: LoadError) -> CommandError {
        if matches!(self.origin, Origin::Replay | Origin::Primary) {
            self.effects.failed_load = Some(Box::new(error.clone()));
        }
        error.into()
    }

    /// What the pages of the running command depend on.
    #[must_use]
    pub fn page_terms(&self) -> PageTerms {
        let node_entries = self.settings.packing.stream_node_entries;
        PageTerms {
            now_ms: self.now_ms,
            is_repeating: self.is_repeating(),
            takes_any_size: self.takes_any_size(),
            node_entries,
        }
    }

    /// Makes the keys that a command names resident, with the pages that it needs. Returns the word of its key if it names only one.
    pub fn load_named(&mut self, command: Command, args: &Args<'_>) -> Result<Option<usize>, CommandError> {
        let place = (self.database, self.layout.databases);
        let (mut are_resident, mut count, mut only, terms) = (true, 0, 0, self.page_terms());
        each_needed_key(command, args, place, |database, word, need| {
            let key = if word == 1 { self.first_key(args) } else { self.key(args.at(word)) };
            let shard = self.shard_of(&key);
            shard.stats.engine_lookups += 1;
            are_resident &=
                is_ready(shard.database(database), &key, need, &PageRequest { command, args: *args, word, terms });
            (count, only) = (count + 1, word);
        });
        if !are_resident {
            self.load_all(command, args)?;
        }
        if probes::is_probing(command.spec().needs) {
            probes::load(self, command, args).map_err(|error| self.fail_to_load(error))?;
        }
        Ok((count == 1).then_some(only))
    }

    #[cold]
    fn load_all(&mut self, command: Command, args: &Args<'_>) -> Result<(), CommandError> {
        let mut keys = Vec::new();
        each_needed_key(command, args, (self.database, self.layout.databases), |database, word, need| {
            keys.push((database, self.key(args.at(word)), need, word));
        });
        keys.iter().for_each(|(database, key, ..)| self.shard_of(key).database_mut(*database).trim_absent_keys());
        let mut damaged = Vec::new();
        for (database, key, need, word) in keys {
            let request = PageRequest { command, args: *args, word, terms: self.page_terms() };
            match load_for(self.shard_of(&key).database_mut(database), &key, need, &request) {
                Err(error) if error.is_damage() && request.ends_any_value() => damaged.push((database, key)),
                loaded => loaded.map_err(|error| self.fail_to_load(error))?,
            }
        }
        // A salvage finds nothing of a key that is given up, so this waits until nothing can stop the command.
        damaged.iter().for_each(|(database, key)| self.shard_of(key).database_mut(*database).give_up(key));
        Ok(())
    }
}

/// Whether a key is in memory with the pages that a request needs of it.
#[must_use]
#[inline]
pub fn is_ready(database: &Database, key: &Key<'_>, need: Need, request: &PageRequest<'_>) -> bool {
    let has_pages =
        || check_copy(database, key, request).is_ok() && !database.lacks_pages(key, |value| request.touch(value));
    database.is_resident(key, need) && (need == Need::Head || has_pages())
}

/// Refuses a request that would copy more of a string in pages than fits into memory.
#[inline]
pub fn check_copy(database: &Database, key: &Key<'_>, request: &PageRequest<'_>) -> Result<(), LoadError> {
    database.check_copy(key, |string| if request.terms.takes_any_size { 0 } else { request.copied_bytes(string) })
}

/// Loads a key with the pages that a request needs of it, so the shard waits for the disk.
pub fn load_for(
    database: &mut Database,
    key: &Key<'_>,
    need: Need,
    request: &PageRequest<'_>,
) -> Result<(), LoadError> {
    let is_any_size = request.terms.takes_any_size;
    database.load_without_pages(key, if need == Need::Value && is_any_size { Need::ValueAtAnySize } else { need })?;
    if need == Need::Head {
        return Ok(());
    }
    check_copy(database, key, request)?;
    let look = |value: &Collection| request.touch(value);
    request.search_goal().map_or(Ok(()), |goal| database.sift_if_too_large(key, goal, &look))?;
    database.load_pages(key, is_any_size, &look)
}

/// Whether the request may overwrite its keys without reading them. Keyspace events and counters of use depend on the old keys.
#[must_use]
#[inline]
pub fn may_overwrite_unread(command: DataCommand, args: &Args<'_>, settings: &HandlerSettings) -> bool {
    let has_relative_expiry = || args.len() == 5 && (args.is(3, "EX") || args.is(3, "PX"));
    let only_overwrites = matches!(command, DataCommand::Mset | DataCommand::Setex | DataCommand::Psetex)
        || (command == DataCommand::Set && (args.len() == 3 || has_relative_expiry()));
    only_overwrites && settings.events == Class::NONE && settings.access == AccessPolicy::Lru
}

/// Whether the command only reads the key in its first argument.
#[must_use]
#[inline]
pub fn reads_one_key(command: DataCommand) -> bool {
    command.spec().flags.contains(CommandFlags::READONLY) && command.spec().takes_one_key()
}

/// Runs a handler on resident keys.
#[inline]
pub(super) fn run_resident(
    command: DataCommand,
    cx: &mut Context<'_>,
    args: &Args<'_>,
    run: fn(DataCommand, &mut Context<'_>, &Args<'_>) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    if reads_one_key(command) {
        let (key, number) = (cx.first_key(args), cx.database);
        let shard = cx.shard_of(&key);
        if shard.database(number).is_plainly_readable(&key) {
            shard.stats.engine_lookups += 1;
            return run(command, cx, args);
        }
    }
    load_and_run(command, cx, args, run)
}

/// Loads the keys of a handler, runs it, and keeps the journal of a large value that it changes.
#[inline(never)]
fn load_and_run(
    command: DataCommand,
    cx: &mut Context<'_>,
    args: &Args<'_>,
    run: fn(DataCommand, &mut Context<'_>, &Args<'_>) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    let has_room = |tier: &Tier| tier.unread_keys.load(Relaxed) < 2 * UNREAD_KEYS_MAX;
    let is_overwriting =
        may_overwrite_unread(command, args, cx.settings) && cx.layout.tier.as_deref().is_some_and(has_room);
    if is_overwriting {
        set_overwriting(command, cx, args, true);
    }
    // EXEC has refused all that it could foresee. What a write needs beyond that costs memory, and not the transaction's atomicity.
    cx.effects.must_run = cx.origin == Origin::Transaction && command.spec().flags.contains(CommandFlags::WRITE);
    let result = run_loaded(command, cx, args, run);
    cx.effects.must_run = false;
    if is_overwriting {
        set_overwriting(command, cx, args, false);
    }
    result
}

fn set_overwriting(command: DataCommand, cx: &mut Context<'_>, args: &Args<'_>, is_overwriting: bool) {
    each_needed_key(Command::Data(command), args, (cx.database, cx.layout.databases), |_, word, _| {
        let key = if word == 1 { cx.first_key(args) } else { cx.key(args.at(word)) };
        if let Some(cold) = &mut cx.database_of(&key).cold {
            cold.set_overwriting(is_overwriting);
        }
    });
}

fn run_loaded(
    command: DataCommand,
    cx: &mut Context<'_>,
    args: &Args<'_>,
    run: fn(DataCommand, &mut Context<'_>, &Args<'_>) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    let may_amplify = may_amplify(command, args);
    if !may_amplify {
        check_growth(command, cx, args, 0)?;
    }
    let only = cx.load_named(Command::Data(command), args)?;
    let memory = may_amplify.then(|| named_memory(command, cx, args));
    memory.map_or(Ok(()), |memory| check_growth(command, cx, args, memory))?;
    let key = only
        .filter(|_| command.spec().needs != ValueNeed::Search)
        .map(|word| if word == 1 { cx.first_key(args) } else { cx.key(args.at(word)) });
    let large = key.filter(|key| cx.database_of(key).cold.as_mut().is_some_and(|cold| cold.begin_journal(key)));
    let draws = key.filter(|_| command.spec().needs == ValueNeed::Draws);
    let seed = draws.and_then(|key| cx.database_of(&key).with_pages(&key, |_, tree| tree.take_draw_seed()));
    let usual_random = seed.map(|seed| std::mem::replace(cx.random, Random::new(seed)));
    let result = match large {
        Some(key) => run_journaled(command, cx, args, &key, run),
        None => run(command, cx, args),
    };
    usual_random.into_iter().for_each(|random| *cx.random = random);
    if let Some(tier) = cx.layout.tier.as_ref().filter(|_| cx.effects.is_recorded() || cx.effects.is_replaced()) {
        let grown = memory.map_or(0, |before| named_memory(command, cx, args).saturating_sub(before));
        let written_bytes = grown.max(args.from(0).map(|word| word.len() as u64 + 8).sum());
        tier.add_backlog(Backlog { written_bytes, ..Backlog::default() });
    }
    let has_huge_word = |tier: &Tier| args.from(2).any(|word| word.len() >= tier.huge_string_bytes());
    if memory.is_some() || cx.layout.tier.as_deref().is_some_and(has_huge_word) {
        page_large_values(command, cx, args);
    }
    result
}

fn page_large_values(command: DataCommand, cx: &mut Context<'_>, args: &Args<'_>) {
    each_needed_key(Command::Data(command), args, (cx.database, cx.layout.databases), |database, word, _| {
        let key = if word == 1 { cx.first_key(args) } else { cx.key(args.at(word)) };
        let old_form = cx.shard_of(&key).database_mut(database).page_if_large(&key);
        cx.discarded.extend(old_form);
    });
}

#[cold]
fn run_journaled(
    command: DataCommand,
    cx: &mut Context<'_>,
    args: &Args<'_>,
    key: &Key<'_>,
    run: fn(DataCommand, &mut Context<'_>, &Args<'_>) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    let is_by_value = matches!(command.effort(), Effort::ByValue | Effort::ByValues);
    let steps = if is_by_value { crate::effort::steps(command, cx, args) } else { 0 };
    cx.effects.captured = Some(Vec::new());
    let result = run(command, cx, args);
    let mut records = cx.effects.captured.take().unwrap_or_default();
    if cx.effects.is_recorded() && !cx.effects.is_replaced() {
        records.push(args.from(0).map(<[u8]>::to_vec).collect());
    }
    // The client may have used a name that `rename-command` has given. The letter case of a JSON command names its author.
    let name = command.spec().name.split('|').next().unwrap_or_default();
    if !args.is(0, name) {
        records.iter_mut().filter(|words| words[0] == args.at(0)).for_each(|words| words[0] = name.into());
    }
    let now_ms = cx.now_ms;
    cx.database_of(key).cold.iter_mut().for_each(|cold| cold.end_journal(key, now_ms, &records, steps));
    result
}
