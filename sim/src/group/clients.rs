//! Clients that stay with one node, so that they meet deposed primaries and members whose history has parted.

use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::{core, time};

use super::nodes::SimGroup;
use crate::client::{SimClient, try_ask};
use crate::random::SeededRandom;
use crate::recording;

/// Apart from the workloads and from the swarm's commands.
pub const DATABASE: u64 = 12;
/// A client waits this long for a frozen node, which is longer than any pause.
const PATIENCE_MS: u64 = 6000;

/// What a client does with the journal.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Habit {
    Appends,
    /// It follows redirects, so only a primary answers, and must show all that is known.
    ReadsLatest,
    /// A member answers too, with any committed prefix.
    ReadsAny,
}

pub fn start(group: &Arc<SimGroup>) {
    for node in 0..group.data_nodes {
        for (name, habit) in [("writer", Habit::Appends), ("reader", Habit::ReadsLatest), ("observer", Habit::ReadsAny)]
        {
            let random = SeededRandom::of(group.world.options.seed, &format!("{name} of {node}"));
            core::spawn(recording::named(name, node as u64, use_journal(group.clone(), node, habit, random)));
        }
    }
}

async fn use_journal(group: Arc<SimGroup>, node: usize, habit: Habit, mut random: SeededRandom) {
    let world = &group.world;
    let mut client = world.with_quorum(SimClient::of(node).in_database(DATABASE));
    match (habit, world.options.has_cluster_mode()) {
        (Habit::Appends | Habit::ReadsLatest, false) => client = client.greeting("CLIENT CAPA REDIRECT"),
        (Habit::ReadsAny, true) => client = client.greeting("READONLY"),
        _ => {}
    }
    for count in 0_u64.. {
        // These clients never rest altogether, because a failover happens while the others do.
        time::sleep(Duration::from_millis(random.below(if world.is_resting() { 400 } else { 25 }))).await;
        if world.is_stopping() || world.is_healed() {
            return;
        }
        let (entry, least) = (format!("{node}.{count},"), group.state().journal.length());
        let request =
            if habit == Habit::Appends { format!("APPEND journal {entry}") } else { "GET journal".to_owned() };
        let reply = try_ask(&mut client, &request, PATIENCE_MS).await;
        world.trace.note("journal", format_args!("node {node} answers {request} with {:.40}", format!("{reply:?}")));
        let heard = group.state().journal.hear(reply, &entry, if habit == Habit::ReadsAny { 0 } else { least });
        match heard {
            Ok(true) => {}
            // Waking with a new epoch lets a read meet a primary that has committed nothing yet.
            Ok(false) => _ = time::timeout(Duration::from_millis(300), group.epoch_begun.notified()).await,
            Err(what) => group.find(format!("node {node}: {request}: {what}")),
        }
    }
}
