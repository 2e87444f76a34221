//! Turns the commands of a shard's stream into commands for the target's primaries.

use super::slots_move;
use super::source::SourceShard;
use super::writer::TargetWriter;
use crate::indexes::SourceCatalog;
use crate::pipeline::shown;
use anyhow::{Context as _, Result, bail};
use simurgh_cluster::replication::StreamCommands;
use simurgh_protocol::command::{Lookup, check_arity, each_key, lookup};
use simurgh_protocol::resp::encode_command;
use simurgh_protocol::{Args, HashSlot, SlotSet};
use simurgh_storage::Author;
use simurgh_storage::rdb::missing::MissingKey;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// These change no key. Libraries are copied with each comparison, since every shard has its own and the stream never calls one.
const IGNORED: [&str; 5] = ["PING", "PUBLISH", "SPUBLISH", "SCRIPT", "FUNCTION"];

/// What a command of the stream asks for.
#[derive(Debug, PartialEq, Eq)]
enum Step {
    Nothing,
    Acknowledge,
    Select(u32),
    Begin,
    Commit,
    Write(HashSlot),
    /// A change of the search indexes.
    Define,
    FlushAll,
    FlushDatabase,
    FlushSlot(HashSlot),
    /// Only a migration of slots sends it.
    Migration,
}

impl Step {
    fn of(args: &Args<'_>) -> Result<Self> {
        if let Some(slot) = slot_of(args) {
            return Ok(Self::Write(slot));
        }
        let word = |index| args.get(index).map(|word| String::from_utf8_lossy(word).to_uppercase()).unwrap_or_default();
        Ok(match word(0).as_str() {
            name if IGNORED.contains(&name) => Self::Nothing,
            name if SourceCatalog::follows_command(name) => Self::Define,
            "REPLCONF" => Self::Acknowledge,
            "SELECT" => Self::Select(word(1).parse().context("SELECT names no database")?),
            "MULTI" => Self::Begin,
            "EXEC" => Self::Commit,
            "FLUSHALL" => Self::FlushAll,
            "FLUSHDB" => Self::FlushDatabase,
            "TRIMSLOTS" => Self::Migration,
            "CLUSTER" if word(1) == "FLUSHSLOT" => {
                Self::FlushSlot(word(2).parse().ok().and_then(HashSlot::new).context("FLUSHSLOT names no slot")?)
            }
            // These may confirm the present owner. The watch on the map sees if they do not.
            "CLUSTER" if word(1) == "SETSLOT" && ["STABLE", "NODE"].contains(&word(3).as_str()) => Self::Nothing,
            "CLUSTER" if ["SETSLOT", "SYNCSLOTS"].contains(&word(1).as_str()) => Self::Migration,
            _ => match MissingKey::of_command(args) {
                Some(key) => bail!("{key}"),
                None => bail!("the command {} is unknown here, or names no key", shown(args.at(0))),
            },
        })
    }
}

/// The slot of a command's first key. The target checks that the others have the same.
fn slot_of(args: &Args<'_>) -> Option<HashSlot> {
    let Lookup::Found(command) = lookup(args.at(0), args.get(1)) else { return None };
    check_arity(command.spec(), args.len()).ok()?;
    let mut first = None;
    each_key(command.spec(), args, |key| first = first.or(Some(key.index))).ok()?;
    first.map(|index| HashSlot::of_key(args.at(index)))
}

/// What a client must send for the effect of a recorded command, if that has one.
///
/// Redis records an approximate trim of a stream as an exact one, but keeps its LIMIT, which no server takes from a client.
/// It leaves the id `*` only in an XADD that it has skipped as a duplicate.
fn as_request<'a>(args: &Args<'_>, recorded: &'a [u8]) -> Option<Cow<'a, [u8]>> {
    if !args.is(0, "XADD") && !args.is(0, "XTRIM") {
        return Some(recorded.into());
    }
    let mut place = 2;
    let mut limit = None;
    while let Some(word) = args.get(place) {
        place += match word.to_ascii_uppercase().as_slice() {
            b"NOMKSTREAM" | b"KEEPREF" | b"DELREF" | b"ACKED" => 1,
            b"MAXLEN" | b"MINID" if matches!(args.get(place + 1), Some(b"=" | b"~")) => 3,
            b"MAXLEN" | b"MINID" | b"IDMPAUTO" => 2,
            b"IDMP" => 3,
            b"LIMIT" => {
                limit = Some(place);
                2
            }
            b"*" => return None,
            _ => break,
        };
    }
    let Some(limit) = limit else { return Some(recorded.into()) };
    let words: Vec<_> = args.from(0).take(limit).chain(args.from(limit).skip(2)).collect();
    let mut bytes = Vec::new();
    encode_command(&mut bytes, words.into_iter());
    Some(bytes.into())
}

/// The commands of an open transaction by their slot, each with its database.
type Transaction<'a> = BTreeMap<HashSlot, Vec<(u32, Cow<'a, [u8]>)>>;

/// Where a shard's stream stands between two batches.
#[derive(Default)]
pub struct StreamReplay {
    pub database: u32,
    pub json_author: Author,
    /// The source waits for an acknowledgement.
    pub is_asked: bool,
}

impl StreamReplay {
    /// Queues a batch. The caller flushes the writer.
    pub async fn apply(
        &mut self,
        batch: StreamCommands<'_>,
        shard: &SourceShard,
        writer: &mut TargetWriter<'_>,
    ) -> Result<()> {
        let marked = self.json_author.mark_all(batch.iter().map(|(_, bytes)| bytes));
        let mut batch = batch;
        batch.bytes = &marked;
        let mut open: Option<Transaction<'_>> = None;
        for (args, bytes) in batch.iter() {
            let step = Step::of(&args).with_context(|| format!("cannot copy the stream of {}", shard.url().address))?;
            if matches!(step, Step::Commit | Step::FlushAll | Step::FlushDatabase | Step::FlushSlot(_)) {
                open.iter_mut().for_each(|transaction| commit(std::mem::take(transaction), writer));
            }
            if step == Step::FlushAll || (step == Step::FlushDatabase && self.database == 0) {
                shard.catalog.borrow_mut().follow_flush();
            }
            let Some(bytes) = as_request(&args, bytes) else { continue };
            match step {
                Step::Define => shard.catalog.borrow_mut().follow(&args),
                Step::Nothing => {}
                Step::Acknowledge => self.is_asked = true,
                Step::Select(database) => self.database = database,
                Step::Begin => drop(open.get_or_insert_default()),
                Step::Commit => open = None,
                Step::Write(slot) | Step::FlushSlot(slot) if !shard.slots.contains(slot) => {
                    return Err(slots_move(format_args!(
                        "{} writes to slot {slot}, which it did not own",
                        shard.url().address
                    )));
                }
                Step::Write(slot) => match &mut open {
                    Some(transaction) => transaction.entry(slot).or_default().push((self.database, bytes)),
                    None => writer.select(slot, self.database).push_with(|out| out.extend_from_slice(&bytes)),
                },
                Step::FlushAll => writer.clear(&shard.slots, None).await?,
                Step::FlushDatabase => writer.clear(&shard.slots, Some(self.database)).await?,
                Step::FlushSlot(slot) => writer.clear(&SlotSet::from(slot), None).await?,
                Step::Migration => {
                    return Err(slots_move(format_args!("{} takes part in a migration", shard.url().address)));
                }
            }
        }
        Ok(())
    }
}

/// A script may write to several slots of its node. The target gets one transaction for each, as its groups may differ.
fn commit(transaction: Transaction<'_>, writer: &mut TargetWriter<'_>) {
    for (slot, commands) in transaction {
        writer.select(slot, commands[0].0).push(&[b"MULTI"]);
        for (database, bytes) in commands {
            writer.select(slot, database).push_with(|out| out.extend_from_slice(&bytes));
        }
        writer.pipeline(slot).push(&[b"EXEC"]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_cluster::replication::CommandSplitter;
    use simurgh_protocol::resp::encode_command;

    fn step(command: &str) -> Result<Step> {
        let (mut bytes, mut splitter) = (Vec::new(), CommandSplitter::default());
        encode_command(&mut bytes, command.split(' ').map(str::as_bytes).collect::<Vec<_>>().into_iter());
        let (args, _) = splitter.split(&bytes)?.unwrap().iter().next().unwrap();
        Step::of(&args)
    }

    #[test]
    fn a_trim_loses_its_limit_and_a_duplicate_is_not_sent() {
        let encoded = |command: &str| {
            let mut bytes = Vec::new();
            encode_command(&mut bytes, command.split(' ').map(str::as_bytes).collect::<Vec<_>>().into_iter());
            bytes
        };
        for (recorded, request) in [
            ("XADD s MAXLEN = 5 LIMIT 9 1-1 LIMIT *", Some("XADD s MAXLEN = 5 1-1 LIMIT *")),
            ("XTRIM s MINID = 5 limit 9", Some("XTRIM s MINID = 5")),
            ("XADD s IDMP * * 1-1 a b", Some("XADD s IDMP * * 1-1 a b")),
            ("XADD s IDMPAUTO p MAXLEN ~ 5 * a b", None),
        ] {
            let bytes = encoded(recorded);
            let mut splitter = CommandSplitter::default();
            let (args, _) = splitter.split(&bytes).unwrap().unwrap().iter().next().unwrap();
            assert_eq!(as_request(&args, &bytes).map(Vec::from), request.map(encoded), "{recorded}");
        }
    }

    #[test]
    fn a_write_goes_where_its_key_is() {
        for command in
            ["set foo 1", "XGROUP CREATE foo g 0", "BITOP NOT foo {foo}b", "EVAL x 1 foo", "LMPOP 1 foo LEFT"]
        {
            assert_eq!(step(command).unwrap(), Step::Write(HashSlot::of_key(b"foo")), "{command}");
        }
        assert_eq!(step("SPUBLISH foo 1").unwrap(), Step::Nothing);
    }

    #[test]
    fn migrations_are_recognised_and_nothing_is_dropped_silently() {
        for command in ["TRIMSLOTS RANGES 1 0 5", "cluster syncslots establish", "CLUSTER SETSLOT 5 MIGRATING id"] {
            assert_eq!(step(command).unwrap(), Step::Migration, "{command}");
        }
        for command in ["SET", "SELECT x", "SWAPDB 0 1", "EVAL x 0", "CLUSTER FLUSHSLOT 16384", "NEW k"] {
            assert!(step(command).is_err(), "{command}");
        }
    }
}
