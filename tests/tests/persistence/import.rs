//! Import mode keeps expired keys over a restart and evicts nothing, because the source may still change those keys.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, connect, info_field, run_background_job, start, wait_for_info, wait_until};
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

/// A connection that has begun a transient import mode.
fn transient_tool(server: &Server) -> TestClient {
    let mut tool = connect(server);
    ask_ok(&mut tool, "CLIENT CAPA TRANSIENT-IMPORT");
    ask_ok(&mut tool, "CONFIG SET import-mode yes");
    tool
}

/// The mode, after the timer has seen that so many clients are left.
fn mode_with_clients(client: &mut TestClient, count: &str) -> String {
    wait_for_info(client, "connected_clients", count);
    // The first round may have begun earlier.
    for _ in 0..2 {
        let mut timer_time = || info_field(&ask(client, "INFO debug"), "eventloop_duration_cron_sum").to_owned();
        let before = timer_time();
        wait_until("the timer has ended a round", || timer_time() != before);
    }
    ask_ok(client, "CONFIG GET import-mode")
}

#[test]
fn a_transient_import_mode_ends_with_the_last_connection_of_its_tool() {
    let server = start(&[]);
    let mut client = connect(&server);
    let tool = transient_tool(&server);
    assert_eq!(mode_with_clients(&mut client, "2"), "import-mode yes");
    let mut writer = source(&server);
    ask_ok(&mut writer, "SET old 1 PXAT 1");
    drop(tool);
    assert_eq!(mode_with_clients(&mut client, "2"), "import-mode yes");
    drop(writer);
    assert_eq!(mode_with_clients(&mut client, "1"), "import-mode no");
    wait_until("expired keys are removed", || ask(&mut client, "DBSIZE") == "0");
}

#[test]
fn an_import_mode_that_another_client_has_set_outlasts_all_tools() {
    let server = start(&[]);
    let mut client = connect(&server);
    let tool = transient_tool(&server);
    ask_ok(&mut connect(&server), "CONFIG SET import-mode yes");
    drop((tool, source(&server)));
    ask_ok(&mut connect(&server), "CLIENT CAPA TRANSIENT-IMPORT");
    assert_eq!(mode_with_clients(&mut client, "1"), "import-mode yes");
}
