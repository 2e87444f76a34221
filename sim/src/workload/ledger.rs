//! Numbered, pipelined writes to private keys. After each reconnect, the keys must hold a prefix of the client's writes
//! that includes all promised ones, and nothing else.

use std::io;

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::worker::Worker;
use crate::client::number;
use crate::world::{Finding, SimWorld};

/// Few keys, so that most writes replace an earlier one.
const KEYS: usize = 3;

/// The longest pipeline.
const PIPELINE_MAX: u64 = 8;

/// The known result of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WriteFate {
    /// No reply: done or not, but in order.
    Unknown,
    /// Answered, then.
    Acknowledged(u64),
    /// Answered with an error. The write may be present or absent, regardless of later ones.
    Refused,
}

struct Sent {
    number: i64,
    key: usize,
    sent_ns: u64,
    fate: WriteFate,
}

struct LedgerClient {
    worker: Worker,
    next_number: i64,
    /// Where a connection that has gone may still be served, the keys are left alone and others taken.
    generation: u64,
    /// The writes in order, without those that a crash is known to have undone.
    sent: Vec<Sent>,
    /// Numbers up to here are certain to be there, because they were read when reading promised it.
    seen: i64,
}

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, index: u64) {
    let worker = Worker::new(&world, format!("ledger-{index}"), world.strict_client_in(world.options.database + index));
    let mut ledger = LedgerClient { worker, next_number: 1, generation: 0, sent: Vec::new(), seen: 0 };
    while !world.is_stopping() {
        let done = if ledger.worker.client.is_connected() { ledger.write().await } else { ledger.look().await };
        ledger.worker.end_turn(done).await;
    }
    // The last look is repeated, however often the server still crashes meanwhile.
    while world.findings().is_empty()
        && let Err(error) = ledger.look().await
    {
        world.connection_failed(&ledger.worker.name, &error);
    }
}

impl LedgerClient {
    fn key(&self, key: usize) -> String {
        format!("{{a}}{}:{}:{key}", self.worker.name, self.generation)
    }

    async fn write(&mut self) -> io::Result<()> {
        let count = self.worker.random.between(1, PIPELINE_MAX);
        let first = self.sent.len();
        let mut commands = Vec::new();
        for _ in 0..count {
            let key = self.worker.random.index(KEYS);
            commands.push([b"SET".to_vec(), self.key(key).into_bytes(), self.next_number.to_string().into_bytes()]);
            self.sent.push(Sent {
                number: self.next_number,
                key,
                sent_ns: time::monotonic_ns(),
                fate: WriteFate::Unknown,
            });
            self.next_number += 1;
        }
        self.worker.note(format_args!("sends {count} up to {}", self.next_number - 1));
        let words: Vec<Vec<&[u8]>> =
            commands.iter().map(|command| command.iter().map(Vec::as_slice).collect()).collect();
        let requests: Vec<&[&[u8]]> = words.iter().map(Vec::as_slice).collect();
        self.worker.client.send(&requests).await?;
        for sent in first..self.sent.len() {
            let reply = self.worker.client.receive().await?;
            self.worker.note(format_args!("{} {reply:?}", self.sent[sent].number));
            self.sent[sent].fate = match reply {
                Value::Simple(_) => WriteFate::Acknowledged(time::monotonic_ns()),
                _ => WriteFate::Refused,
            };
        }
        Ok(())
    }

    /// Reconnects, reads all keys and checks them.
    async fn look(&mut self) -> io::Result<()> {
        self.worker.client.connect().await?;
        let keys: Vec<String> = (0..KEYS).map(|key| self.key(key)).collect();
        let mut words: Vec<&[u8]> = vec![b"MGET"];
        words.extend(keys.iter().map(String::as_bytes));
        let reply = self.worker.client.call(&words).await?;
        self.worker.note(format_args!("finds {reply:?}"));
        match reply {
            Value::Array(values) if values.len() == KEYS => {
                let found: Vec<i64> = values.iter().map(|value| number(value).unwrap_or(0)).collect();
                self.judge(&found);
            }
            other => self.worker.world.find(Finding::Broken, format!("{} reads {other:?}", self.worker.name)),
        }
        Ok(())
    }

    fn judge(&mut self, found: &[i64]) {
        let last = found.iter().copied().max().unwrap_or(0);
        for (key, &there) in found.iter().enumerate() {
            if !self.may_hold(key, there, last) {
                let what = format!("{} holds {there}, which no state before {last} does", self.key(key));
                self.worker.world.find(Finding::Broken, what);
            }
        }
        let promised = self.sent.iter().filter(|sent| match sent.fate {
            WriteFate::Acknowledged(ns) => self.worker.world.must_survive(sent.sent_ns, ns),
            WriteFate::Unknown | WriteFate::Refused => false,
        });
        let floor = promised.map(|sent| sent.number).max().unwrap_or(0).max(self.seen);
        if last < floor {
            self.worker
                .world
                .find(Finding::Broken, format!("{} lost {floor}: the last that is there is {last}", self.worker.name));
        }
        if self.worker.world.options.nothing_may_be_lost() {
            self.seen = last;
        }
        let world = &self.worker.world;
        let is_open = |sent: &Sent| sent.fate == WriteFate::Unknown && world.may_still_come(sent.sent_ns);
        if self.sent.iter().any(|sent| sent.number > last && (is_open(sent) || world.may_undo_loss())) {
            (self.generation, self.seen) = (self.generation + 1, 0);
            self.sent.clear();
        }
        self.sent.retain(|sent| sent.number <= last);
    }

    /// Whether `there` can be in `key` when everything up to `last` was done in order.
    fn may_hold(&self, key: usize, there: i64, last: i64) -> bool {
        for sent in self.sent.iter().rev().filter(|sent| sent.key == key && sent.number <= last) {
            if sent.number == there {
                return true;
            }
            // An unanswered write may have been refused while a later one succeeded.
            let may_be_refused = sent.fate == WriteFate::Unknown && self.worker.world.options.may_refuse_writes();
            if sent.fate != WriteFate::Refused && !may_be_refused {
                return false;
            }
        }
        there == 0
    }
}
