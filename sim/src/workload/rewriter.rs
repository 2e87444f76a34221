//! Requests snapshots and rewrites at random moments and checks their replies. The other workloads detect lost data.

use simurgh_protocol::resp::decode::Value;

use super::pause;
use super::worker::Worker;
use crate::world::{Finding, SimWorld};

/// The requests. Rewrites are most frequent, because only they change the append-only file.
const REQUESTS: [&str; 10] = [
    "BGREWRITEAOF",
    "BGREWRITEAOF",
    "BGREWRITEAOF",
    "BGREWRITEAOF",
    "BGSAVE",
    "BGSAVE SCHEDULE",
    "BGSAVE CANCEL",
    "SAVE",
    "CONFIG SET aof-use-rdb-preamble no",
    "CONFIG SET aof-use-rdb-preamble yes",
];

/// Makes all but the smallest collections structures, which a snapshot sees in steps.
const UNPACK: &str = "CONFIG SET hash-max-listpack-entries 2 set-max-listpack-entries 2 set-max-intset-entries 2 \
                      zset-max-listpack-entries 2 list-max-listpack-size 2 stream-node-max-entries 2";

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, index: u64) {
    let mut worker = Worker::new(&world, format!("rewriter-{index}"), world.client().greeting(UNPACK));
    // The judges of a group read the place of a base from its preamble.
    let requests = &REQUESTS[..if world.options.has_groups() { 8 } else { 10 }];
    while worker.begin_turn().await {
        let request = *worker.random.pick(requests);
        let done = worker.client.ask(request).await.map(|reply| {
            world.trace.note(&worker.name, format_args!("{request} {reply:?}"));
            if !matches!(reply, Value::Simple(_) | Value::Error(_)) {
                world.find(Finding::Broken, format!("{} gets {reply:?}", worker.name));
            }
        });
        worker.end_turn(done).await;
        for _ in 0..worker.random.below(7) {
            pause(&world, &mut worker.random).await;
        }
    }
}
