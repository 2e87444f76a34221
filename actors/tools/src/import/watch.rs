//! Notices the losses that no reply shows: evictions, and a restart or a failover of a server without a majority
//! that keeps its writes on disk.

use crate::cluster::chart::promptly;
use crate::cluster::figures::counted;
use crate::group::access::GroupAccess;
use crate::remote::RemoteInfo;
use anyhow::{Context as _, Result, ensure};
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use std::time::Duration;

/// The time that a server above its `maxmemory` gets to evict.
const EVICTION_WAIT: Duration = Duration::from_millis(500);

/// Each server that was written to, with its INFO before the first write.
#[derive(Default)]
pub struct LossWatch(Vec<(HostPort, RemoteInfo)>);

impl LossWatch {
    pub fn note(&mut self, address: &HostPort, info: RemoteInfo) {
        let is_known =
            |(known, old): &(HostPort, RemoteInfo)| known == address && old.text("run_id") == info.text("run_id");
        if !self.0.iter().any(is_known) {
            self.0.push((address.clone(), info));
        }
    }

    pub async fn check(&self, access: &GroupAccess) -> Result<()> {
        for (address, before) in &self.0 {
            let is_durable = before.is_in_group() && before.number("aof_enabled") == 1;
            let now = match info_after_eviction(access, address).await {
                // A majority of its group has the keys.
                Err(_) if is_durable => continue,
                now => now.with_context(|| format!("cannot confirm that {address} still has the keys"))?,
            };
            let is_same_run = now.text("run_id") == before.text("run_id");
            if !is_durable {
                ensure!(is_same_run, "{address} has restarted meanwhile, and may have lost keys");
                ensure!(now.text("role") == "master", "{address} is no longer a primary, so keys may be lost");
            }
            let evicted = if is_same_run { now.growth_since(before, "evicted_keys") } else { 0 };
            ensure!(evicted == 0, "{address} has evicted {} meanwhile. Give it more room", counted(evicted, "key"));
        }
        Ok(())
    }
}

/// The last batch may take a server above its limit, and the eviction then follows its replies.
async fn info_after_eviction(access: &GroupAccess, address: &HostPort) -> Result<RemoteInfo> {
    let ask = async || promptly(address, async { access.connect(address).await?.info().await }).await;
    let info = ask().await?;
    let limit = info.number("maxmemory");
    if limit == 0 || info.counted_memory() <= limit || info.text("maxmemory_policy") == "noeviction" {
        return Ok(info);
    }
    time::sleep(EVICTION_WAIT).await;
    ask().await
}
