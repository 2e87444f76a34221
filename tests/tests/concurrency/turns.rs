//! Clients of one core take turns: beside long commands of every kind, long transactions and deep pipelines.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{
    ask, ask_ok, assert_has, connect, info_number, peak_megabytes, read, send, start, wait_for_info,
};

const ELEMENTS: usize = 40_000;

/// An inline request is limited in length, and never takes the short path.
fn ask_as_array(client: &mut TestClient, line: &str) -> String {
    ask_ok(client, line.split(' ').collect::<Vec<_>>().as_slice())
}

fn fill(client: &mut TestClient, command: &str, words: fn(usize) -> String) {
    let words: Vec<String> = (0..ELEMENTS).map(words).collect();
    ask_as_array(client, &format!("{command} {}", words.join(" ")));
}

/// Sends the requests and returns the last reply, and how many of them ran on a worker.
fn on_workers(client: &mut TestClient, requests: &str) -> (String, u64) {
    let before = info_number(client, "long_commands");
    let mut reply = String::new();
    for request in requests.split("; ") {
        reply = ask_as_array(client, request);
    }
    (reply, info_number(client, "long_commands") - before)
}

#[test]
fn long_requests_go_to_a_worker_and_quick_ones_do_not() {
    let server = start(&["--threads", "1", "--shards", "16"]);
    let mut client = connect(&server);
    fill(&mut client, "ZADD z", |n| format!("{n} m{n}"));
    fill(&mut client, "RPUSH l", |n| n.to_string());
    assert_eq!(info_number(&mut client, "long_commands"), 2);
    for (requests, reply, workers) in [
        ("ZRANGESTORE copy z 0 -1", "40000", 1),
        ("ZREMRANGEBYSCORE copy 1 39000", "39000", 1),
        ("ZRANGEBYSCORE z -inf +inf LIMIT 0 1", "m0", 0),
        ("LREM l 1 none", "0", 1),
        ("LREM l 1 5", "1", 0),
        ("SETBIT bits 80000000 1; BITCOUNT bits", "1", 2),
        ("MULTI; ZCARD z; EXEC", "40000", 0),
        ("MULTI; ZRANGESTORE copy z 0 -1; PING; EXEC", "40000 PONG", 0),
        ("MULTI; ZRANGESTORE copy z 0 -1; PUBLISH news done; EXEC", "40000 0", 1),
        ("SELECT 1; MULTI; SELECT 0; ZRANGESTORE copy z 0 -1; EXEC", "OK 40000", 1),
        ("WATCH w; SET w 1; MULTI; ZRANGESTORE never z 0 -1; EXEC; EXISTS never", "0", 1),
    ] {
        assert_eq!(on_workers(&mut client, requests), (reply.into(), workers), "{requests}");
    }
}

#[test]
fn a_worker_begins_a_wait_and_its_transaction_serves_the_waiter_and_is_logged() {
    let mut server = start(&["--threads", "2"]);
    let mut client = connect(&server);
    let mut waiter = connect(&server);
    fill(&mut client, "ZADD z", |n| format!("{n} m{n}"));
    let keys: Vec<String> = (0..9000).map(|n| format!("k{n}")).collect();
    send(&mut waiter, format!("BZPOPMIN {} 0", keys.join(" ")).as_str());
    wait_for_info(&mut client, "blocked_clients", "1");
    assert_eq!(info_number(&mut client, "long_commands"), 2);
    assert_eq!(on_workers(&mut client, "MULTI; ZRANGESTORE k7 z 0 -1; ZCARD k7; EXEC"), ("40000 40000".into(), 1));
    assert_has(&read(&mut waiter), "k7 m0 0");
    server.kill();
    server.launch().unwrap();
    assert_eq!(ask(&mut connect(&server), "ZCARD k7"), "39999");
}

#[test]
#[ignore = "needs the release build"]
fn a_cold_value_is_estimated_once_it_is_loaded() {
    let server = start(&["--threads", "2", "--storage-engine", "fjall", "--engine-drop-keys", "yes"]);
    let mut client = connect(&server);
    fill(&mut client, "ZADD z", |n| format!("{n} m{n}"));
    assert_eq!(ask(&mut client, "EXISTS other"), "0");
    assert_eq!(on_workers(&mut client, "ZRANGESTORE copy z 0 -1"), ("40000".into(), 1));
}

#[test]
fn another_client_runs_between_the_batches_of_a_deep_pipeline() {
    const ROUNDS: usize = 500;
    let server = start(&["--threads", "1"]);
    let mut deep = connect(&server);
    let mut other = connect(&server);
    ask_ok(&mut deep, "SETRANGE s 200 x");
    other.send(b"BLPOP begun 0\r\nGET n\r\n").unwrap();
    wait_for_info(&mut deep, "blocked_clients", "1");
    // One read takes all of it, so only the time can end the turn.
    deep.send(format!("LPUSH begun x\r\n{}", "INCR n\r\nLCS s s LEN\r\n".repeat(ROUNDS)).as_bytes()).unwrap();
    assert_has(&read(&mut other), "begun");
    let seen: usize = read(&mut other).parse().unwrap();
    assert!(seen < ROUNDS, "the whole pipeline ran first");
}

#[test]
#[ignore = "needs the release build"]
fn a_growing_string_keeps_its_bytes_and_is_never_held_twice() {
    const MEGABYTES: u64 = 260;
    let server = start(&["--threads", "1", "--appendonly", "no"]);
    let mut client = connect(&server);
    let before = peak_megabytes(&mut client);
    let part = "a".repeat(1 << 20);
    for _ in 0..MEGABYTES {
        ask_ok(&mut client, &["APPEND", "k", &part]);
    }
    assert_eq!(ask(&mut client, "BITCOUNT k"), (u64::from(b'a'.count_ones()) * (MEGABYTES << 20)).to_string());
    let grown = peak_megabytes(&mut client) - before;
    assert!(grown < MEGABYTES * 7 / 4, "{grown} MiB");
}
