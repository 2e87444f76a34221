//! Routes one shard's commands to the pipelines of the target's primaries. Any failure ends the move: after a failover
//! at the target, confirmed writes may be missing, and the stream cannot be read again.

use super::target::TargetCluster;
use crate::pipeline::Pipeline;
use crate::remote::{Refusal, RemoteServer};
use crate::together::together;
use anyhow::{Context as _, Result, anyhow, bail};
use simurgh_kernel::net::tls::TlsClient;
use simurgh_protocol::resp::decode::Value;
use simurgh_protocol::{HashSlot, SlotSet};
use std::collections::{BTreeMap, BTreeSet};

/// With this much queued, the writer should be flushed before it gets more.
const QUEUE_BYTES: usize = 256 << 10;
/// How many slots are asked for their keys at once, and how many keys each is asked for.
const LISTED_SLOTS: usize = 128;
const LISTED_KEYS: &str = "256";

/// Sends the queue, and adds advice to a refusal.
async fn exchange(pipeline: &mut Pipeline) -> Result<Vec<Value>> {
    pipeline.exchange().await.map_err(|error| {
        let code = error.downcast_ref::<Refusal>().and_then(|refusal| refusal.reply.split(' ').next());
        let advice = match code {
            Some("MOVED" | "ASK" | "TRYAGAIN" | "READONLY" | "CLUSTERDOWN") => {
                ". The target's slots and primaries must stay as they are until the switch"
            }
            Some("OOM") => " The target evicts nothing during the copy: raise that limit",
            Some("CROSSSLOT") => ". The target needs cluster-allow-cross-slot, and these keys in one group",
            _ => return error,
        };
        anyhow!("{error}{advice}")
    })
}

/// Commands of one slot reach the target in their order. Those of different groups may overtake each other.
pub struct TargetWriter<'a> {
    target: &'a TargetCluster,
    /// By the index of their primary.
    pipelines: BTreeMap<usize, Pipeline>,
    /// The databases that may have keys from this writer.
    databases: BTreeSet<u32>,
}

impl<'a> TargetWriter<'a> {
    /// Connects to the primaries that own any of `slots`. It takes commands for these slots only.
    pub async fn open(target: &'a TargetCluster, slots: &SlotSet, tls: Option<&TlsClient>) -> Result<Self> {
        let mut pipelines = BTreeMap::new();
        for (index, primary) in target.primaries.iter().enumerate() {
            if !primary.slots.intersection(slots).is_empty() {
                let mut pipeline = Pipeline::new(RemoteServer::connect(primary.url.clone(), tls).await?);
                pipeline.push(&[b"CLIENT", b"IMPORT-SOURCE", b"ON"]);
                exchange(&mut pipeline).await?;
                pipelines.insert(index, pipeline);
            }
        }
        Ok(Self { target, pipelines, databases: BTreeSet::new() })
    }

    /// For commands that need no database.
    pub fn pipeline(&mut self, slot: HashSlot) -> &mut Pipeline {
        self.pipelines.get_mut(&self.target.owner_of(slot)).expect("the slot is one of the writer's")
    }

    /// The slot's pipeline, whose next command runs in `database`.
    pub fn select(&mut self, slot: HashSlot, database: u32) -> &mut Pipeline {
        self.databases.insert(database);
        let pipeline = self.pipeline(slot);
        pipeline.select(database);
        pipeline
    }

    /// Returns once the target has confirmed everything that was queued.
    pub async fn flush(&mut self) -> Result<()> {
        together(self.pipelines.values_mut().map(exchange))
            .await
            .map(drop)
            .context("the copy cannot go on at the target")
    }

    pub async fn flush_if_full(&mut self) -> Result<()> {
        let queued: usize = self.pipelines.values().map(Pipeline::queued_bytes).sum();
        if queued >= QUEUE_BYTES { self.flush().await } else { Ok(()) }
    }

    /// Keeps the target's `timeout` from closing an idle connection, and notices a target that is gone.
    pub async fn ping(&mut self) -> Result<()> {
        self.pipelines.values_mut().for_each(|pipeline| pipeline.push(&[b"PING"]));
        self.flush().await
    }

    /// Deletes the keys of these slots, in one database or in all. The target's groups also hold other shards' keys.
    pub async fn clear(&mut self, slots: &SlotSet, database: Option<u32>) -> Result<()> {
        if let Some(database) = database.filter(|database| self.databases.iter().any(|used| used != database)) {
            return self.clear_database(slots, database).await;
        }
        for slot in slots.iter() {
            self.pipeline(slot).push(&[b"CLUSTER", b"FLUSHSLOT", slot.to_string().as_bytes(), b"ASYNC"]);
        }
        self.flush().await
    }

    /// CLUSTER FLUSHSLOT empties all databases, so one database is emptied key by key.
    async fn clear_database(&mut self, slots: &SlotSet, database: u32) -> Result<()> {
        for primary in &self.target.primaries {
            let mut waiting: Vec<_> = primary.slots.intersection(slots).iter().collect();
            while let Some(&any) = waiting.first() {
                self.select(any, database);
                self.flush().await?;
                let asked = waiting.split_off(waiting.len().saturating_sub(LISTED_SLOTS));
                let pipeline = self.pipeline(any);
                for slot in &asked {
                    pipeline.push(&[b"CLUSTER", b"GETKEYSINSLOT", slot.to_string().as_bytes(), LISTED_KEYS.as_bytes()]);
                }
                let lists = exchange(pipeline).await?;
                for (slot, list) in asked.into_iter().zip(&lists) {
                    let Value::Array(keys) = list else { bail!("{} lists no keys", pipeline.server.url.address) };
                    waiting.extend(keys.first().map(|_| slot));
                    for key in keys {
                        let Value::Bulk(key) = key else { bail!("{} lists no keys", pipeline.server.url.address) };
                        pipeline.push(&[b"UNLINK", key]);
                    }
                }
            }
        }
        self.flush().await
    }
}
