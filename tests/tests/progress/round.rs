//! One round: a server under a load must serve new clients, feed a replica, save and stop.

use super::fixture::{start_on, start_replica};
use super::load::{Batch, Load};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, connect, read, send, wait_until};
use simurgh_tests::server::Server;
use std::time::Instant;

pub struct Round {
    pub server: Server,
    threads: u64,
}

impl Round {
    pub fn new(threads: u64) -> Self {
        let round = Self { server: start_on(threads, ""), threads };
        // Nearly every shard gets a key, so that a snapshot has work in each.
        let fill = "for n = 1, 1000 do redis.call('SET', 'resting:' .. n, n) end";
        ask_ok(&mut connect_aside(&round.server), &["EVAL", fill, "0"]);
        round
    }

    pub fn run(mut self, clients: usize, batches: &[Batch]) {
        let load = step("the load begins", || Load::start(&self.server, clients, batches));
        step("new clients", || self.assert_new_clients_are_served());
        let replica = step("a full sync", || start_replica(self.threads, &self.server));
        // A primary with more threads may write faster than its replica applies. Each further write would then wait
        // several times as long as the last, although the replica never rests.
        step("the replica follows", || assert_follows(&self.server, &replica, 1));
        step("a save", || assert_saves(&self.server));
        step("the load advances", || load.assert_every_client_advances());
        step("the stop", || assert_stops(&mut self.server));
    }

    /// Connections go to the threads in turn, so there is one for each thread.
    fn assert_new_clients_are_served(&self) {
        let mut clients: Vec<_> = (0..self.threads).map(|_| connect(&self.server)).collect();
        for (number, client) in clients.iter_mut().enumerate() {
            send(client, format!("INCR newcomer:{number}"));
        }
        for client in &mut clients {
            assert_eq!(read(client), "1");
        }
        // KEYS needs every shard, and so those that the load saturates.
        assert_eq!(ask(&mut connect_aside(&self.server), "KEYS resting:1"), "resting:1");
    }
}

impl Drop for Round {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("the server's log:\n{}", self.server.log());
        }
    }
}

/// Prints the step, so that a time-out shows what has starved.
fn step<T>(name: &str, work: impl FnOnce() -> T) -> T {
    eprint!("  {name}: ");
    let begin = Instant::now();
    let result = work();
    eprintln!("{} ms", begin.elapsed().as_millis());
    result
}

/// Connects to a database that no load changes.
fn connect_aside(server: &Server) -> TestClient {
    let mut client = connect(server);
    ask_ok(&mut client, "SELECT 9");
    client
}

/// The replica acknowledges that many writes, one after the other, and then has them.
pub fn assert_follows(primary: &Server, replica: &Server, writes: u32) {
    let mut client = connect_aside(primary);
    let mut written = ask_ok(&mut client, "INCR {large}:followed");
    // All writes share one time-out, because a starving replica finds its shard idle now and then.
    wait_until("the replica acknowledges the writes", || {
        if ask_ok(&mut client, "WAIT 1 1000") == "0" {
            return false;
        }
        if written == writes.to_string() {
            return true;
        }
        written = ask_ok(&mut client, "INCR {large}:followed");
        false
    });
    assert_eq!(ask(&mut connect_aside(replica), "GET {large}:followed"), written);
}

fn assert_saves(server: &Server) {
    let file = server.folder().join("dump.rdb");
    assert!(!file.exists(), "the full sync has left a file");
    // The load may have caused a rewrite of the append-only file, which the save then follows.
    ask_ok(&mut connect(server), "BGSAVE SCHEDULE");
    wait_until("BGSAVE writes its file", || file.exists());
}

pub fn assert_stops(server: &mut Server) {
    let status = server.terminate().expect("SIGTERM stops the server");
    assert!(status.success(), "{status}:\n{}", server.log());
}
