//! Turns the keys of a shard's snapshot into RESTORE commands.
//!
//! They take the stream's pipelines and not the import's sender: expired keys must arrive too, and a failover at the
//! target must end the move, because the stream's commands cannot be sent again.

use super::slots_move;
use super::source::SourceShard;
use super::writer::{TargetWriter, shown};
use crate::import::payload::{encode_restore, payload_of};
use crate::indexes::SourceCatalog;
use anyhow::{Context as _, Result, bail, ensure};
use simurgh_protocol::HashSlot;
use simurgh_storage::LENGTH_MAX;
use simurgh_storage::rdb::read::{RawItem, RawKey, RdbItem, RdbReader};
use std::collections::BTreeSet;

#[derive(Default)]
pub struct SnapshotCopy {
    reader: RdbReader,
    /// The database in which the stream goes on.
    pub stream_database: u32,
    /// The modules whose data beside the keys is left out.
    pub modules: BTreeSet<String>,
    pub catalog: SourceCatalog,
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
                RawItem::Other(RdbItem::ModuleAux(data)) if !SourceCatalog::reads_module(&data.module.to_string()) => {
                    self.modules.insert(data.module.to_string());
                }
                // Libraries are copied with each comparison.
                RawItem::Other(other) => self.catalog.take(&other),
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
    writer.push_with(slot, key.database, |out| {
        encode_restore(out, (&key.key, &payload), key.expire_at_ms, key.access, false)
    });
    shard.copied_keys.update(|count| count + 1);
    Ok(())
}
