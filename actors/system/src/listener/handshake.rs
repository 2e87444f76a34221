//! The TLS handshake of an accepted connection. It counts towards `maxclients` meanwhile, so it has a deadline.

use simurgh_kernel::interruption::unless;
use simurgh_kernel::net::tls::CertificateFacts;
use simurgh_kernel::net::{Address, NetStream};
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_node::registry::shared::ClientShared;
use simurgh_protocol::config::Config;
use std::io;
use std::time::Duration;

const DEADLINE: Duration = Duration::from_secs(10);

/// Whether a connection to this address must speak TLS. Only `port` is exempt, so a port that CONFIG SET is just
/// opening or closing never serves plain text by mistake.
pub(super) fn needs_tls(local: &Address, config: &Config) -> bool {
    matches!(local, Address::Tcp(address) if address.port() != config.port)
}

/// The encrypted stream, and the client's certificate if it has sent one.
pub(super) async fn handshake(
    node: &Node,
    client: &ClientShared,
    stream: NetStream,
) -> io::Result<(NetStream, Option<CertificateFacts>)> {
    let tls = node.tls().current()?;
    let accepting = unless(client.until_killed(), tls.accept(stream, &client.address.remote));
    let outcome = time::timeout(DEADLINE, accepting).await.map_err(|_| io::ErrorKind::TimedOut)?;
    outcome.ok_or(io::ErrorKind::ConnectionAborted)?
}
