//! A client that requests megabytes and reads slowly. It must get every reply, and the server must keep its output
//! buffer bounded by pausing its requests.

use std::io;
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::worker::Worker;
use crate::client::SimClient;
use crate::random::SeededRandom;
use crate::tally;
use crate::world::{Finding, SimWorld};

/// The length of the value that is read.
const VALUE: usize = 40_000;

/// The requests in one pipeline.
const TIMES: usize = 80;

/// The most pending output: the pause threshold of 1 MiB, one more step, and one reply.
const WAITING_MAX: i64 = (1 << 20) + (256 << 10) + VALUE as i64 + 10_000;

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, index: u64) {
    let mut worker = Worker::new(&world, format!("slow-{index}"), world.client());
    let mut observer = world.client();
    while !world.is_stopping() {
        let done = read(&world, &worker.name, &mut worker.client, &mut observer, &mut worker.random).await;
        worker.client.disconnect();
        worker.end_turn(done).await;
    }
}

async fn read(
    world: &SimWorld,
    name: &str,
    client: &mut SimClient,
    observer: &mut SimClient,
    random: &mut SeededRandom,
) -> io::Result<()> {
    client.connect().await?;
    if !observer.is_connected() {
        observer.connect().await?;
    }
    let value = vec![b'v'; VALUE];
    if let Value::Error(_) = client.call(&[b"SET", name.as_bytes(), &value]).await? {
        return Ok(());
    }
    let requests: Vec<[&[u8]; 2]> = vec![[b"GET", name.as_bytes()]; TIMES];
    let slices: Vec<&[&[u8]]> = requests.iter().map(|words| words.as_slice()).collect();
    client.send(&slices).await?;
    for got in 0..TIMES {
        if random.chance(8) {
            time::sleep(Duration::from_millis(random.below(300))).await;
            observe(world, name, observer).await?;
        }
        let reply = client.receive().await?;
        if reply != Value::Bulk(value.clone()) && reply != Value::Null && !matches!(reply, Value::Error(_)) {
            world.find(Finding::Broken, format!("{name} got something else as its reply {got}"));
        }
    }
    world.trace.note(name, "has read everything");
    Ok(())
}

/// Looks how much output waits for each client.
async fn observe(world: &SimWorld, name: &str, observer: &mut SimClient) -> io::Result<()> {
    let Value::Bulk(list) = observer.call(&[b"CLIENT", b"LIST"]).await? else { return Ok(()) };
    let list = String::from_utf8_lossy(&list).into_owned();
    let waiting = list.split_whitespace().filter_map(|word| word.strip_prefix("omem=")?.parse::<i64>().ok()).max();
    let waiting = waiting.unwrap_or(0);
    world.trace.note(name, format_args!("{waiting} bytes of output wait"));
    if waiting > 1 << 20 {
        tally::reach("a reader waited for output of over a megabyte");
    }
    if waiting > WAITING_MAX {
        world.find(Finding::Broken, format!("the server holds {waiting} bytes for a slow reader: {list}"));
    }
    Ok(())
}
