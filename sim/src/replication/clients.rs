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

/// Writes besides the journals; `#` stands for a new number. Several give another result if they are simply run again.
const WRITES: [&str; 10] = [
    "INCR counter",
    "SADD set # a# b#;SPOP set 2",
    "XADD events MAXLEN ~ 5 * number #",
    "RPUSH queue #;BLMOVE queue done LEFT RIGHT 1",
    "HINCRBYFLOAT hash field 0.1",
    "PUBLISH channel #",
    "MULTI;SELECT 5;ZADD ranks # m#;PUBLISH channel #;SELECT 1;EXEC",
    "SET lease:# 1 PX 20;PERSIST lease:#",
    "SET short 1 PX 2;APPEND short #",
    "EVAL return(redis.call('SET',KEYS[1],redis.call('TIME')[2])) 1 time",
];

pub fn client_of(node: usize) -> SimClient {
    SimClient::of(node).in_database(DATABASE)
}

/// Reads a node, trying until it answers, and judges what it shows.
pub async fn observe(history: &GroupHistory, node: usize, client: &mut SimClient) -> Observation {
    loop {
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
        let is_journal = random.chance(2);
        let commands = if is_journal { "MULTI;APPEND left #\t;APPEND right #\t;EXEC" } else { random.pick(&WRITES) };
        let reply = clients[node].ask(&commands.replace('#', &number.to_string())).await;
        if is_journal && matches!(reply, Ok(Value::Array(_))) {
            let promise = Promise { kind: PromiseKind::Reply, write: number, node, survives: Survives::Nothing };
            world.promises().give(epoch, promise);
        }
    }
}
