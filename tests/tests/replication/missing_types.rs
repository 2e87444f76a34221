//! Keys of a type that this server lacks, in files and in a primary's stream. Time series are such a type.
//!
//! Redis without modules takes `TS.ADD` as another name for RPUSH, and a stored vector set gets their id.

use crate::group::Peer;
use crate::replica::serve_once;
use simurgh_tests::kit::{assert_has, connect, failing_tool, start, wait_until};
use simurgh_tests::server::{Program, Server};
use std::net::TcpListener;

const RENAME: &str = "--rename-command RPUSH TS.ADD";
const ADD: &str = "TS.ADD series 1 1";
const REFUSAL: &str = "the key 'series' has the type time series (TSDB-TYPE)";

/// Saves the keys `before`, `series` and `after`, and returns the file.
fn save_series(redis: &mut Peer) -> Vec<u8> {
    const VECTOR_SET: [u8; 8] = 0xbde7_2da2_bb1e_b400_u64.to_be_bytes();
    const TIME_SERIES: [u8; 8] = 0x4d20_c1f9_360f_1008_u64.to_be_bytes();
    for request in ["SET before 1", "VADD series VALUES 1 1 a", "SET after 2", "SAVE"] {
        redis.ask(request);
    }
    let path = redis.server.folder().join("dump.rdb");
    let mut file = std::fs::read(&path).unwrap();
    let id = file.windows(8).position(|bytes| bytes == VECTOR_SET).expect("the file has the set");
    file[id..id + 8].copy_from_slice(&TIME_SERIES);
    std::fs::write(path, &file).unwrap();
    file
}

fn start_for_snapshot() -> Peer {
    Peer::of("redis-8.8", "--rdbchecksum no")
}

fn assert_refused_until_skipped(mut theirs: Peer, appendonly: &str) {
    theirs.server.kill();
    let folder = theirs.server.folder().to_string_lossy().into_owned();
    let options = ["--appendonly", appendonly, "--dir", &folder];
    let refusal =
        format!("{:#}", Server::start(&Program::parse("ours").unwrap(), &options).expect_err("it is refused"));
    assert_has(&refusal, REFUSAL);
    assert_has(&refusal, "skip-missing-types yes");

    let ours = start(&[&options[..], &["--skip-missing-types", "yes"]].concat());
    simurgh_tests::kit::wait_for_reply(&mut connect(&ours), "MGET before after series", "1 2 Nil");
    assert_has(&ours.log(), "Left out the key 'series' of database 0");
}

#[test]
fn a_snapshot_is_refused_with_the_key_and_loads_without_it_on_request() {
    let mut theirs = start_for_snapshot();
    save_series(&mut theirs);
    let report = failing_tool(&["check-rdb", &theirs.server.folder().join("dump.rdb").to_string_lossy()]);
    for part in [REFUSAL, "at byte ", "time series (TSDB-TYPE): 1"] {
        assert_has(&report, part);
    }
    assert_refused_until_skipped(theirs, "no");
}

#[test]
fn a_log_is_refused_with_the_key_and_loads_without_it_on_request() {
    // With `everysec`, Redis may answer before it writes, and it is killed here.
    let mut theirs = Peer::of("redis-8.8", &format!("--appendonly yes --appendfsync always {RENAME}"));
    for request in ["SET before 1", ADD, "SET after 2"] {
        theirs.ask(request);
    }
    assert_refused_until_skipped(theirs, "yes");
}

#[test]
fn a_replica_stops_at_such_a_key_until_it_may_leave_it_out() {
    let mut primary = Peer::of("redis-8.8", RENAME);
    let mut replica = primary.replica("");
    primary.ask(ADD);
    primary.ask("SET after 1");
    wait_until("the replica says why it stops", || replica.server.log().contains(REFUSAL));
    assert_eq!([replica.ask("GET after"), replica.info("replica_dropped_writes")], ["Nil", "0"]);

    replica.ask("CONFIG SET skip-missing-types yes");
    replica.catch_up(&mut primary);
    assert_eq!([replica.ask("GET after"), replica.info("replica_dropped_writes")], ["1", "1"]);
}

#[test]
fn a_full_sync_leaves_such_a_key_out_on_request() {
    let snapshot = save_series(&mut start_for_snapshot());
    let (mut replica, listener) = (Peer::ours("--skip-missing-types yes"), TcpListener::bind("127.0.0.1:0").unwrap());
    replica.follow(listener.local_addr().unwrap().port());
    serve_once(&listener, &[format!("${}\r\n", snapshot.len()).as_bytes(), &snapshot].concat());
    assert_eq!([replica.ask("DBSIZE"), replica.info("replica_dropped_writes")], ["2", "1"]);
}
