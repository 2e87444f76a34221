//! Shared registers: clients read and write the same keys in five ways, each value written once in the whole timeline. Keys are replaced
//! often, because judging takes long for long histories.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use super::worker::Worker;
use crate::client::{SimClient, is_redirect, number};
use crate::habits;
use crate::judge::linear::{RegisterAccess, RegisterOperation};
use crate::world::{Finding, SimWorld};

/// The operations of all clients, by key.
#[derive(Debug, Clone, Default)]
pub struct RegisterHistory(Arc<Mutex<Vec<Vec<RegisterOperation>>>>);

impl RegisterHistory {
    /// The operations of each key.
    pub fn keys(&self) -> Vec<Vec<RegisterOperation>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Notes that an operation begins, on the key whose turn it is.
    fn begin(&self, kind: RegisterAccess) -> HistoryIndex {
        let mut keys = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if keys.last().is_none_or(|operations| operations.len() as u64 >= habits::count("uses of a register", 3, 80)) {
            keys.push(Vec::new());
        }
        let key = keys.len() - 1;
        keys[key].push(RegisterOperation { kind, invoked_ns: time::monotonic_ns(), completed_ns: None });
        HistoryIndex { key, index: keys[key].len() - 1 }
    }

    /// The operation certainly did not run. An unanswered read stands in its place, which explains and forbids nothing.
    fn forget(&self, place: &HistoryIndex) {
        let mut keys = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        keys[place.key][place.index].kind = RegisterAccess::Read(None);
    }

    fn end(&self, place: &HistoryIndex, kind: RegisterAccess) {
        let mut keys = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let operation = &mut keys[place.key][place.index];
        operation.kind = kind;
        operation.completed_ns = Some(time::monotonic_ns());
    }
}

struct HistoryIndex {
    key: usize,
    index: usize,
}

/// Runs one client until the world stops.
pub async fn run(world: SimWorld, history: RegisterHistory, index: u64) {
    let mut worker = Worker::new(&world, format!("register-{index}"), world.client());
    let mut next_value = i64::try_from(index).unwrap_or(0) * 1_000_000 + 1;
    while worker.begin_turn().await {
        let kind = match habits::choose("commands of a register", 25, &mut worker.random) {
            0..10 => RegisterAccess::Write(next_value),
            10..20 => RegisterAccess::Read(None),
            20..22 => RegisterAccess::Swap(next_value, None),
            22..24 => RegisterAccess::WriteIfAbsent(next_value, false),
            _ => RegisterAccess::Delete(false),
        };
        next_value += i64::from(kind.written().is_some());
        let done = operate(&world, &history, &worker.name, &mut worker.client, kind).await;
        worker.end_turn(done).await;
    }
}

async fn operate(
    world: &SimWorld,
    history: &RegisterHistory,
    name: &str,
    client: &mut SimClient,
    kind: RegisterAccess,
) -> io::Result<()> {
    let place = history.begin(kind);
    let key = format!("register:{}", place.key);
    let (key, value) = (key.as_bytes(), kind.written().unwrap_or(0).to_string());
    let value = value.as_bytes();
    world.trace.note(name, format_args!("register:{} {kind:?}", place.key));
    let reply = match kind {
        RegisterAccess::Write(_) => client.call(&[b"SET", key, value]).await?,
        RegisterAccess::Read(_) => client.call(&[b"GET", key]).await?,
        RegisterAccess::Swap(..) => client.call(&[b"GETSET", key, value]).await?,
        RegisterAccess::WriteIfAbsent(..) => client.call(&[b"SETNX", key, value]).await?,
        RegisterAccess::Delete(_) => client.call(&[b"DEL", key]).await?,
    };
    world.trace.note(name, format_args!("register:{} {reply:?}", place.key));
    match (kind, &reply) {
        (_, Value::Error(text)) if is_redirect(text) => history.forget(&place),
        // Any other error leaves a write unknown and tells nothing about a read.
        (_, Value::Error(_)) => {}
        (RegisterAccess::Write(_), Value::Simple(_)) => history.end(&place, kind),
        (RegisterAccess::Read(_), Value::Null | Value::Bulk(_)) => {
            history.end(&place, RegisterAccess::Read(number(&reply)))
        }
        (RegisterAccess::Swap(value, _), Value::Null | Value::Bulk(_)) => {
            history.end(&place, RegisterAccess::Swap(value, number(&reply)))
        }
        (RegisterAccess::WriteIfAbsent(value, _), Value::Integer(wrote)) => {
            history.end(&place, RegisterAccess::WriteIfAbsent(value, *wrote == 1));
        }
        (RegisterAccess::Delete(_), Value::Integer(existed)) => {
            history.end(&place, RegisterAccess::Delete(*existed == 1))
        }
        _ => world.find(Finding::Broken, format!("{name} gets {reply:?} for {kind:?}")),
    }
    Ok(())
}
