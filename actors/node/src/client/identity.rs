//! The user of a connection: signing in, following changes of the user, and recording what it is refused.

use crate::access::admission::{Admission, Peer, Way, admission, certified_names};
use crate::access::audit_line::AuditLine;
use crate::access::log::{Attempt, logged_name};
use crate::access::member::{MemberLogin, UNKNOWN_MEMBER, accepted_secrets};
use crate::client::session::{Close, Session};
use crate::registry::line::line;
use simurgh_cluster::group::PeerTicket;
use simurgh_kernel::net::tls::CertificateFacts;
use simurgh_kernel::time;
use simurgh_protocol::acl::{
    AclUser, DEFAULT_USER, MEMBER_LOGIN, MEMBER_USER, PEER_LOGIN, PEER_USER, PasswordHash, UserSeat,
};
use simurgh_protocol::command::Origin;
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::{CommandError, Reply};
use simurgh_store::stats::hot_keys::HotKeySession;
use simurgh_store::stats::slot_loads::RequestLoad;
use std::sync::Arc;

/// ACL LOG keeps this much of a name. A refused client must not be able to fill the memory with them.
const LOGGED_BYTES_MAX: usize = 4096;

/// The user of a connection. A client that the node runs for itself has none, and is not checked.
#[derive(Debug, Default)]
pub struct ClientIdentity {
    pub user: Option<Arc<AclUser>>,
    /// Held while the connection is signed in.
    pub seat: Option<UserSeat>,
    /// How the connection has come, which also decides what it gets by RESET or as a user with `nopass`.
    way: Way,
    certificate: Option<Box<CertificateFacts>>,
    /// The connection was signed in until a RESET.
    has_signed_out: bool,
    /// Its requests need a check.
    pub is_restricted: bool,
    /// Its commands count towards limits, hot keys or the loads of slots, or may enter the audit trail.
    pub is_metered: bool,
    pub hot_keys: Option<Arc<HotKeySession>>,
    /// `None` without `cluster-slot-stats-enabled`.
    pub request_load: Option<RequestLoad>,
}

/// Only a primary logs a wrong proof. A true node may come to a former primary that has restarted.
fn record_wrong_proof(session: &Session, user: &AclUser) {
    if session.node.store.log().progress().led.is_some() {
        session.node.stats.acl_access_denied_auth.add(1);
        session.record_refusal("auth", b"AUTH", user.name());
    }
}

fn sign_in_peer(session: &mut Session, password: &[u8]) -> Result<(), CommandError> {
    let is_valid = session.node.group.view().is_some_and(|view| {
        accepted_secrets(&session.live.settings).any(|secret| PeerTicket::is_valid(&view, &secret, password))
    });
    if !is_valid {
        record_wrong_proof(session, &PEER_USER);
        return Err(CommandError::Text("WRONGPASS that proof is for another process, or their group-secret differs"));
    }
    session.sign_in(PEER_USER.clone(), "group-secret")
}

/// A member that is not vetted is not logged, because a true one may come before its first beacon.
fn sign_in_member(session: &mut Session, password: &[u8]) -> Result<(), CommandError> {
    let login = MemberLogin::verify(&session.node.group, &session.live.settings, password);
    if login.is_none() {
        record_wrong_proof(session, &MEMBER_USER);
    }
    let login = login.filter(|login| login.is_vetted(&session.node.group)).ok_or(CommandError::Text(UNKNOWN_MEMBER))?;
    session.shared.member.get_or_init(|| login);
    if login.has_secret { session.sign_in(MEMBER_USER.clone(), "group-secret") } else { Ok(()) }
}

impl Session {
    pub fn user_name(&self) -> &[u8] {
        self.identity.user.as_deref().map_or(DEFAULT_USER, AclUser::name)
    }

    /// Whether the connection is or was signed in. Replies from before a RESET may still wait, so RESET keeps the output limit.
    pub fn has_ever_authenticated(&self) -> bool {
        self.authenticated || self.identity.has_signed_out
    }

    fn admission(&self) -> Admission<'_> {
        let certificate = self.identity.certificate.as_deref();
        admission(&self.live, Peer { way: self.identity.way, address: &self.shared.address, certificate })
    }

    /// Gives a new connection its user: the one that its certificate names, or else `default`.
    pub fn identify(&mut self, way: Way, certificate: Option<CertificateFacts>, reply: &mut Reply) {
        self.identity.way = way;
        self.identity.certificate = certificate.map(Box::new);
        let certified = self.return_to_default();
        self.audit("connect", |line| line.literal("authenticated", self.authenticated));
        if self.shared.member.get().is_some_and(|login| login.has_secret) {
            return self.sign_in(MEMBER_USER.clone(), "group-secret").expect("members have no limit");
        }
        if let Some(user) = certified {
            if let Err(error) = self.sign_in(user, "certificate") {
                error.reply(reply);
                self.close = Some(Close::AfterReply);
            }
        } else if let Some(certificate) = &self.identity.certificate
            && let Some(names) = certified_names(&self.live.settings, certificate)
        {
            self.node.stats.acl_access_denied_tls_cert.add(1);
            self.record_refusal("tls-cert", b"", names.first().map_or(&[], Vec::as_slice));
        }
    }

    /// Gives a connection the user that it had before an upgrade. `None` if that user is gone.
    pub(crate) fn resume_identity(&mut self, name: Option<&[u8]>) -> Option<()> {
        self.sign_out();
        let Some(name) = name else { return Some(()) };
        let user = self.live.settings.users.get(name)?.clone();
        self.identity.seat = Some(user.limits.resume_seat());
        self.switch_to(user);
        self.audit("auth", |line| line.text("method", "upgrade"));
        Some(())
    }

    /// Signs in with a password, which came with `command`.
    pub fn authenticate(&mut self, command: &[u8], name: &[u8], password: &[u8]) -> Result<(), CommandError> {
        if name == MEMBER_LOGIN && self.node.store.log().status().is_in_group {
            return sign_in_member(self, password);
        }
        if name == PEER_LOGIN && self.live.config.cluster.is_some() {
            return sign_in_peer(self, password);
        }
        let users = &self.live.settings.users;
        // Any peer may log in with a password, so the usual login asks nothing more.
        let is_allowed = |user: &&Arc<AclUser>| !user.takes_any_password() || self.admission().allows_login_as(user);
        if let Some(user) = users.authenticate(name, password).filter(is_allowed) {
            if self.live.settings.secret(ConfigKey::MasterAuth).is_some() {
                *self.shared.shown_password.lock() = Some(PasswordHash::of(password));
            }
            return self.sign_in(user.clone(), "password");
        }
        self.node.stats.acl_access_denied_auth.add(1);
        self.record_refusal("auth", command, logged_name(users, name, password));
        Err(CommandError::Text("WRONGPASS invalid username-password pair or user is disabled."))
    }

    fn sign_in(&mut self, user: Arc<AclUser>, method: &str) -> Result<(), CommandError> {
        let identity = &self.identity;
        if identity.seat.is_none() || !identity.user.as_ref().is_some_and(|before| before.is_same_as(&user)) {
            let seat = user
                .limits
                .take_seat()
                .inspect_err(|_| self.record_refusal("limit", b"maxconnections", user.name()))?;
            self.identity.seat = Some(seat);
        }
        self.switch_to(user);
        self.audit("auth", |line| line.text("method", method));
        Ok(())
    }

    /// Returns to the user of a new connection.
    pub fn sign_out(&mut self) {
        if let Some(user) = self.return_to_default() {
            // At its user's limit of connections, the connection stays signed out.
            let _ = self.sign_in(user, "certificate");
        }
    }

    /// Becomes `default`, and is signed in if admitted as that user while it has room for a connection.
    /// Returns the user that the certificate names.
    fn return_to_default(&mut self) -> Option<Arc<AclUser>> {
        self.identity.has_signed_out |= self.identity.seat.take().is_some();
        let admission = self.admission();
        let certified = if let Admission::Certified(user) = admission { Some(user.clone()) } else { None };
        if let Admission::Default(user) = admission {
            let user = user.clone();
            self.identity.seat = user.limits.take_seat().ok();
            self.switch_to(user);
        } else {
            self.switch_to(self.live.settings.users.default_user().clone());
        }
        certified
    }

    fn switch_to(&mut self, user: Arc<AclUser>) {
        self.authenticated = self.identity.seat.is_some();
        *self.shared.user() = Some(user.clone());
        self.adopt(user);
        // A concurrent change of this user either finds the connection under its name, or is seen here.
        self.refresh();
    }

    fn adopt(&mut self, user: Arc<AclUser>) {
        let identity = &mut self.identity;
        identity.is_restricted = !user.is_unrestricted();
        identity.hot_keys = self.node.stats.hot_keys.running(&self.node.configuration);
        identity.is_metered = user.limits.is_set() || self.node.audit.is_some() || identity.hot_keys.is_some();
        identity.user = Some(user);
        self.follow_slot_stats();
    }

    /// Meters the client if the node keeps the loads of slots.
    pub(crate) fn follow_slot_stats(&mut self) {
        let identity = &mut self.identity;
        let is_on = self.live.config.cluster.as_ref().is_some_and(|cluster| cluster.keeps_slot_stats);
        identity.request_load = is_on.then(|| identity.request_load.take().unwrap_or_default());
        identity.is_metered = is_on || (identity.is_metered && identity.user.is_some());
    }

    /// Takes the user's present version from a new configuration. If it is gone, the rest of a transaction is refused.
    #[cold]
    pub(super) fn follow_user(&mut self) {
        let Some(before) = &self.identity.user else { return };
        let present = self.live.settings.users.successor_of(before).cloned().unwrap_or_else(|| {
            self.close.get_or_insert(Close::AfterReply);
            Arc::new(before.without_permissions())
        });
        if !Arc::ptr_eq(before, &present) {
            self.shared.follow_user(&present);
        }
        self.adopt(present);
    }

    /// Enters a refusal into ACL LOG and the audit trail.
    #[cold]
    pub fn record_refusal(&self, reason: &'static str, object: &[u8], user: &[u8]) {
        let in_multi = self.origin() == Origin::Transaction || self.transaction.is_some();
        let context = if self.origin() == Origin::Script {
            "lua"
        } else if in_multi {
            "multi"
        } else {
            "toplevel"
        };
        let cut = |name: &[u8]| name[..name.len().min(LOGGED_BYTES_MAX)].to_vec();
        let attempt = Attempt { reason, context, object: cut(object), username: cut(user) };
        self.publish();
        let client = line(&self.shared);
        self.node.acl_log().add(attempt, client, time::wall_ms(), self.live.config.acl_log_len_max);
        self.audit_as(user, "denied", |line| line.text("reason", reason).text("object", object));
    }

    /// Adds an event of this connection to the audit trail, if there is one.
    pub fn audit(&self, event: &str, details: impl FnOnce(AuditLine) -> AuditLine) {
        self.audit_as(self.user_name(), event, details);
    }

    fn audit_as(&self, user: &[u8], event: &str, details: impl FnOnce(AuditLine) -> AuditLine) {
        let Some(trail) = &self.node.audit else { return };
        let line = details(AuditLine::new(event).text("user", user));
        trail.record(line.literal("client", self.shared.id).text("address", self.shared.address.remote.to_string()));
    }
}
