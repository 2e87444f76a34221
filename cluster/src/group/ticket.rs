//! How a member proves who it is on the primary's client port.
//!
//! ```text
//! AUTH "group member" <node>:<run>:<proof>
//! ```
//!
//! The primary accepts only the run that it has vetted on the group's port, so a server on a copy of a folder is no member. The proof
//! is an HMAC under `group-secret`. It covers the primary's run too, so no other process accepts it.

use super::names::NodeId;
use super::view::GroupView;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

/// A node in one of its runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberTicket {
    /// The node.
    pub node: NodeId,
    run: u64,
}

impl MemberTicket {
    /// The password with which the node that has `view` logs in at its primary.
    #[must_use]
    pub fn issue(view: &GroupView, secret: &[u8]) -> Option<String> {
        let ticket = Self { node: view.own_id, run: view.node(view.own_id)?.run? };
        let primary_run = view.map.as_ref()?.groups.get(&view.id)?.reign.as_ref()?.run;
        let proof = u128::from_be_bytes(*ticket.mac(secret, primary_run).finalize().into_bytes().first_chunk()?);
        Some(format!("{}:{}:{proof}", ticket.node.0, ticket.run))
    }

    /// Checks the proof in such a password, on the primary.
    #[must_use]
    pub fn verify(view: &GroupView, secret: &[u8], password: &[u8]) -> Option<Self> {
        let mut words = std::str::from_utf8(password).ok()?.splitn(3, ':');
        let ticket = Self { node: NodeId(words.next()?.parse().ok()?), run: words.next()?.parse().ok()? };
        let proof: u128 = words.next()?.parse().ok()?;
        ticket.mac(secret, view.node(view.own_id)?.run?).verify_truncated_left(&proof.to_be_bytes()).ok()?;
        Some(ticket)
    }

    /// Whether this still is the run that stands for the node.
    #[must_use]
    pub fn is_current(self, view: &GroupView) -> bool {
        view.node(self.node).is_some_and(|node| node.run == Some(self.run))
    }

    fn mac(self, secret: &[u8], primary_run: u64) -> Hmac<Sha256> {
        let mac = Hmac::<Sha256>::new_from_slice(secret).expect("HMAC takes a key of any length");
        mac.chain_update(format!("member {} {} at {primary_run}", self.node.0, self.run))
    }
}
