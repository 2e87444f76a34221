//! The clients that run beside the steps: one writer, and an observer for each node.

use std::io;
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::history::{GroupHistory, Observation};
use super::member::address_of;
use crate::client::SimClient;
use crate::random::SeededRandom;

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
    SimClient::in_database(address_of(node), DATABASE)
}

/// Sends commands, separated by `;`, as one pipeline. Returns the last reply.
pub async fn call(client: &mut SimClient, commands: &str) -> io::Result<Value> {
    if !client.is_connected() {
        client.connect().await?;
    }
    let words: Vec<Vec<&[u8]>> = commands.split(';').map(|line| line.split(' ').map(str::as_bytes).collect()).collect();
    client.send(&words.iter().map(Vec::as_slice).collect::<Vec<_>>()).await?;
    for _ in 1..words.len() {
        client.receive().await?;
    }
    client.receive().await
}

pub fn text(value: &Value) -> String {
    match value {
        Value::Simple(bytes) | Value::Bulk(bytes) | Value::Error(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        _ => String::new(),
    }
}

/// Reads a node, trying until it answers, and judges what it shows.
pub async fn observe(history: &GroupHistory, node: usize, client: &mut SimClient) -> Observation {
    loop {
        let reply =
            call(client, "MULTI;INFO server stats replication keyspace;DEBUG DIGEST;GET left;GET right;EXEC").await;
        if let Ok(Value::Array(items)) = reply
            && let [info, digest, left, right] = &items[..]
        {
            let seen = Observation { info: text(info), digest: text(digest), journals: [text(left), text(right)] };
            history.judge(node, &seen);
            return seen;
        }
        time::sleep(Duration::from_millis(20)).await;
    }
}

pub async fn run_observer(history: GroupHistory, node: usize, mut random: SeededRandom) {
    let mut client = client_of(node);
    loop {
        observe(&history, node, &mut client).await;
        time::sleep(Duration::from_millis(random.below(300))).await;
    }
}

pub async fn run_writer(history: GroupHistory, nodes: usize, mut random: SeededRandom) {
    let mut clients: Vec<SimClient> = (0..nodes).map(client_of).collect();
    for number in 1.. {
        time::sleep(Duration::from_millis(random.below(40))).await;
        let losses = history.lock().losses;
        let Some(node) = history.lock().writes_to else { continue };
        let is_journal = random.chance(2);
        let commands = if is_journal { "MULTI;APPEND left #\t;APPEND right #\t;EXEC" } else { random.pick(&WRITES) };
        let reply = call(&mut clients[node], &commands.replace('#', &number.to_string())).await;
        let mut facts = history.lock();
        if is_journal && matches!(reply, Ok(Value::Array(_))) && facts.losses == losses {
            facts.acknowledged.insert(number);
        }
    }
}
