//! Finds out whether a Redis replica knows a command, and so reads the values that it makes, where its handshake does not tell.
//!
//! Redis checks a command's name and arity before the password. So a command without arguments needs no credentials and changes
//! nothing. It goes only to the host that the link comes from.

use super::LinkError;
use super::outgoing::{PeerExchange, connect_to};
use simurgh_kernel::net::Address;
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_protocol::config::{ConfigKey, HostPort};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(2);

/// Asks the server at `port` of the host `remote`. `None` without a clear answer.
pub(super) async fn knows_command(node: &Node, remote: &Address, port: u16, command: &str) -> Option<bool> {
    let (Address::Tcp(remote), 1..) = (remote, port) else { return None };
    let replica = HostPort { host: remote.ip().to_canonical().to_string(), port };
    let line = time::timeout(TIMEOUT, ask(node, &replica, command)).await.ok()?.ok()?;
    let is_known = line.starts_with(b"-ERR wrong number of arguments");
    (is_known || line.starts_with(b"-ERR unknown command")).then_some(is_known)
}

async fn ask(node: &Node, replica: &HostPort, command: &str) -> Result<Vec<u8>, LinkError> {
    let mut socket = connect_to(node, replica, ConfigKey::TlsReplication).await?;
    let request = format!("*1\r\n${}\r\n{command}\r\n", command.len());
    PeerExchange::new(&mut socket, request.as_bytes(), TIMEOUT).line().await
}
