//! Turns the keys of a shard's snapshot into RESTORE commands.

use super::slots_move;
use super::source::SourceShard;
use super::writer::{TargetWriter, shown};
use anyhow::{Context as _, Result, bail, ensure};
use simurgh_protocol::HashSlot;
use simurgh_storage::LENGTH_MAX;
use simurgh_storage::rdb::crc64::crc64;
use simurgh_storage::rdb::read::{RawItem, RawKey, RdbItem, RdbReader};
use simurgh_storage::rdb::write::Access;
use simurgh_storage::rdb::{REDIS_VERSION_MAX, VALKEY_VERSIONS};
use std::collections::BTreeSet;

/// The type byte of a hash with expiring fields. The payload's version tells Valkey's form from an early one of Redis.
const AMBIGUOUS_KIND: u8 = 22;
/// What the reader calls that form of Redis.
const EARLY_REDIS_KIND: u8 = 122;

#[derive(Default)]
pub struct SnapshotCopy {
    reader: RdbReader,
    /// The database in which the stream goes on.
    pub stream_database: u32,
    /// The modules whose data beside the keys is left out.
    pub modules: BTreeSet<String>,
}

impl SnapshotCopy {
    /// Takes the snapshot's next bytes.
    pub async fn feed(
        &mut self,
        bytes: &[u8],
        is_last: bool,
        shard: &SourceShard,
        writer: &mut TargetWriter<'_>,
    ) -> Result<()> {
        self.reader.feed(bytes);
        if is_last {
            self.reader.finish();
        }
        let context = || format!("cannot read the snapshot of {}", shard.url().address);
        while let Some(item) = self.reader.next_raw(LENGTH_MAX).with_context(context)? {
            match item {
                RawItem::Key(key) => restore(&key, shard, writer)?,
                RawItem::Missing { key, .. } => bail!("{}: {key}", context()),
                RawItem::Other(RdbItem::Aux { name, value }) if *name == *b"repl-stream-db" => {
                    self.stream_database = String::from_utf8_lossy(&value).parse().unwrap_or(0);
                }
                RawItem::Other(RdbItem::ModuleAux(data)) => drop(self.modules.insert(data.module.to_string())),
                // Libraries are copied with each comparison.
                RawItem::Other(_) => {}
            }
            writer.flush_if_full().await?;
        }
        ensure!(!is_last || self.reader.is_ended(), "{}: it ends too early", context());
        Ok(())
    }
}

fn restore(key: &RawKey<'_>, shard: &SourceShard, writer: &mut TargetWriter<'_>) -> Result<()> {
    let slot = HashSlot::of_key(&key.key);
    if !shard.slots.contains(slot) {
        let (address, name) = (shard.url().address, shown(&key.key));
        return Err(slots_move(format_args!("{address} has the key {name} of slot {slot}, which it did not own")));
    }
    let payload = payload_of(key);
    ensure!(
        payload.len() <= writer.target.argument_bytes_max.get(),
        "the key {} has {} bytes. Raise proto-max-bulk-len and client-query-buffer-limit at the target",
        shown(&key.key),
        payload.len()
    );
    // Zero means no expiry.
    let expiry = key.expire_at_ms.map_or(0, |at| at.max(1)).to_string();
    let access = match key.access {
        Access::Unknown => None,
        Access::IdleSeconds(seconds) => Some(("IDLETIME", seconds.to_string())),
        Access::Frequency(count) => Some(("FREQ", count.to_string())),
    };
    let mut words: Vec<&[u8]> = vec![b"RESTORE", &key.key, expiry.as_bytes(), &payload, b"ABSTTL"];
    words.extend(access.iter().flat_map(|(name, number)| [name.as_bytes(), number.as_bytes()]));
    writer.push(slot, key.database, &words);
    shard.copied_keys.update(|count| count + 1);
    Ok(())
}

/// The value as DUMP would give it.
fn payload_of(key: &RawKey<'_>) -> Vec<u8> {
    let (kind, version) = match key.kind {
        AMBIGUOUS_KIND => (AMBIGUOUS_KIND, *VALKEY_VERSIONS.end()),
        EARLY_REDIS_KIND => (AMBIGUOUS_KIND, REDIS_VERSION_MAX),
        kind => (kind, REDIS_VERSION_MAX),
    };
    let mut payload = [&[kind][..], key.value, &version.to_le_bytes(), &[0; 8]].concat();
    let (summed, sum) = payload.split_last_chunk_mut().expect("there is room for the sum");
    *sum = crc64(0, summed).to_le_bytes();
    payload
}
