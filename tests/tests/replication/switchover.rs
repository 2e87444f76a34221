//! A promotion with Sentinel's commands, while the old primary is alive.

use super::group::Peer;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, assert_has, connect, read, wait_until};

const SENTINEL: &str = "sentinel-0123abcd-cmd";
const PATIENT: &str = "--replica-switchover-timeout-ms 60000";

fn monitor(primary: &Peer) -> TestClient {
    let mut subscriber = connect(&primary.server);
    ask(&mut subscriber, "SUBSCRIBE __sentinel__:hello");
    subscriber
}

fn promote(replica: &mut Peer, client_name: &str) {
    for command in [&format!("CLIENT SETNAME {client_name}"), "MULTI", "SLAVEOF NO ONE", "CLIENT KILL TYPE normal"] {
        replica.ask(command);
    }
    assert_has(&replica.ask("EXEC"), "OK");
    assert_eq!(replica.info("role"), "master");
}

fn the_old_primary_hands_over_every_write_and_disconnects_its_clients(program: &str) {
    let mut primary = Peer::of(program, "");
    let (mut replica, mut subscriber) = (primary.replica(PATIENT), monitor(&primary));
    assert_eq!([primary.ask("INCR n"), primary.ask("WAIT 1 0")], ["1", "1"]);
    let mut client = connect(&primary.server);
    let writer =
        std::thread::spawn(move || std::iter::from_fn(|| ask(&mut client, "INCR n").parse::<u64>().ok()).last());
    replica.ask("CLIENT PAUSE 100 WRITE");
    promote(&mut replica, SENTINEL);
    assert_eq!([read(&mut subscriber), read(&mut primary.client)], ["closed", "closed"]);
    assert_eq!(replica.ask("GET n"), writer.join().unwrap().unwrap_or(1).to_string());
    primary.client = connect(&primary.server);
    primary.catch_up(&mut replica);
    assert_eq!(replica.info("sync_full"), "0");
}
test_ours_and!(
    ["redis-7.0", "redis-8.8", "valkey-9.1"],
    the_old_primary_hands_over_every_write_and_disconnects_its_clients
);

#[test]
fn a_primary_keeps_its_role_without_sentinel_or_with_the_switchover_off() {
    for (name, is_monitored, options) in
        [("operator", true, PATIENT), (SENTINEL, false, PATIENT), (SENTINEL, true, "--replica-switchover-timeout-ms 0")]
    {
        let mut primary = Peer::ours("");
        let _subscriber = is_monitored.then(|| monitor(&primary));
        promote(&mut primary.replica(options), name);
        assert_eq!(primary.ask("INCR n"), "1");
    }
}

#[test]
fn a_silent_or_refusing_primary_does_not_prevent_the_promotion() {
    for (obstacle, options, cause) in [
        ("CLIENT PAUSE 1000000 ALL", "--replica-switchover-timeout-ms 40", "too slow"),
        ("ACL SETUSER default -failover", PATIENT, "it answered FAILOVER with -NOPERM"),
        ("CONFIG SET masterauth wrong", PATIENT, "it aborted the FAILOVER"),
    ] {
        let mut primary = Peer::ours("");
        let (mut replica, _subscriber) = (primary.replica(options), monitor(&primary));
        assert_eq!(primary.ask(obstacle), "OK");
        promote(&mut replica, SENTINEL);
        wait_until(cause, || replica.server.has_logged(cause));
    }
}

#[test]
#[ignore = "needs the oracles"]
fn the_old_primary_is_asked_by_the_names_that_commands_have_here() {
    let renames = "--rename-command CONFIG cfg --rename-command FAILOVER swap";
    let primary = &mut Peer::of("redis-7.0", renames);
    let (mut replica, _subscriber) = (primary.replica(&format!("{PATIENT} {renames}")), monitor(primary));
    promote(&mut replica, SENTINEL);
    assert_eq!(primary.info("role"), "slave");
    // Only CONFIG REWRITE itself knows that this server has no file.
    wait_until("CONFIG REWRITE arrives", || replica.server.has_logged("running without a config file"));
}
