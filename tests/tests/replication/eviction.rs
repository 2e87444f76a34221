//! Memory that is not data evicts no key and refuses no write.

use super::group::Peer;
use simurgh_tests::kit::{connect_raw, info_number, wait_until};
use std::io::Write;
use std::time::Duration;

const KEYS: &str = "2000";
/// Longer than the server keeps a reading of its memory.
const NEW_READING: Duration = Duration::from_millis(10);
const POLICIES: [&str; 2] = ["allkeys-lru", "noeviction"];

/// A server with 20 MB of data.
fn filled(options: &str) -> Peer {
    let mut peer = Peer::ours(&format!("--rdbcompression no --string-compression no {options}"));
    assert_eq!(peer.ask(&format!("DEBUG POPULATE {KEYS} key 10000")), "OK");
    peer
}

/// Leaves 4 MB of room.
fn limit(peer: &mut Peer, policy: &str) {
    let max = info_number(&mut peer.client, "used_memory") + (4 << 20);
    assert_eq!(peer.ask(&format!("CONFIG SET maxmemory {max} maxmemory-policy {policy}")), "OK");
}

fn change_every_key(peer: &mut Peer) {
    let script = format!("for i = 0, {KEYS} - 1 do redis.call('SETRANGE', 'key:' .. i, 0, 'x') end return 1");
    assert_eq!(peer.ask(&format!("EVAL \"{script}\" 0")), "1");
}

#[track_caller]
fn assert_takes_writes_and_keeps_keys(peer: &mut Peer) {
    for _ in 0..5 {
        assert_eq!(peer.ask("SETRANGE key:0 0 y"), "10000");
        std::thread::sleep(NEW_READING);
    }
    assert_eq!((peer.info("evicted_keys"), peer.ask("DBSIZE")), ("0".into(), KEYS.into()));
}

#[test]
fn old_values_that_wait_for_a_slow_snapshot_do_not_count() {
    for (policy, command) in POLICIES.into_iter().zip(["BGSAVE", "BGREWRITEAOF"]) {
        let mut peer = filled("--rdb-key-save-delay 10000000");
        limit(&mut peer, policy);
        peer.ask(command);
        wait_until("the snapshot lingers", || info_number(&mut peer.client, "current_save_keys_processed") > 0);
        change_every_key(&mut peer);
        assert!(info_number(&mut peer.client, "mem_not_counted_for_evict") > 15_000_000);
        assert_takes_writes_and_keeps_keys(&mut peer);
    }
}

#[test]
fn a_stalled_full_sync_evicts_nothing_but_new_data_still_does() {
    let mut primary = filled("");
    limit(&mut primary, "allkeys-lru");
    let mut link = connect_raw(primary.server.address);
    link.write_all(b"REPLCONF capa eof capa psync2\r\nPSYNC ? -1\r\n").unwrap();
    primary.wait_for("rdb_bgsave_in_progress", "1");
    change_every_key(&mut primary);
    assert_takes_writes_and_keeps_keys(&mut primary);

    primary.ask("DEBUG POPULATE 1000 more 10000");
    wait_until("the data fits again", || primary.ask("DBSIZE").parse::<u32>().unwrap() < 2500);
    assert!(primary.ask("DBSIZE").parse::<u32>().unwrap() > 2000);
}

/// The replica heeds `maxmemory`, because after the promotion the copy lasts only a moment.
#[test]
fn a_half_loaded_copy_evicts_nothing_before_or_after_a_promotion() {
    let mut primary = filled("--rdb-key-save-delay 500");
    let mut replica = filled("--replica-ignore-maxmemory no");
    limit(&mut replica, "allkeys-lru");
    replica.follow(primary.port());
    wait_until("half of the snapshot has arrived", || {
        let info = replica.ask("INFO replication");
        let read = info.lines().find_map(|line| line.strip_prefix("master_sync_read_bytes:"));
        read.is_some_and(|bytes| bytes.trim().parse::<u64>().unwrap() > 8_000_000) || info.contains("link_status:up")
    });
    primary.ask("CONFIG SET rdb-key-save-delay 10000000");
    assert_eq!(replica.ask("REPLICAOF NO ONE"), "OK");
    assert_takes_writes_and_keeps_keys(&mut replica);
}

#[test]
fn a_reload_or_a_restart_of_a_full_server_evicts_nothing() {
    let mut peer = filled("--maxmemory 34mb --maxmemory-policy allkeys-lru --threads 2");
    assert_eq!(peer.ask("DEBUG RELOAD"), "OK");
    assert_takes_writes_and_keeps_keys(&mut peer);
    peer.server.kill();
    peer.launch();
    assert_takes_writes_and_keeps_keys(&mut peer);
}

#[test]
fn flushed_data_makes_room_before_it_is_freed() {
    let mut peer = Peer::ours("");
    limit(&mut peer, "noeviction");
    peer.ask("DEBUG POPULATE 100000");
    assert!(peer.ask("SET key value").starts_with("OOM"));
    assert_eq!(peer.ask("FLUSHALL"), "OK");
    for _ in 0..20 {
        assert_eq!(peer.ask("SET key value"), "OK");
        std::thread::sleep(Duration::from_millis(1));
    }
}

#[test]
fn what_a_stalled_replica_lacks_does_not_count() {
    let mut primary = Peer::ours("--repl-backlog-size 16kb");
    let mut link = connect_raw(primary.server.address);
    link.write_all(b"REPLCONF capa eof capa psync2\r\nPSYNC ? -1\r\n").unwrap();
    wait_until("the replica is online", || primary.ask("INFO replication").contains("state=online"));
    link.write_all(b"REPLCONF ACK 0\r\n").unwrap();
    let write = format!("SETRANGE key:0 0 {}", "x".repeat(10_000));
    primary.ask(&format!("DEBUG POPULATE {KEYS} key 1"));
    limit(&mut primary, "allkeys-random");
    (0..2000).for_each(|_| assert_eq!(primary.ask(&write), "10000"));
    assert!(info_number(&mut primary.client, "mem_clients_slaves") > 8_000_000);
    assert_takes_writes_and_keeps_keys(&mut primary);
}
