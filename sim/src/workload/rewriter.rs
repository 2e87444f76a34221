//! Requests snapshots and rewrites at random moments and checks their replies. The other workloads detect lost data.

use std::io;

use simurgh_protocol::resp::decode::Value;

use super::pause;
use crate::client::SimClient;
use crate::random::SeededRandom;
use crate::world::{Finding, SimWorld};

/// The requests. Rewrites are most frequent, because only they change the append-only file.
const REQUESTS: [&[&[u8]]; 10] = [
    &[b"BGREWRITEAOF"],
    &[b"BGREWRITEAOF"],
    &[b"BGREWRITEAOF"],
    &[b"BGREWRITEAOF"],
    &[b"BGSAVE"],
    &[b"BGSAVE", b"SCHEDULE"],
    &[b"BGSAVE", b"CANCEL"],
    &[b"SAVE"],
    &[b"CONFIG", b"SET", b"aof-use-rdb-preamble", b"no"],
    &[b"CONFIG", b"SET", b"aof-use-rdb-preamble", b"yes"],
];

/// Makes all but the smallest collections structures, which a snapshot sees in steps.
const UNPACK: &[&[u8]] = &[
    b"CONFIG",
    b"SET",
    b"hash-max-listpack-entries",
    b"2",
    b"set-max-listpack-entries",
    b"2",
    b"set-max-intset-entries",
    b"2",
    b"zset-max-listpack-entries",
    b"2",
    b"list-max-listpack-size",
    b"2",
    b"stream-node-max-entries",
    b"2",
];

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, index: u64) {
    let name = format!("rewriter-{index}");
    let mut random = SeededRandom::of(world.options.seed, &name);
    let mut client = world.client();
    while !world.is_stopping() {
        let done = if client.is_connected() {
            ask(&world, &name, &mut client, &mut random).await
        } else {
            unpack(&mut client).await
        };
        if let Err(error) = done {
            world.connection_failed(&name, &error);
        }
        for _ in 0..random.below(8) {
            pause(&world, &mut random).await;
        }
    }
}

async fn unpack(client: &mut SimClient) -> io::Result<()> {
    client.connect().await?;
    client.call(UNPACK).await.map(drop)
}

async fn ask(world: &SimWorld, name: &str, client: &mut SimClient, random: &mut SeededRandom) -> io::Result<()> {
    // The judges of a group read the place of a base from its preamble.
    let request = *random.pick(&REQUESTS[..if world.options.has_groups() { 8 } else { 10 }]);
    let reply = client.call(request).await?;
    world.trace.note(name, format_args!("{} {reply:?}", request[0].escape_ascii()));
    match reply {
        Value::Simple(_) | Value::Error(_) => {}
        other => world.find(Finding::Broken, format!("{name} gets {other:?}")),
    }
    Ok(())
}
