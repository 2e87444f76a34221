//! TLS on the group's port.
//!
//! With `tls-cluster yes` alone, a node still talks in the clear with a peer that lacks the setting or runs 0.3.0, so that a group can
//! change node by node. Its greeting offers TLS, and two nodes that both have the setting never fall back.

use super::{Bus, BusError};
use simurgh_kernel::net::{Address, NetStream};
use simurgh_kernel::time;
use simurgh_node::Node;
use simurgh_protocol::config::{ConfigKey, HostPort};
use simurgh_replication::outgoing::connect_to;
use std::future::poll_fn;
use std::io;
use std::time::Duration;

/// With TLS the dialer speaks first. One that is silent for this long waits for a plain greeting.
const HELLO_PATIENCE: Duration = Duration::from_millis(100);

/// When a node uses TLS.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Encryption {
    Never,
    IfOffered,
    Always,
}

impl Encryption {
    pub(super) fn of(node: &Node) -> Self {
        let settings = &node.configuration.current().settings;
        let authority = || settings.filled(ConfigKey::TlsCaCertFile).or(settings.filled(ConfigKey::TlsCaCertDir));
        if settings.on(ConfigKey::TlsReplication) {
            Self::Always
        } else if settings.on(ConfigKey::TlsCluster) && node.tls.current().is_ok() && authority().is_some() {
            Self::IfOffered
        } else {
            Self::Never
        }
    }
}

impl Bus {
    /// The acceptor's side. Also returns whether the peer has a certificate that admits it.
    pub(super) async fn secure_incoming(
        &self,
        mut stream: NetStream,
        remote: &Address,
        encryption: Encryption,
    ) -> io::Result<(NetStream, bool)> {
        let is_tls = match encryption {
            Encryption::Never => false,
            Encryption::IfOffered => {
                time::timeout(HELLO_PATIENCE, poll_fn(|cx| stream.poll_readable(cx))).await.is_ok()
            }
            Encryption::Always => true,
        };
        if !is_tls {
            return Ok((stream, false));
        }
        let (stream, certificate) = self.node.tls.current()?.accept(stream, remote).await?;
        Ok((stream, certificate.is_some() && encryption == Encryption::Always))
    }

    /// The dialer's side. If the connection has fallen back to plain text, also returns why TLS has failed.
    pub(super) async fn connect(
        &self,
        peer: &HostPort,
        encryption: Encryption,
    ) -> Result<(NetStream, Option<io::Error>), BusError> {
        let connect = || connect_to(&self.node, peer, ConfigKey::TlsReplication);
        let stream = connect().await?;
        if encryption != Encryption::IfOffered {
            return Ok((stream, None));
        }
        match self.node.tls.secure_link(stream, &peer.host).await {
            Ok(stream) => Ok((stream, None)),
            Err(failure) => Ok((connect().await?, Some(failure))),
        }
    }

    pub(super) fn note_plain_connection(&self, peer: &HostPort) {
        if self.node.configuration.current().settings.on(ConfigKey::TlsCluster) {
            self.complain(format!(
                "The connection to the group port {peer} is not encrypted. Both nodes need 0.4.0 or later, tls-cluster yes, \
                 tls-port and tls-ca-cert-file"
            ));
        }
    }
}
