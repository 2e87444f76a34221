//! Which keys a member must fetch from its primary in order to undo its *tail*, the writes that the group has not kept.
//!
//! The primary can only tell what a key holds now, and not what it held at the fork. So the member also reads the *gap*, which is the
//! primary's stream from the fork up to now. It skips each command of the gap that names a *tainted* key, because that key has a wrong
//! value here. All keys of a skipped command become tainted. At the end of the gap, the primary's values replace the tainted keys.

use super::splitter::CommandSplitter;
use simurgh_protocol::Args;
use simurgh_protocol::command::{CommandTraits, Lookup, check_arity, each_key, lookup};
use simurgh_protocol::data_types::DataType;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::resp::encode_command;
use std::collections::BTreeSet;

/// A name stands for its key in every database, so MOVE and COPY need no rule of their own.
pub type KeyNames = BTreeSet<Vec<u8>>;

/// Why a tail cannot be undone key by key. It completes a sentence with "because".
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UndoObstacle {
    /// For example FLUSHALL, FUNCTION LOAD, or TS.ADD with its rules.
    #[error("{0} may change more than the keys that it names")]
    UnnamedKeys(String),
    /// The bytes are not whole commands.
    #[error("a part of the log is not at hand")]
    Incomplete,
    /// The work would take long, with all shards held.
    #[error("too much has changed")]
    TooLarge,
}

/// What a command of the stream does.
enum Record<'a> {
    /// A transaction's bracket, or a command about the link. An undo is one transaction, and has no use for them.
    Frame,
    Select(usize),
    Message,
    Write {
        keys: Vec<&'a [u8]>,
        highest_database: usize,
        is_rename: bool,
    },
}

fn number_at(args: &Args<'_>, at: usize) -> Result<usize, UndoObstacle> {
    args.get(at).and_then(parse_i64).and_then(|number| number.try_into().ok()).ok_or(UndoObstacle::Incomplete)
}

impl<'a> Record<'a> {
    fn of(args: &Args<'a>) -> Result<Self, UndoObstacle> {
        let is_among = |names: &[&str]| names.iter().any(|name| args.is(0, name));
        if is_among(&["MULTI", "EXEC", "PING", "REPLCONF"]) {
            return Ok(Self::Frame);
        }
        if is_among(&["PUBLISH", "SPUBLISH"]) {
            return Ok(Self::Message);
        }
        if args.is(0, "SELECT") {
            return number_at(args, 1).map(Self::Select);
        }
        let unnamed = || UndoObstacle::UnnamedKeys(args.at(0)[..args.at(0).len().min(64)].escape_ascii().to_string());
        let Lookup::Found(command) = lookup(args.at(0), args.get(1)) else { return Err(unnamed()) };
        let spec = command.spec();
        // RENAME has partners only if its key is a series with rules, and no undo takes such a key.
        let follows_rules = command.has(CommandTraits::REACHES_PARTNERS) && DataType::of_command(spec).is_some();
        let mut keys = Vec::new();
        let is_valid =
            check_arity(spec, args.len()).is_ok() && each_key(spec, args, |key| keys.push(args.at(key.index))).is_ok();
        if !is_valid || keys.is_empty() || follows_rules || command.has(CommandTraits::FORMS_KEYS) {
            return Err(unnamed());
        }
        let mut highest_database = 0;
        for at in spec.other_databases.words(args) {
            highest_database = highest_database.max(number_at(args, at)?);
        }
        Ok(Self::Write { keys, highest_database, is_rename: command.has(CommandTraits::REACHES_PARTNERS) })
    }
}

fn each_record(mut stream: &[u8], mut with: impl FnMut(Record<'_>, &[u8])) -> Result<(), UndoObstacle> {
    let mut splitter = CommandSplitter::default();
    while !stream.is_empty() {
        let commands = splitter.split(stream).ok().flatten().ok_or(UndoObstacle::Incomplete)?;
        for (args, bytes) in commands.iter() {
            with(Record::of(&args)?, bytes);
        }
        stream = &stream[commands.bytes.len()..];
    }
    Ok(())
}

fn push_select(commands: &mut Vec<u8>, database: usize) {
    encode_command(commands, [&b"SELECT"[..], database.to_string().as_bytes()].into_iter());
}

/// The transaction that takes a member from the end of its tail to the end of the gap.
#[derive(Clone, Debug)]
pub struct UndoPlan {
    tainted: KeyNames,
    /// The commands of the gap that can run.
    replayed: Vec<u8>,
    /// No tainted key lies in a higher database.
    highest_database: usize,
    /// The database that the gap leaves selected.
    database: usize,
    has_renamed: bool,
}

impl UndoPlan {
    /// The plan of a member that has keys up to `highest_database`.
    pub fn of_tail(tail: &[u8], highest_database: usize) -> Result<Self, UndoObstacle> {
        let (mut tainted, mut has_renamed) = (KeyNames::new(), false);
        each_record(tail, |record, _| {
            if let Record::Write { keys, is_rename, .. } = record {
                has_renamed |= is_rename;
                tainted.extend(keys.into_iter().map(Vec::from));
            }
        })?;
        Ok(Self { tainted, replayed: Vec::new(), highest_database, database: 0, has_renamed })
    }

    /// Whether a tainted key has got its name by RENAME, or has lost it.
    #[must_use]
    pub fn has_renamed(&self) -> bool {
        self.has_renamed
    }

    /// The keys that the member needs, as far as it has read.
    #[must_use]
    pub fn tainted(&self) -> &KeyNames {
        &self.tainted
    }

    /// Follows the gap, which begins with a SELECT as every epoch does.
    pub fn pass(&mut self, gap: &[u8]) -> Result<(), UndoObstacle> {
        each_record(gap, |record, bytes| {
            match record {
                Record::Frame => return,
                Record::Message => {}
                Record::Select(database) => self.database = database,
                Record::Write { keys, highest_database, is_rename } => {
                    self.highest_database = self.highest_database.max(self.database).max(highest_database);
                    if keys.iter().any(|key| self.tainted.contains(*key)) {
                        self.has_renamed |= is_rename;
                        return self.tainted.extend(keys.into_iter().map(Vec::from));
                    }
                }
            }
            self.replayed.extend_from_slice(bytes);
        })
    }

    /// The whole transaction. `restores` has the commands that create the tainted keys as they are at the end of the gap.
    pub fn finish(self, restores: &[u8], bytes_max: usize) -> Result<Vec<u8>, UndoObstacle> {
        let mut deletion = Vec::new();
        if !self.tainted.is_empty() {
            let words = Vec::from_iter([&b"UNLINK"[..]].into_iter().chain(self.tainted.iter().map(Vec::as_slice)));
            encode_command(&mut deletion, words.into_iter());
        }
        if deletion.len().saturating_mul(self.highest_database.saturating_add(1)) > bytes_max {
            return Err(UndoObstacle::TooLarge);
        }
        let mut commands = [b"*1\r\n$5\r\nMULTI\r\n", &self.replayed[..]].concat();
        for database in (0..=self.highest_database).take_while(|_| !deletion.is_empty()) {
            push_select(&mut commands, database);
            commands.extend_from_slice(&deletion);
        }
        commands.extend_from_slice(restores);
        push_select(&mut commands, self.database);
        commands.extend_from_slice(b"*1\r\n$4\r\nEXEC\r\n");
        Ok(commands)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stream(commands: &str) -> Vec<u8> {
        let mut bytes = Vec::new();
        for command in commands.split("; ") {
            encode_command(&mut bytes, Vec::from_iter(command.split(' ').map(str::as_bytes)).into_iter());
        }
        bytes
    }

    #[test]
    fn a_taint_spreads_only_forwards_in_time() {
        let mut plan = UndoPlan::of_tail(&stream("PING 1; MULTI; INCR a; EXEC"), 0).unwrap();
        let gap = "SELECT 0; COPY b c; MULTI; RENAME a b; SET d 1; EXEC; PUBLISH news b; MOVE b 1; INCR c";
        plan.pass(&stream(gap)).unwrap();
        let expected = "MULTI; SELECT 0; COPY b c; SET d 1; PUBLISH news b; INCR c; \
                        SELECT 0; UNLINK a b; SELECT 1; UNLINK a b; RESTORE b 0 x; SELECT 0; EXEC";
        assert_eq!(plan.finish(&stream("RESTORE b 0 x"), 1000).unwrap(), stream(expected));
    }

    #[test]
    fn a_command_that_reaches_further_than_its_keys_is_an_obstacle() {
        for command in ["FLUSHALL", "SWAPDB 0 1", "FUNCTION FLUSH", "TS.ADD t 1 1", "SORT a BY w_* STORE b", "NEW a"] {
            let name = command.split(' ').next().unwrap().to_owned();
            assert_eq!(UndoPlan::of_tail(&stream(command), 0).unwrap_err(), UndoObstacle::UnnamedKeys(name));
            let mut plan = UndoPlan::of_tail(&stream("SET a 1"), 0).unwrap();
            assert!(plan.pass(&stream(command)).is_err(), "{command}");
        }
    }

    #[test]
    fn a_torn_tail_and_too_many_databases_are_obstacles() {
        assert_eq!(UndoPlan::of_tail(&stream("MULTI; SET a 1"), 0).unwrap_err(), UndoObstacle::Incomplete);
        let plan = UndoPlan::of_tail(&stream("SET a 1"), usize::MAX).unwrap();
        assert_eq!(plan.finish(&[], 1 << 20), Err(UndoObstacle::TooLarge));
    }
}
