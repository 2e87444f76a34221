//! The values of some keys at one moment, as commands. A member of a group undoes its tail with them.

use super::context::ShardContext;
use simurgh_cluster::replication::KeyNames;
use simurgh_protocol::resp::encode_command;
use simurgh_storage::cold::Need;
use simurgh_storage::rdb::dump::dump;
use simurgh_storage::series::may_have_partners;
use simurgh_storage::{Database, Key, Shards};

const TOO_LARGE: &str = "the keys are too large";
const UNREADABLE: &str = "a key cannot be read";

/// The request and the reply of [`ShardMessage::DumpKeys`](super::ShardMessage::DumpKeys).
pub struct KeyDump<'a> {
    names: &'a KeyNames,
    bytes_max: usize,
    /// SELECT and RESTORE for each of the keys that exists in any database, or why they cannot be sent.
    pub commands: Result<Vec<u8>, &'static str>,
}

impl<'a> KeyDump<'a> {
    pub fn new(names: &'a KeyNames, bytes_max: usize) -> Self {
        Self { names, bytes_max, commands: Ok(Vec::new()) }
    }

    pub(super) fn make(&mut self, cx: &ShardContext, shards: &mut dyn Shards) {
        let mut commands = Vec::new();
        let mut selected = None;
        let outcome = self.names.iter().try_for_each(|name| {
            let key = cx.layout.hasher.key(name);
            let shard = shards.shard(cx.layout.shard_of(&key));
            for number in Vec::from_iter(shard.used_databases().map(|(number, _)| number)) {
                let room = self.bytes_max.saturating_sub(commands.len());
                let Some((expiry, payload)) = value_of(shard.database_mut(number), &key, room)? else { continue };
                if selected.replace(number) != Some(number) {
                    encode_command(&mut commands, [&b"SELECT"[..], number.to_string().as_bytes()].into_iter());
                }
                let expiry = expiry.to_string();
                let words = [&b"RESTORE"[..], name, expiry.as_bytes(), &payload, b"REPLACE", b"ABSTTL"];
                encode_command(&mut commands, words.into_iter());
            }
            Ok(())
        });
        (0..cx.layout.shards).for_each(|index| cx.memory.publish(shards.shard(index)));
        self.commands = outcome.map(|()| commands);
    }
}

/// A key's expiry and payload for RESTORE. An expired key counts, because its deletion is still to come in the stream.
fn value_of(database: &mut Database, key: &Key<'_>, room: usize) -> Result<Option<(i64, Vec<u8>)>, &'static str> {
    let check_size = |bytes: u64| if bytes > room as u64 { Err(TOO_LARGE) } else { Ok(()) };
    database.load_without_pages(key, Need::Head).map_err(|_| UNREADABLE)?;
    check_size(database.bytes_to_load(key).unwrap_or(0))?;
    database.load_without_pages(key, Need::Value).map_err(|_| UNREADABLE)?;
    let Some(entry) = database.get(key) else { return Ok(None) };
    let paged_bytes = entry.plain_collection().and_then(|collection| Some(collection.pages()?.stored_bytes()));
    let text_bytes = entry.plain().and_then(|entry| entry.paged_string()).map(|string| string.text_length() as u64);
    check_size(text_bytes.or(paged_bytes).unwrap_or(0).max(entry.memory() as u64))?;
    database.load(key, Need::Value).map_err(|_| UNREADABLE)?;
    if may_have_partners(database, key) {
        return Err("a key is a series with rules");
    }
    let plain = database.get(key).ok_or(UNREADABLE)?.expand();
    let entry = plain.view();
    let mut payload = Vec::new();
    dump(&mut payload, entry);
    check_size(payload.len() as u64)?;
    // RESTORE takes 0 for no expiry, and refuses an earlier time.
    Ok(Some((entry.expires_at().map_or(0, |at| at.max(1)), payload)))
}
