//! One counter that all clients increment. Its replies number the increments, so losing or doubling one shows.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::worker::Worker;
use crate::client::{SimClient, number};
use crate::world::{Finding, SimWorld};

const KEY: &[u8] = b"{a}counter";

/// One increment that was sent.
#[derive(Debug, Clone, Copy)]
pub struct Increment {
    /// When it was sent.
    pub invoked_ns: u64,
    /// When it was answered, and with what.
    pub answer: Option<(u64, i64)>,
    /// It did not happen.
    pub is_undone: bool,
}

/// The increments of all clients.
#[derive(Debug, Clone, Default)]
pub struct CounterHistory(Arc<Mutex<Vec<Increment>>>);

impl CounterHistory {
    /// Every increment that may have happened, in the order sent.
    pub fn increments(&self) -> Vec<Increment> {
        let increments = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        increments.iter().filter(|increment| !increment.is_undone).copied().collect()
    }

    /// An increment is about to be sent.
    pub fn begin(&self) -> usize {
        let mut increments = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        increments.push(Increment { invoked_ns: time::monotonic_ns(), answer: None, is_undone: false });
        increments.len() - 1
    }

    /// Records an increment's reply.
    pub fn end(&self, index: usize, value: i64) {
        let mut increments = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        increments[index].answer = Some((time::monotonic_ns(), value));
    }
}

impl CounterHistory {
    /// Records that an increment certainly did not run.
    pub fn undo(&self, index: usize) {
        let mut increments = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        increments[index].is_undone = true;
    }
}

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, history: CounterHistory, index: u64) {
    let mut worker = Worker::new(&world, format!("counter-{index}"), world.client());
    while worker.begin_turn().await {
        let done = increment(&world, &history, &worker.name, &mut worker.client).await;
        worker.end_turn(done).await;
    }
}

async fn increment(world: &SimWorld, history: &CounterHistory, name: &str, client: &mut SimClient) -> io::Result<()> {
    let index = history.begin();
    let reply = client.call(&[b"INCR", KEY]).await?;
    world.trace.note(name, format_args!("{reply:?}"));
    match reply {
        Value::Integer(value) => history.end(index, value),
        Value::Error(_) => {}
        other => world.find(Finding::Broken, format!("{name} gets {other:?}")),
    }
    Ok(())
}

/// Reads the counter.
pub async fn read(client: &mut SimClient) -> io::Result<i64> {
    Ok(number(&client.call(&[b"GET", KEY]).await?).unwrap_or(0))
}
