//! Changes of role: REPLICAOF, FAILOVER, and a shutdown that waits for replicas.

use super::group::{Peer, rounds};
use simurgh_tests::kit::{ask, assert_has, connect, info_field, is_silent, read, send, wait_for_info, wait_until};

#[test]
fn failovers_under_load_lose_nothing_and_need_no_full_sync() {
    let mut primary = Peer::ours("--appendonly yes");
    let (mut target, mut third) = (primary.replica("--appendonly yes"), primary.replica(""));
    let mut acknowledged = 0;
    for _ in 0..rounds(10) {
        let mut client = connect(&primary.server);
        assert_eq!(ask(&mut client, "INCR n"), (acknowledged + 1).to_string());
        let writer = std::thread::spawn(move || {
            (0..).take_while(|_| !ask(&mut client, "INCR n").starts_with("READONLY")).count()
        });
        assert_eq!(primary.ask(&format!("FAILOVER TO 127.0.0.1 {}", target.port())), "OK");
        acknowledged += 1 + writer.join().unwrap();
        primary.assert_copy_of(&mut target);
        third.assert_copy_of(&mut target);
        std::mem::swap(&mut primary, &mut target);
    }
    assert_eq!([primary.info("sync_full"), target.info("sync_full")], ["2", "0"]);
}

/// A primary, and a replica that lacks its last write.
fn lagging_pair() -> (Peer, Peer) {
    let mut primary = Peer::ours("--shutdown-timeout 1000");
    let mut replica = primary.replica("");
    replica.ask("CLIENT PAUSE 1000000 WRITE");
    primary.ask("INCR n");
    (primary, replica)
}

#[test]
fn a_failover_to_a_lagging_replica_times_out_is_aborted_or_is_forced() {
    let (mut primary, mut replica) = lagging_pair();
    assert_eq!([primary.ask("FAILOVER TIMEOUT 20"), primary.ask("INCR n"), primary.ask("FAILOVER")], ["OK", "2", "OK"]);
    let mut writer = connect(&primary.server);
    send(&mut writer, "INCR n");
    wait_for_info(&mut primary.client, "blocked_clients", "1");
    primary.ask("CLIENT UNPAUSE");
    assert!(is_silent(&mut writer));
    assert_eq!(primary.info("master_failover_state"), "waiting-for-sync");
    assert_eq!([primary.ask("FAILOVER ABORT"), read(&mut writer)], ["OK", "3"]);
    assert_eq!(primary.ask(&format!("FAILOVER TO 127.0.0.1 {} FORCE TIMEOUT 20", replica.port())), "OK");
    replica.wait_for("role", "master");
    primary.assert_copy_of(&mut replica);
}

#[test]
fn a_target_that_refuses_leaves_the_primary_in_place() {
    let mut primary = Peer::ours("");
    let mut replica = primary.replica("");
    replica.ask("CONFIG SET requirepass secret");
    assert_eq!([primary.ask("FAILOVER"), primary.ask("INCR n"), primary.info("role")], ["OK", "1", "master"]);
    replica.assert_copy_of(&mut primary);
}

#[test]
fn a_shutdown_waits_for_replicas_unless_it_is_aborted() {
    let (mut primary, mut replica) = lagging_pair();
    let mut stopper = connect(&primary.server);
    send(&mut stopper, "SHUTDOWN");
    wait_until("the shutdown waits", || primary.server.has_logged("Waiting for replicas"));
    assert_eq!(primary.ask("SHUTDOWN ABORT"), "OK");
    assert_has(&read(&mut stopper), "ERR Errors trying to SHUTDOWN");
    assert_eq!(primary.ask("INCR n"), "2");
    send(&mut stopper, "SHUTDOWN");
    wait_for_info(&mut primary.client, "blocked_clients", "1");
    replica.ask("CLIENT UNPAUSE");
    assert_eq!([read(&mut stopper), replica.ask("GET n")], ["closed", "2"]);
}

#[test]
fn one_abort_ends_every_waiting_shutdown() {
    let (mut primary, mut replica) = lagging_pair();
    let mut stoppers = [connect(&primary.server), connect(&primary.server)];
    for stopper in &mut stoppers {
        send(stopper, "SHUTDOWN");
    }
    wait_for_info(&mut primary.client, "blocked_clients", "2");
    // A client counts as blocked a moment before its stop joins the wait.
    wait_until("both stops wait", || primary.server.log().matches("Waiting for replicas").count() == 2);
    let remaining_ms: u64 = info_field(&primary.ask("INFO server"), "shutdown_in_milliseconds").parse().unwrap();
    assert!((1..=1_000_000).contains(&remaining_ms));

    assert_eq!(primary.ask("SHUTDOWN ABORT"), "OK");
    replica.ask("CLIENT UNPAUSE");
    for stopper in &mut stoppers {
        assert_has(&read(stopper), "ERR Errors trying to SHUTDOWN");
    }
    assert_eq!(primary.ask("INCR n"), "2");
    assert!(!primary.ask("INFO server").contains("shutdown_in_milliseconds"));
}

#[test]
fn a_demoted_primary_unblocks_clients_and_drops_its_extra_writes() {
    let mut former = Peer::ours("");
    let mut promoted = former.replica("");
    let mut blocked = connect(&former.server);
    send(&mut blocked, "BLPOP queue 0");
    wait_for_info(&mut former.client, "blocked_clients", "1");
    promoted.ask("REPLICAOF NO ONE");
    for command in ["MULTI", "SET extra 1", &format!("REPLICAOF 127.0.0.1 {}", promoted.port()), "EXEC"] {
        former.ask(command);
    }
    assert_has(&read(&mut blocked), "UNBLOCKED force unblock from blocking operation");
    promoted.ask("RPUSH queue item");
    former.assert_copy_of(&mut promoted);
    assert_eq!(former.ask("CONFIG GET replicaof"), format!("replicaof 127.0.0.1 {}", promoted.port()));
}

fn a_demotion_ends_wait_and_closes_its_connection(program: &str) {
    let (mut former, promoted) = (Peer::of(program, ""), Peer::of(program, ""));
    let mut waiters = ["WAIT 1 0", "WAITAOF 0 1 0"].map(|wait| {
        let mut waiter = connect(&former.server);
        send(&mut waiter, format!("{wait}\r\nPING").as_str());
        waiter
    });
    wait_for_info(&mut former.client, "blocked_clients", "2");
    former.follow(promoted.port());
    for waiter in &mut waiters {
        assert_has(&read(waiter), "UNBLOCKED force unblock from blocking operation");
        assert!(waiter.read().unwrap().is_none(), "{program}");
    }
}
test_ours_and!(["redis-8.2", "valkey-9.1"], a_demotion_ends_wait_and_closes_its_connection);
