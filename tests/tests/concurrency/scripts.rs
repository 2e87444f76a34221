//! A script keeps every shard that it uses until it ends, and delays nobody else.

use super::fixture::{PAUSE, key_apart_from, resume, start_threaded, wait_for_pause};
use simurgh_tests::kit::{ask, assert_has, connect_resp3, info_field, is_silent, read, send_pipeline};

#[test]
fn a_slow_second_script_keeps_the_shard_that_the_first_has_borrowed() {
    let server = start_threaded(&["--busy-reply-threshold", "1000"]);
    let other = key_apart_from(&server, "key");
    // The order of the two shards must not matter, and it differs from start to start.
    for (named, reached) in [("key", &*other), (&*other, "key")] {
        let [mut scripts, mut lender, mut writer, mut probe] = [(); 4].map(|()| connect_resp3(&server));
        ask(&mut writer, &["SET", reached, "1"]);
        let (one, two) = (format!("one-{named}"), format!("two-{named}"));
        let first = format!("{PAUSE} redis.call('SET', KEYS[1], 1) pause('{one}') return redis.call('GET', ARGV[1])");
        let second = format!("{PAUSE} pause('{two}') return redis.call('GET', ARGV[1])");
        send_pipeline(&mut scripts, &[&["EVAL", &first, "1", named, reached], &["EVAL", &second, "1", named, reached]]);
        wait_for_pause(&server, &one);
        send_pipeline(&mut lender, &[&["MSET", named, "5", reached, "5"]]);
        is_silent(&mut lender);
        let _resumed = resume(&server, &one);
        wait_for_pause(&server, &two);
        assert!(ask(&mut probe, &["GET", named]).starts_with("BUSY"));
        // WATCH is never refused as busy, so it shows whether the shard is still held.
        let mut watcher = connect_resp3(&server);
        send_pipeline(&mut watcher, &[&["WATCH", reached]]);
        assert!(is_silent(&mut watcher), "WATCH has entered a shard that the script is using");
        let _resumed = resume(&server, &two);
        assert_eq!([read(&mut scripts), read(&mut scripts)], ["1", "1"]);
        assert_eq!(read(&mut watcher), "OK");
        read(&mut lender);
    }
}

#[test]
fn only_scripts_that_may_reach_other_keys_wait_for_each_other() {
    let server = start_threaded(&["--busy-reply-threshold", "600000"]);
    let other = key_apart_from(&server, "key");
    let [mut slow, mut client] = [(); 2].map(|()| connect_resp3(&server));
    let library =
        "#!lua name=l\nredis.register_function('roam', function(_, args) return redis.call('INCR', args[1]) end)";
    assert_eq!(ask(&mut client, &["FUNCTION", "LOAD", library]), "l");
    let roaming = format!("{PAUSE} redis.call('SET', ARGV[1], 1) pause('slow') return 1");
    send_pipeline(&mut slow, &[&["EVAL", &roaming, "1", "key", "key"]]);
    wait_for_pause(&server, "slow");

    assert_eq!(ask(&mut client, &["EVAL", "return redis.call('INCR', KEYS[1])", "1", &other]), "1");
    send_pipeline(&mut client, &[&["FCALL", "roam", "1", &other, &other]]);
    assert!(is_silent(&mut client), "two scripts that may want more shards run side by side");
    assert_eq!(ask(&mut connect_resp3(&server), &["GET", &other]), "1", "the waiting script keeps no shard");
    let _resumed = resume(&server, "slow");
    assert_eq!([read(&mut slow), read(&mut client)], ["1", "2"]);
    assert_has(&ask(&mut client, &["INFO", "commandstats"]), "cmdstat_fcall:calls=1,");
}

#[test]
fn a_request_for_all_shards_delays_nobody_while_it_waits_for_a_script() {
    let server = start_threaded(&["--busy-reply-threshold", "600000"]);
    let other = key_apart_from(&server, "key");
    for (held, free) in [("key", &*other), (&*other, "key")] {
        let [mut slow, mut counter, mut writer] = [(); 3].map(|()| connect_resp3(&server));
        send_pipeline(&mut slow, &[&["EVAL", &format!("{PAUSE} pause('{held}') return 1"), "1", held]]);
        wait_for_pause(&server, held);
        send_pipeline(&mut counter, &[&["DBSIZE"]]);
        assert!(is_silent(&mut counter));
        assert_eq!(ask(&mut writer, &["SET", free, "1"]), "OK");
        let _resumed = resume(&server, held);
        assert_eq!([read(&mut slow), read(&mut counter)], ["1", "1"]);
        assert_eq!(ask(&mut writer, &["DEL", free]), "1");
    }
}

#[test]
fn the_long_command_of_a_script_runs_on_a_worker() {
    let server = start_threaded(&[]);
    let mut client = connect_resp3(&server);
    let script =
        "for n = 1, 50000 do redis.call('SADD', KEYS[1], n) end return redis.call('SUNIONSTORE', KEYS[2], KEYS[1])";
    assert_eq!(ask(&mut client, &["EVAL", script, "2", "set", "copy"]), "50000");
    assert_eq!(info_field(&ask(&mut client, &["INFO", "threads"]), "long_commands"), "1");
}

#[test]
fn a_slow_script_in_a_crowded_pipeline_keeps_only_its_own_shard() {
    let server = start_threaded(&["--busy-reply-threshold", "600000"]);
    let other = key_apart_from(&server, "key");
    let [mut first, mut second, mut crowded, mut reader] = [(); 4].map(|()| connect_resp3(&server));
    let pausing = |name: &str| format!("{PAUSE} pause('{name}') return 1");
    // The pipeline waits for each of these two scripts.
    for (holder, name, key) in [(&mut first, "one", "key"), (&mut second, "two", &other)] {
        send_pipeline(holder, &[&["EVAL_RO", &pausing(name), "1", key]]);
        wait_for_pause(&server, name);
    }
    let slow = ["EVAL", &pausing("slow"), "1", "key"];
    send_pipeline(&mut crowded, &[&["INCR", "key"], &["INCR", &other], &slow, &["INCR", &other]]);
    let _resumed = ["one", "two"].map(|name| {
        assert!(is_silent(&mut crowded));
        resume(&server, name)
    });
    wait_for_pause(&server, "slow");
    assert_eq!(ask(&mut reader, &["GET", &other]), "1");
    let _resumed = resume(&server, "slow");
    assert_eq!([(); 4].map(|()| read(&mut crowded)), ["1", "1", "1", "2"]);
}

#[test]
fn a_script_that_waits_for_the_gate_of_a_hanging_migrate_keeps_no_shard() {
    let server = start_threaded(&[]);
    let other = key_apart_from(&server, "key");
    let [mut mover, mut waiter, mut reader] = [(); 3].map(|()| connect_resp3(&server));
    let target = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = target.local_addr().unwrap().port().to_string();
    let roaming = "return redis.call('INCR', ARGV[1])";
    let migrate = ["MIGRATE", "127.0.0.1", &port, "key", "0", "600000"];
    send_pipeline(&mut mover, &[&["EVAL", roaming, "1", "key", "key"], &migrate]);
    let silent_target = target.accept().unwrap();
    send_pipeline(&mut waiter, &[&["EVAL", roaming, "1", &other, &other]]);
    is_silent(&mut waiter);
    assert_eq!(ask(&mut reader, &["PERSIST", &other]), "0");
    drop((silent_target, target));
    assert_eq!(read(&mut waiter), "1");
}
