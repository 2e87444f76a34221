//! Compare and set: a client watches a counter, reads it, and sets the next number in a transaction, which must fail if
//! another client was faster. So, as with INCR, no number is given twice and none is lost.

use std::io;

use simurgh_protocol::resp::decode::Value;

use super::counter::CounterHistory;
use super::think;
use super::worker::Worker;
use crate::client::{SimClient, number};
use crate::random::SeededRandom;
use crate::tally;
use crate::world::{Finding, SimWorld};

const KEY: &[u8] = b"{b}swapped";

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, history: CounterHistory, index: u64) {
    let mut worker = Worker::new(&world, format!("swap-{index}"), world.strict_client());
    while worker.begin_turn().await {
        let done = swap(&world, &history, &worker.name, &mut worker.client, &mut worker.random).await;
        worker.end_turn(done).await;
    }
}

async fn swap(
    world: &SimWorld,
    history: &CounterHistory,
    name: &str,
    client: &mut SimClient,
    random: &mut SeededRandom,
) -> io::Result<()> {
    client.send(&[&[b"WATCH", KEY], &[b"GET", KEY]]).await?;
    client.receive().await?;
    let before = client.receive().await?;
    if matches!(before, Value::Error(_)) {
        return Ok(());
    }
    let next = number(&before).unwrap_or(0) + 1;
    if random.chance(2) {
        think(random).await;
    }
    let index = history.begin();
    let text = next.to_string();
    client.send(&[&[b"MULTI"], &[b"SET", KEY, text.as_bytes()], &[b"EXEC"]]).await?;
    let mut reply = Value::Null;
    for _ in 0..3 {
        reply = client.receive().await?;
    }
    world.trace.note(name, format_args!("to {next}: {reply:?}"));
    match reply {
        Value::Array(replies) if replies.iter().all(|reply| !matches!(reply, Value::Error(_))) => {
            history.end(index, next);
        }
        Value::Null => {
            tally::reach("a transaction met a changed watch");
            history.undo(index);
        }
        Value::Array(_) | Value::Error(_) => {}
        other => world.find(Finding::Broken, format!("{name} gets {other:?}")),
    }
    Ok(())
}

/// Reads the counter.
pub async fn read(client: &mut SimClient) -> io::Result<i64> {
    Ok(number(&client.call(&[b"GET", KEY]).await?).unwrap_or(0))
}
