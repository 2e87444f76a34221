//! Keys of a type that this server lacks, in files and in a primary's stream.
//!
//! The type is invented. A stored vector set gets its id, and Redis passes its payload on if RPUSH has the name RESTORE.

use super::group::Peer;
use super::replica::serve_once;
use simurgh_tests::kit::{assert_has, connect, failing_tool, start, wait_until};
use simurgh_tests::server::{Program, Server};
use std::net::TcpListener;

const RENAME: &str = "--rename-command RESTORE UNUSED --rename-command RPUSH RESTORE";
/// The id of the type `AAAAAAAAA`.
const INVENTED: [u8; 8] = [0; 8];
const REFUSAL: &str = "the key 'odd' has the type AAAAAAAAA";

/// Saves the keys `before`, `odd` and `after`, and returns the file.
fn save_odd_key(redis: &mut Peer) -> Vec<u8> {
    const VECTOR_SET: [u8; 8] = 0xbde7_2da2_bb1e_b400_u64.to_be_bytes();
    for request in ["SET before 1", "VADD odd VALUES 1 1 a", "SET after 2", "SAVE"] {
        redis.ask(request);
    }
    let path = redis.server.folder().join("dump.rdb");
    let mut file = std::fs::read(&path).unwrap();
    let id = file.windows(8).position(|bytes| bytes == VECTOR_SET).expect("the file has the set");
    file[id..id + 8].copy_from_slice(&INVENTED);
    std::fs::write(path, &file).unwrap();
    file
}

fn restore_odd_key(redis: &mut Peer) {
    let payload = [&b"\x07\x81"[..], &INVENTED].concat();
    redis.client.ask(&[&b"RESTORE"[..], b"odd", b"0", &payload]).unwrap();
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
    simurgh_tests::kit::wait_for_reply(&mut connect(&ours), "MGET before after odd", "1 2 Nil");
    assert_has(&ours.log(), "Accepted loss: in database 0, the key 'odd'");
}

#[test]
#[ignore = "needs the oracles"]
fn a_snapshot_is_refused_with_the_key_and_loads_without_it_on_request() {
    let mut theirs = start_for_snapshot();
    save_odd_key(&mut theirs);
    let report = failing_tool(&["check-rdb", &theirs.server.folder().join("dump.rdb").to_string_lossy()]);
    for part in [REFUSAL, "at byte ", "AAAAAAAAA: 1"] {
        assert_has(&report, part);
    }
    assert_refused_until_skipped(theirs, "no");
}

#[test]
#[ignore = "needs the oracles"]
fn a_log_is_refused_with_the_key_and_loads_without_it_on_request() {
    // With `everysec`, Redis may answer before it writes, and it is killed here.
    let mut theirs = Peer::of("redis-8.8", &format!("--appendonly yes --appendfsync always {RENAME}"));
    theirs.ask("SET before 1");
    restore_odd_key(&mut theirs);
    theirs.ask("SET after 2");
    assert_refused_until_skipped(theirs, "yes");
}

#[test]
#[ignore = "needs the oracles"]
fn a_replica_stops_at_such_a_key_until_it_may_leave_it_out() {
    let mut primary = Peer::of("redis-8.8", RENAME);
    let mut replica = primary.replica("");
    restore_odd_key(&mut primary);
    primary.ask("SET after 1");
    wait_until("the replica says why it stops", || replica.server.log().contains(REFUSAL));
    assert_eq!([replica.ask("GET after"), replica.info("replica_dropped_writes")], ["Nil", "0"]);

    replica.ask("CONFIG SET skip-missing-types yes");
    replica.catch_up(&mut primary);
    assert_eq!([replica.ask("GET after"), replica.info("replica_dropped_writes")], ["1", "1"]);
}

#[test]
#[ignore = "needs the oracles"]
fn a_full_sync_leaves_such_a_key_out_on_request() {
    let snapshot = save_odd_key(&mut start_for_snapshot());
    let (mut replica, listener) = (Peer::ours("--skip-missing-types yes"), TcpListener::bind("127.0.0.1:0").unwrap());
    replica.follow(listener.local_addr().unwrap().port());
    serve_once(&listener, &[format!("${}\r\n", snapshot.len()).as_bytes(), &snapshot].concat());
    assert_eq!([replica.ask("DBSIZE"), replica.info("replica_dropped_writes")], ["2", "1"]);
}
