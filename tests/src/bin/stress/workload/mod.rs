//! The workloads. One step of a workload makes a short history on fresh keys and judges it.

mod caches;
mod pipelines;
mod queues;
mod registers;
mod transactions;
mod values;

use crate::connection::StressConnection;
use crate::world::StressWorld;
use anyhow::{Context, Result};

/// The connections of one workload.
pub type WorkloadClients<'a> = [StressConnection<'a>; 5];

type WorkloadStep = fn(&StressWorld<'_>, &mut WorkloadClients<'_>) -> Result<()>;

pub const ALL: [(&str, WorkloadStep); 6] = [
    ("registers", registers::step),
    ("transactions", transactions::step),
    ("values", values::step),
    ("queues", queues::step),
    ("caches", caches::step),
    ("pipelines", pipelines::step),
];

/// Runs `work` for each client on a thread of its own. These clients may be killed.
fn together<T: Send>(
    clients: &mut WorkloadClients<'_>,
    work: impl Fn(usize, &mut StressConnection<'_>) -> Result<T> + Sync,
) -> Result<Vec<T>> {
    let run = &|index, client: &mut StressConnection<'_>| {
        client.is_killable = true;
        let result = work(index, client);
        client.world.note(&client.name, result)
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> =
            clients.iter_mut().enumerate().map(|(index, client)| scope.spawn(move || run(index, client))).collect();
        threads.into_iter().map(|thread| thread.join().ok().flatten().context("a client failed")).collect()
    })
}

fn fresh_keys(world: &StressWorld<'_>, prefix: &str, count: usize) -> Vec<String> {
    let number = world.unique();
    (0..count).map(|index| format!("{prefix}:{number}:{index}")).collect()
}

/// `MSET` of all the keys to one value.
fn set_all(keys: &[String], value: &str) -> Vec<String> {
    std::iter::once("MSET").chain(keys.iter().flat_map(|key| [key, value])).map(str::to_owned).collect()
}
