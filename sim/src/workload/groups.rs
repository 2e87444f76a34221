//! Consumer groups: entries added to a stream, read by the consumers of one group, acknowledged or not.
//! `judge::consumer_group` has the rules.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::worker::Worker;
use crate::client::{SimClient, number};
use crate::judge::consumer_group::{ConsumerHistory, FinalStream, GroupDelivery};
use crate::random::SeededRandom;
use crate::world::{Finding, SimWorld};

const STREAM: &[u8] = b"{b}work";
const GROUP: &[u8] = b"crew";

/// Records the operations of all clients.
#[derive(Debug, Clone, Default)]
pub struct GroupRecorder(Arc<Mutex<ConsumerHistory>>);

impl GroupRecorder {
    /// Everything so far.
    pub fn history(&self) -> ConsumerHistory {
        self.lock().clone()
    }

    fn lock(&self) -> MutexGuard<'_, ConsumerHistory> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn text(value: &Value) -> Option<String> {
    if let Value::Bulk(text) = value { String::from_utf8(text.clone()).ok() } else { None }
}

/// Adds until the world stops.
pub async fn add(world: SimWorld, book: GroupRecorder, index: u64) {
    let mut worker = Worker::new(&world, format!("adder-{index}"), world.strict_client());
    while worker.begin_turn().await {
        book.lock().sent += 1;
        let done = worker.client.call(&[b"XADD", STREAM, b"*", b"by", worker.name.as_bytes()]).await.map(|reply| {
            world.trace.note(&worker.name, format_args!("{reply:?}"));
            book.lock().added.extend(text(&reply).map(|id| (id, time::monotonic_ns())));
        });
        worker.end_turn(done).await;
    }
}

/// Reads and acknowledges until the world stops.
pub async fn work(world: SimWorld, book: GroupRecorder, index: u64) {
    let mut worker = Worker::new(&world, format!("worker-{index}"), world.strict_client());
    while !world.is_stopping() {
        let done = if worker.client.is_connected() {
            read(&world, &book, &worker.name, &mut worker.client, &mut worker.random).await
        } else {
            begin(&mut worker.client).await
        };
        worker.end_turn(done).await;
    }
}

async fn begin(client: &mut SimClient) -> io::Result<()> {
    client.connect().await?;
    // The group exists after the first call.
    client.call(&[b"XGROUP", b"CREATE", STREAM, GROUP, b"0", b"MKSTREAM"]).await?;
    Ok(())
}

async fn read(
    world: &SimWorld,
    book: &GroupRecorder,
    name: &str,
    client: &mut SimClient,
    random: &mut SeededRandom,
) -> io::Result<()> {
    let count = random.between(1, 4).to_string();
    let invoked_ns = time::monotonic_ns();
    let block_ms = *random.pick(&["0", "50", "500"]);
    let mut words: Vec<&[u8]> = vec![b"XREADGROUP", b"GROUP", GROUP, name.as_bytes(), b"COUNT", count.as_bytes()];
    if block_ms != "0" {
        words.extend([b"BLOCK".as_slice(), block_ms.as_bytes()]);
    }
    words.extend([b"STREAMS".as_slice(), STREAM, b">"]);
    let place = book.lock().reads_under_way(invoked_ns);
    let reply = client.call(&words).await?;
    world.trace.note(name, format_args!("{reply:?}"));
    let ids = match &reply {
        // The command may have run despite the error.
        Value::Error(_) => return Ok(()),
        Value::Null => Vec::new(),
        other => match delivered(other) {
            Some(ids) => ids,
            None => {
                world.find(Finding::Broken, format!("{name} gets {reply:?}"));
                return Ok(());
            }
        },
    };
    let ended_ns = time::monotonic_ns();
    book.lock().read_ended(place);
    for id in &ids {
        book.lock().delivered.push(GroupDelivery { id: id.clone(), invoked_ns, ended_ns });
    }
    for id in ids {
        if random.chance(4) {
            continue;
        }
        book.lock().acknowledging.insert(id.clone());
        let reply = client.call(&[b"XACK", STREAM, GROUP, id.as_bytes()]).await?;
        world.trace.note(name, format_args!("acknowledges {id}: {reply:?}"));
        if let Value::Integer(count) = reply {
            book.lock().acknowledged.push((id, count));
        }
    }
    Ok(())
}

/// The ids of a reply to XREADGROUP of one stream.
fn delivered(reply: &Value) -> Option<Vec<String>> {
    let Value::Array(streams) = reply else { return None };
    let [Value::Array(pair)] = streams.as_slice() else { return None };
    let [Value::Bulk(stream), Value::Array(entries)] = pair.as_slice() else { return None };
    if stream != STREAM {
        return None;
    }
    entries.iter().map(|entry| if let Value::Array(entry) = entry { text(entry.first()?) } else { None }).collect()
}

/// Reads the final stream.
pub async fn look(client: &mut SimClient) -> io::Result<FinalStream> {
    let ids = |reply: Value| match reply {
        Value::Array(rows) => {
            rows.iter().filter_map(|row| if let Value::Array(row) = row { text(row.first()?) } else { None }).collect()
        }
        _ => Vec::new(),
    };
    let entries = ids(client.call(&[b"XRANGE", STREAM, b"-", b"+"]).await?);
    let pending = ids(client.call(&[b"XPENDING", STREAM, GROUP, b"-", b"+", b"1000000"]).await?);
    let length = number(&client.call(&[b"XLEN", STREAM]).await?).unwrap_or(0);
    Ok(FinalStream { entries, pending, length })
}
