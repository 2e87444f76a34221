//! What Redis has once behaves as one here, with any number of shards.

use super::fixture::{cache, send_script};
use simurgh_tests::kit::*;

#[test]
fn eviction_keeps_hot_keys_while_any_shard_has_cold_ones() {
    for policy in ["allkeys-lfu", "volatile-ttl", "volatile-density"] {
        let server = cache(&format!("--threads 2 --shards 256 --lfu-decay-time 0 --maxmemory-policy {policy}"));
        let mut client = connect(&server);
        let sessions: Vec<_> = (0..500).map(|number| format!("session:{number}")).collect();
        sessions.iter().for_each(|key| drop(ask_ok(&mut client, &["SET", key, "s", "EX", "86400"])));
        ask_ok(&mut client, &format!("TOUCH {}", sessions.join(" ")));
        let limit = info_number(&mut client, "used_memory") + (8 << 20);
        ask_ok(&mut client, &format!("CONFIG SET maxmemory {limit}"));
        let page = "x".repeat(20_000);
        (0..2000)
            .for_each(|number| drop(ask_ok(&mut client, &["SET", &format!("page:{number}"), &page, "EX", "3600"])));
        assert!(info_number(&mut client, "evicted_keys") > 1500);
        let left: usize = ask(&mut client, &format!("EXISTS {}", sessions.join(" "))).parse().unwrap();
        assert!(left >= 490, "{policy}: {left} of 500 sessions are left");
    }
}

#[test]
fn each_script_and_transaction_of_a_pipeline_has_its_own_time() {
    let server = cache("--threads 2");
    let mut client = connect(&server);
    let script = ["EVAL", "for i = 1, 1000 do end return redis.call('TIME')", "1", "k"];
    let round: [&[&str]; 4] = [&script, &["MULTI"], &script, &["EXEC"]];
    send_pipeline(&mut client, &round.repeat(100));
    let replies = std::iter::repeat_with(|| read(&mut client)).take(400);
    let times: std::collections::BTreeSet<_> = replies.filter(|reply| reply.contains(' ')).collect();
    assert_eq!(times.len(), 200);
}

#[test]
fn a_subscriber_sees_all_writes_of_the_script_that_has_published() {
    let server = cache("--threads 2");
    let (mut subscriber, mut reader) = (connect(&server), connect(&server));
    ask(&mut subscriber, "SUBSCRIBE done");
    let script =
        "redis.call('PUBLISH', 'done', KEYS[1]) for i = 1, 2e6 do end redis.call('SET', 'job:' .. KEYS[1], 'ok')";
    for job in ["a", "b", "c"] {
        let _writer = send_script(&server, script, job);
        assert_eq!(read(&mut subscriber), format!("message done {job}"));
        assert_eq!(ask(&mut reader, &format!("GET job:{job}")), "ok");
    }
}

#[test]
fn a_waiting_worker_comes_before_a_later_request_although_its_other_shard_is_busy() {
    let uses: [(&str, &str, &[&str], &str); 4] = [
        ("BLPOP jobs other 0", "RPUSH jobs job", &["LPOP jobs"], "Nil"),
        ("BLMOVE jobs other LEFT LEFT 0", "RPUSH jobs job", &["MULTI", "LPOP jobs", "EXEC"], "Nil"),
        (
            "BLMOVE jobs other LEFT LEFT 0",
            "RPUSH jobs job",
            &["EVAL return(redis.call(ARGV[1],KEYS[1])) 1 jobs LLEN"],
            "0",
        ),
        ("BZPOPMIN jobs other 0", "ZADD jobs 1 job", &["ZCARD jobs"], "0"),
    ];
    let server = cache("--threads 2 --busy-reply-threshold 0");
    let [mut worker, mut producer, mut operator] = [(); 3].map(|()| connect(&server));
    let library = "#!lua name=l\nredis.register_function{function_name='spin', callback=function() while true do end end, flags={'no-writes'}}";
    ask_ok(&mut operator, &["FUNCTION", "LOAD", library]);
    for (wait, push, later, expected) in uses {
        ask_ok(&mut operator, "DEL other");
        send(&mut worker, wait);
        wait_for_info(&mut operator, "blocked_clients", "1");
        let mut spinner = connect(&server);
        send(&mut spinner, "FCALL spin 1 other");
        wait_until("the function runs", || ask(&mut operator, "FUNCTION STATS").contains("spin"));
        [push].iter().chain(later).for_each(|request| send(&mut producer, request));
        assert!(is_silent(&mut worker));
        ask_ok(&mut operator, "FUNCTION KILL");
        assert_eq!(read(&mut producer), "1");
        assert_eq!(later.iter().fold(String::new(), |_, _| read(&mut producer)), expected, "{wait}");
        assert!(read(&mut worker).split(' ').any(|word| word == "job"));
    }
}

#[test]
#[ignore = "needs the release build"]
fn one_shard_expires_more_than_4096_keys_in_a_round() {
    let server = cache("--threads 1 --hz 1 --enable-debug-command yes");
    let mut client = connect(&server);
    ask_ok(&mut client, "DEBUG SET-ACTIVE-EXPIRE 0");
    ask_ok(&mut client, &["EVAL", "for i = 1, 100000 do redis.call('SET', i, 'v', 'PX', 1) end", "0"]);
    ask_ok(&mut client, "DEBUG SET-ACTIVE-EXPIRE 1");
    let began = info_number(&mut client, "uptime_in_seconds");
    wait_for_reply(&mut client, "DBSIZE", "0");
    assert!(info_number(&mut client, "uptime_in_seconds") - began < 100_000 / 4096 - 2);
}
