//! The two servers: starts replication, waits for it, and compares the numbers of keys.

use super::comparison::ComparedServers;
use super::differences::differing_defaults;
use super::progress::{bar, show_progress};
use crate::group_view::GroupView;
use crate::moving::{judge, settings_of};
use crate::remote::{RemoteInfo, RemoteServer, text_of};
use anyhow::{Context as _, Result, bail, ensure};
use simurgh_kernel::net::tls::TlsClient;
use simurgh_kernel::{random, time};
use simurgh_protocol::resp::decode::Value;
use simurgh_store::verdict::{Accepted, LossKind, Verdict};
use std::net::IpAddr;
use std::time::Duration;

const TICK: Duration = Duration::from_millis(50);
/// How long the link may be down, in total, while the source prepares no snapshot.
const DOWN_MAX: Duration = Duration::from_secs(10);
/// The same if the target counts its attempts, and has made more than [`ATTEMPTS_MAX`].
const DOWN_WITH_ATTEMPTS_MAX: Duration = Duration::from_secs(2);
const ATTEMPTS_MAX: u64 = 3;
/// A replica that has refused its primary's data tries again within this time, so an earlier refusal may have been mended.
const REFUSAL_AGE_MAX: Duration = Duration::from_secs(5);
/// How often a marker is published, one second apart.
const MARKERS_MAX: usize = 60;

pub struct ServerPair {
    pub source: RemoteServer,
    pub target: RemoteServer,
    /// False if the source has only SYNC, which shares no offset with the replica.
    pub has_offsets: bool,
    pub tls: Option<TlsClient>,
}

impl ServerPair {
    pub fn new(source: RemoteServer, target: RemoteServer, tls: Option<TlsClient>) -> Self {
        Self { source, target, has_offsets: true, tls }
    }

    /// A full sync deletes the target's data, so swapped arguments must not start one.
    pub async fn attach(&mut self, accepted: Accepted) -> Result<()> {
        let (original, copy) = (self.source.info().await?, self.target.info().await?);
        let (url, target) = (self.source.url.clone(), self.target.url.address.clone());
        let (host, port) = (url.address.host.as_str(), url.address.port.to_string());
        ensure!(original.text("run_id") != copy.text("run_id"), "the source and the target are the same server");
        copy.check_release()?;
        ensure!(
            !copy.is_in_group(),
            "{target} is in a group, which follows no other server. Copy into a single node, switch to it, and then send \
             GROUP CREATE there"
        );
        if let Some(view) = GroupView::of(&original).filter(|view| !view.is_from_primary()) {
            let primary = view.primary_node().map_or_else(|| "missing".to_owned(), ToString::to_string);
            bail!("{} is not a primary. The primary of its group is {primary}", url.address);
        }
        ensure!(original.text("role") == "master", "{} is not a primary", url.address);
        if (copy.text("master_host"), copy.text("master_port")) != (host, &port) {
            ensure!(copy.text("role") == "master", "{target} already follows another address");
            let is_empty = copy.is_empty();
            ensure!(
                is_empty,
                "{target} holds data, which following would delete. The source comes first, then an empty target"
            );
        }
        self.check_databases(&original).await?;
        self.check_permission().await?;
        let defaults = differing_defaults(&settings_of(&mut self.source).await?, &settings_of(&mut self.target).await?);
        judge(&defaults, accepted).context("Do not switch")?;
        if accepted == Accepted::All && self.target.setting("accept-loss").await?.is_some() {
            self.target.ask(&["CONFIG", "SET", "accept-loss", "yes"]).await?;
        }
        self.choose_transport().await?;
        if !url.login.password.is_empty() {
            self.target.ask(&[&b"CONFIG"[..], b"SET", b"masteruser", &url.login.user]).await?;
            self.target.ask(&[&b"CONFIG"[..], b"SET", b"masterauth", &url.login.password]).await?;
        }
        self.target.ask(&["REPLICAOF", host, &port]).await.map(drop)
    }

    /// Redis ends when a snapshot has a database that it lacks.
    async fn check_databases(&mut self, original: &RemoteInfo) -> Result<()> {
        let highest = original.highest_database();
        let count = self.target.numeric_setting("databases").await?;
        if let Some((highest, count)) = highest.zip(count) {
            let (source, target) = (&self.source.url.address, &self.target.url.address);
            ensure!(
                highest < count,
                "{source} has keys in database {highest}, and {target} has only {count} databases. Raise `databases`"
            );
        }
        Ok(())
    }

    /// Fails if the source says that its user may not replicate.
    async fn check_permission(&mut self) -> Result<()> {
        let user = String::from_utf8_lossy(&self.source.url.login.user).into_owned();
        let user = if user.is_empty() { "default" } else { &user };
        for command in [&["PSYNC", "?", "-1"][..], &["SYNC"]] {
            // A refusal is a bulk string. An error means that the question could not be asked.
            let reply = self.source.exchange(&[&["ACL", "DRYRUN", user], command].concat()).await?;
            if !matches!(reply, Value::Bulk(_)) || text_of(&reply) == "OK" {
                return Ok(());
            }
        }
        bail!("the user {user} may not replicate from {}. Give it +psync +replconf +ping", self.source.url.address)
    }

    /// The target reaches the source as this tool does. It is never made to give up TLS.
    async fn choose_transport(&mut self) -> Result<()> {
        let (source, target) = (self.source.url.address.clone(), self.target.url.address.clone());
        let uses_tls = self.target.setting("tls-replication").await?.is_some_and(|value| value == "yes");
        ensure!(
            self.source.url.is_tls || !uses_tls,
            "{target} has tls-replication yes, and {source} is not a TLS port. Name the source's tls-port with rediss://"
        );
        if self.source.url.is_tls && !uses_tls {
            self.target.ask(&["CONFIG", "SET", "tls-replication", "yes"]).await.with_context(|| {
                format!("{target} needs tls-cert-file, tls-key-file and tls-ca-cert-file to replicate over TLS")
            })?;
        }
        Ok(())
    }

    /// Waits until the target has every write that the source has now.
    pub async fn catch_up(&mut self) -> Result<()> {
        let (first_original, first_copy) = (self.source.info().await?, self.target.info().await?);
        let wanted = first_original.number("master_repl_offset");
        let mut down = Duration::ZERO;
        loop {
            let (copy, original) = (self.target.info().await?, self.source.info().await?);
            let offset = copy.number("master_repl_offset");
            let attempts = copy.growth_since(&first_copy, "master_total_sync_attempts");
            let refusal = copy.text("replica_refusal");
            let snapshots = original.growth_since(&first_original, "sync_full");
            if copy.text("master_link_status") == "up" {
                if copy.text("master_replid") != original.text("master_replid") {
                    return self.pass_marker().await;
                }
                if offset >= wanted {
                    show_progress("");
                    return Ok(());
                }
                show_progress(&format!("catching up: {} bytes behind", wanted - offset));
            } else if !refusal.is_empty() && (refusal != first_copy.text("replica_refusal") || down >= REFUSAL_AGE_MAX)
            {
                show_progress("");
                let target = &self.target.url.address;
                bail!(
                    "Do not switch: {target} has stopped, because {refusal}. --accept-loss does that. REPLICAOF NO ONE ends the attempts"
                );
            } else if copy.number("master_sync_in_progress") == 1 {
                show_progress(&transfer_progress(&copy));
            } else if snapshots > ATTEMPTS_MAX
                || down >= if attempts > ATTEMPTS_MAX { DOWN_WITH_ATTEMPTS_MAX } else { DOWN_MAX }
            {
                show_progress("");
                bail!("{}", self.explain_failure(snapshots, &original, &copy));
            } else if original.prepares_snapshot() {
                show_progress("waiting for the source's snapshot");
            } else {
                show_progress("connecting");
                down += TICK;
            }
            time::sleep(TICK).await;
        }
    }

    /// Waits for a new checkpoint of a target with `engine-max-size`, because an engine measures its data only then.
    pub async fn measure_engine(&mut self) -> Result<()> {
        let info = self.target.info().await?;
        if !info.has_engine() || info.data_limit().bytes == 0 {
            return Ok(());
        }
        // A user without this right still waits for a checkpoint that is running.
        self.target.exchange(&["BGREWRITEAOF"]).await?;
        let awaited = ["aof_rewrite_scheduled", "aof_rewrite_in_progress", "engine_checkpoint_in_progress"];
        // Under load there may never be a moment without a checkpoint. The first one that ends may have begun too early.
        let enough = info.number("engine_checkpoints").saturating_add(2);
        loop {
            let info = self.target.info().await?;
            if awaited.iter().all(|field| info.number(field) == 0)
                || info.number("engine_checkpoints") >= enough
                || info.text("engine_last_checkpoint_status") == "err"
            {
                show_progress("");
                return Ok(());
            }
            show_progress("measuring the target's data");
            time::sleep(TICK).await;
        }
    }

    /// Catches up without offsets: a published message reaches the replica after all earlier writes, and changes no data.
    async fn pass_marker(&mut self) -> Result<()> {
        let channel = format!("simurgh-follow-{:016x}", random::entropy_u64());
        let mut listener = self.target.connect_again(self.tls.as_ref()).await?;
        let purpose = "without PSYNC, a published message must show that the target has caught up";
        listener.ask(&["SUBSCRIBE", &channel]).await.context(purpose)?;
        for _ in 0..MARKERS_MAX {
            self.source.ask(&["PUBLISH", &channel, ""]).await.context(purpose)?;
            if let Ok(message) = time::timeout(Duration::from_secs(1), listener.reply()).await {
                message?;
                let (original, copy) = (self.source.info().await?, self.target.info().await?);
                self.has_offsets = original.text("master_replid") == copy.text("master_replid");
                show_progress("");
                return Ok(());
            }
            show_progress("catching up");
        }
        bail!("{purpose}, and none has arrived at {} within {MARKERS_MAX} seconds", self.target.url.address)
    }

    /// `snapshots` is the number of full syncs that the source has begun meanwhile.
    fn explain_failure(&self, snapshots: u64, original: &RemoteInfo, copy: &RemoteInfo) -> String {
        let (source, target) = (&self.source.url.address, &self.target.url.address);
        let cause = if !copy.text("replica_refusal").is_empty() {
            copy.text("replica_refusal").to_owned()
        } else if snapshots > 0 {
            let (newer, older) = (original.text("redis_version"), copy.text("redis_version"));
            format!(
                "the full sync begins and fails. Check that version {older} reads the data of version {newer}, and the \
                 source's client-output-buffer-limit"
            )
        } else if is_loopback(&source.host) && !is_loopback(&target.host) {
            format!("for the target, {} is its own machine. Name the source as the target reaches it", source.host)
        } else if self.source.url.is_tls {
            "no sync begins. Check that it reaches that address, and that each server trusts the other's certificate"
                .to_owned()
        } else {
            "no sync begins. Check that it reaches that address, and that the source permits PSYNC or SYNC".to_owned()
        };
        format!(
            "{target} cannot sync with {source}: {cause}. Its log has the error; REPLICAOF NO ONE ends the attempts"
        )
    }

    /// Finds keys that only the target has. It can tell only while nothing is written.
    pub async fn compare_counts(&mut self, verdict: &mut Verdict) -> Result<()> {
        let before = self.source.info().await?;
        self.catch_up().await?;
        let (copy, after) = (self.target.info().await?, self.source.info().await?);
        let is_quiet = before.text("master_repl_offset") == after.text("master_repl_offset")
            && before.lasting_keys() == after.lasting_keys();
        let listed = |info: &RemoteInfo| {
            let counts = info.lasting_keys().into_iter().map(|(database, keys)| format!("db{database}={keys}"));
            counts.collect::<Vec<_>>().join(" ")
        };
        if is_quiet && after.lasting_keys() != copy.lasting_keys() {
            let counts = format!("[{}] on the source, [{}] on the target", listed(&after), listed(&copy));
            verdict.add(LossKind::Data, &format!("the numbers of keys without an expiry differ: {counts}"));
        }
        Ok(())
    }
}

impl ComparedServers for ServerPair {
    fn sides(&mut self) -> (&mut [RemoteServer], &mut [RemoteServer]) {
        (std::slice::from_mut(&mut self.source), std::slice::from_mut(&mut self.target))
    }

    fn owner_of(&self, _key: &[u8]) -> usize {
        0
    }

    async fn catch_up_with(&mut self, _shard: usize) -> Result<()> {
        self.catch_up().await
    }
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

/// The size of a streamed snapshot is not known in advance.
fn transfer_progress(copy: &RemoteInfo) -> String {
    let (read, total) = (copy.number("master_sync_read_bytes"), copy.number("master_sync_total_bytes"));
    format!("copying: {} MiB {}", read >> 20, if total > 0 { bar(read, total) } else { String::new() })
}
