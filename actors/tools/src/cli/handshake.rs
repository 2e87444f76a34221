//! The commands that prepare each new connection: the login, the protocol and the database.

use super::screen;
use crate::connection::{Connection, Place};
use crate::group_view::GroupView;
use crate::remote::{RemoteInfo, text_of};
use crate::reply_fields::text_in;
use crate::url::Login;
use anyhow::{Result, bail};
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::resp::decode::Value;
use std::os::unix::ffi::OsStringExt;

/// The reply to AUTH if the default user needs no password. The connection is then that user's, as was asked for.
const NO_PASSWORD: &[u8] = b"ERR AUTH <password> called without any password";

pub struct Handshake {
    /// In the form of a URL.
    pub login: Login,
    pub database: u32,
    pub protocol: Protocol,
    /// Whether the client follows redirects, and so must know what kind of node it has reached.
    pub follows: bool,
}

/// What a node was when the connection began.
#[derive(Default)]
pub struct NodeKind {
    pub is_cluster: bool,
    pub is_replica: bool,
    /// The group of a replica that is not in cluster mode.
    pub group: Option<GroupView>,
}

impl Handshake {
    pub async fn perform(&self, connection: &mut Connection) -> Result<NodeKind> {
        self.log_in(connection).await?;
        self.perform_after_login(connection).await
    }

    async fn log_in(&self, connection: &mut Connection) -> Result<()> {
        let mut login = self.login.decoded();
        let is_from_environment = login.password.is_empty();
        if is_from_environment {
            let password = ["REDISCLI_AUTH", "VALKEYCLI_AUTH"].into_iter().find_map(std::env::var_os);
            login.password = password.unwrap_or_default().into_vec();
        }
        let mut reply = authenticate(connection, &login).await?;
        // The password of a URL may hold a literal `%41`.
        if matches!(reply, Value::Error(_)) && !is_from_environment && login != self.login {
            reply = authenticate(connection, &self.login).await?;
        }
        match reply {
            // The variable may be meant for other servers than this one, which has no password.
            Value::Error(text) if is_from_environment && text.starts_with(b"ERR") => Ok(()),
            Value::Error(text) if text.starts_with(NO_PASSWORD) => {
                screen::complain([b"AUTH failed: ", text.as_slice()].concat());
                Ok(())
            }
            reply => expect_success(&reply, "AUTH", connection.place()),
        }
    }

    /// A server that waits for a password refuses these steps. They are repeated after the user's own AUTH.
    pub async fn perform_after_login(&self, connection: &mut Connection) -> Result<NodeKind> {
        let mut kind = NodeKind::default();
        if self.follows || self.protocol == Protocol::Resp3 {
            // HELLO needs no right of the user's.
            let hello = connection.ask(&["HELLO", if self.protocol == Protocol::Resp3 { "3" } else { "2" }]).await?;
            kind.is_cluster = text_in(&hello, "mode") == "cluster";
            kind.is_replica = text_in(&hello, "role") == "replica";
        }
        if self.follows && kind.is_replica && !kind.is_cluster {
            kind.group = ask_for_redirects(connection).await?;
        }
        if self.database != 0 {
            match connection.ask(&["SELECT", &self.database.to_string()]).await? {
                Value::Error(text) if text.starts_with(b"NOAUTH") => {}
                reply => expect_success(&reply, "SELECT", connection.place())?,
            }
        }
        Ok(kind)
    }
}

/// A replica outside a group is not asked to redirect: whoever names one wants to see its own data.
async fn ask_for_redirects(connection: &mut Connection) -> Result<Option<GroupView>> {
    let mut reply = connection.ask(&["INFO", "group"]).await?;
    let group = GroupView::of(&RemoteInfo(text_of(&reply)));
    if group.is_some() {
        reply = connection.ask(&["CLIENT", "CAPA", "REDIRECT"]).await?;
    }
    if matches!(reply, Value::Error(text) if text.starts_with(b"NOPERM")) {
        let place = connection.place();
        screen::complain(format!(
            "Warning: {place} is a replica, and answers by itself. To reach a group's primary, the user needs +info +client|capa."
        ));
    }
    Ok(group)
}

/// `None` outside a group, and if the user may not send INFO.
pub async fn group_view(connection: &mut Connection) -> Result<Option<GroupView>> {
    Ok(GroupView::of(&RemoteInfo(text_of(&connection.ask(&["INFO", "group"]).await?))))
}

async fn authenticate(connection: &mut Connection, login: &Login) -> Result<Value> {
    let Some(words) = login.command() else { return Ok(Value::Null) };
    connection.ask(&words).await
}

pub fn expect_success(reply: &Value, command: &str, place: &Place) -> Result<()> {
    match reply {
        Value::Error(text) => bail!("{place} refused {command}: {}", String::from_utf8_lossy(text)),
        _ => Ok(()),
    }
}
