//! TLS on the group's port.
//!
//! With `tls-cluster yes`, a node never talks in the clear. A peer that has certificates and lacks the setting uses TLS when it is
//! asked to, so that a group can change node by node.

use super::handshake::read_array;
use super::{Bus, BusError};
use simurgh_cluster::group::wire::Greeting;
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
const NEEDS_TLS: &str = "tls-cluster yes allows no plain connection. Both nodes need tls-port, tls-ca-cert-file and certificates \
                         that they trust";

/// When a node uses TLS.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Encryption {
    Never,
    /// The node has certificates, and no directive asks for their use.
    IfAsked,
    /// `tls-cluster yes`.
    Asked,
    /// `tls-replication yes`.
    Always,
}

impl Encryption {
    pub(super) fn of(node: &Node) -> Self {
        let settings = &node.configuration().current().settings;
        let authority = || settings.filled(ConfigKey::TlsCaCertFile).or(settings.filled(ConfigKey::TlsCaCertDir));
        if settings.on(ConfigKey::TlsReplication) {
            Self::Always
        } else if settings.on(ConfigKey::TlsCluster) {
            Self::Asked
        } else if authority().is_some() && node.tls().current().is_ok() {
            Self::IfAsked
        } else {
            Self::Never
        }
    }

    /// Refuses a plain connection, if TLS was asked for.
    pub(super) fn check_plain(self) -> Result<(), BusError> {
        if self == Self::Asked { Err(BusError::Refused(NEEDS_TLS)) } else { Ok(()) }
    }
}

impl Bus {
    /// The acceptor's side.
    pub(super) async fn secure_incoming(
        &self,
        mut stream: NetStream,
        remote: &Address,
        encryption: Encryption,
    ) -> io::Result<NetStream> {
        let is_tls = match encryption {
            Encryption::Never => false,
            Encryption::IfAsked | Encryption::Asked => {
                time::timeout(HELLO_PATIENCE, poll_fn(|cx| stream.poll_readable(cx))).await.is_ok()
            }
            Encryption::Always => true,
        };
        if !is_tls {
            return Ok(stream);
        }
        let (stream, _) = self.node.tls().current()?.accept(stream, remote).await?;
        Ok(stream)
    }

    /// The dialer's side: connects, and reads the acceptor's greeting.
    pub(super) async fn await_greeting(
        &self,
        peer: &HostPort,
        encryption: Encryption,
    ) -> Result<(NetStream, Greeting), BusError> {
        let connect = || connect_to(&self.node, peer, ConfigKey::TlsReplication);
        if encryption != Encryption::Asked {
            let (stream, acceptor) = read_greeting(connect().await?).await?;
            if encryption != Encryption::IfAsked || !acceptor.offers_tls() {
                return Ok((stream, acceptor));
            }
        }
        let stream = connect().await?;
        // With TLS 1.3, only the first read shows that the peer has refused this node's certificate.
        let greeted = async { read_greeting(self.node.tls().secure_link(stream, &peer.host).await?).await };
        greeted.await.map_err(|failure| BusError::Tls(format!("{failure}. {NEEDS_TLS}")))
    }
}

async fn read_greeting(mut stream: NetStream) -> Result<(NetStream, Greeting), BusError> {
    let greeting = Greeting::parse(read_array(&mut stream).await.map_err(|_| BusError::Closed)?)?;
    Ok((stream, greeting))
}
