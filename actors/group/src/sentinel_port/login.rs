//! Who may use the Sentinel port: those who know its password, and the node's users that may run SENTINEL.

use simurgh_kernel::net::Address;
use simurgh_kernel::net::tls::CertificateFacts;
use simurgh_node::Node;
use simurgh_node::access::tls::certified_user;
use simurgh_node::side_port::SidePortDenial;
use simurgh_protocol::acl::{AclUser, AclUsers, DEFAULT_USER};
use simurgh_protocol::command::{Command, ServerCommand};
use simurgh_protocol::config::ConfigKey;
use std::sync::Arc;

const WRONG_PASSWORD: &str = "WRONGPASS invalid username-password pair or user is disabled.";
const SENTINEL: Command = Command::Server(ServerCommand::Sentinel);
const SWITCHOVER: Command = Command::Server(ServerCommand::GroupSwitchover);

/// What a connection has proved.
pub(super) enum Login {
    /// The port had no password at the login.
    NotNeeded,
    Missing,
    PortPassword,
    User(Arc<AclUser>),
}

impl Login {
    /// The login with which a connection begins.
    pub fn new(node: &Node, certificate: Option<&CertificateFacts>) -> Self {
        let settings = &node.configuration.current().settings;
        if settings.secret(ConfigKey::GroupSentinelPassword).is_none() {
            return Self::NotNeeded;
        }
        let user = certificate.and_then(|certificate| certified_user(settings, certificate));
        user.cloned().map_or(Self::Missing, Self::User)
    }

    /// A refusal leaves the login as it was.
    pub fn authenticate(
        &mut self,
        node: &Node,
        (remote, local): (&Address, &Address),
        name: &[u8],
        password: &[u8],
    ) -> Result<(), &'static str> {
        let settings = &node.configuration.current().settings;
        // Clients often send the password of the data to Sentinels that have none.
        let Some(own) = settings.secret(ConfigKey::GroupSentinelPassword) else {
            *self = Self::NotNeeded;
            return Ok(());
        };
        if AclUsers::new(&own).authenticate(DEFAULT_USER, password).is_some() {
            *self = Self::PortPassword;
            return Ok(());
        }
        // A user without a password would make the port's password useless.
        let Some(user) = settings.users.authenticate(name, password).filter(|user| !user.takes_any_password()) else {
            node.stats.acl_access_denied_auth.add(1);
            SidePortDenial { protocol: "sentinel", remote, local, reason: "auth", object: "AUTH", user: name }
                .record(node);
            return Err(WRONG_PASSWORD);
        };
        *self = Self::User(user.clone());
        Ok(())
    }

    /// Whether the connection may ask and subscribe.
    pub fn check(&self, node: &Node) -> Result<(), &'static str> {
        match self {
            Self::Missing => Err("NOAUTH Authentication required."),
            Self::User(user) if !allows(node, user, SENTINEL) => {
                Err("NOPERM this port needs the right to run SENTINEL")
            }
            Self::NotNeeded | Self::PortPassword | Self::User(_) => Ok(()),
        }
    }

    /// Whether it may also move the primary.
    pub fn check_failover(&self, node: &Node, remote: &Address) -> Result<(), &'static str> {
        match self {
            Self::NotNeeded if !remote.is_local() => {
                Err("NOPERM SENTINEL FAILOVER from another machine needs group-sentinel-password")
            }
            Self::User(user) if !allows(node, user, SWITCHOVER) => {
                Err("NOPERM SENTINEL FAILOVER needs the right to run GROUP SWITCHOVER")
            }
            Self::NotNeeded | Self::Missing | Self::PortPassword | Self::User(_) => self.check(node),
        }
    }
}

/// Asks the user's present rules, which may have changed since the login.
fn allows(node: &Node, user: &AclUser, command: Command) -> bool {
    node.configuration.current().settings.users.successor_of(user).is_some_and(|user| user.allows_command(command))
}
