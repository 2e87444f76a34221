//! Turns a promotion by Sentinel into a FAILOVER, if the old primary still answers.
//!
//! Sentinel promotes a replica first and demotes the old primary seconds later, which loses every write in between. So the
//! replica delays Sentinel's transaction and asks its primary for `FAILOVER TO` itself. The transaction then runs in any case.

use super::LinkError;
use super::outgoing::{request, sign_in};
use simurgh_cluster::replication::PeerError;
use simurgh_kernel::net::NetStream;
use simurgh_kernel::{core, time};
use simurgh_node::Node;
use simurgh_protocol::config::{ConfigKey, HostPort};
use simurgh_store::role::UpstreamStage;
use std::sync::Arc;
use std::time::Duration;

/// A primary that is silent for this part of the timeout counts as dead, so an automatic failover is hardly delayed.
const GREETING_SHARE: u32 = 4;
const POLL_INTERVAL: Duration = Duration::from_millis(5);
const NOT_ONLINE: &str = "replica is not online";
/// Sentinel sees a promotion within one second, and tells the other Sentinels within two more.
const ANNOUNCEMENT: Duration = Duration::from_secs(3);

/// Returns when this replica has become the primary, or within `replica-switchover-timeout-ms`.
pub async fn switch_over(node: &Arc<Node>) {
    let timeout =
        Duration::from_millis(node.configuration().current().settings.number(ConfigKey::ReplicaSwitchoverTimeoutMs));
    let upstream = node.store().replication().peers().upstream.clone();
    let Some(upstream) = upstream.filter(|upstream| upstream.stage == UpstreamStage::Connected && !timeout.is_zero())
    else {
        return;
    };
    let primary = upstream.address;
    let outcome = within(timeout, request_failover(node, &primary, timeout)).await;
    if node.store().replication().is_replica() {
        let cause =
            outcome.map_or_else(|error| error.to_string(), |()| "it aborted the FAILOVER; see its log".to_owned());
        tracing::warn!("No switchover with the primary {primary}: {cause}. Writes that it still accepts will be lost");
        return;
    }
    tracing::info!("The primary {primary} has handed over its role for Sentinel's failover");
    let (node, epoch) = (node.clone(), node.store().replication().epoch());
    core::spawn(async move {
        if let Err(error) = finish_demotion(&node, epoch, &primary).await {
            tracing::warn!(
                "Clients may still use the former primary {primary}: {error}. Send it CLIENT KILL TYPE normal"
            );
        }
    });
}

async fn within<T>(limit: Duration, work: impl Future<Output = Result<T, LinkError>>) -> Result<T, LinkError> {
    let late = || LinkError::Refused("it was too slow for replica-switchover-timeout-ms".to_owned());
    time::timeout(limit, work).await.map_err(|_| late())?
}

/// Returns when the primary has finished or aborted the FAILOVER.
async fn request_failover(node: &Node, primary: &HostPort, timeout: Duration) -> Result<(), LinkError> {
    let mut socket = within(timeout / GREETING_SHARE, connect_if_monitored(node, primary)).await?;
    let live = node.configuration().current();
    let host = match (&live.config.replication.announced_address, socket.local_address()?) {
        (Some(announced), _) => String::from_utf8_lossy(announced).into_owned(),
        (None, local) => local.host(),
    };
    let (port, ms) = (live.config.replication.announced_port.to_string(), timeout.as_millis().to_string());
    while let Err(error) = ask(node, &mut socket, &["FAILOVER", "TO", &host, &port, "TIMEOUT", &ms], b"+").await {
        // Redis counts a replica that has just loaded its snapshot as online only once the child that sent it has ended.
        if !matches!(&error, LinkError::Refused(why) if why.contains(NOT_ONLINE)) {
            return Err(error);
        }
        time::sleep(POLL_INTERVAL).await;
    }
    // The own promotion comes too early as a signal: Sentinel's CLIENT KILL could still cut the old primary's handshake.
    while ask(node, &mut socket, &["INFO", "replication"], b"master_failover_state:").await? != b"no-failover" {
        time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// A primary that Sentinel would not demote, such as the source of a migration, must keep its role.
async fn connect_if_monitored(node: &Node, primary: &HostPort) -> Result<NetStream, LinkError> {
    let mut socket = sign_in(node, primary).await?;
    if ask(node, &mut socket, &["PUBSUB", "NUMSUB", "__sentinel__:hello"], b":").await? == b"0" {
        return Err(LinkError::Refused("no Sentinel monitors it".to_owned()));
    }
    Ok(socket)
}

/// Sentinel sends nothing to a server that follows the right primary, so the rest of its demotion is sent from here.
async fn finish_demotion(node: &Node, epoch: u64, former: &HostPort) -> Result<(), LinkError> {
    if let Err(error) = ask(node, &mut sign_in(node, former).await?, &["CONFIG", "REWRITE"], b"+").await {
        tracing::info!("The former primary {former} has not saved its new role: {error}");
    }
    // A client that reconnected earlier would get the old address again.
    time::sleep(ANNOUNCEMENT).await;
    if node.store().replication().epoch() == epoch {
        let mut socket = sign_in(node, former).await?;
        for kind in ["normal", "pubsub"] {
            ask(node, &mut socket, &["CLIENT", "KILL", "TYPE", kind], b":").await?;
        }
    }
    Ok(())
}

/// Sends a command, and returns the rest of the first line of its reply that begins with `prefix`.
async fn ask(node: &Node, socket: &mut NetStream, words: &[&str], prefix: &[u8]) -> Result<Vec<u8>, LinkError> {
    let (mut line, mut exchange) = request(node, socket, words).await?;
    if line.starts_with(b"-") {
        return Err(LinkError::Refused(format!("it answered {} with {}", words[0], line.escape_ascii())));
    }
    // The text of INFO ends with an empty line. The other replies end with the wanted line.
    let (is_text, mut found) = (line.starts_with(b"$"), None);
    loop {
        found = found.or(line.strip_prefix(prefix).map(Vec::from));
        if line.is_empty() || (found.is_some() && !is_text) {
            return Ok(found.ok_or(PeerError::Malformed("a reply lacks a field"))?);
        }
        line = exchange.line().await?;
    }
}
