//! A connection for writes that a failover cannot undo, and the meaning of its error replies.

use crate::cluster::chart::promptly;
use crate::group::access::GroupAccess;
use crate::remote::{RemoteInfo, RemoteServer};
use anyhow::{Result, ensure};
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::decode::Value;

/// The codes of errors that end with a failover, a migration, a start or a script.
const PASSING_CODES: [&str; 8] =
    ["TRYAGAIN", "CLUSTERDOWN", "READONLY", "MASTERDOWN", "REDIRECT", "LOADING", "BUSY", "NOREPLICAS"];

/// Connects, and in a group makes every reply wait for a majority. Returns the server's INFO too.
pub async fn connect_durably(access: &GroupAccess, address: &HostPort) -> Result<(RemoteServer, RemoteInfo)> {
    let connected = async {
        let mut server = access.connect(address).await?;
        let info = server.info().await?;
        if info.is_in_group()
            && let Value::Error(text) = server.exchange(&["CLIENT", "DURABILITY", "quorum"]).await?
        {
            ensure!(
                info.text("group_durability") == "quorum",
                "{address} refused CLIENT DURABILITY quorum, without which a failover could lose keys: {}",
                printable(&text)
            );
        }
        Ok((server, info))
    };
    promptly(address, connected).await
}

/// An error reply may repeat a key or a library's text, which must not control the terminal.
pub fn printable(reply: &[u8]) -> String {
    String::from_utf8_lossy(reply).trim_end_matches('.').replace(char::is_control, "?")
}

/// Whether a command with this error reply may succeed a little later.
pub fn is_passing(reply: &[u8]) -> bool {
    let code = reply.split(|&byte| byte == b' ').next().unwrap_or_default();
    PASSING_CODES.iter().any(|passing| passing.as_bytes() == code)
}
