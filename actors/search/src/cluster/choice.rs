//! A client's CLIENT DURABILITY on its way to another group, whose reply must wait as long as the client's own node would.

use serde::{Deserialize, Serialize};
use simurgh_node::client::Client;
use simurgh_store::stream::log::DurabilityLevel;
use std::sync::atomic::Ordering::Relaxed;

/// A place in [`DurabilityLevel::ALL`], or `None` if the client has chosen nothing.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Choice(Option<usize>);

impl Choice {
    pub fn of(client: &Client) -> Self {
        let chosen = client.session.durability.in_force();
        Self(DurabilityLevel::ALL.iter().position(|level| Some(*level) == chosen))
    }

    /// Makes it the choice of a coordinator's connection. Each question brings its own, because clients share the connection.
    pub fn adopt(self, peer: &mut Client) {
        let level = self.0.and_then(|place| DurabilityLevel::ALL.get(place).copied());
        peer.session.durability.lasting = level;
        if level == Some(DurabilityLevel::Quorum) {
            peer.shared.has_chosen_quorum.store(true, Relaxed);
        }
    }
}
