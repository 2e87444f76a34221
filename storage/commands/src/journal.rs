//! Replays the journal of a large value that is being loaded from a storage engine, in a shard of its own.

use crate::context::{Context, HandlerSettings};
use crate::execute::execute;
use bytes::Bytes;
use simurgh_engines::Error;
use simurgh_formats::engine::damaged;
use simurgh_formats::engine::journal::JournalReader;
use simurgh_formats::rdb::dump::Trust;
use simurgh_keyspace::cold::{Value, stream_notes};
use simurgh_keyspace::effects::Effects;
use simurgh_keyspace::notify::Class;
use simurgh_keyspace::occupied::Occupied;
use simurgh_keyspace::shard::{Layout, Shard};
use simurgh_protocol::command::{Command, Lookup, Origin, check_arity, lookup};
use simurgh_protocol::config::Packing;
use simurgh_protocol::{Args, Reply};
use simurgh_values::access::AccessPolicy;
use simurgh_values::collection::Collection;
use simurgh_values::entry::LENGTH_MAX;
use simurgh_values::primitives::key_hash::KeyHasher;
use simurgh_values::primitives::random::Random;

/// The first database that begins without a table for each slot.
const DATABASE: usize = simurgh_keyspace::databases::DENSE;

struct Scratch {
    layout: Layout,
    shards: Vec<Shard>,
    settings: HandlerSettings,
}

impl Scratch {
    fn run(&mut self, now_ms: i64, args: &Args<'_>) -> Result<(), Error> {
        let command = match lookup(args.at(0), args.get(1)) {
            Lookup::Found(Command::Data(command)) if check_arity(command.spec(), args.len()).is_ok() => command,
            Lookup::Found(_) | Lookup::UnknownCommand | Lookup::UnknownSubcommand(_) | Lookup::MissingSubcommand(_) => {
                return Err(damaged("a command in the journal of a large value"));
            }
        };
        let mut reply = Reply::default();
        let mut cx = Context {
            reply: &mut reply,
            effects: &mut Effects::default(),
            database: DATABASE,
            now_ms,
            settings: &self.settings,
            layout: &self.layout,
            random: &mut Random::new(0),
            first_hash: None,
            no_touch: true,
            origin: Origin::Replay,
            discarded: &mut Vec::new(),
            copy: None,
            shards: &mut self.shards,
        };
        if execute(command, &mut cx, args, None) {
            return Ok(());
        }
        let (name, error) = (command.spec().name, String::from_utf8_lossy(reply.bytes()));
        Err(Error::Damaged(format!("{name} in the journal of a large value fails with {}", error.trim_end())))
    }

    /// RENAME does not load a value, so each part may name another key.
    fn run_part(&mut self, value: Value, part: &[u8]) -> Result<Value, Error> {
        let mut reader = JournalReader::new(part)?;
        let key = self.layout.hasher.key(reader.key);
        self.shards[0].database_mut(DATABASE).insert_entry(&key, value.into_entry(key.bytes, None, 0));
        let mut next = reader.next_command()?;
        while let Some((now_ms, args)) = next.take_if(|(_, args)| !stream_notes::is_note(args)) {
            self.run(now_ms, &args)?;
            next = reader.next_command()?;
        }
        let malformed = || damaged("the journal of a large value");
        let entry = self.shards[0].database_mut(DATABASE).occupied(&key).map(Occupied::take);
        let mut value = entry.map(Value::of_entry).ok_or_else(malformed)?;
        while let Some((_, note)) = next {
            let Value::Collection(Collection::Stream(stream)) = &mut value else { return Err(malformed()) };
            stream_notes::apply(stream, &note).ok_or_else(malformed)?;
            next = reader.next_command()?;
        }
        Ok(value)
    }
}

/// The [`JournalReplay`](simurgh_keyspace::cold::JournalReplay) of a server.
pub fn replay_journal(value: Value, parts: &[Bytes], packing: &Packing, hasher: &KeyHasher) -> Result<Value, Error> {
    let layout = Layout::new(1, DATABASE + 1, hasher.clone());
    let settings = HandlerSettings {
        access: AccessPolicy::Lru,
        bulk_max: LENGTH_MAX as u64,
        memory_max: 0,
        is_in_container: false,
        lazy_flush: false,
        expires_nested: false,
        packing: packing.clone(),
        events: Class::NONE,
        filters: Default::default(),
        series: Default::default(),
        trust: Trust::default(),
    };
    let mut scratch = Scratch { shards: Shard::all(&layout), layout, settings };
    parts.iter().try_fold(value, |value, part| scratch.run_part(value, part))
}
