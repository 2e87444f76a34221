//! Keys that change by a detour: they expire, are renamed, or arrive from another database. Whoever watches such a key, or waits
//! for it, must notice that as well as a plain write.

use std::io;
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::worker::Worker;
use crate::client::SimClient;
use crate::world::{Finding, SimWorld};

/// The database of the watched and awaited keys, and that of the client which changes them. No other workload uses these.
const HOME: u64 = 10;
const AWAY: u64 = 11;

/// Ways to change the watched key `#`, where `@` is its database. The first ones leave that to its expiry.
const CHANGES: [&str; 7] = [
    "PING",
    "SELECT @;EXISTS #",
    "SELECT @;RENAME # spare",
    "SELECT @;SET spare new;RENAME spare #",
    "SELECT @;SORT nothing STORE #",
    "SET spare new;COPY spare # DB @ REPLACE",
    "EVAL redis.call('SELECT',@)redis.call('DEL','#') 0",
];

/// Ways to fill the awaited list. Each ends with the reply 1 if it has worked.
const ARRIVALS: [&str; 4] = [
    "RPUSH # item;MOVE # @",
    "RPUSH # item;COPY # # DB @",
    "SELECT @;RPUSH #-early item;RENAMENX #-early #",
    "EVAL redis.call('SELECT',@)return(redis.call('RPUSH','#','item')) 0",
];

/// Runs one pair of connections until the world stops.
pub async fn run(world: SimWorld, index: u64) {
    let mut worker = Worker::new(&world, format!("detours-{index}"), world.client_in(HOME));
    let mut changer = world.client_in(AWAY);
    let mut turns = 0_u64;
    while worker.begin_turn().await {
        turns += 1;
        let key = format!("{}:{turns}", worker.name);
        let done = if worker.random.chance(2) {
            watch(&mut worker, &mut changer, &key).await
        } else {
            wait(&mut worker, &mut changer, &key).await
        };
        if done.is_err() {
            worker.client.disconnect();
        }
        worker.end_turn(done).await;
    }
}

/// Sends one of the `ways` after a random pause.
async fn change(worker: &mut Worker, changer: &mut SimClient, ways: &[&str], key: &str) -> io::Result<Value> {
    time::sleep(Duration::from_millis(worker.random.below(150))).await;
    let commands = worker.random.pick(ways).replace('#', key).replace('@', &HOME.to_string());
    worker.world.trace.note(&worker.name, &commands);
    changer.ask(&format!("SELECT {AWAY};{commands}")).await
}

/// A transaction that runs finds its watched key as it was.
async fn watch(worker: &mut Worker, changer: &mut SimClient, key: &str) -> io::Result<()> {
    let life_ms = *worker.random.pick(&[30, 1000]);
    let before = worker.client.ask(&format!("UNWATCH;SET {key} old PX {life_ms};WATCH {key};GET {key}")).await?;
    change(worker, changer, &CHANGES, key).await?;
    if let Value::Array(replies) = worker.client.ask(&format!("MULTI;GET {key};EXEC")).await?
        && let (Value::Bulk(_), [after @ (Value::Bulk(_) | Value::Null)]) = (&before, &replies[..])
        && *after != before
    {
        worker.world.find(Finding::Broken, format!("EXEC runs although the watched `{key}` has become {after:?}"));
    }
    Ok(())
}

/// A wait does not time out if its item has arrived in the first half of its time.
async fn wait(worker: &mut Worker, changer: &mut SimClient, key: &str) -> io::Result<()> {
    let half_time_ns = time::monotonic_in(500);
    worker.client.send(&[&[b"BLPOP", key.as_bytes(), b"1"]]).await?;
    let has_arrived = change(worker, changer, &ARRIVALS, key).await? == Value::Integer(1);
    let is_due = has_arrived && time::monotonic_ns() < half_time_ns;
    if worker.client.receive().await? == Value::Null && is_due {
        worker.world.find(Finding::Broken, format!("BLPOP times out although `{key}` has got an item"));
    }
    Ok(())
}
