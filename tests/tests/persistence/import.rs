//! Import mode keeps expired keys over a restart and evicts nothing, because the source may still change those keys.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, connect, run_background_job, start, wait_until};
use simurgh_tests::server::Server;
use std::time::Duration;

const IMPORTING: [&str; 6] = ["--import-mode", "yes", "--appendonly", "yes", "--appendfsync", "always"];

fn source(server: &Server) -> TestClient {
    let mut client = connect(server);
    assert_eq!(ask(&mut client, &["CLIENT", "IMPORT-SOURCE", "ON"]), "OK");
    client
}

#[test]
fn import_mode_keeps_expired_keys_over_a_restart() {
    let mut server = start(&IMPORTING);
    let mut client = source(&server);
    ask(&mut client, &["SET", "counter", "1", "PXAT", "1"]);
    ask(&mut client, &["HSETEX", "hash", "PXAT", "1", "FIELDS", "1", "field", "1"]);
    ask(&mut client, &["SET", "late", "1"]);
    ask(&mut client, &["EXPIREAT", "late", "-5"]);
    ask(&mut client, &["INCR", "counter"]);
    // What the log begins with has it too.
    run_background_job(&mut client, "BGREWRITEAOF");
    ask(&mut client, &["INCR", "counter"]);
    ask(&mut client, &["HINCRBY", "hash", "field", "1"]);
    server.kill();
    server.launch().expect("it starts again");

    let mut client = source(&server);
    assert_eq!(ask(&mut client, &["GET", "counter"]), "3");
    assert_eq!(ask(&mut client, &["PEXPIRETIME", "counter"]), "1");
    assert_eq!(ask(&mut client, &["HGET", "hash", "field"]), "2");
    assert_eq!(ask(&mut client, &["PEXPIRETIME", "late"]), "0");
    ask(&mut client, &["CONFIG", "SET", "import-mode", "no"]);
    wait_until("expired keys are removed", || ask(&mut client, &["DBSIZE"]) == "0");
}

#[test]
fn nothing_is_evicted_while_data_is_imported() {
    let options = ["--import-mode", "yes", "--maxmemory-policy", "allkeys-random", "--maxmemory", "1"];
    let server = start(&options);
    let mut client = connect(&server);
    let refused = |reply: String| reply.starts_with("OOM");
    assert!(refused(ask(&mut client, &["SET", "a", "1"])));
    ask(&mut client, &["CONFIG", "SET", "maxmemory", "0"]);
    ask(&mut client, &["SET", "a", "1"]);
    ask(&mut client, &["CONFIG", "SET", "maxmemory", "1"]);
    assert!(refused(ask(&mut client, &["SET", "b", "1"])));
    std::thread::sleep(Duration::from_millis(300));
    assert_eq!(ask(&mut client, &["GET", "a"]), "1");
}
