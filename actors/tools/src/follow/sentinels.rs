//! The Sentinels that watch the source: notices them, and asks them what they see.

use crate::remote::{RemoteServer, text_of};
use crate::reply_fields::text_in;
use crate::url::ServerUrl;
use anyhow::{Context as _, Result, bail, ensure};
use simurgh_kernel::net::tls::TlsClient;
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::decode::Value;
use std::time::Duration;

/// Each Sentinel subscribes to this channel of every server that it watches, and greets there every two seconds.
const HELLO_CHANNEL: &str = "__sentinel__:hello";
const HELLO_TIMEOUT: Duration = Duration::from_secs(3);
/// The `replica-priority` that Sentinel prefers to all others.
pub const BEST_PRIORITY: &str = "1";

/// Whether a Sentinel watches the server. `None` if the server does not tell.
pub async fn is_watched(server: &mut RemoteServer) -> Result<Option<bool>> {
    Ok(match server.exchange(&["PUBSUB", "NUMSUB", HELLO_CHANNEL]).await? {
        Value::Array(items) => items.last().map(|count| *count != Value::Integer(0)),
        _ => None,
    })
}

/// The address in the next greeting of a Sentinel. Any client can publish one, so it is only shown to the operator.
pub async fn overhear_address(server: &RemoteServer, tls: Option<&TlsClient>) -> Option<HostPort> {
    let mut listener = server.connect_again(tls).await.ok()?;
    listener.ask(&["SUBSCRIBE", HELLO_CHANNEL]).await.ok()?;
    let Value::Array(message) = time::timeout(HELLO_TIMEOUT, listener.reply()).await.ok()?.ok()? else { return None };
    let greeting = text_of(message.last()?);
    let mut parts = greeting.split(',');
    let is_plain = |host: &&str| host.chars().all(|letter| letter.is_ascii_alphanumeric() || ".:-_".contains(letter));
    Some(HostPort { host: parts.next().filter(is_plain)?.to_owned(), port: parts.next()?.parse().ok()? })
}

/// What a Sentinel says about each of some servers or other Sentinels.
async fn list(sentinel: &mut RemoteServer, request: &[&str]) -> Result<Vec<Value>> {
    let Value::Array(instances) = sentinel.ask(request).await? else {
        bail!("{} does not answer as a Sentinel", sentinel.url.address)
    };
    Ok(instances)
}

fn address_of(instance: &Value) -> Result<HostPort> {
    let port = text_in(instance, "port").parse().context("a Sentinel names a server without a port")?;
    Ok(HostPort { host: text_in(instance, "ip"), port })
}

/// Connections to all Sentinels of one primary. The first is the one that the operator has named.
pub struct Sentinels {
    /// The name by which clients ask for the primary.
    pub service: String,
    servers: Vec<RemoteServer>,
}

impl Sentinels {
    /// Servers are known by their run ids, because the Sentinels may use other addresses than this tool. `which` names the
    /// primary in errors.
    pub async fn connect(url: ServerUrl, (which, run_id): (&str, &str), tls: Option<&TlsClient>) -> Result<Self> {
        let mut first = RemoteServer::connect(url, tls).await?;
        let mut primaries = list(&mut first, &["SENTINEL", "MASTERS"]).await?;
        primaries.retain(|primary| text_in(primary, "runid") == run_id);
        let service = match primaries.as_slice() {
            [] => bail!("{} does not watch the {which} as a primary", first.url.address),
            [primary] => text_in(primary, "name"),
            _ => bail!("{} watches the {which} under several names. Remove all but one", first.url.address),
        };
        let others = list(&mut first, &["SENTINEL", "SENTINELS", &service]).await?;
        let mut servers = vec![first];
        for other in others {
            let url = ServerUrl { address: address_of(&other)?, ..servers[0].url.clone() };
            let advice = "every Sentinel must be up. SENTINEL RESET makes the others forget one that is gone";
            servers.push(RemoteServer::connect(url, tls).await.context(advice)?);
        }
        Ok(Self { service, servers })
    }

    /// The primary's address, as the first Sentinel knows it.
    pub async fn primary_address(&mut self) -> Result<HostPort> {
        address_of(&self.servers[0].ask(&["SENTINEL", "MASTER", &self.service]).await?)
    }

    /// Fails if a failover could choose another replica although the target has the best priority.
    pub async fn check_no_rival(&mut self, target_id: &str) -> Result<()> {
        for replica in list(&mut self.servers[0], &["SENTINEL", "REPLICAS", &self.service]).await? {
            ensure!(
                text_in(&replica, "runid") == target_id || text_in(&replica, "slave-priority") != BEST_PRIORITY,
                "{} has replica-priority {BEST_PRIORITY}, so the Sentinels could promote it instead. Raise that number",
                address_of(&replica)?
            );
        }
        Ok(())
    }

    /// The target's address, if every Sentinel sees it as a sound replica with the best priority.
    pub async fn preferred_replica(&mut self, target_id: &str) -> Result<HostPort> {
        let wanted = [
            ("runid", target_id),
            ("flags", "slave"),
            ("role-reported", "slave"),
            ("master-link-status", "ok"),
            ("slave-priority", BEST_PRIORITY),
        ];
        let mut addresses = Vec::new();
        for server in &mut self.servers {
            let replicas = list(server, &["SENTINEL", "REPLICAS", &self.service]).await?;
            let is_wanted = |replica: &&Value| wanted.iter().all(|(field, value)| text_in(replica, field) == *value);
            let Some(target) = replicas.iter().find(is_wanted) else {
                bail!(
                    "{} does not see the target as a sound replica. It must reach the target, and log in as at the source",
                    server.url.address
                );
            };
            addresses.push(address_of(target)?);
        }
        Ok(addresses.swap_remove(0))
    }

    /// Fails unless every Sentinel takes this server for a sound primary, and none is in a failover.
    pub async fn check_primary(&mut self, run_id: &str) -> Result<()> {
        for server in &mut self.servers {
            let primary = server.ask(&["SENTINEL", "MASTER", &self.service]).await?;
            ensure!(
                text_in(&primary, "runid") == run_id && text_in(&primary, "flags") == "master",
                "{} sees the primary at {}, with the flags {}",
                server.url.address,
                address_of(&primary)?,
                text_in(&primary, "flags").escape_debug()
            );
        }
        Ok(())
    }

    /// Fails unless every Sentinel sends its clients to this address.
    pub async fn check_announced(&mut self, address: &HostPort) -> Result<()> {
        let expected = [address.host.clone(), address.port.to_string()].map(|word| Value::Bulk(word.into()));
        for server in &mut self.servers {
            let named = server.ask(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", &self.service]).await?;
            ensure!(named == Value::Array(expected.to_vec()), "{} does not name {address}", server.url.address);
        }
        Ok(())
    }

    /// Returns the Sentinel's refusal, if any. After an error the failover may have begun.
    pub async fn order_failover(&mut self) -> Result<Option<String>> {
        Ok(match self.servers[0].exchange(&["SENTINEL", "FAILOVER", &self.service]).await? {
            Value::Error(text) => Some(text.escape_ascii().to_string()),
            _ => None,
        })
    }
}
