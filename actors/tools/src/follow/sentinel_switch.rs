//! `follow --switch-by`: has the Sentinels promote the target, and loses no write.
//!
//! Sentinel demotes the old primary seconds after it has promoted a replica. So the source is paused before the failover,
//! and this tool demotes it. The pause must be short: it also holds the Sentinels' greetings, and their pings after those.

use super::pair::ServerPair;
use super::sentinels::{BEST_PRIORITY, Sentinels};
use crate::remote::RemoteServer;
use crate::url::ServerUrl;
use crate::waiting::{retry, time_since};
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use simurgh_kernel::net::tls::TlsClient;
use simurgh_kernel::signal::Signals;
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::decode::Value;
use std::io::Write;
use std::time::Duration;

const POLL: Duration = Duration::from_millis(20);
/// A Sentinel reads each server's INFO every ten seconds: first the source's, then the target's.
const SENTINELS_TIMEOUT: Duration = Duration::from_secs(40);
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);
/// For the promotion, and again for the demotion.
const ROLE_TIMEOUT: Duration = Duration::from_secs(20);
/// Until the failover is ordered, the pause ends by itself if the tool is killed.
const FIRST_PAUSE_MS: &str = "10000";
/// From then on, a write at the source could be lost. This is a day.
const FINAL_PAUSE_MS: &str = "86400000";
const IN_DOUBT: &str = "the failover was ordered and has not ended, so the source holds its writes for a day. Run this \
                        command again. If the Sentinels have promoted a third server, send the source REPLICAOF with its \
                        address instead, and then CLIENT UNPAUSE";

pub struct SentinelSwitch {
    pair: ServerPair,
    sentinels: Sentinels,
    /// The target's settings that were changed for the switch, with their former values.
    changed_settings: Vec<(&'static str, String)>,
}

impl SentinelSwitch {
    /// Switches, and returns the name under which the Sentinels watch the primary.
    pub async fn run(mut pair: ServerPair, sentinel: ServerUrl, out: &mut dyn Write) -> Result<String> {
        let original = pair.source.info().await?;
        let sentinels = Sentinels::connect(sentinel, ("source", original.text("run_id")), pair.tls.as_ref()).await?;
        let mut switch = Self { pair, sentinels, changed_settings: Vec::new() };
        let outcome = switch.switch(out).await;
        for (name, value) in &switch.changed_settings {
            if let Err(error) = switch.restore_setting(name, value).await {
                writeln!(out, "Set {name} back to {value} on the target: {error:#}")?;
            }
        }
        outcome.map(|()| switch.sentinels.service)
    }

    /// Whether the target has been promoted from the source's stream, as by a switch that has stopped halfway.
    pub async fn is_begun(pair: &mut ServerPair) -> Result<bool> {
        let original = pair.source.info().await?;
        let copy = pair.target.info().await?;
        let is_demoted = original.text("role") == "slave";
        let shared_id = copy.text(if is_demoted { "master_replid" } else { "master_replid2" });
        Ok(copy.text("role") == "master" && !shared_id.is_empty() && shared_id == original.text("master_replid"))
    }

    /// Ends such a switch, if the Sentinels take the target for the primary. They would demote the source too.
    pub async fn finish(mut pair: ServerPair, sentinel: ServerUrl, out: &mut dyn Write) -> Result<()> {
        let copy = pair.target.info().await?;
        let id = copy.text("run_id");
        writeln!(out, "The target has been promoted. Waiting until the Sentinels name it.")?;
        let connect = async || Sentinels::connect(sentinel.clone(), ("target", id), pair.tls.as_ref()).await;
        let mut sentinels = retry(SENTINELS_TIMEOUT, POLL, connect).await?;
        let address = sentinels.primary_address().await?;
        // Only the first run knew the former values.
        for (name, changed) in [("replica-priority", BEST_PRIORITY), ("replica-switchover-timeout-ms", "0")] {
            if pair.target.setting(name).await?.is_some_and(|value| value == changed) {
                writeln!(
                    out,
                    "The first run may have set {name} {changed} on the target. Set it back, and CONFIG REWRITE."
                )?;
            }
        }
        Self { pair, sentinels, changed_settings: Vec::new() }.complete(&address, time::monotonic_ns(), out).await
    }

    async fn switch(&mut self, out: &mut dyn Write) -> Result<()> {
        writeln!(out, "Waiting until all Sentinels prefer the target.")?;
        let address = self.prepare().await.context("nothing was switched")?;
        // Ctrl-C must not leave the source paused. Each of the remaining steps has a time-out.
        let _ignored = Signals::catch()?;
        let start_ns = time::monotonic_ns();
        let refusal = match self.hold_writes().await {
            Ok(()) => self.sentinels.order_failover().await.context(IN_DOUBT)?,
            Err(error) => Some(format!("{error:#}")),
        };
        if let Some(refusal) = refusal {
            let resumed = self.ask_source(&["CLIENT", "UNPAUSE"]).await;
            resumed.with_context(|| format!("nothing was switched ({refusal}), and the source may be paused"))?;
            bail!("nothing was switched, and the source takes writes again: {refusal}");
        }
        self.complete(&address, start_ns, out).await
    }

    /// The steps after the order for the failover.
    async fn complete(&mut self, address: &HostPort, start_ns: u64, out: &mut dyn Write) -> Result<()> {
        self.swap_roles(address).await.context(IN_DOUBT)?;
        self.move_clients(address).await.context("the target is the primary, but clients may not know it")?;
        let milliseconds = time_since(start_ns).as_millis();
        let target = &self.pair.target.url.address;
        writeln!(out, "Switched in {milliseconds} ms: all Sentinels name {target}, and the source is its replica.")?;
        if let Err(error) = save_settings(&self.pair.source, self.pair.tls.as_ref()).await {
            writeln!(out, "Put replicaof into the source's configuration file: {error:#}")?;
        }
        Ok(())
    }

    /// Makes the target the Sentinels' first choice. Returns its address as they know it.
    async fn prepare(&mut self) -> Result<HostPort> {
        let original = self.pair.source.info().await?;
        let copy = self.pair.target.info().await?;
        self.check_source().await?;
        self.sentinels.check_no_rival(copy.text("run_id")).await?;
        self.change_setting("replica-priority", BEST_PRIORITY).await?;
        // Simurgh sends its primary FAILOVER when Sentinel promotes it. If that fails, Redis 6 ends every pause.
        if original.text("redis_version").starts_with("6.") && copy.is_simurgh() {
            self.change_setting("replica-switchover-timeout-ms", "0").await?;
        }
        let is_preferred = async || self.sentinels.preferred_replica(copy.text("run_id")).await;
        let address = retry(SENTINELS_TIMEOUT, POLL, is_preferred).await?;
        self.pair.catch_up().await?;
        self.sentinels.check_primary(original.text("run_id")).await?;
        Ok(address)
    }

    /// Fails if the source could be paused but not demoted.
    async fn check_source(&mut self) -> Result<()> {
        let source = &mut self.pair.source;
        let is_writable = source.setting("replica-read-only").await?.is_some_and(|value| value == "no");
        ensure!(!is_writable, "the source would take writes as a replica. Set replica-read-only yes there");
        // Queuing checks that a command exists and is permitted.
        source.ask(&["MULTI"]).await?;
        source.ask(&["REPLICAOF", "NO", "ONE"]).await?;
        source.ask(&["CLIENT", "UNPAUSE"]).await?;
        source.ask(&["CLIENT", "KILL", "TYPE", "normal"]).await?;
        source.ask(&["DISCARD"]).await.map(drop)
    }

    /// Returns once the source takes no writes, and the target has all that it took.
    async fn hold_writes(&mut self) -> Result<()> {
        let held = async {
            self.pair.source.ask(&["CLIENT", "PAUSE", FIRST_PAUSE_MS, "WRITE"]).await?;
            self.pair.catch_up().await?;
            self.pair.source.ask(&["CLIENT", "PAUSE", FINAL_PAUSE_MS, "WRITE"]).await?;
            // The first pause has run out if this process was stopped meanwhile.
            self.pair.catch_up().await
        };
        let late = |_| anyhow!("the target has not caught up within {CATCH_UP_TIMEOUT:?}");
        time::timeout(CATCH_UP_TIMEOUT, held).await.map_err(late)?
    }

    /// Waits for the target's promotion, and demotes the source. The writes that it has held then get `-READONLY`.
    async fn swap_roles(&self, address: &HostPort) -> Result<()> {
        let is_promoted = async || {
            let copy = self.pair.target.connect_again(self.pair.tls.as_ref()).await?.info().await?;
            ensure!(copy.text("role") == "master", "the Sentinel has not promoted the target");
            Ok(())
        };
        retry(ROLE_TIMEOUT, POLL, is_promoted).await?;
        let demote = async || {
            self.ask_source(&["REPLICAOF", &address.host, &address.port.to_string()]).await?;
            self.ask_source(&["CLIENT", "UNPAUSE"]).await.map(drop)
        };
        retry(ROLE_TIMEOUT, POLL, demote).await
    }

    /// Some clients ask for the primary only when their connection ends. Sentinel ends none on a server that is a replica already.
    async fn move_clients(&mut self, address: &HostPort) -> Result<()> {
        retry(SENTINELS_TIMEOUT, POLL, async || self.sentinels.check_announced(address).await).await?;
        for kind in ["normal", "pubsub"] {
            retry(ROLE_TIMEOUT, POLL, async || self.ask_source(&["CLIENT", "KILL", "TYPE", kind]).await).await?;
        }
        Ok(())
    }

    /// Asks on a new connection, because a failover closes the old ones.
    async fn ask_source(&self, words: &[&str]) -> Result<Value> {
        self.pair.source.connect_again(self.pair.tls.as_ref()).await?.ask(words).await
    }

    async fn change_setting(&mut self, name: &'static str, value: &str) -> Result<()> {
        let former = self.pair.target.setting(name).await?.context("the target refuses CONFIG GET")?;
        self.pair.target.ask(&["CONFIG", "SET", name, value]).await?;
        self.changed_settings.push((name, former));
        Ok(())
    }

    async fn restore_setting(&self, name: &str, value: &str) -> Result<()> {
        let mut target = self.pair.target.connect_again(self.pair.tls.as_ref()).await?;
        target.ask(&["CONFIG", "SET", name, value]).await?;
        // With the promotion, Sentinel has saved the changed value.
        if target.info().await?.text("role") == "master" {
            save_settings(&target, self.pair.tls.as_ref()).await?;
        }
        Ok(())
    }
}

async fn save_settings(server: &RemoteServer, tls: Option<&TlsClient>) -> Result<()> {
    let mut server = server.connect_again(tls).await?;
    if !server.info().await?.text("config_file").is_empty() {
        server.ask(&["CONFIG", "REWRITE"]).await?;
    }
    Ok(())
}
