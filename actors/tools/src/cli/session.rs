//! A conversation that outlasts its connections. Each new connection gets the login, database and protocol of the last one.

use super::connection::{Connection, Dialer, Place, within};
use super::fields::text_in;
use super::is_command;
use super::redirect::Redirect;
use super::subscriptions::Subscriptions;
use super::transaction::Transaction;
use crate::group_view::GroupView;
use crate::remote::{RemoteInfo, text_of};
use crate::url::Login;
use anyhow::{Result, bail, ensure};
use simurgh_kernel::time;
use simurgh_protocol::config::HostPort;
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::resp::decode::Value;
use std::os::unix::ffi::OsStringExt;
use std::time::Duration;

/// How long a command waits for an election.
const ELECTION_WAIT_MS: i64 = 10_000;
const ELECTION_POLL: Duration = Duration::from_millis(100);
/// For a node that stands in for a lost one. It may be frozen, and then the next one is tried.
const OTHER_NODE_TIMEOUT: Duration = Duration::from_secs(2);

pub struct Session {
    dialer: Dialer,
    place: Place,
    connection: Option<Connection>,
    login: Login,
    pub database: u32,
    pub protocol: Protocol,
    follows: bool,
    pub is_cluster: bool,
    /// What the node was when the connection began.
    pub is_replica: bool,
    /// The nodes of the last group that was seen. One of them stands in if the node at `place` is gone.
    group_nodes: Vec<HostPort>,
    pub transaction: Transaction,
    pub subscriptions: Subscriptions,
    pub is_monitoring: bool,
}

impl Session {
    pub fn new(dialer: Dialer, place: Place, database: u32, protocol: Protocol, follows: bool) -> Self {
        Self {
            login: dialer.url.login.clone(),
            dialer,
            place,
            connection: None,
            database,
            protocol,
            follows,
            is_cluster: false,
            is_replica: false,
            group_nodes: Vec::new(),
            transaction: Transaction::Absent,
            subscriptions: Subscriptions::default(),
            is_monitoring: false,
        }
    }

    pub fn place(&self) -> &Place {
        &self.place
    }

    pub fn is_connected(&self) -> bool {
        self.connection.is_some()
    }

    /// Whether the client can send a command of its own, without disturbing those of the user.
    pub fn is_idle(&self) -> bool {
        self.is_connected() && !self.transaction.is_in_multi() && self.subscriptions.is_empty() && !self.is_monitoring
    }

    /// The connection, which is opened if there is none.
    pub async fn connection(&mut self) -> Result<&mut Connection> {
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.open_any().await?,
        };
        Ok(self.connection.insert(connection))
    }

    /// Gives up the connection, and what the server kept for it.
    pub fn disconnect(&mut self) {
        self.connection = None;
        self.transaction = self.transaction.after_loss();
        self.subscriptions = Subscriptions::default();
        self.is_monitoring = false;
    }

    /// Goes on with another node, once that has accepted the connection.
    pub async fn move_to(&mut self, address: HostPort) -> Result<()> {
        let place = Place::Host(address);
        let mut connection = self.open(&place).await?;
        let transaction = self.transaction;
        self.disconnect();
        if transaction == Transaction::Empty {
            expect_success(connection.ask(&["MULTI"]).await?, "MULTI", &place)?;
            self.transaction = transaction;
        }
        self.connection = Some(connection);
        self.place = place;
        Ok(())
    }

    /// Goes on with a server that has nothing to do with the last one.
    pub async fn switch_to(&mut self, address: HostPort) -> Result<()> {
        self.disconnect();
        self.transaction = Transaction::Absent;
        self.group_nodes.clear();
        self.place = Place::Host(address);
        self.connection().await.map(drop)
    }

    async fn open_any(&mut self) -> Result<Connection> {
        let own = self.place.clone();
        let failure = match self.open(&own).await {
            Ok(connection) => return Ok(connection),
            Err(failure) => failure,
        };
        for place in self.group_nodes.clone().into_iter().map(Place::Host).filter(|place| *place != own) {
            if let Ok(connection) = within(OTHER_NODE_TIMEOUT, &place, self.open(&place)).await {
                self.place = place;
                return Ok(connection);
            }
        }
        Err(failure)
    }

    async fn open(&mut self, place: &Place) -> Result<Connection> {
        let mut connection = self.dialer.open(place).await?;
        self.log_in(&mut connection, place).await?;
        if self.follows || self.protocol == Protocol::Resp3 {
            self.greet(&mut connection).await?;
        }
        if self.database != 0 {
            match connection.ask(&["SELECT", &self.database.to_string()]).await? {
                // `note` selects it after the user's AUTH.
                Value::Error(text) if text.starts_with(b"NOAUTH") => {}
                reply => expect_success(reply, "SELECT", place)?,
            }
        }
        Ok(connection)
    }

    async fn log_in(&self, connection: &mut Connection, place: &Place) -> Result<()> {
        let mut login = self.login.decoded();
        let is_from_environment = login.password.is_empty();
        if is_from_environment {
            login.password = std::env::var_os("REDISCLI_AUTH").unwrap_or_default().into_vec();
        }
        let mut reply = authenticate(connection, &login).await?;
        // The password of a URL may hold a literal `%41`.
        if matches!(reply, Value::Error(_)) && !is_from_environment && login != self.login {
            reply = authenticate(connection, &self.login).await?;
        }
        match reply {
            // The variable may be meant for other servers than this one, which has no password.
            Value::Error(text) if is_from_environment && text.starts_with(b"ERR") => Ok(()),
            reply => expect_success(reply, "AUTH", place),
        }
    }

    /// Sets the protocol, and learns what kind of node this is. HELLO needs no right of the user's.
    async fn greet(&mut self, connection: &mut Connection) -> Result<()> {
        let version = if self.protocol == Protocol::Resp3 { "3" } else { "2" };
        let hello = connection.ask(&["HELLO", version]).await?;
        self.is_cluster = text_in(&hello, "mode") == "cluster";
        self.is_replica = text_in(&hello, "role") == "replica";
        // A replica outside a group is not asked to redirect: whoever names one wants to see its own data.
        if self.follows
            && self.is_replica
            && !self.is_cluster
            && let Some(view) = group_view(connection).await?
        {
            self.note_group(&view);
            connection.ask(&["CLIENT", "CAPA", "REDIRECT"]).await?;
        }
        Ok(())
    }

    fn note_group(&mut self, view: &GroupView) {
        self.group_nodes = view.nodes.iter().map(|node| node.address.clone()).collect();
    }

    /// Learns the other nodes, so that the session survives the loss of this one.
    pub async fn learn_group(&mut self) -> Result<()> {
        if self.follows
            && let Some(view) = group_view(self.connection().await?).await?
        {
            self.note_group(&view);
        }
        Ok(())
    }

    /// If the node is in a group and not its primary, waits for a primary and moves there. Returns whether it did.
    pub async fn move_to_primary(&mut self) -> Result<bool> {
        let deadline_ns = time::monotonic_in(ELECTION_WAIT_MS);
        let mut is_first_look = true;
        while self.follows && time::monotonic_ns() < deadline_ns {
            // The session's own connection may be inside MULTI.
            let Some(view) = group_view(&mut self.open_any().await?).await? else { break };
            self.note_group(&view);
            if view.is_from_primary() && is_first_look {
                break;
            }
            // The named primary may have died, and then its successor is awaited.
            if let Some(primary) = view.primary_node() {
                let place = Place::Host(primary.address.clone());
                if within(OTHER_NODE_TIMEOUT, &place, self.move_if_primary(&primary.address)).await.is_ok() {
                    return Ok(true);
                }
            }
            is_first_look = false;
            time::sleep(ELECTION_POLL).await;
        }
        Ok(false)
    }

    /// Asks the node itself: after a quick restart it accepts connections, while the others still take it for the primary.
    async fn move_if_primary(&mut self, address: &HostPort) -> Result<()> {
        let view = group_view(&mut self.open(&Place::Host(address.clone())).await?).await?;
        ensure!(view.is_some_and(|view| view.is_from_primary()), "{address} is not the primary");
        self.move_to(address.clone()).await
    }

    /// Moves to the node that `reply` names, and returns a line that says so. `None` leaves the reply to the user.
    pub async fn follow(&mut self, reply: &Value) -> Result<Option<String>> {
        if !self.follows || !self.transaction.can_move() || !self.subscriptions.is_empty() {
            return Ok(None);
        }
        match Redirect::of(reply) {
            Some(Redirect::Primary) if self.move_to_primary().await? => {
                Ok(Some(format!("-> Redirected to the primary at {}", self.place)))
            }
            // Outside a cluster only a script can say MOVED, and the password must not go where that says.
            Some(Redirect::Slot { slot, mut address, is_ask }) if self.is_cluster => {
                if is_ask && self.transaction.is_in_multi() {
                    return Ok(None);
                }
                if address.host.is_empty() {
                    address.host = self.host();
                }
                self.move_to(address).await?;
                if is_ask {
                    self.connection().await?.ask(&["ASKING"]).await?;
                }
                Ok(Some(format!("-> Redirected to slot [{slot}] located at {}", self.place)))
            }
            _ => Ok(None),
        }
    }

    /// The host that an empty one in a cluster's reply stands for.
    pub fn host(&self) -> String {
        match &self.place {
            Place::Host(address) => address.host.clone(),
            Place::Socket(_) => self.dialer.url.address.host.clone(),
        }
    }

    /// Notes what the user's command has changed on the connection.
    pub async fn note(&mut self, words: &[Vec<u8>], reply: &Value) -> Result<()> {
        let is_queued = self.transaction.is_in_multi() && !is_command(words, "reset");
        self.transaction = self.transaction.after(words, reply);
        if matches!(reply, Value::Error(_)) {
            return Ok(());
        }
        let number = || std::str::from_utf8(words.get(1)?).ok()?.parse().ok();
        if is_command(words, "select") {
            self.database = number().unwrap_or(self.database);
        } else if is_queued {
            return Ok(());
        } else if is_command(words, "monitor") {
            self.is_monitoring = true;
        } else if is_command(words, "hello") {
            self.protocol = if matches!(reply, Value::Map(_)) { Protocol::Resp3 } else { Protocol::Resp2 };
        } else if is_command(words, "reset") {
            self.reset();
        }
        match login_in(words) {
            Some(login) => self.note_login(&login).await,
            None => Ok(()),
        }
    }

    fn reset(&mut self) {
        self.login = Login::default();
        self.database = 0;
        self.protocol = Protocol::Resp2;
        self.subscriptions = Subscriptions::default();
        self.is_monitoring = false;
    }

    /// Before the login, the server may have refused the steps that prepare a connection.
    async fn note_login(&mut self, login: &Login) -> Result<()> {
        self.login = login.encoded();
        let Some(mut connection) = self.connection.take() else { return Ok(()) };
        self.greet(&mut connection).await?;
        if self.database != 0 {
            expect_success(connection.ask(&["SELECT", &self.database.to_string()]).await?, "SELECT", &self.place)?;
        }
        self.connection = Some(connection);
        Ok(())
    }
}

/// The login of AUTH, or of HELLO with AUTH.
fn login_in(words: &[Vec<u8>]) -> Option<Login> {
    let login = |user: &[u8], password: &[u8]| Some(Login { user: user.into(), password: password.into() });
    match words {
        [_, password] if is_command(words, "auth") => login(b"", password),
        [_, user, password] if is_command(words, "auth") => login(user, password),
        [_, _, options @ ..] if is_command(words, "hello") => {
            let options = if is_command(options, "setname") { options.get(2..)? } else { options };
            let [_, user, password, ..] = options else { return None };
            login(user, password).filter(|_| is_command(options, "auth"))
        }
        _ => None,
    }
}

async fn authenticate(connection: &mut Connection, login: &Login) -> Result<Value> {
    match (login.user.is_empty(), login.password.is_empty()) {
        (true, true) => Ok(Value::Null),
        (true, false) => connection.ask(&[&b"AUTH"[..], &login.password]).await,
        (false, _) => connection.ask(&[&b"AUTH"[..], &login.user, &login.password]).await,
    }
}

fn expect_success(reply: Value, command: &str, place: &Place) -> Result<()> {
    match reply {
        Value::Error(text) => bail!("{place} refused {command}: {}", String::from_utf8_lossy(&text)),
        _ => Ok(()),
    }
}

/// `None` outside a group, and if the user may not send INFO.
async fn group_view(connection: &mut Connection) -> Result<Option<GroupView>> {
    Ok(GroupView::of(&RemoteInfo(text_of(&connection.ask(&["INFO", "group"]).await?))))
}
