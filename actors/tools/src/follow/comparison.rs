//! Compares random keys with their copies while the source takes writes, for one server and for a cluster alike.

use super::progress::{bar, show_progress};
use super::sample::KeySample;
use crate::import::payload::EXPIRING_MS;
use crate::moving;
use crate::pipeline::shown;
use crate::remote::{RemoteInfo, RemoteServer, text_of};
use crate::reply_fields::items_of;
use crate::together::together;
use crate::waiting::time_since;
use anyhow::Result;
use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::rdb::crc64::crc64;
use simurgh_store::verdict::{Accepted, LossKind, Verdict};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How many keys are drawn while the source takes writes.
pub const SAMPLES: u64 = 1000;
/// So many keys are compared however long it takes.
const SAMPLES_MIN: usize = 20;

/// An error that ends the move although it arose in a comparison, which can otherwise be repeated.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Divergence(pub String);

/// Connections to the primaries of a source and of its target.
pub trait ComparedServers {
    /// The primary of a shard of the source, and the server that has the copy of its `key`.
    fn holders(&mut self, shard: usize, key: &[u8]) -> (&mut RemoteServer, &mut RemoteServer);

    /// Waits until the target has every write that this shard has now.
    async fn catch_up_with(&mut self, shard: usize) -> Result<()>;
}

/// A key that was drawn for the comparison.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct DrawnKey {
    /// Shuffles the keys, so that any first part of them is a fair sample.
    rank: u64,
    shard: usize,
    database: String,
    key: Vec<u8>,
}

#[derive(Default)]
pub struct SampledKeys {
    pub equal: usize,
    changing: usize,
    /// The keys that differ.
    pub losses: Verdict,
}

impl SampledKeys {
    pub fn summary(&self) -> String {
        format!("Sampled keys: {} equal, {} skipped because they were changing.", self.equal, self.changing)
    }
}

/// About `count` random keys, shared among shards and databases by their sizes. A source with no more gives all.
pub async fn draw(sources: &mut [RemoteServer], count: u64) -> Result<BTreeSet<DrawnKey>> {
    let infos = together(sources.iter_mut().map(RemoteServer::info)).await?;
    let total = infos.iter().map(RemoteInfo::keys).sum::<u64>().max(1);
    let draws = infos.iter().zip(sources).enumerate().map(async |(shard, (info, server))| {
        let mut drawn = Vec::new();
        for (database, keys) in info.databases() {
            server.ask(&["SELECT", database]).await?;
            let keys = if total <= count {
                all_keys(server, count).await?
            } else {
                random_keys(server, count.saturating_mul(keys).div_ceil(total)).await?
            };
            for key in keys {
                let Value::Bulk(key) = key else { break };
                drawn.push(DrawnKey { rank: crc64(0, &key), shard, database: database.to_owned(), key });
            }
        }
        Ok(drawn)
    });
    Ok(together(draws).await?.into_iter().flatten().collect())
}

async fn random_keys(server: &mut RemoteServer, count: u64) -> Result<Vec<Value>> {
    let mut keys = Vec::new();
    for _ in 0..count {
        keys.push(server.ask(&["RANDOMKEY"]).await?);
    }
    Ok(keys)
}

/// Ends early if the database has grown beyond `count` keys.
async fn all_keys(server: &mut RemoteServer, count: u64) -> Result<Vec<Value>> {
    let mut keys = Vec::new();
    let mut cursor = "0".to_owned();
    loop {
        let reply = server.exchange(&["SCAN", &cursor, "COUNT", "1000"]).await?;
        let [next, found] = items_of(&reply) else { return random_keys(server, count).await };
        keys.extend_from_slice(items_of(found));
        cursor = text_of(next);
        if cursor == "0" || keys.len() as u64 > count {
            return Ok(keys);
        }
    }
}

/// Fails if a key differs, unless that is accepted.
/// Each key takes several round trips, so on a slow network it leaves keys out after `limit`.
pub async fn compare_keys(
    servers: &mut impl ComparedServers,
    keys: &BTreeSet<DrawnKey>,
    limit: Duration,
    accepted: Accepted,
) -> Result<SampledKeys> {
    let mut sampled = SampledKeys::default();
    let mut selected = BTreeMap::new();
    let start_ns = time::monotonic_ns();
    for (done, DrawnKey { shard, database, key, .. }) in keys.iter().enumerate() {
        if done >= SAMPLES_MIN && time_since(start_ns) > limit {
            break;
        }
        show_progress(&format!("comparing {}", bar(done as u64, keys.len() as u64)));
        let (source, target) = servers.holders(*shard, key);
        for server in [source, target] {
            if selected.insert(server.url.address.to_string(), database) != Some(database) {
                server.ask(&["SELECT", database]).await?;
            }
        }
        match compare_key(servers, *shard, key).await? {
            Some(true) => sampled.equal += 1,
            None => sampled.changing += 1,
            Some(false) => {
                let (_, target) = servers.holders(*shard, key);
                let has_evicted = target.info().await.is_ok_and(|info| info.number("evicted_keys") > 0);
                let cause = if has_evicted { ". The target has evicted keys: raise its maxmemory" } else { "" };
                let key = shown(key);
                sampled.losses.add(LossKind::Data, &format!("the key {key} in database {database} differs{cause}"));
            }
        }
    }
    show_progress("");
    moving::judge(&sampled.losses, accepted).map_err(|error| Divergence(format!("Do not switch: {error}")))?;
    Ok(sampled)
}

/// Whether the key is equal on both, or nothing if it changed meanwhile.
async fn compare_key(servers: &mut impl ComparedServers, shard: usize, key: &[u8]) -> Result<Option<bool>> {
    let (source, target) = servers.holders(shard, key);
    let picked = &mut None;
    if KeySample::read(source, key, picked).await? == KeySample::read(target, key, picked).await? {
        return Ok(Some(true));
    }
    source.ask(&[b"WATCH", key]).await?;
    let is_expiring = matches!(source.ask(&[b"PTTL", key]).await?, Value::Integer(0..EXPIRING_MS));
    let before = KeySample::read(source, key, picked).await?;
    servers.catch_up_with(shard).await?;
    let (source, target) = servers.holders(shard, key);
    let is_equal = KeySample::read(target, key, picked).await? == before;
    let has_expired_there = is_expiring && target.ask(&[b"EXISTS", key]).await? == Value::Integer(0);
    // WATCH does not see a field of a hash expire.
    let is_steady = !has_expired_there && KeySample::read(source, key, picked).await? == before;
    source.ask(&["MULTI"]).await?;
    Ok((source.ask(&["EXEC"]).await? != Value::Null && is_steady).then_some(is_equal))
}
