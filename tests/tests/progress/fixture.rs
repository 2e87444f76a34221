//! The servers of these tests, and the variables that change a run.

use simurgh_tests::kit::{ask_ok, connect, start, wait_until};
use simurgh_tests::server::Server;

pub fn variable(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name} must be a number")))
}

pub fn thread_counts() -> Vec<u64> {
    variable("PROGRESS_THREADS").map_or_else(|| vec![2, 8], |threads| vec![threads])
}

/// Runs a test with each number of threads, and prints the number for the case that the test fails.
pub fn with_each_thread_count(test: impl Fn(u64)) {
    for threads in thread_counts() {
        eprintln!("{threads} threads");
        test(threads);
    }
}

/// Starts a server. The options are separated by spaces.
pub fn start_on(threads: u64, options: &str) -> Server {
    let all = format!("--threads {threads} --repl-diskless-sync-delay 0 {options}");
    start(&all.split_whitespace().collect::<Vec<_>>())
}

/// Starts a replica, and waits for the end of its full sync.
pub fn start_replica(threads: u64, primary: &Server) -> Server {
    let replica = start_on(threads, "--appendonly no");
    let mut client = connect(&replica);
    ask_ok(&mut client, &format!("REPLICAOF 127.0.0.1 {}", primary.address.port()));
    wait_until("the full sync", || ask_ok(&mut client, "INFO replication").contains("master_link_status:up"));
    replica
}
