//! Waits for the copy to catch up, and compares the two clusters.

use super::super::comparison::ComparedServers;
use super::super::differences::{Differences, Severity};
use super::super::profile::ServerProfile;
use super::super::progress::show_progress;
use super::ClusterMove;
use super::indexes::Stage;
use super::source::SourceShard;
use crate::remote::RemoteServer;
use crate::together::together;
use anyhow::{Result, bail};
use simurgh_kernel::time;
use simurgh_protocol::HashSlot;
use simurgh_protocol::resp::decode::Value;
use simurgh_storage::rdb::functions;
use simurgh_store::verdict::{LossKind, Verdict};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const POLL: Duration = Duration::from_millis(5);

/// For each database, its keys and how many of them have no expiry.
#[derive(Default, PartialEq, Eq)]
pub struct KeyCounts(BTreeMap<String, (u64, u64)>);

impl KeyCounts {
    async fn read(servers: &mut [RemoteServer]) -> Result<Self> {
        let mut counts = Self::default();
        for info in together(servers.iter_mut().map(RemoteServer::info)).await? {
            for (database, keys) in info.databases() {
                counts.0.entry(database.to_owned()).or_default().0 += keys;
            }
            for (database, keys) in info.lasting_keys() {
                counts.0.entry(database.to_owned()).or_default().1 += keys;
            }
        }
        counts.0.retain(|_, (keys, _)| *keys > 0);
        Ok(counts)
    }

    pub fn total(&self) -> u64 {
        self.0.values().map(|(keys, _)| keys).sum()
    }

    fn listed(&self) -> String {
        let rows =
            self.0.iter().map(|(database, (keys, lasting))| format!("db{database}={keys} ({lasting} without expiry)"));
        rows.collect::<Vec<_>>().join(", ")
    }
}

/// Connections to the primaries of both clusters, in the order of the shards and of the groups.
pub struct ClusterPair<'a> {
    whole: &'a ClusterMove<'a>,
    pub sources: Vec<RemoteServer>,
    pub targets: Vec<RemoteServer>,
}

impl<'a> ClusterPair<'a> {
    pub async fn connect(whole: &'a ClusterMove<'a>) -> Result<Self> {
        let (sources, mut targets) = (whole.source.connect(whole.tls).await?, whole.target.connect(whole.tls).await?);
        whole.target.check_unchanged(&mut targets).await?;
        Ok(Self { whole, sources, targets })
    }

    /// Waits until the target has every write that the source has now.
    pub async fn catch_up(&mut self) -> Result<()> {
        let waits =
            self.whole.source.shards.iter().zip(&mut self.sources).map(|(shard, server)| catch_up(shard, server));
        together(waits).await.map(drop)
    }

    /// The counts of the source and of the target.
    pub async fn count(&mut self) -> Result<(KeyCounts, KeyCounts)> {
        Ok((KeyCounts::read(&mut self.sources).await?, KeyCounts::read(&mut self.targets).await?))
    }

    /// Needs a paused source. Then neither side deletes expired keys, so even those must agree. Returns the number of keys.
    pub async fn compare_counts(&mut self) -> Result<u64> {
        let (original, copy) = self.count().await?;
        let (old, new) = (original.listed(), copy.listed());
        let mut verdict = Verdict::default();
        if original != copy {
            verdict.add(
                LossKind::Data,
                &format!("the numbers of keys differ: [{old}] on the source, [{new}] on the target"),
            );
        }
        self.whole.judge(&verdict)?;
        Ok(original.total())
    }

    /// Gives each group the libraries of all shards, since its slots may come from any. Returns what stood in the way.
    pub async fn copy_functions(&mut self) -> Result<Option<String>> {
        let mut libraries = BTreeSet::new();
        for source in &mut self.sources {
            match source.exchange(&["FUNCTION", "DUMP"]).await? {
                Value::Bulk(payload) => libraries.extend(functions::restore(&payload)?.into_iter().map(Vec::from)),
                _ if source.info().await?.number("number_of_libraries") == 0 => {}
                _ => return Ok(Some(format!("{} has functions, and refuses FUNCTION DUMP.", source.url.address))),
            }
        }
        let payload = functions::dump(libraries.iter().map(Vec::as_slice));
        for target in &mut self.targets {
            if let Value::Error(text) = target.exchange(&[&b"FUNCTION"[..], b"RESTORE", &payload, b"FLUSH"]).await? {
                let (address, text) = (&target.url.address, String::from_utf8_lossy(&text));
                return Ok(Some(format!(
                    "{address} refuses the functions: {text}. All shards must agree on a library's code."
                )));
            }
        }
        Ok(None)
    }

    /// Copies the functions and the indexes. Then compares each shard with each group that takes slots from it, in everything but the keys.
    pub async fn compare_servers(&mut self) -> Result<Differences> {
        let mut found = Differences::default();
        if let Some(obstacle) = self.copy_functions().await? {
            found.add(Severity::Danger, obstacle);
        }
        // An index that the source lists must have come through its stream.
        self.catch_up().await?;
        if let Some(obstacle) = self.whole.copy_indexes(&mut self.targets, Stage::Comparison).await? {
            found.add(Severity::Danger, obstacle);
        }
        // Their `timeout` may have closed the connections that were idle during the builds.
        *self = Self::connect(self.whole).await?;
        let temporary = self.whole.temporary_indexes();
        let (mut originals, mut used) = (Vec::new(), BTreeSet::new());
        for (shard, source) in self.whole.source.shards.iter().zip(&mut self.sources) {
            let mut original = ServerProfile::read(source).await?;
            original.indexes.iter_mut().for_each(|names| names.retain(|name| !temporary.contains(name)));
            used.extend(original.used_commands.iter().cloned());
            originals.push((&shard.slots, original));
        }
        for (group, target) in self.whole.target.primaries.iter().zip(&mut self.targets) {
            let copy = ServerProfile::read(target).await?;
            for (_, original) in originals.iter().filter(|(slots, _)| !slots.intersection(&group.slots).is_empty()) {
                found.compare(original, &copy, self.whole.accepted);
            }
            found.add_unknown_commands(&copy, target.unknown_among(&used).await?.as_deref());
        }
        Ok(found)
    }
}

impl ComparedServers for ClusterPair<'_> {
    fn sides(&mut self) -> (&mut [RemoteServer], &mut [RemoteServer]) {
        (&mut self.sources, &mut self.targets)
    }

    fn owner_of(&self, key: &[u8]) -> usize {
        self.whole.target.owner_of(HashSlot::of_key(key))
    }

    async fn catch_up_with(&mut self, shard: usize) -> Result<()> {
        catch_up(&self.whole.source.shards[shard], &mut self.sources[shard]).await
    }
}

async fn catch_up(shard: &SourceShard, primary: &mut RemoteServer) -> Result<()> {
    let info = primary.info().await?;
    let (id, wanted) = (info.text("master_replid"), info.number("master_repl_offset"));
    let mut is_behind = false;
    loop {
        let applied = shard.applied.borrow().clone();
        let is_primary = info.text("role") == "master" && shard.url().address == primary.url.address;
        let Some(applied) = applied.filter(|applied| is_primary && applied.id == id) else {
            bail!("the copy of the slots {} is being resumed", shard.slots)
        };
        if applied.offset >= wanted {
            if is_behind {
                show_progress("");
            }
            return Ok(());
        }
        is_behind = true;
        show_progress(&format!("catching up: {} bytes behind {}", wanted - applied.offset, primary.url.address));
        time::sleep(POLL).await;
    }
}
