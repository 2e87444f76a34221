//! Who may talk on the group's port.
//!
//! A peer must know `group-secret`. Without one, it must be *near*: on this machine, or with a certificate under `tls-replication`.
//! To join, it must then also know the password. A node of the map need not, so that passwords can change node by node.
//!
//! In cluster mode the password also admits other machines, because the files of a Redis Cluster have no other secret. While
//! `masterauth` changes, a node has only the digest of a peer's password. So a node of the map may prove that digest instead.

use super::encryption::Encryption;
use simurgh_cluster::group::Envelope;
use simurgh_cluster::group::wire::{Greeting, WireError};
use simurgh_node::Node;
use simurgh_protocol::acl::{DEFAULT_USER, password_digest};
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::secret::Secret;
use simurgh_replication::password_of;

/// What a peer's proof entitles it to.
#[derive(Clone, Copy)]
pub(super) enum Standing {
    MayJoin,
    MustBeInMap,
}

impl Standing {
    /// 0.3.0 proves no password to near peers. The controller refuses that release once the group has left its version.
    pub fn of(node: &Node, secret: &[u8], dialer: &Greeting) -> Self {
        let needs_password = password_of(node).is_some() && !node.configuration.current().settings.users.is_open();
        let lacks_password = secret.is_empty() && needs_password && dialer.knows_passwords();
        if lacks_password || digests(node).iter().any(|digest| **digest == *secret) {
            Self::MustBeInMap
        } else {
            Self::MayJoin
        }
    }

    pub fn check(self, node: &Node, envelope: &Envelope) -> Result<(), WireError> {
        let map = || node.group.view()?.map.clone();
        match self {
            Self::MustBeInMap if !map().is_some_and(|map| envelope.is_from_node_of(&map)) => Err(WireError::Password),
            Self::MustBeInMap | Self::MayJoin => Ok(()),
        }
    }
}

fn group_secret(node: &Node) -> Option<Secret> {
    node.configuration.current().settings.secret(ConfigKey::GroupSecret)
}

fn cluster_password(node: &Node) -> Option<Secret> {
    password_of(node).filter(|_| node.store.layout.hasher.is_for_cluster())
}

/// `masterauth`, `requirepass`, and at last no password.
fn passwords(node: &Node) -> Vec<Secret> {
    let settings = &node.configuration.current().settings;
    // ACL SETUSER may have withdrawn that password.
    let is_valid = |password: &Secret| settings.users.authenticate(DEFAULT_USER, password).is_some();
    let own = settings.secret(ConfigKey::RequirePass).filter(is_valid);
    let mut passwords: Vec<_> = password_of(node).into_iter().chain(own).chain([Secret::default()]).collect();
    passwords.dedup();
    passwords
}

/// The digests of all passwords with which a node of a cluster can log in here.
fn digests(node: &Node) -> Vec<Secret> {
    let live = node.configuration.current();
    let user = live.settings.users.get(live.config.replication.user.as_deref().unwrap_or(DEFAULT_USER));
    let user = user.filter(|_| live.config.cluster.is_some());
    user.into_iter().flat_map(|user| user.password_digests()).map(|digest| digest.into_bytes().into()).collect()
}

/// The secrets of which a peer must prove one.
pub(super) fn accepted_secrets(node: &Node, is_near: bool) -> Vec<Secret> {
    let live = node.configuration.current();
    let users = &live.settings.users;
    // A node that lets anyone run any command has nothing that a secret could protect.
    let is_open = live.config.cluster.is_some()
        && !live.settings.on(ConfigKey::ProtectedMode)
        && users.is_open()
        && users.default_user().is_unrestricted();
    let mut secrets = match group_secret(node) {
        Some(secret) => vec![secret],
        None if is_near || is_open => passwords(node),
        None => cluster_password(node).into_iter().chain(digests(node)).collect(),
    };
    secrets.extend(live.settings.secret(ConfigKey::GroupSecondSecret));
    secrets
}

/// Why a peer is refused that has proved none of them.
pub(super) fn mismatch(node: &Node) -> WireError {
    if group_secret(node).is_some() { WireError::Secret } else { WireError::Password }
}

/// The secrets that this node tries at a peer, in order. There is at least one.
pub(super) fn offered_secrets(node: &Node, acceptor: &Greeting, is_local: bool) -> Vec<Secret> {
    match group_secret(node) {
        Some(secret) => vec![secret],
        None if acceptor.knows_passwords() => {
            // An open server may have taken a peer's address.
            let is_near = is_local || Encryption::of(node) == Encryption::Always;
            let needs_password = !is_near && cluster_password(node).is_some();
            let offered = passwords(node).into_iter().filter(|password| !(needs_password && password.is_empty()));
            let offered =
                offered.chain(cluster_password(node).map(|it| Secret::from(password_digest(&it).into_bytes())));
            // The peer may already have the group's first secret.
            offered.chain(node.configuration.current().settings.secret(ConfigKey::GroupSecondSecret)).collect()
        }
        None => vec![cluster_password(node).filter(|_| !is_local).unwrap_or_default()],
    }
}
