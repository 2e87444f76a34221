//! Connections on which this node is the client of another server.

use super::LinkError;
use crate::node::Node;
use simurgh_cluster::replication::{PeerError, take_line};
use simurgh_kernel::net::{AsyncWrite, NetStream, connect_host};
use simurgh_kernel::time;
use simurgh_protocol::config::{ConfigKey, HostPort};
use simurgh_protocol::resp::encode_command;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

const READ_BYTES: usize = 4096;

impl Node {
    /// Connects to another server, with TLS if the directive `tls` is on.
    pub(crate) async fn connect_to(&self, peer: &HostPort, tls: ConfigKey) -> std::io::Result<NetStream> {
        let source = self.configuration.current().settings.text(ConfigKey::BindSourceAddr);
        let source = Some(String::from_utf8_lossy(&source)).filter(|source| !source.is_empty());
        let socket = connect_host(&peer.host, peer.port, source.as_deref()).await?;
        let _ = socket.set_nodelay(true);
        if self.configuration.current().settings.on(tls) {
            self.tls.secure_link(socket, &peer.host).await
        } else {
            Ok(socket)
        }
    }
}

pub(super) fn timeout_of(node: &Node) -> Duration {
    Duration::from_secs(node.configuration.current().config.replication.timeout_seconds)
}

/// A further connection to a primary, with the credentials of the link.
pub(super) async fn sign_in(node: &Node, primary: &HostPort) -> Result<NetStream, LinkError> {
    let (live, connected) = (node.configuration.current(), node.connect_to(primary, ConfigKey::TlsReplication));
    let mut socket = time::timeout(timeout_of(node), connected).await.map_err(|_| LinkError::Timeout)??;
    if let Some(password) = live.config.replication.password.as_deref() {
        let words = [Some(&b"AUTH"[..]), live.config.replication.user.as_deref(), Some(password)];
        let mut request = Vec::new();
        encode_command(&mut request, words.into_iter().flatten().collect::<Vec<_>>().into_iter());
        let reply = PeerExchange::new(&mut socket, &request, timeout_of(node)).line().await?;
        if reply != b"+OK" {
            return Err(PeerError::refused("AUTH", &reply).into());
        }
    }
    Ok(socket)
}

/// Requests and their replies. Sending and receiving overlap, because a peer may stop reading while its replies wait.
pub(super) struct PeerExchange<'a> {
    socket: &'a mut NetStream,
    unsent: &'a [u8],
    input: Vec<u8>,
    /// The longest time without progress.
    timeout: Duration,
}

impl<'a> PeerExchange<'a> {
    pub fn new(socket: &'a mut NetStream, requests: &'a [u8], timeout: Duration) -> Self {
        Self { socket, unsent: requests, input: Vec::new(), timeout }
    }

    pub fn is_sent(&self) -> bool {
        self.unsent.is_empty()
    }

    /// The next line of the replies.
    pub async fn line(&mut self) -> Result<Vec<u8>, LinkError> {
        loop {
            if let Some(line) = take_line(&mut self.input)? {
                return Ok(line);
            }
            time::timeout(self.timeout, poll_fn(|cx| self.poll_progress(cx)))
                .await
                .map_err(|_| LinkError::Timeout)??;
        }
    }

    fn poll_progress(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), LinkError>> {
        self.input.reserve(READ_BYTES);
        let count = match self.socket.poll_read_into(cx, &mut self.input)? {
            Poll::Ready(count) => count,
            Poll::Pending if self.is_sent() => {
                ready!(Pin::new(&mut *self.socket).poll_flush(cx))?;
                return Poll::Pending;
            }
            Poll::Pending => {
                let count = ready!(self.socket.poll_write_some(cx, self.unsent))?;
                self.unsent = &self.unsent[count..];
                count
            }
        };
        Poll::Ready(if count == 0 { Err(LinkError::Closed) } else { Ok(()) })
    }
}
