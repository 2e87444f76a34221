//! Many large values, which together take several times `maxmemory`.

use super::kit::{cool, follow, for_each, restart, start_engine};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, connect, info_number, peak_megabytes, read, send};
use simurgh_tests::kit::{wait_for_info, wait_for_reply, wait_until};
use simurgh_tests::server::Server;

/// Each value takes about a megabyte.
const VALUES: usize = 160;
const LIMIT: [&str; 2] = ["--maxmemory", "16mb"];

/// The server's own peak misses what a background task holds for a moment, so this asks the system.
#[track_caller]
fn assert_stayed_small(client: &mut TestClient) {
    let peak = peak_megabytes(client);
    assert!(peak < 110, "{peak} MiB were resident");
}

/// A server that has just started on cold Bloom filters, for which no stub can stand.
fn start_with_filters() -> (Server, TestClient) {
    let (mut server, mut client) = start_engine(&LIMIT);
    for_each(&mut client, VALUES, |number| format!("BF.RESERVE filter:{number} 0.01 800000"));
    cool(&mut client);
    client = restart(&mut server);
    (server, client)
}

#[test]
#[ignore = "needs the release build"]
fn a_replica_takes_its_time_with_short_commands_that_make_or_load_large_values() {
    let (primary, mut source) = start_engine(&[&LIMIT[..], &["--repl-diskless-sync-delay", "0"]].concat());
    let (mut replica, mut client) = start_engine(&LIMIT);
    follow(&mut client, &primary);
    for count in ["1", "2"] {
        // The pause lets the commands arrive as one batch.
        ask_ok(&mut client, "CLIENT PAUSE 600000 WRITE");
        for_each(&mut source, VALUES, |number| format!("BF.INSERT filter:{number} CAPACITY 800000 ITEMS {count}"));
        ask_ok(&mut client, "CLIENT UNPAUSE");
        wait_for_reply(&mut client, &format!("BF.CARD filter:{}", VALUES - 1), count);
        assert_stayed_small(&mut client);
    }
    client = restart(&mut replica);
    assert_stayed_small(&mut client);
    assert_eq!(ask(&mut client, "BF.CARD filter:0"), "2");
}

#[test]
fn a_replica_reads_the_cold_values_of_a_transaction_with_no_shard_held() {
    let (primary, mut source) = start_engine(&["--repl-diskless-sync-delay", "0"]);
    let (_replica, mut client) = start_engine(&LIMIT);
    follow(&mut client, &primary);
    // The last value is larger than the replica's limit.
    let capacities = [800_000, 800_000, 800_000, 16_000_000];
    for_each(&mut source, capacities.len(), |number| format!("BF.RESERVE filter:{number} 0.01 {}", capacities[number]));
    wait_for_reply(&mut client, "DBSIZE", "4");
    cool(&mut client);
    let stalls = info_number(&mut client, "engine_stalling_reads");
    ask_ok(&mut source, "MULTI");
    for_each(&mut source, capacities.len(), |number| format!("BF.ADD filter:{number} x"));
    ask_ok(&mut source, "EXEC");
    assert_eq!(ask(&mut source, "WAIT 1 0"), "1");
    assert_eq!(info_number(&mut client, "engine_stalling_reads"), stalls);
}

#[test]
fn a_replica_acknowledges_while_it_works_through_slow_commands() {
    let (primary, mut source) = start_engine(&["--repl-diskless-sync-delay", "0"]);
    let (_replica, mut client) = start_engine(&LIMIT);
    follow(&mut client, &primary);
    for_each(&mut source, 30, |number| format!("BF.RESERVE filter:{number} 0.01 1500000"));
    assert_eq!(ask(&mut source, "WAIT 1 0"), "1");
    // The pause lets all later commands arrive in one read. Each BF.ADD then loads its value anew.
    ask_ok(&mut client, "CLIENT PAUSE 600000 WRITE");
    let mut waiting = connect(&primary);
    ask_ok(&mut waiting, "INCR early");
    assert_eq!(ask(&mut waiting, "WAIT 1 100"), "0");
    ask_ok(&mut waiting, "INCR early");
    send(&mut waiting, "WAIT 1 0");
    wait_for_info(&mut source, "blocked_clients", "1");
    for_each(&mut source, 2000, |number| format!("BF.ADD filter:{} {number}", number % 30));
    ask_ok(&mut source, "SET late 1");
    ask_ok(&mut client, "CLIENT UNPAUSE");
    assert_eq!([read(&mut waiting), ask(&mut client, "EXISTS late")], ["1", "0"]);
}

#[test]
#[ignore = "needs the release build"]
fn a_pipeline_loads_large_values_one_by_one() {
    let (_server, mut client) = start_with_filters();
    assert_eq!(for_each(&mut client, VALUES, |number| format!("BF.EXISTS filter:{number} x")), ["0"; VALUES]);
    assert_stayed_small(&mut client);
}

#[test]
#[ignore = "needs the release build"]
fn eviction_loads_only_its_victims() {
    let (_server, mut client) = start_with_filters();
    let limit = info_number(&mut client, "engine_data_bytes") - 1_000_000;
    ask_ok(&mut client, &format!("CONFIG SET maxmemory-policy allkeys-lru engine-max-size {limit}"));
    wait_until("the eviction", || info_number(&mut client, "engine_data_bytes") <= limit);
    let (reads, evicted) = (info_number(&mut client, "engine_cold_reads"), info_number(&mut client, "evicted_keys"));
    assert!(reads == evicted && evicted < 10, "{reads} read, {evicted} evicted");
}

#[test]
#[ignore = "needs the release build"]
fn large_hashes_whose_fields_expire_together_are_loaded_one_by_one() {
    let (mut server, mut client) = start_engine(&LIMIT);
    let large = "x".repeat(1 << 20);
    ask_ok(&mut client, "DEBUG SET-ACTIVE-EXPIRE 0");
    for key in (0..VALUES).map(|number| format!("hash:{number}")) {
        ask_ok(&mut client, &["HSET", &key, "large", &large, "brief", "1"]);
        ask_ok(&mut client, &format!("HPEXPIRE {key} 1000 FIELDS 1 brief"));
    }
    cool(&mut client);
    client = restart(&mut server);
    wait_until("the expiry", || info_number(&mut client, "expired_subkeys") == VALUES as u64);
    assert_stayed_small(&mut client);
}
