//! A client's CLIENT DURABILITY on its way to another group, whose reply must wait as long as the client's own node would.

use serde::{Deserialize, Serialize};
use simurgh_log::{DurabilityChoice, GroupChoice};
use simurgh_node::client::Client;
use std::sync::atomic::Ordering::Relaxed;

/// A place in [`choices`], or `None` if the client has chosen nothing.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Choice(Option<usize>);

const QUORUM: DurabilityChoice = DurabilityChoice { file: None, group: Some(GroupChoice::Quorum) };

/// The places are a format between nodes, so new choices come last. A node takes a place that it does not know for no choice.
fn choices() -> impl Iterator<Item = DurabilityChoice> {
    let modes = |group| DurabilityChoice::FILE_MODES.map(|mode| DurabilityChoice { file: Some(mode), group });
    let waiver = DurabilityChoice { file: None, group: Some(GroupChoice::Async) };
    modes(waiver.group).into_iter().chain([QUORUM]).chain(modes(None)).chain([waiver])
}

impl Choice {
    pub fn of(client: &Client) -> Self {
        // What a quorum has committed is on disks already.
        let chosen = client.session.durability.in_force().map(|it| if it.group == QUORUM.group { QUORUM } else { it });
        Self(choices().position(|choice| Some(choice) == chosen))
    }

    /// Makes it the choice of a coordinator's connection. Each question brings its own, because clients share the connection.
    pub fn adopt(self, peer: &mut Client) {
        let choice = self.0.and_then(|place| choices().nth(place));
        peer.session.durability.lasting = choice;
        if choice == Some(QUORUM) {
            peer.shared.has_chosen_quorum.store(true, Relaxed);
        }
    }
}
