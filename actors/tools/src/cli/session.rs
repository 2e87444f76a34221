//! A conversation that outlasts its connections. Each new connection gets the login, database and protocol of the last one.

mod following;

pub use following::Followed;

use super::handshake::{Handshake, NodeKind, expect_success, group_view};
use super::subscriptions::Subscriptions;
use super::transaction::Transaction;
use super::{is_command, request};
use crate::connection::{Connection, Dialer, Place};
use crate::group_view::GroupView;
use crate::remote::{RemoteServer, within};
use crate::url::Login;
use anyhow::Result;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::resp::decode::Value;
use std::time::Duration;

/// For a node that may be frozen, while there are others to try.
const NODE_TIMEOUT: Duration = Duration::from_secs(2);

pub struct Session {
    dialer: Dialer,
    pub handshake: Handshake,
    place: Place,
    connection: Option<Connection>,
    pub kind: NodeKind,
    /// The nodes of the last group that was seen. One of them stands in if the node at `place` is gone.
    group_nodes: Vec<HostPort>,
    pub transaction: Transaction,
    /// For each command that MULTI has queued, the database that it selects.
    queued_databases: Vec<Option<u32>>,
    pub subscriptions: Subscriptions,
    pub is_monitoring: bool,
}

impl Session {
    pub fn new(dialer: Dialer, handshake: Handshake, place: Place) -> Self {
        Self {
            dialer,
            handshake,
            place,
            connection: None,
            kind: NodeKind::default(),
            group_nodes: Vec::new(),
            transaction: Transaction::Absent,
            queued_databases: Vec::new(),
            subscriptions: Subscriptions::default(),
            is_monitoring: false,
        }
    }

    pub fn place(&self) -> &Place {
        &self.place
    }

    /// The host that an empty one in a cluster's reply stands for.
    pub fn host(&self) -> String {
        match &self.place {
            Place::Host(address) => address.host.clone(),
            Place::Socket(_) => self.dialer.url.address.host.clone(),
        }
    }

    pub fn is_connected(&self) -> bool {
        self.connection.is_some()
    }

    /// Whether the client can send a command of its own, without disturbing those of the user.
    pub fn is_idle(&self) -> bool {
        self.is_connected() && !self.transaction.is_in_multi() && self.subscriptions.is_empty() && !self.is_monitoring
    }

    /// The connection, which is opened if there is none. A new one may lead to another node of the group.
    pub async fn connection(&mut self) -> Result<&mut Connection> {
        match self.connection.take() {
            Some(connection) => Ok(self.connection.insert(connection)),
            None => {
                let (connection, kind) = self.open_any().await?;
                Ok(self.adopt(connection, kind))
            }
        }
    }

    /// A new connection, for an exchange that is not made of commands and replies.
    pub async fn into_server(self) -> Result<RemoteServer> {
        let (connection, _) = self.open(&self.place).await?;
        Ok(RemoteServer { url: self.dialer.url, connection })
    }

    /// Gives up the connection, and what the server kept for it.
    pub fn disconnect(&mut self) {
        self.connection = None;
        self.transaction = self.transaction.after_loss();
        self.subscriptions = Subscriptions::default();
        self.is_monitoring = false;
    }

    fn adopt(&mut self, connection: Connection, kind: NodeKind) -> &mut Connection {
        self.place = connection.place().clone();
        self.note_group(kind.group.as_ref());
        self.kind = kind;
        self.connection.insert(connection)
    }

    /// Goes on with another node. After a failure, the session is as it was.
    pub async fn move_to(&mut self, address: HostPort) -> Result<()> {
        let (mut connection, kind) = self.open(&Place::Host(address)).await?;
        let transaction = self.transaction;
        if transaction == Transaction::Empty {
            expect_success(&connection.ask(&["MULTI"]).await?, "MULTI", connection.place())?;
        }
        self.disconnect();
        if transaction == Transaction::Empty {
            self.transaction = transaction;
        }
        self.adopt(connection, kind);
        Ok(())
    }

    /// Goes on with a server that has nothing to do with the last one. After a failure, the session is as it was.
    pub async fn switch_to(&mut self, address: HostPort) -> Result<()> {
        let (connection, kind) = self.open(&Place::Host(address)).await?;
        self.disconnect();
        self.transaction = Transaction::Absent;
        self.group_nodes.clear();
        self.adopt(connection, kind);
        Ok(())
    }

    async fn open_any(&self) -> Result<(Connection, NodeKind)> {
        if !self.group_nodes.is_empty() {
            let others = self.group_nodes.iter().cloned().map(Place::Host).filter(|place| *place != self.place);
            for place in std::iter::once(self.place.clone()).chain(others) {
                if let Ok(opened) = within(NODE_TIMEOUT, &place, self.open(&place)).await {
                    return Ok(opened);
                }
            }
        }
        self.open(&self.place).await
    }

    async fn open(&self, place: &Place) -> Result<(Connection, NodeKind)> {
        let opening = async {
            let mut connection = self.dialer.open(place).await?;
            let kind = self.handshake.perform(&mut connection).await?;
            Ok((connection, kind))
        };
        match self.dialer.timeout {
            Some(limit) => within(limit, place, opening).await,
            None => opening.await,
        }
    }

    fn note_group(&mut self, view: Option<&GroupView>) {
        if let Some(view) = view {
            self.group_nodes = view.nodes.iter().map(|node| node.address.clone()).collect();
        }
    }

    /// Learns the other nodes, so that the session survives the loss of this one.
    pub async fn learn_group(&mut self) -> Result<()> {
        if self.handshake.follows {
            let view = group_view(self.connection().await?).await?;
            self.note_group(view.as_ref());
        }
        Ok(())
    }

    /// Notes what the user's command has changed on the connection.
    pub async fn note(&mut self, words: &[Vec<u8>], reply: &Value) -> Result<()> {
        let was_in_multi = self.transaction.is_in_multi();
        self.transaction = self.transaction.after(words, reply);
        if matches!(reply, Value::Error(_)) {
            return Ok(());
        }
        if is_command(words, "reset") {
            self.reset();
        } else if was_in_multi {
            self.note_in_transaction(words, reply);
        } else if is_command(words, "multi") {
            self.queued_databases.clear();
        } else if is_command(words, "monitor") {
            self.is_monitoring = true;
        } else if is_command(words, "hello") {
            self.handshake.protocol = if matches!(reply, Value::Map(_)) { Protocol::Resp3 } else { Protocol::Resp2 };
        } else if let Some(database) = request::database_in(words) {
            self.handshake.database = database;
        }
        if let Some(login) = request::login_in(words).filter(|_| !was_in_multi)
            && let Some(mut connection) = self.connection.take()
        {
            self.handshake.login = login.encoded();
            let kind = self.handshake.perform_after_login(&mut connection).await?;
            self.adopt(connection, kind);
        }
        Ok(())
    }

    /// A queued SELECT counts only once EXEC has run it.
    fn note_in_transaction(&mut self, words: &[Vec<u8>], reply: &Value) {
        let Value::Array(replies) = reply else { return self.queued_databases.push(request::database_in(words)) };
        for (database, reply) in self.queued_databases.iter().zip(replies) {
            if let (Some(database), Value::Simple(_)) = (database, reply) {
                self.handshake.database = *database;
            }
        }
    }

    fn reset(&mut self) {
        self.handshake =
            Handshake { login: Login::default(), database: 0, protocol: Protocol::Resp2, ..self.handshake };
        self.subscriptions = Subscriptions::default();
        self.is_monitoring = false;
    }
}
