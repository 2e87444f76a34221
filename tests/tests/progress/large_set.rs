//! The server's own work, while readers of one large set leave its shard no idle moment.
//!
//! Keys with the hash tag `{large}` lie in that shard.

use super::fixture::{start_on, start_replica, with_each_thread_count};
use super::load::{Batch, Load};
use super::round::{Round, assert_follows, assert_stops};
use crate::group::nodes::three;
use simurgh_tests::kit::{ask, ask_ok, connect, info_field, wait_for_reply, wait_until};
use simurgh_tests::server::Server;

/// Enough to make a read a long command, which runs on a worker.
const MEMBERS: usize = 40_000;
const READERS: usize = 16;
const LONG_READ: &str = "SINTERCARD 2 large large";

pub fn add_large_set(server: &Server) {
    let mut client = connect(server);
    for first in (0..MEMBERS).step_by(5000) {
        let mut request = vec!["SADD".to_owned(), "large".to_owned()];
        request.extend((first..first + 5000).map(|number| format!("m{number}")));
        assert_eq!(ask(&mut client, &request), "5000");
    }
}

pub fn start_readers(server: &Server) -> Load {
    wait_for_reply(&mut connect(server), LONG_READ, &MEMBERS.to_string());
    Load::start(server, READERS, &[Batch::of([LONG_READ])])
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn nobody_starves_beside_the_readers() {
    with_each_thread_count(|threads| {
        let round = Round::new(threads);
        add_large_set(&round.server);
        round.run(READERS, &[Batch::of([LONG_READ])]);
    });
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn a_replica_follows_while_it_serves_the_readers() {
    with_each_thread_count(|threads| {
        let primary = start_on(threads, "--appendonly no");
        add_large_set(&primary);
        let replica = start_replica(threads, &primary);
        let readers = start_readers(&replica);
        assert_follows(&primary, &replica, 5);
        readers.assert_every_client_advances();
    });
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn a_group_keeps_its_primary_while_the_other_members_serve_the_readers() {
    with_each_thread_count(|threads| {
        // With the default time-out, a busy machine alone could cause an election.
        let [primary, second, third] = three(&format!("--threads {threads} --group-timeout-ms 5000"));
        add_large_set(&primary.server);
        let epoch = primary.field("group_epoch");
        let loads = [start_readers(&second.server), start_readers(&third.server)];
        let mut client = connect(&primary.server);
        for count in 1..=5 {
            assert_eq!(ask(&mut client, "INCR {large}:count"), count.to_string());
            // One member completes the quorum, so the reply alone says nothing about the other.
            for member in [&second, &third] {
                wait_for_reply(&mut connect(&member.server), "GET {large}:count", &count.to_string());
            }
        }
        loads.iter().for_each(Load::assert_every_client_advances);
        assert_eq!(primary.field("group_epoch"), epoch);
    });
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn an_engine_takes_more_writes_than_fit_in_memory() {
    with_each_thread_count(|threads| {
        let server = start_on(threads, "--storage-engine fjall --maxmemory 40mb");
        add_large_set(&server);
        let readers = start_readers(&server);
        let mut client = connect(&server);
        for number in 0..45 {
            // SETRANGE makes a large value from a request that one turn can read.
            assert_eq!(ask(&mut client, &format!("SETRANGE other:{number} 999999 x")), "1000000");
        }
        readers.assert_every_client_advances();
    });
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn sigterm_saves_and_stops() {
    with_each_thread_count(|threads| {
        let mut server = start_on(threads, "--shutdown-on-sigterm save");
        add_large_set(&server);
        let _readers = start_readers(&server);
        assert_stops(&mut server);
        assert!(server.folder().join("dump.rdb").exists());
    });
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn the_timer_expires_keys_in_the_shard_of_the_set() {
    with_each_thread_count(|threads| {
        let server = start_on(threads, "--appendonly no");
        add_large_set(&server);
        let readers = start_readers(&server);
        let mut client = connect(&server);
        let script = "for n = 1, 200 do redis.call('SET', '{large}:' .. n, n, 'PX', 50) end";
        ask_ok(&mut client, &["EVAL", script, "1", "large"]);
        // Reading the keys would expire them without the timer.
        wait_until("the keys expire", || info_field(&ask(&mut client, "INFO stats"), "expired_keys") == "200");
        readers.assert_every_client_advances();
    });
}
