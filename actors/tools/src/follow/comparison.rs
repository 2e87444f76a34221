//! Compares keys with their copies while the source takes writes, for one server and for a cluster alike.

use super::glance::unsettled;
use super::progress::{bar, show_progress};
use super::sample::{KeySample, bytes_of};
use crate::import::payload::EXPIRING_MS;
use crate::moving;
use crate::pipeline::shown;
use crate::remote::{Refusal, RemoteInfo, RemoteServer, text_of};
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

/// The search for further differences ends after so many, unless they are accepted.
const DIFFERENCES_MAX: usize = 20;
/// So many keys are compared however long it takes.
const SAMPLES_MIN: usize = 20;

/// Servers close a connection after their `timeout`, which is at least a second.
const IDLE_MAX: Duration = Duration::from_millis(500);

/// An error that ends the move although it arose in a comparison, which can otherwise be repeated.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Divergence(pub String);

/// Connections to the primaries of a source and of its target.
pub trait ComparedServers {
    /// The primaries of the source, by their shards, and those of the target.
    fn sides(&mut self) -> (&mut [RemoteServer], &mut [RemoteServer]);

    /// The index of the target's primary that has a key.
    fn owner_of(&self, key: &[u8]) -> usize;

    /// The primary of a shard of the source, and the server that has the copy of its `key`.
    fn holders(&mut self, shard: usize, key: &[u8]) -> (&mut RemoteServer, &mut RemoteServer) {
        let owner = self.owner_of(key);
        let (sources, targets) = self.sides();
        (&mut sources[shard], &mut targets[owner])
    }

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
pub struct ComparedKeys {
    pub equal: usize,
    changing: usize,
    differing: usize,
    /// When all servers were last asked.
    greeted_ns: u64,
    pub losses: Verdict,
}

impl ComparedKeys {
    pub fn summary(&self) -> String {
        format!("Compared keys: {} equal, {} skipped because they were changing.", self.equal, self.changing)
    }

    /// Compares one more key. Its database is selected.
    async fn add(
        &mut self,
        servers: &mut impl ComparedServers,
        shard: usize,
        database: &str,
        key: &[u8],
    ) -> Result<()> {
        self.keep_connections(servers).await?;
        match compare_key(servers, shard, key).await {
            Ok(Some(true)) => self.equal += 1,
            Ok(None) => self.changing += 1,
            Err(error) if error.downcast_ref().is_some_and(|refusal: &Refusal| refusal.reply.starts_with("NOPERM")) => {
                let key = shown(key);
                self.losses
                    .add(LossKind::Data, &format!("the key {key} in database {database} cannot be compared: {error}"));
                self.differing += 1;
            }
            Err(error) => return Err(error),
            Ok(Some(false)) => {
                let (_, target) = servers.holders(shard, key);
                let has_evicted = target.info().await.is_ok_and(|info| info.number("evicted_keys") > 0);
                let cause = if has_evicted { ". The target has evicted keys: raise its maxmemory" } else { "" };
                let key = shown(key);
                self.losses.add(LossKind::Data, &format!("the key {key} in database {database} differs{cause}"));
                self.differing += 1;
            }
        }
        Ok(())
    }

    /// Greets all servers now and then, because most of a cluster's are idle while one shard is compared.
    async fn keep_connections(&mut self, servers: &mut impl ComparedServers) -> Result<()> {
        if time_since(self.greeted_ns) >= IDLE_MAX {
            let (sources, targets) = servers.sides();
            together(sources.iter_mut().chain(targets).map(|server| server.exchange(&["PING"]))).await?;
            self.greeted_ns = time::monotonic_ns();
        }
        Ok(())
    }

    fn judge(&self, accepted: Accepted) -> Result<()> {
        show_progress("");
        moving::judge(&self.losses, accepted).map_err(|error| Divergence(format!("Do not switch: {error}")))?;
        Ok(())
    }
}

/// Compares every key of the source. Fails if one differs, unless that is accepted.
pub async fn compare_all(servers: &mut impl ComparedServers, accepted: Accepted) -> Result<ComparedKeys> {
    let mut compared = ComparedKeys::default();
    let (sources, targets) = servers.sides();
    let infos = together(sources.iter_mut().map(RemoteServer::info)).await?;
    let total = infos.iter().map(RemoteInfo::keys).sum::<u64>().max(1);
    // Eviction should not take every key for a recently used one. Older servers lack this.
    for server in sources.iter_mut().chain(targets) {
        server.exchange(&["CLIENT", "NO-TOUCH", "ON"]).await?;
    }
    for (shard, info) in infos.iter().enumerate() {
        for (database, _) in info.databases() {
            let (sources, targets) = servers.sides();
            for server in targets.iter_mut().chain([&mut sources[shard]]) {
                server.ask(&["SELECT", database]).await?;
            }
            compare_database(servers, (shard, database), total, accepted, &mut compared).await?;
        }
    }
    compared.judge(accepted).map(|()| compared)
}

async fn compare_database(
    servers: &mut impl ComparedServers,
    (shard, database): (usize, &str),
    total: u64,
    accepted: Accepted,
    compared: &mut ComparedKeys,
) -> Result<()> {
    let mut cursor = Some("0".to_owned());
    while cursor.is_some() {
        let Some(keys) = scan(&mut servers.sides().0[shard], &mut cursor).await? else {
            compared.losses.add(LossKind::Data, "the source refuses SCAN, so its keys cannot be compared");
            return Ok(());
        };
        let mut by_owner: BTreeMap<usize, Vec<&[u8]>> = BTreeMap::new();
        keys.iter().for_each(|key| by_owner.entry(servers.owner_of(key)).or_default().push(key));
        for keys in by_owner.values() {
            compared.keep_connections(servers).await?;
            let (source, target) = servers.holders(shard, keys[0]);
            let unsettled = unsettled(source, target, keys).await?;
            compared.equal += keys.len() - unsettled.len();
            for key in unsettled {
                compared.add(servers, shard, database, key).await?;
                if compared.differing == DIFFERENCES_MAX && !accepted.covers(LossKind::Data) {
                    compared.judge(accepted)?;
                }
            }
        }
        let done = (compared.equal + compared.changing + compared.differing) as u64;
        show_progress(&format!("comparing {}", bar(done.min(total), total)));
    }
    Ok(())
}

/// The next keys, or `None` if the server refuses. `cursor` is `None` after the last ones.
async fn scan(server: &mut RemoteServer, cursor: &mut Option<String>) -> Result<Option<Vec<Vec<u8>>>> {
    let reply = server.exchange(&["SCAN", &cursor.take().unwrap_or_default(), "COUNT", "1000"]).await?;
    let [next, found] = items_of(&reply) else { return Ok(None) };
    *cursor = Some(text_of(next)).filter(|next| next != "0");
    Ok(Some(items_of(found).iter().map(|key| bytes_of(key).to_vec()).collect()))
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
    let mut cursor = Some("0".to_owned());
    while cursor.is_some() && keys.len() as u64 <= count {
        let Some(found) = scan(server, &mut cursor).await? else { return random_keys(server, count).await };
        keys.extend(found.into_iter().map(Value::Bulk));
    }
    Ok(keys)
}

/// Fails if a key differs, unless that is accepted.
/// Each key takes several round trips, so on a slow network it leaves keys out after `limit`.
pub async fn compare_keys(
    servers: &mut impl ComparedServers,
    keys: &BTreeSet<DrawnKey>,
    limit: Duration,
    accepted: Accepted,
) -> Result<ComparedKeys> {
    let mut sampled = ComparedKeys::default();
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
        sampled.add(servers, *shard, database, key).await?;
    }
    sampled.judge(accepted).map(|()| sampled)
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
