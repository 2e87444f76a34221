//! `maxmemory` under load: a busy shard means neither that there is room nor that nothing can be evicted.

use super::fixture::{start_on, with_each_thread_count};
use super::large_set::{add_large_set, start_readers};
use super::load::{Batch, Load};
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, info_field, info_number, wait_for_reply, wait_until};
use simurgh_tests::server::Server;
use std::time::Duration;

const MEGABYTE: u64 = 1 << 20;
const FILL: &str = "for n = 1, ARGV[2] do redis.call('SET', ARGV[1] .. n, ('x'):rep(1000), 'EX', ARGV[3]) end";

/// A server that is far above its limit, and has no key with an expiry.
fn full_server(threads: u64) -> Server {
    let server = start_on(threads, "--appendonly no --string-compression no");
    add_large_set(&server);
    let mut client = connect(&server);
    ask_ok(&mut client, &["EVAL", "for n = 1, 1000 do redis.call('SETRANGE', 'old:' .. n, 10000, 'x') end", "0"]);
    ask_ok(&mut client, "CONFIG SET maxmemory 6mb");
    wait_for_reply(&mut client, "SET one more", "OOM");
    server
}

fn assert_volatile_policies_refuse(server: &Server, writes: usize) {
    let mut client = connect(server);
    for policy in ["volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"] {
        ask_ok(&mut client, &["CONFIG", "SET", "maxmemory-policy", policy]);
        for number in 0..writes {
            let reply = ask(&mut client, &format!("SET new:{number} value"));
            assert!(reply.starts_with("OOM"), "with {policy}, write {number} gets {reply}");
        }
    }
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn a_full_server_refuses_writes_beside_pipelined_gets() {
    let gets = |first: u32| Batch::of((first..first + 16).map(|number| format!("GET missing:{number}")));
    let batches: Vec<_> = (0..1000).step_by(16).map(gets).collect();
    with_each_thread_count(|threads| {
        let server = full_server(threads);
        let load = Load::start(&server, 4, &batches);
        assert_volatile_policies_refuse(&server, 100);
        load.assert_every_client_advances();
    });
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn a_full_server_refuses_writes_beside_readers_of_a_large_set() {
    with_each_thread_count(|threads| {
        let server = full_server(threads);
        let readers = start_readers(&server);
        assert_volatile_policies_refuse(&server, 2);
        readers.assert_every_client_advances();
    });
}

/// An MSET of 20 kB, on 20 keys that no other number has.
fn wide_mset(number: u32) -> Batch {
    let mut request = vec!["MSET".to_owned()];
    for key in 0..20 {
        request.extend([format!("k:{number}:{key}"), "x".repeat(1000)]);
    }
    Batch::of([request])
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn eviction_keeps_up_with_wide_writes_from_many_clients() {
    const LIMIT: u64 = 32 * MEGABYTE;
    // Room for the request and the buffers of every client.
    const MARGIN: u64 = 8 * MEGABYTE;
    let batches: Vec<_> = (0..4000).map(wide_mset).collect();
    with_each_thread_count(|threads| {
        let server = start_on(
            threads,
            &format!("--appendonly no --maxmemory {LIMIT} --maxmemory-policy allkeys-lru --string-compression no"),
        );
        let mut client = connect(&server);
        let load = Load::start(&server, 100, &batches);
        wait_until("twice the limit is evicted", || {
            let info = ask(&mut client, "INFO memory stats errorstats");
            let number = |name| info_field(&info, name).parse::<u64>().unwrap();
            assert_has(&info, "total_error_replies:0");
            assert!(number("used_memory") < LIMIT + MARGIN, "{} bytes are in use", number("used_memory"));
            number("evicted_keys") >= 2 * LIMIT / 1000
        });
        load.assert_every_client_advances();
        let used = info_number(&mut client, "used_memory");
        assert!(used > LIMIT - MARGIN, "eviction has left only {used} bytes");
    });
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn a_write_that_waits_for_room_evicts_by_the_policy_from_all_shards() {
    let batches = [Batch::of([["EVAL", "for n = 1, 9999 do end", "0"]])];
    with_each_thread_count(|threads| {
        let server = start_on(threads, "--appendonly no --maxmemory-policy volatile-ttl --string-compression no");
        let mut client = connect(&server);
        ask_ok(&mut client, &["EVAL", FILL, "0", "lasting:", "2000", "900000"]);
        ask_ok(&mut client, &["EVAL", FILL, "0", "brief:", "40000", "9000"]);
        let _load = Load::start(&server, 50, &batches);
        let limit = info_number(&mut client, "used_memory");
        ask_ok(&mut client, &format!("CONFIG SET maxmemory {limit}"));
        for number in 0..20 {
            ask_ok(&mut client, &format!("SETRANGE new:{number} 400000 x"));
        }
        assert!(info_number(&mut client, "evicted_keys") > 0);
        assert_eq!(ask(&mut client, "KEYS lasting:*").split(' ').count(), 2000);
    });
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn a_write_behind_a_long_script_evicts_by_the_policy_from_all_shards() {
    let server = start_on(2, "--appendonly no --maxmemory-policy volatile-ttl --maxmemory-eviction-tenacity 100");
    let mut client = connect(&server);
    ask_ok(&mut client, &["EVAL", FILL, "0", "lasting:", "1000", "900000"]);
    ask_ok(&mut client, &["EVAL", FILL, "0", "brief:", "10000", "9000"]);
    let limit = info_number(&mut client, "used_memory") + MEGABYTE / 2;
    ask_ok(&mut client, &format!("CONFIG SET maxmemory {limit} busy-reply-threshold 600000"));
    let mut runner = connect(&server);
    runner.send(b"EVAL \"redis.call('SETRANGE', 'large', 1500000, 'x') for n = 1, 3e7 do end\" 0\r\n").unwrap();
    // With the pause, a write arrives while the script holds every shard and memory is full.
    while !runner.has_reply(Duration::from_millis(30)).unwrap() {
        ask_ok(&mut client, "SET one more");
    }
    wait_until("keys are evicted", || info_number(&mut client, "evicted_keys") > 0);
    assert_eq!(ask(&mut client, "KEYS lasting:*").split(' ').count(), 1000);
}

#[test]
#[ignore = "needs the release build, and all processors"]
fn a_write_behind_a_long_script_gets_the_room_that_the_script_frees() {
    const SCRIPT: &str =
        "redis.call('SETRANGE', 'large', 30000000, 'x') for n = 1, 3e7 do end redis.call('DEL', 'large')";
    let server = start_on(2, "--appendonly no --busy-reply-threshold 600000");
    let mut client = connect(&server);
    let limit = info_number(&mut client, "used_memory") + 16 * MEGABYTE;
    ask_ok(&mut client, &format!("CONFIG SET maxmemory {limit}"));
    let mut runner = connect(&server);
    runner.send(format!("EVAL \"{SCRIPT}\" 0\r\n").as_bytes()).unwrap();
    while !runner.has_reply(Duration::from_millis(30)).unwrap() {
        assert_eq!(ask(&mut client, "SET one more"), "OK");
    }
}
