//! Idle times and LFU counts, which decide what is evicted, survive each way of loading data.

use super::group::Peer;
use simurgh_tests::kit::{ask_ok, run_background_job};

/// The string `bar`, as DUMP gives it, with a checksum of zero.
const PAYLOAD: &str = "\0\x03bar\x0a\0\0\0\0\0\0\0\0\0";
const LRU: &str = "--maxmemory-policy allkeys-lru";
const LFU: &str = "--maxmemory-policy allkeys-lfu --lfu-decay-time 0";

fn restore(peer: &mut Peer, option: &str, value: &str) {
    peer.ask("DEBUG SET-SKIP-CHECKSUM-VALIDATION 1");
    ask_ok(&mut peer.client, &["RESTORE", "key", "0", PAYLOAD, option, value]);
}

#[track_caller]
fn assert_idle(peer: &mut Peer, least: u64) {
    let idle: u64 = peer.ask("OBJECT IDLETIME key").parse().unwrap();
    assert!((least..least + 300).contains(&idle), "idle for {idle} s");
}

/// Checks `key` after a full sync, a reload, and a restart from a rewritten append-only file.
fn check_after_each_load(policy: &str, (option, value): (&str, &str), check: impl Fn(&mut Peer)) {
    let mut peer = Peer::ours(&format!("{policy} --appendonly yes"));
    restore(&mut peer, option, value);
    check(&mut peer.replica(policy));
    assert_eq!(peer.ask("DEBUG RELOAD"), "OK");
    check(&mut peer);
    run_background_job(&mut peer.client, "BGREWRITEAOF");
    peer.server.kill();
    peer.launch();
    check(&mut peer);
}

#[test]
fn idle_times_are_kept() {
    check_after_each_load(LRU, ("IDLETIME", "5000"), |peer| assert_idle(peer, 5000));
}

#[test]
fn frequencies_are_kept() {
    check_after_each_load(LFU, ("FREQ", "77"), |peer| assert_eq!(peer.ask("OBJECT FREQ key"), "77"));
}

#[test]
fn the_uses_that_density_counts_are_kept() {
    let policy = "--maxmemory-policy allkeys-density";
    check_after_each_load(policy, ("FREQ", "7"), |peer| assert_eq!(peer.ask("OBJECT FREQ key"), "7"));
}

#[test]
fn a_key_without_a_figure_for_the_policy_starts_fresh() {
    let mut primary = Peer::ours("");
    restore(&mut primary, "IDLETIME", "5000");
    assert_idle(&mut primary.replica(LRU), 0);
    primary.ask("CONFIG SET maxmemory-policy allkeys-lru");
    assert_eq!(primary.replica(LFU).ask("OBJECT FREQ key"), "5");
}

#[test]
#[ignore = "needs the oracles"]
fn frequencies_pass_from_redis_and_back_to_it() {
    let mut redis = Peer::of("redis-8.2", LFU);
    restore(&mut redis, "FREQ", "77");
    let mut ours = redis.replica(LFU);
    let mut last = Peer::of("redis-8.2", LFU);
    last.follow(ours.port());
    last.catch_up(&mut ours);
    assert_eq!([ours.ask("OBJECT FREQ key"), last.ask("OBJECT FREQ key")], ["77", "77"]);
}
