//! An operator changes `group-secret` node by node, as the manual says, while the faults go on.
//!
//! The change may stop anywhere. The group must work in each state on the way, so the ordinary judges decide.

use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::config::ConfigKey;

use super::nodes::SimGroup;
use crate::client::{SimClient, text};
use crate::random::SeededRandom;
use crate::{settings, tally};

pub(super) const FIRST: &str = "secret";
const NEXT: &str = "another-secret";
/// `group-secret` and `group-second-secret` after each round.
const ROUNDS: [(&str, &str); 3] = [(FIRST, NEXT), (NEXT, FIRST), (NEXT, "")];
const RETRY: Duration = Duration::from_millis(100);

pub async fn change(group: Arc<SimGroup>) {
    let mut random = SeededRandom::of(group.world.options.seed, "change of the secret");
    let pause_ms_max = *random.pick(&[50, 500, 2000]);
    for secrets in ROUNDS {
        for node in 0..group.world.nodes.len() {
            time::sleep(Duration::from_millis(random.below(pause_ms_max))).await;
            if group.world.are_steps_over() {
                return;
            }
            set(&group, node, secrets).await;
        }
    }
    tally::reach("a group has changed its secret");
}

/// Changes the node's next starts, and then its running server.
async fn set(group: &SimGroup, node: usize, (first, second): (&str, &str)) {
    for (key, value) in [(ConfigKey::GroupSecret, first), (ConfigKey::GroupSecondSecret, second)] {
        settings::set(&mut group.state().nodes[node].settings, key, value);
    }
    let command = format!("CONFIG SET group-secret {first} group-second-secret {second}");
    let mut client = SimClient::of(node);
    loop {
        // No time limit: a request that was given up could arrive after that of the next round.
        match client.ask(&command).await.map(|reply| text(&reply)) {
            Ok(reply) if reply == "OK" => return group.world.note_event(&group.world.nodes[node], &command, None),
            Ok(reply) if reply.starts_with("ERR") => return group.find(format!("node {node}: {command}: {reply}")),
            _ => time::sleep(RETRY).await,
        }
    }
}
