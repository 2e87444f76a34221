//! The network side of MIGRATE.
//!
//! AUTH and SELECT are answered before any key is sent. So no key lands in a wrong database, and a kept connection that has broken
//! is replaced without sending a key twice.

use super::LinkError;
use super::outgoing::{PeerExchange, connect_to};
use simurgh_kernel::interruption::unless;
use simurgh_kernel::net::NetStream;
use simurgh_kernel::time;
use simurgh_log::{Promise, Wish};
use simurgh_node::Node;
use simurgh_node::idle_sockets::MigrationTarget;
use simurgh_node::registry::shared::ClientShared;
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::secret::Secret;
use simurgh_store::news::Topic;
use std::sync::Arc;
use std::time::Duration;

/// The texts are Redis's, which tools match.
#[derive(Debug, thiserror::Error)]
pub enum MigrationError {
    #[error("IOERR error or timeout {} to target instance", if *.is_sent { "reading" } else { "writing" })]
    Link { is_sent: bool, is_timeout: bool },
    #[error("ERR Target instance replied with error: {0}")]
    Refused(String),
    #[error("IOERR timeout waiting for the group's quorum to store the keys")]
    Uncommitted,
}

/// The requests of one MIGRATE.
pub struct Migration {
    pub target: MigrationTarget,
    pub timeout: Duration,
    /// SELECT, after AUTH if the command has a password.
    pub greeting: Secret,
    /// One RESTORE for each key.
    pub restores: Vec<u8>,
    pub keys: usize,
    /// The position of the log that a quorum must have before a key leaves, so that the target gets no write that is later lost.
    pub quorum_position: Option<u64>,
}

impl Migration {
    /// Returns the numbers of the keys that the target has confirmed, and the first error.
    pub async fn run(self, node: Arc<Node>, client: Arc<ClientShared>) -> (Vec<usize>, Result<(), MigrationError>) {
        let stopped = node.store().news().until(Topic::State, || node.store().shutdown().is_asked());
        let cancelled = unless(stopped, client.until_killed());
        let mut confirmed = Vec::new();
        let result = unless(cancelled, self.transfer(&node, client.core(), &mut confirmed)).await;
        (confirmed, result.unwrap_or(Err(MigrationError::Link { is_sent: true, is_timeout: true })))
    }

    async fn transfer(&self, node: &Node, core: usize, confirmed: &mut Vec<usize>) -> Result<(), MigrationError> {
        let store = node.store();
        if let Some(position) = self.quorum_position {
            store.log().want(core, Wish::Committed(position));
            let committed = store.log().until_kept(core, Some(Promise::Quorum), position);
            time::timeout(self.timeout, committed).await.map_err(|_| MigrationError::Uncommitted)?;
        }
        let mut socket = self.open(node).await?;
        let (mut exchange, mut result) = (PeerExchange::new(&mut socket, &self.restores, self.timeout), Ok(()));
        for key in 0..self.keys {
            match expect_ok(&mut exchange).await {
                Ok(()) => confirmed.push(key),
                refused @ Err(MigrationError::Refused(_)) => result = result.and(refused),
                broken => return result.and(broken),
            }
        }
        if exchange.is_sent() {
            node.migration_sockets().keep(self.target.clone(), socket);
        }
        result
    }

    async fn open(&self, node: &Node) -> Result<NetStream, MigrationError> {
        if let Some(socket) = node.migration_sockets().take(&self.target) {
            match self.greet(socket).await {
                Err(MigrationError::Link { is_timeout: false, .. }) => {}
                result => return result,
            }
        }
        match time::timeout(self.timeout, connect_to(node, &self.target.address, ConfigKey::TlsCluster)).await {
            Ok(Ok(socket)) => self.greet(socket).await,
            Ok(Err(error)) => {
                tracing::debug!(
                    "MIGRATE cannot connect to {}: {error}",
                    self.target.address.to_string().escape_debug()
                );
                Err(MigrationError::Link { is_sent: false, is_timeout: false })
            }
            Err(_) => Err(MigrationError::Link { is_sent: false, is_timeout: true }),
        }
    }

    async fn greet(&self, mut socket: NetStream) -> Result<NetStream, MigrationError> {
        let mut exchange = PeerExchange::new(&mut socket, &self.greeting, self.timeout);
        if self.target.signs_in {
            expect_ok(&mut exchange).await?;
        }
        expect_ok(&mut exchange).await?;
        Ok(socket)
    }
}

async fn expect_ok(exchange: &mut PeerExchange<'_>) -> Result<(), MigrationError> {
    match exchange.line().await.as_deref() {
        Ok(b"+OK") => Ok(()),
        Ok([b'-', text @ ..]) => Err(MigrationError::Refused(String::from_utf8_lossy(text).replace('\r', " "))),
        other => Err(MigrationError::Link {
            is_sent: exchange.is_sent(),
            is_timeout: matches!(other, Err(LinkError::Timeout)),
        }),
    }
}
