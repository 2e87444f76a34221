//! The clients that run beside the steps: one writer, and an observer for each node.

use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::history::{GroupHistory, Observation};
use crate::client::{SimClient, text};
use crate::random::SeededRandom;
use crate::world::SimWorld;
use crate::world::promises::{Promise, PromiseKind, Survives};

/// Not 0, so that a forgotten SELECT shows.
const DATABASE: u64 = 1;
/// A replica answers nothing during a full sync, which may never end while its engine fails every fifth batch.
const LOAD_PATIENCE_NS: u64 = 20_000_000_000;

pub fn client_of(node: usize) -> SimClient {
    SimClient::of(node).in_database(DATABASE)
}

/// Reads a node, trying until it answers, and judges what it shows.
pub async fn observe(history: &GroupHistory, node: usize, client: &mut SimClient) -> Observation {
    let patience_end_ns = time::monotonic_ns() + LOAD_PATIENCE_NS;
    loop {
        if time::monotonic_ns() > patience_end_ns {
            history.world.spare_engines(true);
        }
        let reply = client.ask("MULTI;INFO server stats replication;GET left;GET right;EXEC").await;
        if let Ok(Value::Array(items)) = reply
            && let [info, left, right] = &items[..]
        {
            let seen = Observation { info: text(info), journals: [text(left), text(right)] };
            history.judge(node, &seen);
            return seen;
        }
        time::sleep(Duration::from_millis(20)).await;
    }
}

pub async fn run_observer(history: GroupHistory, node: usize, mut random: SeededRandom) {
    let mut client = client_of(node);
    while !history.world.is_stopping() {
        observe(&history, node, &mut client).await;
        time::sleep(Duration::from_millis(random.below(300))).await;
    }
}

pub async fn run_writer(world: SimWorld, mut random: SeededRandom) {
    let mut clients: Vec<SimClient> = (0..world.nodes.len()).map(client_of).collect();
    for number in 1.. {
        time::sleep(Duration::from_millis(random.below(40))).await;
        world.rest().await;
        if world.is_stopping() {
            return;
        }
        let (node, epoch) = (world.primary().index, world.promises().epoch());
        let reply = clients[node].ask(&format!("MULTI;APPEND left {number}\t;APPEND right {number}\t;EXEC")).await;
        if matches!(reply, Ok(Value::Array(_))) {
            let promise = Promise { kind: PromiseKind::Reply, write: number, node, survives: Survives::Nothing };
            world.promises().give(epoch, promise);
        }
    }
}
