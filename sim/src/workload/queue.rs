//! Queues between clients: producers push numbered items to the end, consumers wait for one at the head and take it, or
//! move it to another list, and now and then leave while they wait. One queue is a sorted set, whose items are numbered
//! by all producers together. `judge::queue` has the rules.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::worker::Worker;
use crate::client::{SimClient, number};
use crate::judge::queue::{FinalQueues, PopOutcome, QueueHistory, QueuePop, QueuePush};
use crate::random::SeededRandom;
use crate::world::{Finding, SimWorld};
use crate::{habits, tally};

/// Clients wait for the first queue alone, so arrival order can be checked there. The queues are in different shards if
/// possible.
const QUEUES: [&str; 4] = ["{a}queue:0", "{a}queue:1", "{a}queue:2", "{a}queue:ranked"];

/// Which of them is a sorted set.
const RANKED: usize = 3;

/// Where the items of each queue are moved.
const MOVED: [&str; RANKED] = ["{a}moved:0", "{a}moved:1", "{a}moved:2"];

/// Where producers keep book of their pushes.
const BOOK: &str = "{a}pushed";

/// Records the operations of all clients.
#[derive(Debug, Clone, Default)]
pub struct QueueRecorder {
    history: Arc<Mutex<QueueHistory>>,
    /// The last item for the sorted set.
    last_ranked: Arc<AtomicU64>,
}

impl QueueRecorder {
    /// Everything so far.
    pub fn history(&self) -> QueueHistory {
        self.lock().clone()
    }

    fn lock(&self) -> MutexGuard<'_, QueueHistory> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Pushes until the world stops.
pub async fn produce(world: SimWorld, book: QueueRecorder, index: u64) {
    let mut worker = Worker::new(&world, format!("producer-{index}"), world.strict_client());
    let mut next_item = index * 1_000_000 + 1;
    // Some timelines have long pauses, so that a later push cannot hide a forgotten waiter.
    let pause_ms_max = *SeededRandom::of(world.options.seed, "pace of producers").pick(&[0, 0, 500, 2500]);
    while worker.begin_turn().await {
        let done = push(&mut worker, &book, &mut next_item).await;
        worker.end_turn(done).await;
        let random = &mut worker.random;
        // Seldom enough that consumers wait.
        if pause_ms_max > 0 {
            time::sleep(Duration::from_millis(random.below(pause_ms_max))).await;
        } else if random.chance(4) {
            time::sleep(Duration::from_millis(random.below(300))).await;
        }
    }
}

async fn push(worker: &mut Worker, book: &QueueRecorder, next_item: &mut u64) -> io::Result<()> {
    let Worker { world, name, client, random } = worker;
    let queue = habits::choose("queues of producers", QUEUES.len() as u64, random) as usize;
    let (count, is_booked) = (random.between(1, habits::count("items in a push", 1, 20)), !random.chance(3));
    let first = if queue == RANKED {
        1_000_000_000 + book.last_ranked.fetch_add(count, Ordering::Relaxed)
    } else {
        std::mem::replace(next_item, *next_item + count)
    };
    let items: Vec<u64> = (first..first + count).collect();
    let texts: Vec<String> = items.iter().map(u64::to_string).collect();
    let name_of_command: &[u8] = if queue == RANKED { b"ZADD" } else { b"RPUSH" };
    let mut words: Vec<&[u8]> = vec![name_of_command, QUEUES[queue].as_bytes()];
    // A score and its member are the same.
    let times = if queue == RANKED { 2 } else { 1 };
    words.extend(texts.iter().flat_map(|text| std::iter::repeat_n(text.as_bytes(), times)));
    world.trace.note(name, format_args!("{} {items:?}", QUEUES[queue]));
    let index = {
        let mut history = book.lock();
        history.pushes.push(QueuePush {
            queue,
            items,
            invoked_ns: time::monotonic_ns(),
            completed_ns: None,
            is_booked,
        });
        history.pushes.len() - 1
    };
    let reply = if is_booked { push_and_note(client, &words, &texts).await? } else { client.call(&words).await? };
    world.trace.note(name, format_args!("{reply:?}"));
    let is_done = match &reply {
        Value::Integer(_) => true,
        Value::Array(replies) => replies.iter().all(|reply| matches!(reply, Value::Integer(_))),
        _ => false,
    };
    match reply {
        _ if is_done => book.lock().pushes[index].completed_ns = Some(time::monotonic_ns()),
        Value::Error(_) | Value::Array(_) => {}
        other => world.find(Finding::Broken, format!("{name} gets {other:?}")),
    }
    Ok(())
}

/// Pushes items and records them in the book atomically, so seeing one proves the other.
async fn push_and_note(client: &mut SimClient, push: &[&[u8]], texts: &[String]) -> io::Result<Value> {
    let mut note: Vec<&[u8]> = vec![b"RPUSH", BOOK.as_bytes()];
    note.extend(texts.iter().map(String::as_bytes));
    client.send(&[&[b"MULTI"], push, &note, &[b"EXEC"]]).await?;
    for _ in 0..3 {
        client.receive().await?;
    }
    client.receive().await
}

/// A client that takes items.
struct QueueConsumer {
    worker: Worker,
    book: QueueRecorder,
}

/// Takes items until the world stops.
pub async fn consume(world: SimWorld, book: QueueRecorder, index: u64) {
    let mut worker = Worker::new(&world, format!("consumer-{index}"), world.strict_client());
    // Some take from the first queue alone, some mostly from the others.
    let favours_first = worker.random.chance(2);
    let mut consumer = QueueConsumer { worker, book };
    while consumer.worker.begin_turn().await {
        let done = consumer.take(favours_first).await;
        consumer.worker.end_turn(done).await;
    }
}

impl QueueConsumer {
    async fn take(&mut self, favours_first: bool) -> io::Result<()> {
        let only_first = if favours_first { !self.worker.random.chance(4) } else { self.worker.random.chance(4) };
        let timeout_ms = *self.worker.random.pick(&[habits::count("short waits", 2, 200), 1000, 2500]);
        let (queues, is_move) = match (only_first, habits::choose("wishes of consumers", 4, &mut self.worker.random)) {
            (true, _) => (vec![0], false),
            (false, 0) => (vec![1, 2], false),
            (false, 1) => (vec![2, 1], false),
            (false, 3) => (vec![RANKED], false),
            (false, _) => (vec![1 + self.worker.random.index(2)], true),
        };
        self.worker.note(format_args!("wants {queues:?} in {timeout_ms} ms, moves {is_move}"));
        let invoked_ns = time::monotonic_ns();
        let mut pop = QueuePop {
            queues,
            is_move,
            invoked_ns,
            arrived_ns: None,
            timeout_ns: timeout_ms * 1_000_000,
            ended_ns: invoked_ns,
            outcome: PopOutcome::Unknown,
        };
        let done = self.wait(&mut pop, timeout_ms).await;
        pop.ended_ns = time::monotonic_ns();
        self.worker.note(format_args!("{:?}", pop.outcome));
        self.book.lock().pops.push(pop);
        done
    }

    /// Sends the command, and waits for its reply or leaves.
    async fn wait(&mut self, pop: &mut QueuePop, timeout_ms: u64) -> io::Result<()> {
        let timeout = format!("{}.{:03}", timeout_ms / 1000, timeout_ms % 1000);
        let first = QUEUES[pop.queues[0]].as_bytes();
        let mut words: Vec<&[u8]> = Vec::new();
        if pop.is_move {
            words.extend([b"BLMOVE", first, MOVED[pop.queues[0]].as_bytes(), b"LEFT", b"RIGHT"]);
        } else {
            words.push(if pop.queues == [RANKED] { b"BZPOPMIN" } else { b"BLPOP" });
            words.extend(pop.queues.iter().map(|queue| QUEUES[*queue].as_bytes()));
        }
        words.push(timeout.as_bytes());
        self.worker.client.send(&[&[b"PING"], &words]).await?;
        self.worker.client.receive().await?;
        pop.arrived_ns = Some(time::monotonic_ns());
        let leaves_us = self.worker.random.chance(8).then(|| self.worker.random.below(timeout_ms * 1000));
        let reply = match leaves_us {
            None => self.worker.client.receive().await?,
            Some(us) => match time::timeout(Duration::from_micros(us), self.worker.client.receive()).await {
                Ok(reply) => reply?,
                Err(_) => {
                    self.worker.client.disconnect();
                    return Ok(());
                }
            },
        };
        pop.outcome = match &reply {
            Value::Null => {
                tally::reach("a wait ended with nothing");
                PopOutcome::Nothing
            }
            Value::Error(_) => PopOutcome::Unknown,
            Value::Bulk(_) if pop.is_move => {
                item_of(&reply).map_or(PopOutcome::Unknown, |item| PopOutcome::Item(pop.queues[0], item))
            }
            Value::Array(pair) => outcome_of(pair).unwrap_or_else(|| self.unexpected(&reply)),
            _ => self.unexpected(&reply),
        };
        Ok(())
    }

    fn unexpected(&self, reply: &Value) -> PopOutcome {
        self.worker.world.find(Finding::Broken, format!("{} gets {reply:?}", self.worker.name));
        PopOutcome::Unknown
    }
}

fn item_of(value: &Value) -> Option<u64> {
    number(value).and_then(|number| u64::try_from(number).ok())
}

fn outcome_of(pair: &[Value]) -> Option<PopOutcome> {
    let (key, item) = match pair {
        [Value::Bulk(key), item] => (key, item),
        // Its score is the item once more.
        [Value::Bulk(key), item, score] if item == score => (key, item),
        _ => return None,
    };
    let queue = QUEUES.iter().position(|queue| queue.as_bytes() == key)?;
    Some(PopOutcome::Item(queue, item_of(item)?))
}

/// Reads the final queues.
pub async fn read(client: &mut SimClient) -> io::Result<FinalQueues> {
    let mut end = FinalQueues::default();
    for (keys, lists) in [(&QUEUES[..RANKED], &mut end.queues), (&MOVED[..], &mut end.moved)] {
        for key in keys {
            let reply = client.call(&[b"LRANGE", key.as_bytes(), b"0", b"-1"]).await?;
            let Value::Array(items) = reply else { return Err(io::ErrorKind::InvalidData.into()) };
            lists.push(items.iter().filter_map(item_of).collect());
        }
    }
    if let Value::Array(items) = client.call(&[b"LRANGE", BOOK.as_bytes(), b"0", b"-1"]).await? {
        end.booked.extend(items.iter().filter_map(item_of));
    }
    if let Value::Array(items) = client.call(&[b"ZRANGE", QUEUES[RANKED].as_bytes(), b"0", b"-1"]).await? {
        end.queues.push(items.iter().filter_map(item_of).collect());
    }
    Ok(end)
}
