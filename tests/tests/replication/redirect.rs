//! CLIENT CAPA REDIRECT. Each test also runs on Valkey, whose feature it is.

use super::group::Peer;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, assert_has, connect, is_silent, read, send, wait_for_info};

/// A client that follows redirects, in the mode READONLY or READWRITE.
fn redirectable(peer: &Peer, mode: &str) -> TestClient {
    let mut client = connect(&peer.server);
    assert_eq!([ask(&mut client, "CLIENT CAPA REDIRECT"), ask(&mut client, mode)], ["OK", "OK"]);
    client
}

fn a_replica_redirects_writes_and_without_readonly_reads(program: &str) {
    let (mut primary, mut replica) = Peer::pair_of(program);
    primary.ask("SET k v");
    replica.catch_up(&mut primary);
    let redirect = format!("REDIRECT 127.0.0.1:{}", primary.port());

    let mut client = redirectable(&replica, "READWRITE");
    for request in ["SET k w", "FLUSHALL", "GET k", "DBSIZE", "EVAL_RO \"return 1\" 0"] {
        assert_eq!(ask(&mut client, request), redirect, "{program}: {request}");
    }
    for (request, reply) in [("PING", "PONG"), ("PUBLISH a b", "0"), ("EVAL \"return 1\" 0", "1")] {
        assert_eq!(ask(&mut client, request), reply, "{program}");
    }
    assert_eq!([ask(&mut client, "MULTI"), ask(&mut client, "GET k")], ["OK", &redirect]);
    assert_has(&ask(&mut client, "EXEC"), "EXECABORT");

    assert_eq!([ask(&mut client, "READONLY"), ask(&mut client, "GET k")], ["OK", "v"]);
    assert_eq!(ask(&mut client, "SET k w"), redirect);
    assert_has(&ask(&mut client, "CLIENT INFO"), "flags=r capa=r");
    assert_eq!([ask(&mut client, "RESET"), ask(&mut client, "GET k")], ["RESET", &redirect]);

    // The order of the two commands does not matter.
    replica.ask("READONLY");
    assert_eq!([replica.ask("CLIENT CAPA REDIRECT"), replica.ask("GET k")], ["OK", "v"]);
}
test_ours_and!(["valkey-9.1"], a_replica_redirects_writes_and_without_readonly_reads);

fn a_failover_redirects_transactions_and_waits_but_keeps_a_readonly_wait(program: &str) {
    let (mut former, mut promoted) = Peer::pair_of(program);
    // FAILOVER needs a replica that has acknowledged its sync.
    assert_eq!([former.ask("SET k old"), former.ask("WAIT 1 0")], ["OK", "1"]);
    let [mut queuing, mut popping, mut reading] = [(); 3].map(|()| redirectable(&former, "READWRITE"));
    let mut staying = redirectable(&former, "READONLY");
    assert_eq!([ask(&mut queuing, "MULTI"), ask(&mut queuing, "SET k v")], ["OK", "QUEUED"]);
    send(&mut popping, "BLPOP queue 0");
    send(&mut reading, "XREAD BLOCK 0 STREAMS s 0");
    send(&mut staying, "XREAD BLOCK 0 STREAMS s 0");
    wait_for_info(&mut former.client, "blocked_clients", "3");

    assert_eq!(former.ask(&format!("FAILOVER TO 127.0.0.1 {}", promoted.port())), "OK");
    let redirect = format!("REDIRECT 127.0.0.1:{}", promoted.port());
    assert_eq!([read(&mut popping), read(&mut reading), ask(&mut queuing, "EXEC")], [redirect.as_str(); 3]);
    assert_eq!(ask(&mut popping, "PING"), "PONG");
    assert!(is_silent(&mut staying), "{program}");
    assert_eq!(promoted.ask("XADD s 1-1 field value"), "1-1");
    assert_has(&read(&mut staying), "value");
}
test_ours_and!(["valkey-9.1"], a_failover_redirects_transactions_and_waits_but_keeps_a_readonly_wait);
