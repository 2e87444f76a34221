//! `engine-max-size` and its eviction.

use super::kit::{assert_filled, checkpoint, cool, fill, follow, for_each, start_engine, value_of};
use simurgh_tests::kit::{ask, ask_ok, assert_has, info_number, wait_for_reply, wait_until};

#[test]
fn beyond_engine_max_size_writes_are_refused_until_keys_are_deleted() {
    let (_server, mut client) = start_engine(&[]);
    fill(&mut client, 3000, 1000);
    ask_ok(&mut client, "CONFIG SET engine-max-size 2mb");
    wait_for_reply(&mut client, "SET another 1", "OOM command not allowed when the data exceeds 'engine-max-size'");
    assert_filled(&mut client, 3000, 1000);
    for_each(&mut client, 1500, |number| format!("DEL key:{number}"));
    wait_for_reply(&mut client, "SET another 1", "OK");
}

#[test]
#[ignore = "needs the release build"]
fn beyond_engine_max_size_the_policy_evicts_cold_keys() {
    for policy in ["allkeys-lru", "allkeys-random", "volatile-ttl", "volatile-lfu"] {
        let (_server, mut client) = start_engine(&["--maxmemory-policy", policy]);
        fill(&mut client, 1000, 1000);
        for_each(&mut client, 3000, |number| {
            format!("SET brief:{number} {} EX {}", value_of(number, 1000), 1000 + number)
        });
        cool(&mut client);
        ask_ok(&mut client, "CONFIG SET engine-max-size 2mb");
        wait_until(policy, || info_number(&mut client, "engine_data_bytes") <= 2 << 20);
        // The round may still be evicting its margin.
        let mut kept = 0;
        wait_until("each key is either kept or evicted", || {
            kept = ask(&mut client, "DBSIZE").parse().unwrap();
            kept + info_number(&mut client, "evicted_keys") == 4000
        });
        assert!(kept > 1700, "{policy}: {kept} kept");
        if policy.starts_with("volatile") {
            assert_filled(&mut client, 1000, 1000);
        }
        if policy == "volatile-ttl" {
            assert_eq!([ask(&mut client, "EXISTS brief:0"), ask(&mut client, "EXISTS brief:2999")], ["0", "1"]);
        }
    }
}

#[test]
fn removing_elements_of_a_large_value_lowers_the_size() {
    for (add, remove) in [("RPUSH", "LPOP"), ("SADD", "SPOP")] {
        let (_server, mut client) = start_engine(&[]);
        for_each(&mut client, 3000, |number| format!("{add} large {}", value_of(number, 1000)));
        cool(&mut client);
        ask_ok(&mut client, &format!("{remove} large 1000"));
        checkpoint(&mut client);
        let bytes = info_number(&mut client, "engine_data_bytes");
        assert!((1_900_000..2_200_000).contains(&bytes), "{remove}: {bytes}");
    }
}

#[test]
fn no_key_is_evicted_for_a_value_that_is_deleted() {
    let (_server, mut client) = start_engine(&["--maxmemory-policy", "allkeys-lru"]);
    fill(&mut client, 100, 1000);
    ask_ok(&mut client, &["SET", "large", &"x".repeat(5_000_000)]);
    cool(&mut client);
    ask_ok(&mut client, "DEL large");
    ask_ok(&mut client, "CONFIG SET engine-max-size 3mb");
    wait_until("the new size", || info_number(&mut client, "engine_data_bytes") < 3 << 20);
    assert_filled(&mut client, 100, 1000);
}

#[test]
#[ignore = "needs the release build"]
fn a_burst_of_writes_waits_for_the_eviction() {
    let (_server, mut client) = start_engine(&["--maxmemory-policy", "allkeys-lru", "--engine-max-size", "8mb"]);
    fill(&mut client, 4000, 10_000);
    wait_until("the eviction", || info_number(&mut client, "engine_data_bytes") <= 8 << 20);
}

#[test]
fn volatile_lfu_keeps_frequent_keys_whether_expiring_keys_are_common_or_rare() {
    for (lasting, idle, used) in [(0, 750, 250), (900, 75, 25)] {
        let (_server, mut client) = start_engine(&["--maxmemory-policy", "volatile-lfu", "--lfu-log-factor", "0"]);
        fill(&mut client, lasting, 4000);
        for_each(&mut client, idle, |number| format!("SET idle:{number} {} EX 9000", value_of(number, 4000)));
        for_each(&mut client, used, |number| format!("SET used:{number} {} EX 900", value_of(number, 4000)));
        for_each(&mut client, 10 * used, |number| format!("STRLEN used:{}", number % used));
        checkpoint(&mut client);
        ask_ok(&mut client, "CONFIG SET engine-max-size 4000000");
        wait_until("the eviction", || info_number(&mut client, "engine_data_bytes") <= 4_000_000);
        let replies = for_each(&mut client, used, |number| format!("EXISTS used:{number}"));
        assert_eq!(replies, vec!["1"; used], "beside {lasting} keys without an expiry");
    }
}

#[test]
fn frequent_keys_stay_whatever_their_hash_while_idle_keys_are_left() {
    let (_server, mut client) = start_engine(&["--maxmemory-policy", "allkeys-lfu", "--lfu-log-factor", "0"]);
    fill(&mut client, 200, 4000);
    for_each(&mut client, 1000, |number| format!("STRLEN key:{}", number % 100));
    checkpoint(&mut client);
    ask_ok(&mut client, "CONFIG SET engine-max-size 440000");
    wait_until("the eviction", || info_number(&mut client, "evicted_keys") > 90);
    assert_filled(&mut client, 100, 4000);
}

#[test]
fn the_flags_of_a_script_count_as_they_do_for_maxmemory() {
    let (_server, mut client) = start_engine(&[]);
    fill(&mut client, 2000, 1000);
    ask_ok(&mut client, "CONFIG SET engine-max-size 1mb");
    wait_for_reply(&mut client, "SET another 1", "OOM");
    for (script, reply) in [
        ("#!lua flags=allow-oom\nreturn redis.call('SET', 'a', 1)", "OK"),
        ("#!lua\nredis.call('DEL', 'none') return redis.call('SET', 'a', 1)", "engine-max-size"),
        ("return redis.call('SET', 'a', 1)", "engine-max-size"),
    ] {
        assert_has(&ask(&mut client, &["EVAL", script, "0"]), reply);
    }
}

#[test]
fn a_refusal_ends_with_its_cause() {
    for mend in ["FLUSHDB", "FLUSHDB ASYNC", "CONFIG SET engine-max-size 0", "CONFIG SET maxmemory-policy allkeys-lru"]
    {
        let (_server, mut client) = start_engine(&[]);
        fill(&mut client, 2000, 1000);
        ask_ok(&mut client, "CONFIG SET engine-max-size 1mb");
        wait_for_reply(&mut client, "SET another 1", "OOM");
        let commands = [mend, "SET another 1"];
        assert_eq!(for_each(&mut client, 2, |index| commands[index].to_owned()), ["OK", "OK"], "{mend}");
    }
}

#[test]
fn a_replica_beyond_its_limit_takes_writes_as_soon_as_it_is_promoted() {
    let (primary, mut source) = start_engine(&["--repl-diskless-sync-delay", "0"]);
    let (_replica, mut client) = start_engine(&["--maxmemory-policy", "allkeys-lru", "--engine-max-size", "1mb"]);
    fill(&mut source, 5000, 1000);
    follow(&mut client, &primary);
    wait_until("the size", || info_number(&mut client, "engine_data_bytes") > 4 << 20);
    // The timer gets a few turns.
    std::thread::sleep(std::time::Duration::from_millis(400));
    ask_ok(&mut client, "REPLICAOF NO ONE");
    wait_until("the eviction", || {
        assert_eq!(ask(&mut client, "SET another 1"), "OK");
        info_number(&mut client, "engine_data_bytes") <= 1 << 20
    });
}

#[test]
fn a_volatile_policy_does_not_load_hashes_whose_fields_expire() {
    let (_server, mut client) = start_engine(&["--maxmemory-policy", "volatile-lru"]);
    for_each(&mut client, 2000, |number| format!("HSETEX hash:{number} EX 9000 FIELDS 1 f {}", value_of(number, 1000)));
    ask_ok(&mut client, "SET brief 1 EX 90000");
    cool(&mut client);
    let before = info_number(&mut client, "engine_cold_reads");
    ask_ok(&mut client, "CONFIG SET engine-max-size 1mb");
    wait_for_reply(&mut client, "SET another 1", "OOM");
    assert_eq!(info_number(&mut client, "evicted_keys"), 1);
    assert!(info_number(&mut client, "engine_cold_reads") - before < 10);
}
