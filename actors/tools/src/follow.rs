//! `simurgh follow`: makes one running server the replica of another, compares them, and says when to switch.
//! Between two clusters, `cluster` does the work.
#![allow(clippy::wildcard_enum_match_arm, reason = "all other reply types of a remote server are treated alike")]

mod cluster;
mod comparison;
mod differences;
mod document;
mod glance;
mod pair;
mod profile;
mod progress;
mod sample;
mod sentinel_switch;
mod sentinels;
mod users;

use super::argument_kinds::{option, text};
use super::connect_options::{self, ConnectOptions};
use super::folder::shell_word;
use super::moving;
use super::remote::RemoteServer;
use super::tls_options::TlsOptions;
use super::url::ServerUrl;
use anyhow::{Context as _, Result, bail, ensure};
use clap::{Arg, ArgMatches};
use cluster::ClusterMove;
use comparison::compare_all;
use differences::{Differences, NOTES_HEADING, STEPS_HEADING, Severity};
use pair::ServerPair;
use profile::ServerProfile;
use sentinel_switch::SentinelSwitch;
use simurgh_kernel::core;
use simurgh_store::verdict::Accepted;
use std::cell::RefCell;
use std::io::Write;

pub fn arguments() -> Vec<Arg> {
    let own = vec![
        Arg::new("SOURCE").required(true).help("The primary that has the data"),
        Arg::new("TARGET").required(true).help("The empty server that becomes its replica"),
        option("switch-by", "SENTINEL", "Also switch, by a failover of the Sentinels. Name one of them, with its port"),
        moving::loss_argument(),
    ];
    [own, connect_options::login_arguments("Use TLS with both servers. rediss:// chooses it for one")].concat()
}

/// Returns false if a switch would lose data or break clients.
pub fn run(matches: &ArgMatches, out: &mut dyn Write) -> Result<bool> {
    let connect = ConnectOptions::from_matches(matches);
    let server = |name, subject| connect.server_at(text(matches, name).unwrap_or_default(), subject);
    let source = server("SOURCE", "the source's address")?;
    let target = server("TARGET", "the target's address")?;
    // Sentinels have passwords of their own, so only their address gives a login.
    let sentinel = text(matches, "switch-by").map(|text| ServerUrl::parse(text, connect.tls.is_forced));
    let sentinel = sentinel.transpose().context("cannot read the Sentinel's address")?;
    let uses_tls = [&source, &target].into_iter().chain(&sentinel).any(|url| url.is_tls);
    let tls = connect.tls.client(uses_tls, out)?;
    let accepted = moving::accepted(matches);
    core::run(async {
        let mut source = RemoteServer::connect(source, tls.as_ref()).await?;
        let mut target = RemoteServer::connect(target, tls.as_ref()).await?;
        if are_clusters(&mut source, &mut target).await? {
            ensure!(sentinel.is_none(), "a cluster has no Sentinels. Leave out --switch-by");
            // A closed terminal must not end a copy that has taken hours.
            let out = RefCell::new(out);
            let print = |line: &str| drop(writeln!(out.borrow_mut(), "{line}"));
            let planned = ClusterMove::plan(source, target, (tls.as_ref(), &connect.tls), accepted, &print).await?;
            return planned.run().await.map(|()| true);
        }
        follow(ServerPair::new(source, target, tls), sentinel, accepted, &connect.tls, out).await
    })?
}

async fn follow(
    mut pair: ServerPair,
    sentinel: Option<ServerUrl>,
    accepted: Accepted,
    tls: &TlsOptions,
    out: &mut dyn Write,
) -> Result<bool> {
    let (source, target) = (pair.source.url.address.clone(), pair.target.url.address.clone());
    if let Some(sentinel) = &sentinel
        && SentinelSwitch::is_begun(&mut pair).await?
    {
        return SentinelSwitch::finish(pair, sentinel.clone(), out).await.map(|()| true);
    }
    pair.attach(accepted).await?;
    writeln!(out, "{target} is a replica of {source}, with all databases. It stays one if you stop this command.")?;
    // The second round covers the writes during the full sync and the builds.
    pair.catch_up().await?;
    progress::await_builds(&mut pair.target).await?;
    pair.measure_engine().await?;
    // The source's `timeout` may have closed the idle connection.
    pair.source = pair.source.connect_again(pair.tls.as_ref()).await?;
    pair.catch_up().await?;
    let mut compared = compare_all(&mut pair, accepted).await?;
    pair.compare_counts(&mut compared.losses).await?;
    let original = ServerProfile::read(&mut pair.source).await?;
    let copy = ServerProfile::read(&mut pair.target).await?;
    writeln!(out, "Keys: {} on {source}, {} on {target}.", original.info.keys(), copy.info.keys())?;
    writeln!(out, "{}", compared.summary())?;

    let mut differences = Differences::default();
    differences.add_losses(&compared.losses, accepted);
    differences.compare(&original, &copy, accepted);
    differences.add_unknown_commands(&copy, pair.target.unknown_among(&original.used_commands).await?.as_deref());
    if obstacle_to_failover(&pair, &original).is_none() {
        differences.add_failover_needs(&original, &copy);
    }
    let is_watched = sentinels::is_watched(&mut pair.source).await?;
    if is_watched.is_none() && sentinel.is_none() {
        let text = format!("If Sentinels watch {source}, switch only with --switch-by. It refuses PUBSUB NUMSUB.");
        differences.add(Severity::Step, text);
    }
    let is_safe = !differences.has(Severity::Danger);
    let mut print = |lines: Vec<String>| lines.iter().try_for_each(|line| writeln!(out, "{line}"));
    if let Some(sentinel) = sentinel.filter(|_| is_safe) {
        print(differences.list(Severity::Note, NOTES_HEADING))?;
        if let Some(obstacle) = obstacle_to_failover(&pair, &original) {
            bail!("{source} {obstacle}, so --switch-by cannot be used");
        }
        print(differences.list(Severity::Step, STEPS_HEADING))?;
        let service = SentinelSwitch::run(pair, sentinel, out).await?;
        tell_how_to_leave_sentinels(&copy, &service, out)?;
        return Ok(true);
    }
    print(differences.verdict("Do not switch. Mend this, then run the command again:"))?;
    if !is_safe {
        return Ok(false);
    }
    tell_how_to_switch(&pair, &original, is_watched == Some(true), tls, out).await?;
    Ok(true)
}

async fn tell_how_to_switch(
    pair: &ServerPair,
    original: &ServerProfile,
    is_watched: bool,
    tls: &TlsOptions,
    out: &mut dyn Write,
) -> Result<()> {
    let (source, target) = (&pair.source.url, &pair.target.url);
    if let Some(obstacle) = obstacle_to_failover(pair, original) {
        writeln!(out, "  {} {obstacle}, so FAILOVER cannot be used.", source.address)?;
        if is_watched {
            writeln!(out, "  Stop the Sentinels that watch it: they would undo the switch, and writes would be lost.")?;
        }
        writeln!(out, "  Stop the clients that write, and run this command again. After that:")?;
        writeln!(out, "  {} replicaof no one", client_command(target, tls))?;
    } else if is_watched {
        let sentinel = sentinels::overhear_address(&pair.source, pair.tls.as_ref()).await;
        let sentinel = sentinel.map_or_else(|| "SENTINEL:PORT".to_owned(), |address| address.to_string());
        writeln!(out, "  Sentinels watch {}. They would undo a FAILOVER, and writes would be lost.", source.address)?;
        writeln!(out, "  Run this command again with --switch-by {sentinel}")?;
        return Ok(writeln!(out, "The Sentinels then send their clients to {}.", target.address)?);
    } else {
        let has_others = original.info.number("connected_slaves") > 1;
        let choice = if has_others { " to HOST PORT   # as ROLE lists the target" } else { "" };
        writeln!(out, "  {} failover{choice}", client_command(source, tls))?;
    }
    Ok(writeln!(out, "Then point the clients at {}.", target.address)?)
}

/// In this order the clients can always ask somebody for the primary, and the Sentinels have nobody to promote.
fn tell_how_to_leave_sentinels(target: &ServerProfile, service: &str, out: &mut dyn Write) -> Result<()> {
    let Some(name) = target.setting("group-name") else { return Ok(()) };
    let address = &target.url.address;
    writeln!(out, "To replace the Sentinels by a group, keep this order:")?;
    writeln!(out, "  1. Stop the source and the other replicas for good.")?;
    writeln!(out, "  2. Set group-secret on {address}, and send it GROUP CREATE.")?;
    if name != service {
        writeln!(out, "     First set its group-name to {service:?}, or the clients must ask for {name:?} instead.")?;
    }
    writeln!(out, "  3. Give the clients the group's nodes as their Sentinels.")?;
    Ok(writeln!(out, "  4. Stop the Sentinels, and then start the other nodes.")?)
}

/// Whether both are nodes of clusters. A cluster of one shard may also go into a single server, as its replica.
async fn are_clusters(source: &mut RemoteServer, target: &mut RemoteServer) -> Result<bool> {
    if !source.info().await?.is_in_cluster() {
        return Ok(false);
    }
    if target.info().await?.is_in_cluster() {
        return Ok(true);
    }
    let shards = source.report(&["CLUSTER", "INFO"]).await?.number("cluster_size");
    let (source, target) = (&source.url.address, &target.url.address);
    ensure!(shards <= 1, "{source} is in a cluster of {shards} shards, so {target} needs cluster-enabled yes");
    Ok(false)
}

/// The call of `simurgh cli` that reaches a server, without the password.
fn client_command(url: &ServerUrl, tls: &TlsOptions) -> String {
    let mut command = format!("simurgh cli -h {} -p {}", shell_word(&url.address.host), url.address.port);
    if url.is_tls {
        command += &format!(" --tls{}", tls.as_typed());
    }
    if !url.login.user.is_empty() {
        command += &format!(" --user {}", shell_word(&String::from_utf8_lossy(&url.login.user)));
    }
    command
}

/// Why the source cannot hand its role to the target, if it cannot.
fn obstacle_to_failover(pair: &ServerPair, original: &ServerProfile) -> Option<&'static str> {
    if original.info.is_in_group() {
        Some("hands its role only to members of its group")
    } else {
        (!pair.has_offsets).then_some("has only SYNC")
    }
}
