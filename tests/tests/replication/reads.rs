//! Reads on a replica: the bound on its lag, and tokens.

use super::group::Peer;
use simurgh_tests::kit::{ask, assert_has, connect, is_silent, read, send, send_pipeline, wait_for_reply, wait_until};

fn a_lagging_replica_and_its_own_replica_refuse_or_redirect_reads(program: &str) {
    let mut primary = Peer::of(program, "");
    primary.ask("CONFIG SET requirepass secret");
    primary.ask("SET k old");
    let mut middle = primary.replica("--replica-max-lag-ms 300 --masterauth secret");
    let mut last = middle.replica("--replica-max-lag-ms 300");
    wait_for_reply(&mut last.client, "GET k", "old");
    middle.ask("CLIENT PAUSE 100000 WRITE");
    primary.ask("SET k new");
    std::thread::sleep(std::time::Duration::from_millis(310));
    for read in ["GET k", "DBSIZE", "EVAL_RO \"return redis.call('GET','k')\" 0"] {
        assert_has(&middle.ask(read), "MASTERDOWN");
        assert_has(&last.ask(read), "MASTERDOWN");
    }
    assert_eq!([middle.ask("CLIENT CAPA REDIRECT"), middle.ask("READONLY")], ["OK", "OK"]);
    assert_eq!(middle.ask("GET k"), format!("REDIRECT 127.0.0.1:{}", primary.port()));
    assert_eq!([middle.ask("PING"), middle.ask("CLIENT UNPAUSE")], ["PONG", "OK"]);
    wait_for_reply(&mut last.client, "GET k", "new");
    primary.server.kill();
    wait_for_reply(&mut last.client, "GET k", "MASTERDOWN");
    last.ask("REPLICAOF NO ONE");
    assert_eq!(last.ask("GET k"), "new");
}
test_ours_and!(["redis-7.0", "valkey-9.1"], a_lagging_replica_and_its_own_replica_refuse_or_redirect_reads);

#[test]
fn a_lag_that_cannot_be_measured_refuses_reads_and_is_logged() {
    let mut primary = Peer::ours("--user copier on >pw +psync +replconf +ping");
    let mut replica = primary.replica("--masteruser copier --masterauth pw");
    replica.ask("CONFIG SET replica-max-lag-ms 100000");
    wait_until("the cause is logged", || replica.server.has_logged("the reply to INFO was `-NOPERM"));
    assert_has(&replica.ask("GET k"), "MASTERDOWN");
    assert_eq!(replica.info("replica_lag_ms"), "-1");
    primary.ask("ACL SETUSER copier +info");
    wait_for_reply(&mut replica.client, "GET k", "Nil");
}

#[test]
fn a_token_waits_for_the_write_in_its_own_pipeline() {
    let mut primary = Peer::ours("");
    let mut replica = primary.replica("");
    replica.ask("CLIENT PAUSE 100000 WRITE");
    send_pipeline(&mut primary.client, &[&["SET", "k", "v"], &["CLIENT", "TOKEN"]]);
    let [_, token] = [(); 2].map(|()| read(&mut primary.client));
    assert_eq!(primary.ask(&format!("CLIENT AWAIT {token} 0")), "OK");
    let mut reader = connect(&replica.server);
    assert_has(&ask(&mut reader, &["CLIENT", "AWAIT", &token, "5"]), "TRYAGAIN");
    send(&mut reader, format!("CLIENT AWAIT {token} 0\r\nGET k"));
    assert!(is_silent(&mut reader));
    replica.ask("CLIENT UNPAUSE");
    assert_eq!([read(&mut reader), read(&mut reader)], ["OK", "v"]);
    assert_has(&replica.ask("CLIENT AWAIT abc:1 0"), "not a token");
}

#[test]
fn a_token_survives_a_promotion_unless_its_write_was_lost() {
    let mut primary = Peer::ours("");
    let mut replica = primary.replica("");
    primary.ask("SET k kept");
    let kept = primary.ask("CLIENT TOKEN");
    replica.catch_up(&mut primary);
    replica.ask("REPLICAOF NO ONE");
    replica.ask(&format!("SET beyond {}", "x".repeat(1000)));
    primary.ask("SET k lost");
    assert_eq!(replica.ask(&format!("CLIENT AWAIT {kept} 0")), "OK");
    assert_has(&replica.ask(&format!("CLIENT AWAIT {} 0", primary.ask("CLIENT TOKEN"))), "may be lost");
}
