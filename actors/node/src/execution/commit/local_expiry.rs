//! Notes when the keys expire that clients write on a replica with `replica-read-only no`. The primary sends no DEL for them.
//!
//! Each such key is noted with its expiry. If the key later has another expiry, the primary has written it and will delete it.

use crate::node::Node;
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, CommandFlags, KeyFlags, Lookup, keys, lookup};
use simurgh_protocol::number::parse_i64;
use simurgh_storage::aof::record::{self, Parsed, RecordLimits};
use simurgh_storage::{Effects, Shards};
use simurgh_store::shard::local_expiries::LocalKey;

impl Node {
    /// Notes the expiry of each key that the records of a local write have changed.
    #[cold]
    pub(super) fn note_local_writes(&self, effects: &Effects, shards: &mut (impl Shards + ?Sized)) {
        if !self.store.log().stream().is_relay {
            return;
        }
        let mut ranges = Vec::new();
        for (database, mut records) in effects.runs() {
            while let Parsed::Complete { length } = record::parse(records, &RecordLimits::default(), &mut ranges) {
                let args = Args::new(records, &ranges);
                if let Lookup::Found(command) = lookup(args.at(0), args.get(1))
                    && command.spec().flags.contains(CommandFlags::WRITE)
                {
                    let database = destination(command, &args).unwrap_or(database);
                    for key in
                        keys(command.spec(), &args).iter().flatten().filter(|key| !key.flags.contains(KeyFlags::RO))
                    {
                        self.note_local_key(LocalKey { database, name: args.at(key.index).into() }, shards);
                    }
                }
                records = &records[length..];
                ranges.clear();
            }
        }
    }

    pub(crate) fn note_local_key(&self, local: LocalKey, shards: &mut (impl Shards + ?Sized)) {
        let key = self.store.layout().hasher.key(&local.name);
        let index = self.store.layout().shard_of(&key);
        if !shards.held().has(index) {
            return;
        }
        let at_ms = shards.shard(index).database(local.database).get(&key).and_then(|entry| entry.expires_at());
        self.store.shards().context.local_expiries.note(local, at_ms);
    }
}

/// The database in which the command writes its key, if it names one.
fn destination(command: Command, args: &Args<'_>) -> Option<usize> {
    let others = command.spec().other_databases;
    let at = others.written_key().and(others.words(args).next_back())?;
    parse_i64(args.get(at)?)?.try_into().ok()
}
