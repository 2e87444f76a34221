//! Sends one shard's commands to the target's primaries in pipelines, and checks every reply.

use super::target::TargetCluster;
use crate::remote::{RemoteServer, text_of};
use crate::together::all_of;
use crate::url::ServerUrl;
use anyhow::{Context as _, Result, bail};
use simurgh_kernel::net::tls::TlsClient;
use simurgh_protocol::resp::decode::{Value, decode};
use simurgh_protocol::resp::encode_command;
use simurgh_protocol::{HashSlot, SlotSet};
use std::collections::BTreeSet;

/// With this much queued, the writer should be flushed before it gets more.
const QUEUE_BYTES: usize = 256 << 10;
/// How many slots are asked for their keys at once, and how many keys each is asked for.
const LISTED_SLOTS: usize = 128;
const LISTED_KEYS: &str = "256";
/// The longest part of a key that a message repeats.
const SHOWN_BYTES: usize = 128;

/// The connection to one primary.
struct Pipeline {
    server: RemoteServer,
    queued: Vec<u8>,
    /// Where each queued command begins.
    starts: Vec<usize>,
    database: u32,
}

impl Pipeline {
    async fn open(url: &ServerUrl, tls: Option<&TlsClient>) -> Result<Self> {
        let server = RemoteServer::connect(url.clone(), tls).await?;
        let mut pipeline = Self { server, queued: Vec::new(), starts: Vec::new(), database: 0 };
        pipeline.push(&[b"CLIENT", b"IMPORT-SOURCE", b"ON"]);
        pipeline.exchange(drop).await?;
        Ok(pipeline)
    }

    fn push(&mut self, words: &[&[u8]]) {
        self.starts.push(self.queued.len());
        encode_command(&mut self.queued, words.iter().copied());
    }

    fn select(&mut self, database: u32) {
        if std::mem::replace(&mut self.database, database) != database {
            self.push(&[b"SELECT", database.to_string().as_bytes()]);
        }
    }

    /// Sends the queue and hands over each reply. Nothing is sent twice, because a command such as INCR would count twice.
    async fn exchange(&mut self, mut with: impl FnMut(Value)) -> Result<()> {
        self.server.send(&self.queued).await?;
        for index in 0..self.starts.len() {
            let reply = self.server.reply().await?;
            self.check(index, &reply)?;
            with(reply);
        }
        self.starts.clear();
        self.queued.clear();
        self.queued.shrink_to(2 * QUEUE_BYTES);
        Ok(())
    }

    /// EXEC has the replies of the commands before it.
    fn check(&self, index: usize, reply: &Value) -> Result<()> {
        let (first, replies) = match reply {
            Value::Array(replies) => (index.saturating_sub(replies.len()), &replies[..]),
            _ => (index, std::slice::from_ref(reply)),
        };
        for (place, reply) in replies.iter().enumerate() {
            if let Value::Error(text) = reply {
                let command = self.describe(index.min(first + place));
                bail!("{} refused {command}: {}{}", self.server.url.address, text.escape_ascii(), advice_on(text));
            }
        }
        Ok(())
    }

    /// The name and the first argument of a queued command.
    fn describe(&self, index: usize) -> String {
        let Ok(Some((Value::Array(words), _))) = decode(&self.queued[self.starts[index]..]) else {
            return String::new();
        };
        match (text_of(&words[0]), words.get(1)) {
            (name, Some(Value::Bulk(key))) => format!("{} {}", name.escape_debug(), shown(key)),
            (name, _) => name.escape_debug().to_string(),
        }
    }
}

/// A key, escaped and shortened for a message.
pub fn shown(key: &[u8]) -> String {
    format!("'{}'", key[..key.len().min(SHOWN_BYTES)].escape_ascii())
}

fn advice_on(error: &[u8]) -> &'static str {
    match error.split(|&byte| byte == b' ').next().unwrap_or_default() {
        b"MOVED" | b"ASK" | b"TRYAGAIN" | b"READONLY" | b"CLUSTERDOWN" => {
            ". The target's slots and primaries must stay as they are until the switch"
        }
        b"OOM" => " The target evicts nothing during the copy: raise its maxmemory",
        b"CROSSSLOT" => ". The target needs cluster-allow-cross-slot, and these keys in one group",
        _ => "",
    }
}

/// Commands of one slot reach the target in their order. Those of different groups may overtake each other.
pub struct TargetWriter<'a> {
    pub target: &'a TargetCluster,
    pipelines: Vec<Option<Pipeline>>,
    /// The databases that may have keys from this writer.
    databases: BTreeSet<u32>,
}

impl<'a> TargetWriter<'a> {
    /// Connects to the primaries that own any of `slots`. It takes commands for these slots only.
    pub async fn open(target: &'a TargetCluster, slots: &SlotSet, tls: Option<&TlsClient>) -> Result<Self> {
        let mut pipelines = Vec::new();
        for primary in &target.primaries {
            let is_needed = !primary.slots.intersection(slots).is_empty();
            pipelines.push(if is_needed { Some(Pipeline::open(&primary.url, tls).await?) } else { None });
        }
        Ok(Self { target, pipelines, databases: BTreeSet::new() })
    }

    fn pipeline(&mut self, slot: HashSlot) -> &mut Pipeline {
        self.pipelines[self.target.owner_of(slot)].as_mut().expect("the slot is one of the writer's")
    }

    /// Queues a command that needs no database.
    pub fn push_control(&mut self, slot: HashSlot, words: &[&[u8]]) {
        self.pipeline(slot).push(words);
    }

    pub fn select(&mut self, slot: HashSlot, database: u32) {
        self.databases.insert(database);
        self.pipeline(slot).select(database);
    }

    /// Queues the one command that `encode` appends.
    pub fn push_with(&mut self, slot: HashSlot, database: u32, encode: impl FnOnce(&mut Vec<u8>)) {
        self.select(slot, database);
        let pipeline = self.pipeline(slot);
        pipeline.starts.push(pipeline.queued.len());
        encode(&mut pipeline.queued);
    }

    /// Returns once the target has confirmed everything that was queued.
    pub async fn flush(&mut self) -> Result<()> {
        let exchanges = self.pipelines.iter_mut().flatten().map(|pipeline| pipeline.exchange(drop));
        all_of(exchanges).await.into_iter().collect::<Result<()>>().context("the copy cannot go on at the target")
    }

    pub async fn flush_if_full(&mut self) -> Result<()> {
        let queued: usize = self.pipelines.iter().flatten().map(|pipeline| pipeline.queued.len()).sum();
        if queued >= QUEUE_BYTES { self.flush().await } else { Ok(()) }
    }

    /// Keeps the target's `timeout` from closing an idle connection, and notices a target that is gone.
    pub async fn ping(&mut self) -> Result<()> {
        self.pipelines.iter_mut().flatten().for_each(|pipeline| pipeline.push(&[b"PING"]));
        self.flush().await
    }

    /// Deletes the keys of these slots, in one database or in all. The target's groups also hold other shards' keys.
    pub async fn clear(&mut self, slots: &SlotSet, database: Option<u32>) -> Result<()> {
        if let Some(database) = database.filter(|database| self.databases.iter().any(|used| used != database)) {
            return self.clear_database(slots, database).await;
        }
        for slot in slots.iter() {
            self.push_control(slot, &[b"CLUSTER", b"FLUSHSLOT", slot.to_string().as_bytes(), b"ASYNC"]);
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
                let (pipeline, mut lists) = (self.pipeline(any), Vec::new());
                for slot in &asked {
                    pipeline.push(&[b"CLUSTER", b"GETKEYSINSLOT", slot.to_string().as_bytes(), LISTED_KEYS.as_bytes()]);
                }
                pipeline.exchange(|list| lists.push(list)).await?;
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
