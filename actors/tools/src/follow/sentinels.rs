//! The Sentinels that watch the source: notices them, and asks them what they see.

use crate::remote::{RemoteServer, fields_of, text_of};
use crate::url::ServerUrl;
use anyhow::{Context as _, Result, bail, ensure};
use simurgh_kernel::net::tls::TlsClient;
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::decode::Value;
use std::collections::BTreeMap;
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

/// What a Sentinel says about a server or another Sentinel.
struct Instance(BTreeMap<String, String>);

impl Instance {
    async fn list(sentinel: &mut RemoteServer, request: &[&str]) -> Result<Vec<Self>> {
        let Value::Array(items) = sentinel.ask(request).await? else {
            bail!("{} does not answer as a Sentinel", sentinel.url.address)
        };
        Ok(items.iter().map(|item| Self(fields_of(item))).collect())
    }

    fn text(&self, field: &str) -> &str {
        self.0.get(field).map_or("", String::as_str)
    }

    fn address(&self) -> Result<HostPort> {
        let port = self.text("port").parse().context("a Sentinel names a server without a port")?;
        Ok(HostPort { host: self.text("ip").to_owned(), port })
    }
}

/// Connections to all Sentinels of one primary. The first is the one that the operator has named.
pub struct Sentinels {
    /// The name by which clients ask for the primary.
    pub service: String,
    servers: Vec<RemoteServer>,
}

impl Sentinels {
    /// Servers are known by their run ids, because the Sentinels may use other addresses than this tool.
    pub async fn connect(url: ServerUrl, source_id: &str, tls: Option<&TlsClient>) -> Result<Self> {
        let mut first = RemoteServer::connect(url, tls).await?;
        let mut primaries = Instance::list(&mut first, &["SENTINEL", "MASTERS"]).await?;
        primaries.retain(|primary| primary.text("runid") == source_id);
        let service = match primaries.as_slice() {
            [] => bail!("{} does not watch the source as a primary", first.url.address),
            [primary] => primary.text("name").to_owned(),
            _ => bail!("{} watches the source under several names. Remove all but one", first.url.address),
        };
        let others = Instance::list(&mut first, &["SENTINEL", "SENTINELS", &service]).await?;
        let mut servers = vec![first];
        for other in others {
            let url = ServerUrl { address: other.address()?, ..servers[0].url.clone() };
            let advice = "every Sentinel must be up. SENTINEL RESET makes the others forget one that is gone";
            servers.push(RemoteServer::connect(url, tls).await.context(advice)?);
        }
        Ok(Self { service, servers })
    }

    /// Fails if a failover could choose another replica although the target has the best priority.
    pub async fn check_no_rival(&mut self, target_id: &str) -> Result<()> {
        for replica in Instance::list(&mut self.servers[0], &["SENTINEL", "REPLICAS", &self.service]).await? {
            ensure!(
                replica.text("runid") == target_id || replica.text("slave-priority") != BEST_PRIORITY,
                "{} has replica-priority {BEST_PRIORITY}, so the Sentinels could promote it instead. Raise that number",
                replica.address()?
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
            let replicas = Instance::list(server, &["SENTINEL", "REPLICAS", &self.service]).await?;
            let is_wanted = |replica: &&Instance| wanted.iter().all(|(field, value)| replica.text(field) == *value);
            let Some(target) = replicas.iter().find(is_wanted) else {
                bail!(
                    "{} does not see the target as a sound replica. It must reach the target, and log in as at the source",
                    server.url.address
                );
            };
            addresses.push(target.address()?);
        }
        Ok(addresses.swap_remove(0))
    }

    /// Fails unless every Sentinel takes this server for a sound primary, and none is in a failover.
    pub async fn check_primary(&mut self, run_id: &str) -> Result<()> {
        for server in &mut self.servers {
            let primary = Instance(fields_of(&server.ask(&["SENTINEL", "MASTER", &self.service]).await?));
            ensure!(
                primary.text("runid") == run_id && primary.text("flags") == "master",
                "{} sees the primary at {}, with the flags {}",
                server.url.address,
                primary.address()?,
                primary.text("flags").escape_debug()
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
