//! A replica that is behind: it parses on a second core, and its primary may slow writers down for it.

use super::group::Peer;
use super::primary::request;
use simurgh_tests::kit::{ToRequest, ask_ok, connect_raw, wait_until};
use std::io::{ErrorKind, Read, Write};
use std::time::Duration;

const VALUE_BYTES: usize = 256 << 10;

#[test]
#[ignore = "needs the release build"]
fn readers_see_a_prefix_of_the_stream_while_a_replica_catches_up() {
    const ROUNDS: u64 = 50_000;
    let mut primary = Peer::ours("");
    let mut replica = primary.replica("--threads 2");
    replica.ask("CLIENT PAUSE 100000 WRITE");
    let mut writer = connect_raw(primary.server.address);
    let round = |number| format!("INCR first\r\nSELECT 1\r\nRPUSH order {number}\r\nSELECT 0\r\nINCR second\r\n");
    let rounds: String = (0..ROUNDS).map(round).collect();
    writer.write_all(format!("CLIENT REPLY OFF\r\n{rounds}CLIENT REPLY ON\r\n").as_bytes()).unwrap();
    writer.read_exact(&mut [0; 5]).unwrap();
    replica.ask("CLIENT UNPAUSE");
    wait_until("the replica has applied all", || {
        let counts: Vec<u64> = replica.ask("MGET first second").split(' ').map(|it| it.parse().unwrap_or(0)).collect();
        assert!([counts[1], counts[1] + 1].contains(&counts[0]), "{counts:?}");
        counts[1] == ROUNDS
    });
    replica.assert_copy_of(&mut primary);
}

#[test]
fn a_throttled_writer_does_not_outrun_a_slow_replica() {
    let mut primary = Peer::ours("--repl-throttle-bytes 1mb --client-output-buffer-limit replica 32mb 0 0");
    let (mut link, _) = request(&primary, "PSYNC ? -1");
    link.get_mut().set_read_timeout(Some(Duration::from_millis(10))).unwrap();
    let mut read_some = || _ = link.read(&mut vec![0; VALUE_BYTES / 4]);
    wait_until("the replica is online", || {
        read_some();
        primary.ask("INFO replication").contains("state=online")
    });
    let (mut writer, mut was_throttling) = (connect_raw(primary.server.address), false);
    writer.set_nonblocking(true).unwrap();
    let set = ["SET", "k", &"v".repeat(VALUE_BYTES)].to_request();
    for _ in 0..300 {
        let mut unsent = &set[..];
        // The replica reads a quarter of a value for each attempt, so only a writer that is held back lets it keep up.
        while let Err(error) = writer.read(&mut [0; 5]) {
            assert_eq!(error.kind(), ErrorKind::WouldBlock);
            unsent = &unsent[writer.write(unsent).unwrap_or(0)..];
            was_throttling |= primary.info("repl_throttling") == "1";
            read_some();
        }
    }
    assert!(was_throttling);
    assert_eq!(primary.info("client_output_buffer_limit_disconnections"), "0");
}

#[test]
fn writers_go_on_while_a_replica_takes_nothing() {
    let mut primary = Peer::ours("--repl-throttle-bytes 1mb --repl-timeout 1000");
    let _link = request(&primary, "PSYNC ? -1");
    wait_until("the replica is online", || primary.ask("INFO replication").contains("state=online"));
    for _ in 0..100 {
        ask_ok(&mut primary.client, &["SET", "k", &"v".repeat(VALUE_BYTES)]);
    }
    assert_eq!([primary.info("connected_slaves"), primary.info("repl_throttling")], ["1", "0"]);
}
