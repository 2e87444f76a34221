//! Who may talk on the group's port. The same rules hold for a peer that dials and for one that is dialled.
//!
//! A peer must know `group-secret`. Without one, it must be *near*: on this machine, or with a certificate under `tls-replication`.
//! If it would need a login as a client, it must then also know the password, or the secret that the group has made. So a node needs the password to
//! join, and not to return.
//!
//! In cluster mode the password also admits other machines, because the files of a Redis Cluster have no other secret.
//!
//! A group that 0.5.0 or an earlier release formed has made no secret yet. Until it has, a peer may name the ids of the map
//! instead. From another machine, it must then prove the digest of the password.

use super::encryption::Encryption;
use super::{Bus, BusError};
use simurgh_cluster::group::wire::WireError;
use simurgh_cluster::group::{Envelope, GroupController, SecretKey};
use simurgh_kernel::net::{NetStream, PeerAddress};
use simurgh_node::Node;
use simurgh_node::access::admission::{Peer, Way, admission};
use simurgh_protocol::acl::{DEFAULT_USER, password_digest};
use simurgh_protocol::command::{Command, ServerCommand};
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::secret::Secret;
use simurgh_replication::password_of;

const IS_FAR: &str = "it is not on this machine. Set the same group-secret on all nodes";
const NEEDS_LOGIN: &str =
    "a client needs a login to change users here, so a node needs one too. Set the same group-secret on all nodes";

/// How this node recognises the nodes of its map.
#[derive(Clone, Copy, Default)]
pub(crate) struct Recognition {
    /// The secret that the group has made.
    key: Option<SecretKey>,
    /// Some node of the map may lack that secret.
    trusts_ids: bool,
}

impl Recognition {
    pub fn of(controller: &GroupController) -> Self {
        Self {
            key: controller.made_secret().map(|secret| secret.key),
            trusts_ids: controller.map().is_some_and(|map| map.secret.is_none_or(|secret| !secret.is_required)),
        }
    }

    fn secret(self) -> Option<Secret> {
        self.key.map(|key| key.0.to_vec().into())
    }
}

/// What a connection shows about the peer before it has proved anything.
#[derive(Clone, Copy)]
pub(super) struct Stranger {
    is_near: bool,
    /// A node can change the users of its group. So it needs a login unless it could do the same as a client without one.
    needs_login: bool,
}

impl Stranger {
    pub fn at(stream: &NetStream, node: &Node, encryption: Encryption) -> std::io::Result<Self> {
        let address = PeerAddress { remote: stream.remote_address()?, local: stream.local_address()? };
        let certificate = stream.peer_certificate();
        let live = node.configuration().current();
        let peer = Peer { way: Way::GroupPort, address: &address, certificate: certificate.as_ref() };
        let user = admission(&live, peer).user();
        Ok(Self {
            is_near: address.remote.is_local() || (certificate.is_some() && encryption == Encryption::Always),
            needs_login: !user.is_some_and(|user| user.allows_command(Command::Server(ServerCommand::AclSetuser))),
        })
    }

    /// Why it is refused if it has proved no secret.
    pub fn mismatch(self, node: &Node) -> BusError {
        if group_secret(node).is_some() {
            WireError::Secret.into()
        } else if self.needs_login && password_of(node).is_none() {
            BusError::Refused(NEEDS_LOGIN)
        } else {
            WireError::Password.into()
        }
    }
}

/// What a peer's proof entitles it to.
#[derive(Clone, Copy)]
pub(super) enum Standing {
    MayJoin,
    MustBeInMap,
}

impl Bus {
    /// The secrets of which a peer must prove one.
    pub(super) fn accepted_secrets(&self, peer: Stranger) -> Result<Vec<(Secret, Standing)>, BusError> {
        let node = &self.node;
        let mut strong = Vec::from_iter(second_secret(node));
        let mut weak = Vec::new();
        if let Some(secret) = group_secret(node) {
            strong.push(secret);
        } else {
            // A node of a cluster that lets this peer run any command has nothing that a secret could protect.
            if peer.is_near || (node.store().layout().hasher.is_for_cluster() && !peer.needs_login) {
                strong.extend(passwords(node));
                if peer.needs_login { &mut weak } else { &mut strong }.push(Secret::default());
            } else {
                strong.extend(cluster_password(node));
                weak = digests(node);
            }
            if strong.is_empty() && weak.is_empty() {
                return Err(BusError::Refused(IS_FAR));
            }
            let recognition = self.credentials.lock().recognition;
            strong.extend(recognition.secret());
            weak.retain(|_| recognition.trusts_ids);
        }
        if strong.is_empty() && weak.is_empty() {
            return Err(BusError::Refused(NEEDS_LOGIN));
        }
        let strong = strong.into_iter().map(|secret| (secret, Standing::MayJoin));
        Ok(strong.chain(weak.into_iter().map(|secret| (secret, Standing::MustBeInMap))).collect())
    }

    /// The secrets that this node tries at a peer, in order. The peer proves the same one, and then gets the map with its users.
    pub(super) fn offered_secrets(&self, peer: Stranger) -> Result<Vec<Secret>, BusError> {
        let node = &self.node;
        if let Some(secret) = group_secret(node) {
            return Ok(vec![secret]);
        }
        let recognition = self.credentials.lock().recognition;
        // An open server may have taken a peer's address.
        let may_skip_password = peer.is_near || cluster_password(node).is_none();
        let is_open = may_skip_password && !peer.needs_login;
        let mut offered = passwords(node);
        offered.extend(is_open.then(Secret::default));
        offered.extend(recognition.secret());
        if recognition.trusts_ids {
            offered.extend((may_skip_password && !is_open).then(Secret::default));
            offered.extend(cluster_password(node).map(|it| Secret::from(password_digest(&it).into_bytes())));
        }
        // The peer may already have the group's first `group-secret`.
        offered.extend(second_secret(node));
        if offered.is_empty() { Err(BusError::Refused(NEEDS_LOGIN)) } else { Ok(offered) }
    }

    /// Refuses a message that the sender's proof does not entitle it to.
    pub(super) fn check_sender(&self, standing: Standing, envelope: &Envelope) -> Result<(), BusError> {
        if matches!(standing, Standing::MayJoin) {
            return Ok(());
        }
        // The node has just started, or its group has just got its secret. A node of the map connects again.
        let trusts_ids = self.credentials.lock().recognition.trusts_ids;
        let map = self
            .node
            .group()
            .view()
            .and_then(|view| view.map.clone())
            .filter(|_| trusts_ids)
            .ok_or(BusError::Silent)?;
        if envelope.is_from_node_of(&map) { Ok(()) } else { Err(WireError::Password.into()) }
    }
}

fn group_secret(node: &Node) -> Option<Secret> {
    node.configuration().current().settings.secret(ConfigKey::GroupSecret)
}

fn second_secret(node: &Node) -> Option<Secret> {
    node.configuration().current().settings.secret(ConfigKey::GroupSecondSecret)
}

fn cluster_password(node: &Node) -> Option<Secret> {
    password_of(node).filter(|_| node.store().layout().hasher.is_for_cluster())
}

/// `masterauth` and `requirepass`.
fn passwords(node: &Node) -> Vec<Secret> {
    let settings = &node.configuration().current().settings;
    // ACL SETUSER may have withdrawn that password.
    let is_valid = |password: &Secret| settings.users.authenticate(DEFAULT_USER, password).is_some();
    let own = settings.secret(ConfigKey::RequirePass).filter(is_valid);
    let mut passwords: Vec<_> = password_of(node).into_iter().chain(own).collect();
    passwords.dedup();
    passwords
}

/// The digests of all passwords with which a node of a cluster can log in here.
fn digests(node: &Node) -> Vec<Secret> {
    let live = node.configuration().current();
    let user = live.settings.users.get(live.config.replication.user.as_deref().unwrap_or(DEFAULT_USER));
    let user = user.filter(|_| live.config.cluster.is_some());
    user.into_iter().flat_map(|user| user.password_digests()).map(|digest| digest.into_bytes().into()).collect()
}
