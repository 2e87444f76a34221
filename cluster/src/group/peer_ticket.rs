//! How a node of a cluster logs in at another group's primary, to ask for its part of a query.
//!
//! ```text
//! AUTH "cluster peer" <proof>
//! ```
//!
//! The proof is an HMAC of the primary's run under `group-secret`, so no other process accepts it. It needs no password, so queries go on
//! while passwords change node by node.

use super::names::GroupId;
use super::view::GroupView;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

/// The proof that a node knows `group-secret`. There is none under an empty secret.
pub struct PeerTicket;

impl PeerTicket {
    /// The password with which the node that has `view` logs in at the primary of `group`.
    #[must_use]
    pub fn issue(view: &GroupView, group: GroupId, secret: &[u8]) -> Option<String> {
        let reign = view.map.as_ref()?.groups.get(&group)?.reign.as_ref()?;
        let proof = mac(secret, reign.run)?.finalize().into_bytes();
        Some(u128::from_be_bytes(*proof.first_chunk()?).to_string())
    }

    /// Checks such a password, on the primary.
    #[must_use]
    pub fn is_valid(view: &GroupView, secret: &[u8], password: &[u8]) -> bool {
        let proof = std::str::from_utf8(password).ok().and_then(|text| text.parse::<u128>().ok());
        let expected = view.node(view.own_id).and_then(|own| mac(secret, own.run?));
        proof.zip(expected).is_some_and(|(proof, mac)| mac.verify_truncated_left(&proof.to_be_bytes()).is_ok())
    }
}

fn mac(secret: &[u8], primary_run: u64) -> Option<Hmac<Sha256>> {
    let mac = Hmac::<Sha256>::new_from_slice(secret).expect("HMAC takes a key of any length");
    (!secret.is_empty()).then(|| mac.chain_update(format!("peer at {primary_run}")))
}
