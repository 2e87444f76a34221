//! TLS on the group's port.
//!
//! With `tls-cluster yes` alone, a node still talks in the clear with a peer that lacks the setting or runs 0.3.0, so that a group can
//! change node by node. It also does if TLS keeps failing, because 0.3.0 took that setting with any certificates.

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
/// A dialer that was only slow must not stay in the clear with a peer that offers TLS.
const TLS_ATTEMPTS: u32 = 3;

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

    /// The dialer's side: connects, and reads the acceptor's greeting.
    pub(super) async fn await_greeting(
        &self,
        peer: &HostPort,
        encryption: Encryption,
    ) -> Result<(NetStream, Greeting), BusError> {
        let connect = || connect_to(&self.node, peer, ConfigKey::TlsReplication);
        match encryption {
            Encryption::Always => return read_greeting(connect().await?).await,
            Encryption::Never => {
                return read_greeting(connect().await?).await.inspect(|_| self.note_plain_connection(peer));
            }
            Encryption::IfOffered => {}
        }
        let mut failures = 0;
        loop {
            let stream = connect().await?;
            // With TLS 1.3, only the first read shows that the peer has refused this node's certificate.
            let secured = async { read_greeting(self.node.tls.secure_link(stream, &peer.host).await?).await };
            let failure = match secured.await {
                Ok(greeted) => return Ok(greeted),
                Err(failure) => failure,
            };
            let (stream, acceptor) = read_greeting(connect().await?).await?;
            failures += 1;
            if !acceptor.offers_tls() {
                self.note_plain_connection(peer);
                return Ok((stream, acceptor));
            }
            if failures == TLS_ATTEMPTS {
                self.complain(format!(
                    "The connection to the group port {peer} is not encrypted, because TLS has failed: {failure}. \
                     The nodes must trust each other's certificates"
                ));
                return Ok((stream, acceptor));
            }
        }
    }

    fn note_plain_connection(&self, peer: &HostPort) {
        if self.node.configuration.current().settings.on(ConfigKey::TlsCluster) {
            self.complain(format!(
                "The connection to the group port {peer} is not encrypted. Both nodes need 0.4.0 or later, tls-cluster yes, \
                 tls-port and tls-ca-cert-file"
            ));
        }
    }
}

async fn read_greeting(mut stream: NetStream) -> Result<(NetStream, Greeting), BusError> {
    let greeting = Greeting::parse(read_array(&mut stream).await.map_err(|_| BusError::Closed)?)?;
    Ok((stream, greeting))
}
