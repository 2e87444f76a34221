//! A replica's link to the primary of one shard.

use super::source::{SourceShard, StreamPosition};
use crate::remote::{REPLY_TIMEOUT, RemoteServer};
use crate::waiting::time_since;
use anyhow::anyhow;
use simurgh_cluster::replication::{Greeting, HandshakeStep, PeerError, ReplicaHandshake, ReplicaReport};
use simurgh_kernel::net::tls::TlsClient;
use simurgh_kernel::time;
use std::time::Duration;

/// How often the link acknowledges, and looks whether its node is still the primary.
pub const TICK: Duration = Duration::from_millis(500);

/// Why a link has ended.
pub enum LinkEnd {
    /// Another link may go on.
    Lost(anyhow::Error),
    /// The move cannot go on.
    Fatal(anyhow::Error),
}

impl From<anyhow::Error> for LinkEnd {
    fn from(error: anyhow::Error) -> Self {
        Self::Fatal(error)
    }
}

/// What follows the handshake.
pub enum Beginning {
    /// A snapshot, which reaches up to this place.
    Snapshot(StreamPosition),
    /// The missing part of the stream, perhaps under a new id.
    Stream(Option<String>),
}

pub struct ShardLink<'a> {
    pub server: RemoteServer,
    shard: &'a SourceShard,
    silence: Duration,
    acknowledged_ns: u64,
}

impl<'a> ShardLink<'a> {
    /// Asks the shard's primary for what the target lacks.
    pub async fn open(shard: &'a SourceShard, tls: Option<&TlsClient>) -> Result<(Self, Beginning), LinkEnd> {
        let (url, applied) = (shard.url(), shard.applied.borrow().clone());
        let server = RemoteServer::open(url.clone(), tls).await.map_err(LinkEnd::Lost)?;
        let mut link = Self { server, shard, silence: Duration::ZERO, acknowledged_ns: 0 };
        let has_user = !url.login.user.is_empty();
        let handshake = ReplicaHandshake::new(&Greeting {
            user: has_user.then_some(&url.login.user),
            password: (has_user || !url.login.password.is_empty()).then_some(&url.login.password),
            history: applied.as_ref().map(|position| (position.id.as_str(), position.offset)),
            ..Greeting::default()
        });
        let beginning = link.shake_hands(handshake).await?;
        Ok((link, beginning))
    }

    async fn shake_hands(&mut self, mut handshake: ReplicaHandshake) -> Result<Beginning, LinkEnd> {
        let refusal = format!("cannot replicate from {}", self.server.url.address);
        loop {
            self.server.send(handshake.request()).await.map_err(LinkEnd::Lost)?;
            let line = loop {
                match self.server.connection.take_line()? {
                    Some(line) => break line,
                    None => self.receive().await?,
                }
            };
            match handshake.reply(&line) {
                Ok(HandshakeStep::Next) => {}
                Ok(HandshakeStep::FullSync { id, offset }) => {
                    return Ok(Beginning::Snapshot(StreamPosition { id, offset }));
                }
                Ok(HandshakeStep::Continue(id)) => return Ok(Beginning::Stream(id)),
                Ok(HandshakeStep::LegacySync) => {
                    let error = PeerError::refused("PSYNC", &line);
                    return Err(anyhow!("{refusal}: {error}. The user needs +psync +replconf +ping").into());
                }
                // A node that loads, or has just lost its role, refuses for a while.
                Err(error) => return Err(LinkEnd::Lost(anyhow!("{refusal}: {error}"))),
            }
        }
    }

    /// Waits for more input, for one tick at most.
    pub async fn receive(&mut self) -> Result<(), LinkEnd> {
        let received = time::timeout(TICK, self.server.connection.receive()).await.ok();
        let has_come = received.transpose().map_err(LinkEnd::Lost)?.is_some();
        self.silence = if has_come { Duration::ZERO } else { self.silence + TICK };
        let address = &self.server.url.address;
        if self.shard.primary.borrow().url.address != *address {
            Err(LinkEnd::Lost(anyhow!("{address} is no longer the primary")))
        } else if self.silence >= REPLY_TIMEOUT {
            Err(LinkEnd::Lost(anyhow!("{address} has been silent for {REPLY_TIMEOUT:?}")))
        } else {
            Ok(())
        }
    }

    /// Whether a tick has passed since the last acknowledgement.
    pub fn is_due(&self) -> bool {
        time_since(self.acknowledged_ns) >= TICK
    }

    /// Tells the primary what the target has confirmed. During a snapshot it only shows that the tool is alive.
    pub async fn acknowledge(&mut self) -> Result<(), LinkEnd> {
        let applied = self.shard.applied.borrow().as_ref().map(|position| position.offset);
        self.acknowledged_ns = time::monotonic_ns();
        self.server.send(&ReplicaReport { applied, ..ReplicaReport::default() }.encode()).await.map_err(LinkEnd::Lost)
    }
}
