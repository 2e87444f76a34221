//! Rounds under loads that a seed draws from the command table.

use super::fixture::{thread_counts, variable};
use super::load::Batch;
use super::round::Round;
use simurgh_protocol::command::{Command, CommandFlags};
use simurgh_tests::grammar::{RequestWords, SwarmGenerator};
use simurgh_tests::kit::{ask, connect};
use simurgh_tests::random::{SEED, TestRandom};
use simurgh_tests::server::Server;
use std::time::{SystemTime, UNIX_EPOCH};

/// Their number is odd, so that consecutive seeds pair each with both numbers of threads.
const CLIENTS: [usize; 5] = [4, 500, 50, 16, 150];

fn run_rounds(draw: impl Fn(u64, &Server) -> Vec<Batch>) {
    let first = variable("PROGRESS_SEED").unwrap_or(SEED);
    let rounds = variable("PROGRESS_ROUNDS").unwrap_or(3);
    assert!(rounds > 0, "a run without rounds checks nothing");
    let thread_counts = thread_counts();
    for seed in first..first + rounds {
        let threads = thread_counts[seed as usize % thread_counts.len()];
        let clients = CLIENTS[seed as usize % CLIENTS.len()];
        eprintln!("PROGRESS_SEED={seed} PROGRESS_ROUNDS=1: {threads} threads, {clients} clients");
        let round = Round::new(threads);
        let batches = draw(seed, &round.server);
        round.run(clients, &batches);
    }
}

/// Units of the seed's swarm: a request with what prepares it, or a transaction.
fn swarm_units(seed: u64) -> impl Iterator<Item = Vec<RequestWords>> {
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64;
    let mut swarm = SwarmGenerator::new(seed);
    // FLUSHALL rightly cancels a save. PFSELFTEST from hundreds of clients takes minutes in any order.
    let is_unfit = |word: &Vec<u8>| word == b"FLUSHALL" || word == b"PFSELFTEST";
    std::iter::repeat_with(move || swarm.requests(now_ms)).filter(move |unit| !unit.iter().flatten().any(is_unfit))
}

/// The rows that need no argument and change neither data nor the connection's mode, such as INFO and MEMORY STATS.
fn questions() -> Vec<String> {
    let unfit = [CommandFlags::WRITE, CommandFlags::ADMIN, CommandFlags::NOSCRIPT];
    (0..Command::COUNT)
        .filter_map(Command::spec_at)
        .filter(|row| row.arity.unsigned_abs() as usize == row.name.split('|').count())
        .filter(|row| !unfit.iter().any(|flag| row.flags.contains(*flag)))
        .filter(|row| !row.name.ends_with("|help") && row.docs.group != "cluster")
        .map(|row| row.name.replace('|', " "))
        .chain(["CLIENT LIST", "CONFIG GET *", "SLOWLOG GET", "ROLE"].map(String::from))
        .collect()
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn nobody_starves_beside_a_mix_of_data_commands() {
    run_rounds(|seed, _| swarm_units(seed).take(1000).map(Batch::of).collect());
}

/// A mix leaves gaps in which a shard is idle. One command alone keeps asking for the same shards.
#[test]
#[ignore = "needs the release build, and all processors"]
fn nobody_starves_beside_one_data_command() {
    run_rounds(|seed, server| {
        let mut client = connect(server);
        for request in swarm_units(seed).take(50).flatten() {
            ask(&mut client, &request);
        }
        let requests: Vec<_> = swarm_units(seed).filter(|unit| unit.len() == 1).take(1000).flatten().collect();
        let mut names: Vec<_> = requests.iter().map(|request| request[0].as_slice()).collect();
        names.sort_unstable();
        names.dedup();
        let name = TestRandom::new(seed).pick(&names);
        eprintln!("  {}", name.escape_ascii());
        requests.iter().filter(|request| request[0] == name).map(|request| Batch::of([request])).collect()
    });
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn nobody_starves_beside_questions_about_the_server() {
    let questions = questions();
    let questions: Vec<_> = questions.iter().map(String::as_str).collect();
    run_rounds(|seed, _| {
        let mut random = TestRandom::new(seed);
        let drawn = [(); 3].map(|()| random.pick(&questions));
        eprintln!("  {drawn:?}");
        drawn.map(|question| Batch::of([question])).into()
    });
}
