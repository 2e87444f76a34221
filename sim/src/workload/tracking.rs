//! Client-side caching. Readers cache values until they are invalidated. After a write is answered, no cache may keep
//! the older value.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::pause;
use super::worker::Worker;
use crate::client::number;
use crate::world::{Finding, SimWorld};

/// How many keys each writer has.
const KEYS: u64 = 3;

/// An acknowledged value, with its send time and its node.
type Written = (i64, u64, usize);

/// Each key's last write.
#[derive(Debug, Clone, Default)]
pub struct LastWrites(Arc<Mutex<BTreeMap<String, Written>>>);

impl LastWrites {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Written>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn key(writer: u64, key: u64) -> String {
    format!("{{a}}tracked:{writer}:{key}")
}

/// Writes rising numbers to keys of its own until the world stops.
pub async fn write(world: SimWorld, written: LastWrites, index: u64) {
    let mut worker = Worker::new(&world, format!("written-{index}"), world.strict_client());
    while worker.begin_turn().await {
        let (key, sent_ns) = (key(index, worker.random.below(KEYS)), time::monotonic_ns());
        let done = worker.client.call(&[b"INCR", key.as_bytes()]).await.map(|reply| {
            world.trace.note(&worker.name, format_args!("{key} = {reply:?}"));
            written.lock().extend(number(&reply).map(|value| (key, (value, sent_ns, worker.client.node()))));
        });
        worker.end_turn(done).await;
    }
}

/// Reads and keeps until the world stops.
pub async fn read(world: SimWorld, written: LastWrites, index: u64) {
    let worker = Worker::new(&world, format!("tracking-{index}"), world.strict_client());
    let mut reader = CachingReader { worker, written, kept: BTreeMap::new() };
    while !world.is_stopping() {
        let done = reader.live().await;
        reader.worker.client.disconnect();
        reader.worker.end_turn(done).await;
    }
}

struct CachingReader {
    worker: Worker,
    written: LastWrites,
    kept: BTreeMap<String, i64>,
}

impl CachingReader {
    /// The life of a connection, with which everything kept ends.
    async fn live(&mut self) -> io::Result<()> {
        self.kept.clear();
        self.worker.client.connect().await?;
        self.call(&[b"HELLO", b"3"]).await?;
        let tracked = self.call(&[b"CLIENT", b"TRACKING", b"ON"]).await?;
        if tracked != Value::Simple(b"OK".to_vec()) {
            return Ok(());
        }
        for _ in 0..self.worker.random.between(1, 60) {
            if self.worker.world.is_stopping() {
                break;
            }
            if self.worker.random.chance(3) {
                self.check().await?;
            } else {
                self.look().await?;
            }
            pause(&self.worker.world, &mut self.worker.random).await;
        }
        Ok(())
    }

    async fn look(&mut self) -> io::Result<()> {
        let key = key(self.worker.random.below(2), self.worker.random.below(KEYS));
        let reply = self.call(&[b"GET", key.as_bytes()]).await?;
        self.worker.note(format_args!("keeps {key} {reply:?}"));
        match reply {
            Value::Bulk(_) => _ = self.kept.insert(key, number(&reply).unwrap_or(0)),
            _ => _ = self.kept.remove(&key),
        }
        Ok(())
    }

    /// Invalidations for all writes answered so far must arrive before the reply to this check.
    async fn check(&mut self) -> io::Result<()> {
        let before = self.written.lock().clone();
        self.call(&[b"PING"]).await?;
        // A crash or a promotion may have lost earlier writes. A former primary may not have heard of a later one.
        let lost_ns =
            self.worker.world.crashes().iter().map(|crash| crash.ns).chain(self.worker.world.losses_ns()).max();
        for (key, value) in &self.kept {
            if let Some(&(newer, sent_ns, node)) = before.get(key)
                && newer > *value
                && Some(sent_ns) > lost_ns
                && node == self.worker.client.node()
            {
                let what = format!("{} still keeps {value} of {key}, where {newer} had been written", self.worker.name);
                self.worker.world.find(Finding::Broken, what);
            }
        }
        Ok(())
    }

    /// Sends a request and handles invalidations until its reply arrives.
    async fn call(&mut self, words: &[&[u8]]) -> io::Result<Value> {
        self.worker.client.send(&[words]).await?;
        loop {
            match self.worker.client.receive().await? {
                Value::Push(parts) => self.told(&parts),
                reply => return Ok(reply),
            }
        }
    }

    fn told(&mut self, parts: &[Value]) {
        self.worker.note(format_args!("is told {parts:?}"));
        match parts {
            [Value::Bulk(kind), Value::Array(keys)] if kind == b"invalidate" => {
                for key in keys {
                    if let Value::Bulk(key) = key {
                        self.kept.remove(String::from_utf8_lossy(key).as_ref());
                    }
                }
            }
            [Value::Bulk(kind), Value::Null] if kind == b"invalidate" => self.kept.clear(),
            other => self.worker.world.find(Finding::Broken, format!("{} is told {other:?}", self.worker.name)),
        }
    }
}
