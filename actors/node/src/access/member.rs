//! The login of a group's member at its primary. `simurgh_cluster::group::MemberTicket` has the proof.

use simurgh_cluster::group::MemberTicket;
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_protocol::secret::Secret;
use simurgh_store::control::group::GroupHandle;

/// The reply to a ticket that is not accepted.
pub const UNKNOWN_MEMBER: &str =
    "WRONGPASS this node does not hear that member on its group port, or their group-secret differs";

/// A ticket that this node has accepted.
#[derive(Clone, Copy, Debug)]
pub struct MemberLogin {
    pub ticket: MemberTicket,
    /// A ticket under an empty secret says which member this is, and does not replace a password.
    pub has_secret: bool,
}

impl MemberLogin {
    /// Whether this node hears that member's run on the group port.
    pub fn is_vetted(&self, group: &GroupHandle) -> bool {
        group.view().is_some_and(|view| self.ticket.is_current(&view))
    }

    /// Checks the proof under both secrets.
    pub fn verify(group: &GroupHandle, settings: &ConfigValues, password: &[u8]) -> Option<Self> {
        let view = group.view()?;
        accepted_secrets(settings).find_map(|secret| {
            Some(Self { ticket: MemberTicket::verify(&view, &secret, password)?, has_secret: !secret.is_empty() })
        })
    }
}

/// `group-secret`, which may be empty, and `group-second-secret` if there is one.
pub(crate) fn accepted_secrets(settings: &ConfigValues) -> impl Iterator<Item = Secret> + use<> {
    let first = settings.secret(ConfigKey::GroupSecret).unwrap_or_default();
    std::iter::once(first).chain(settings.secret(ConfigKey::GroupSecondSecret))
}
