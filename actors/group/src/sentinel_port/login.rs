//! The login on the Sentinel port: with the port's password, or as a user of the node that may run SENTINEL.

use simurgh_kernel::net::PeerAddress;
use simurgh_kernel::net::tls::CertificateFacts;
use simurgh_node::Node;
use simurgh_node::access::admission::{Admission, Peer, Way, admission};
use simurgh_node::access::log::logged_name;
use simurgh_node::side_port::SidePortDenial;
use simurgh_protocol::acl::{AclUser, AclUsers, DEFAULT_USER};
use simurgh_protocol::command::{Command, ServerCommand};
use simurgh_protocol::config::ConfigKey;
use std::sync::Arc;

const WRONG_PASSWORD: &str = "WRONGPASS invalid username-password pair or user is disabled.";
const FAILOVER_NEEDS_LOGIN: &str =
    "NOPERM SENTINEL FAILOVER needs a login with the password of a user, or with group-sentinel-password";
const SENTINEL: Command = Command::Server(ServerCommand::Sentinel);
const SWITCHOVER: Command = Command::Server(ServerCommand::GroupSwitchover);

/// A peer, and what it has proved.
pub(super) struct Login {
    address: PeerAddress,
    certificate: Option<CertificateFacts>,
    /// The port had no password at the login, so anybody may ask.
    is_optional: bool,
    proof: Option<Proof>,
    /// The name in the last login, if its password was wrong and the peer has not been told.
    unproven_name: Option<Vec<u8>>,
}

enum Proof {
    PortPassword,
    User(Arc<AclUser>),
}

impl Login {
    /// The login with which a connection begins, or the reason why the peer is refused.
    pub fn new(node: &Node, address: PeerAddress, certificate: Option<CertificateFacts>) -> Result<Self, &'static str> {
        let live = node.configuration().current();
        let mut login = Self { address, certificate, is_optional: false, proof: None, unproven_name: None };
        match admission(&live, login.peer(Way::SentinelQuestion)) {
            Admission::Refused(reason) => return Err(reason),
            Admission::Anonymous => login.is_optional = true,
            Admission::Default(user) | Admission::Certified(user) => login.proof = Some(Proof::User(user.clone())),
            Admission::MustLogIn | Admission::MustProvePassword => {}
        }
        Ok(login)
    }

    fn peer(&self, way: Way) -> Peer<'_> {
        Peer { way, address: &self.address, certificate: self.certificate.as_ref() }
    }

    pub fn is_missing(&self) -> bool {
        !self.is_optional && self.proof.is_none()
    }

    /// A refusal leaves the login as it was.
    pub fn authenticate(&mut self, node: &Node, name: &[u8], password: &[u8]) -> Result<(), &'static str> {
        let live = node.configuration().current();
        let users = &live.settings.users;
        let admission = admission(&live, self.peer(Way::SentinelQuestion));
        let own = live.settings.secret(ConfigKey::GroupSentinelPassword);
        let proof = if own.is_some_and(|own| AclUsers::new(&own).authenticate(DEFAULT_USER, password).is_some()) {
            Some(Proof::PortPassword)
        } else {
            users.authenticate(name, password).filter(|user| admission.allows_login_as(user)).cloned().map(Proof::User)
        };
        // Clients often send some password to Sentinels that have none. It gains them nothing.
        let is_optional = matches!(admission, Admission::Anonymous);
        let unproven_name = proof.is_none().then(|| logged_name(users, name, password));
        if let Some(name) = unproven_name.filter(|_| !is_optional) {
            self.record_wrong_password(node, name);
            return Err(WRONG_PASSWORD);
        }
        self.unproven_name = unproven_name.map(Vec::from);
        self.is_optional = is_optional;
        self.proof = proof;
        Ok(())
    }

    fn record_wrong_password(&self, node: &Node, user: &[u8]) {
        node.stats().acl_access_denied_auth.add(1);
        let PeerAddress { remote, local } = &self.address;
        SidePortDenial { protocol: "sentinel", remote, local, reason: "auth", object: "AUTH", user }.record(node);
    }

    /// Whether the connection may ask and subscribe.
    pub fn check(&self, node: &Node) -> Result<(), &'static str> {
        match &self.proof {
            _ if self.is_optional => Ok(()),
            None => Err("NOAUTH Authentication required."),
            Some(Proof::User(user)) if !allows(node, user, SENTINEL) => {
                Err("NOPERM this port needs the right to run SENTINEL")
            }
            Some(Proof::PortPassword | Proof::User(_)) => Ok(()),
        }
    }

    /// Whether it may also move the primary. A refusal tells the peer that its password was wrong, so that is recorded now.
    pub fn check_failover(&mut self, node: &Node) -> Result<(), &'static str> {
        self.failover_permission(node).inspect_err(|_| {
            if let Some(name) = self.unproven_name.take() {
                self.record_wrong_password(node, &name);
            }
        })
    }

    fn failover_permission(&self, node: &Node) -> Result<(), &'static str> {
        let live = node.configuration().current();
        let user = match &self.proof {
            Some(Proof::PortPassword) => return Ok(()),
            Some(Proof::User(user)) => user,
            None => admission(&live, self.peer(Way::SentinelFailover)).user().ok_or(FAILOVER_NEEDS_LOGIN)?,
        };
        if allows(node, user, SENTINEL) && allows(node, user, SWITCHOVER) {
            Ok(())
        } else {
            Err("NOPERM SENTINEL FAILOVER needs the right to run GROUP SWITCHOVER")
        }
    }
}

/// Asks the user's present rules, which may have changed since the login.
fn allows(node: &Node, user: &AclUser, command: Command) -> bool {
    node.configuration().current().settings.users.successor_of(user).is_some_and(|user| user.allows_command(command))
}
