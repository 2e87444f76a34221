//! One round: a fresh server, a random choice of workloads under trouble, then `kill -9` and a check of what survived.

use crate::connection::StressConnection;
use crate::crash::{self, CrashLedger};
use crate::world::{StressOptions, StressTally, StressWorld};
use crate::{trouble, workload};
use anyhow::{Result, anyhow};
use simurgh_judges::random::SeededRandom;
use simurgh_tests::server::{Program, Server};
use std::thread;

/// How long workloads begin new histories.
const LOAD_NS: u64 = 3_000_000_000;

/// Returns the finding, if there is one.
pub fn run(options: &StressOptions, seed: u64, tally: &StressTally) -> Result<Option<String>> {
    let mut random = SeededRandom::of(seed, "round");
    let arguments = format!(
        "--threads {} --shards {} --busy-reply-threshold {} --appendonly yes --appendfsync {} --enable-debug-command yes \
         --io-backend {}",
        random.between(4, 16),
        random.pick(&[0, 150, 4, 9, 16]),
        random.pick(&[5, 10, 20]),
        random.pick(&["always", "write", "everysec", "no"]),
        random.pick(&["epoll", "uring"]),
    );
    let mut server = Server::start(&Program::Ours, &arguments.split(' ').collect::<Vec<_>>())?;
    let world = StressWorld::new(options, tally, seed, server.address, server.folder().to_owned());
    live_and_crash(&world, &mut server, &mut random);
    if let Some(text) = ["panicked", "failed on replay"].iter().find(|text| server.has_logged(text)) {
        world.note::<()>("server", Err(anyhow!("its log says: {text}")));
    }
    let Some(finding) = world.finding.get() else { return Ok(None) };
    let (log, folder) = (server.log(), server.keep_folder());
    std::fs::write(folder.join("finding.txt"), format!("--seed {seed}\n{arguments}\n{finding}\n"))?;
    std::fs::write(folder.join("requests.txt"), world.trace_text())?;
    let last = log.lines().last().unwrap_or_default();
    Ok(Some(format!("{finding:.600}\n  server: {arguments}\n  its log ends: {last}\n  evidence: {}", folder.display())))
}

fn live_and_crash(world: &StressWorld<'_>, server: &mut Server, random: &mut SeededRandom) {
    let ledgers = [CrashLedger::new("ledger-0"), CrashLedger::new("ledger-1")];
    let is_durable = thread::scope(|scope| {
        for ledger in &ledgers {
            scope.spawn(|| ledger.write(world));
        }
        load(world, random);
        let is_durable = world.note("crash", crash::prepare(world, &ledgers));
        ledgers.iter().for_each(CrashLedger::expect_crash);
        server.kill();
        is_durable
    });
    if let Some(is_durable) = is_durable {
        world.note("restart", crash::check(world, server, &ledgers, is_durable));
    }
}

/// Leaves some workloads out, because one can hide a fault that another would show.
fn load(world: &StressWorld<'_>, random: &mut SeededRandom) {
    // FLUSHALL and CLIENT KILL end a wait that would hang, so some rounds go without trouble.
    let troubles = if random.chance(4) { &[] } else { &trouble::ALL[..] };
    let certain = world.options.only.as_deref().unwrap_or(random.pick(&workload::ALL).0);
    let chosen =
        workload::ALL.iter().filter(|(name, _)| *name == certain || (world.options.only.is_none() && random.chance(2)));
    thread::scope(|scope| {
        for (name, step) in chosen {
            scope.spawn(move || {
                let mut clients = std::array::from_fn(|index| StressConnection::new(world, &format!("{name}-{index}")));
                repeat(world, name, || step(world, &mut clients));
            });
        }
        for (name, step) in troubles {
            scope.spawn(move || {
                let mut client = StressConnection::new(world, name);
                repeat(world, name, || step(&mut client));
            });
        }
    });
}

fn repeat(world: &StressWorld<'_>, name: &str, mut step: impl FnMut() -> Result<()>) {
    while world.note(name, step()).is_some() && world.now_ns() < LOAD_NS {}
}
