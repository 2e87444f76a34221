//! Snapshots and rewrites on the real binary: the exact cut, failures, and leftover files.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, assert_has, connect, connect_resp3, info_number, read, send, start, wait_for_info};
use simurgh_tests::server::{Program, Server};
use std::time::{Duration, Instant};

fn start_connected(options: &[&str]) -> (Server, TestClient) {
    let server = start(options);
    let client = connect(&server);
    (server, client)
}

/// One shard, so that all of a pipeline runs in one hold: what comes before the cut is in the base and not in the new increment, what
/// comes behind it the other way round.
#[test]
fn a_cut_lies_between_two_commands_of_a_pipeline() {
    for (options, request) in
        [(&["--appendonly", "yes"], "BGREWRITEAOF"), (&["--appendonly", "no"], "CONFIG SET appendonly yes")]
    {
        let mut all = vec!["--threads", "1", "--shards", "1", "--enable-debug-command", "yes"];
        all.extend(options.iter());
        let (_server, mut client) = start_connected(&all);
        client
            .send(format!("RPUSH l a\r\nINCR n\r\n{request}\r\nRPUSH l b\r\nINCR n\r\n").as_bytes())
            .expect("it is sent");
        for _ in 0..5 {
            client.read().expect("a reply").expect("the connection stays");
        }
        wait_for_info(&mut client, "aof_rewrite_in_progress", "0");
        assert_eq!(ask(&mut client, "DEBUG LOADAOF"), "OK", "{request}");
        assert_eq!(ask(&mut client, "LLEN l"), "2", "{request}");
        assert_eq!(ask(&mut client, "GET n"), "2", "{request}");
    }
}

#[test]
fn a_server_with_save_points_saves_when_it_stops() {
    let (mut server, mut client) = start_connected(&["--appendonly", "no", "--save", "3600 1"]);
    assert_eq!(ask(&mut client, "SET a 1"), "OK");
    server.terminate().expect("it ends");
    server.launch().expect("it starts again");
    let mut client = connect(&server);
    assert_eq!(ask(&mut client, "GET a"), "1");
    assert_eq!(ask(&mut client, "SET a 2"), "OK");
    server.shut_down().expect("it ends");
    server.launch().expect("it starts again");
    let mut client = connect(&server);
    assert_eq!(ask(&mut client, "GET a"), "1", "NOSAVE saves nothing");
}

#[test]
fn a_snapshot_that_does_not_fit_stops_writes_and_leaves_nothing() {
    let mut options = vec!["--appendonly", "no", "--save", "3600 1000000", "--enable-debug-command", "yes"];
    options.extend(["--rdbcompression", "no"]);
    let mut server = Server::start_on_full_disk(&Program::Ours, &options, 300_000).expect("it starts");
    let mut client = connect(&server);
    assert_eq!(ask(&mut client, "SET small 1"), "OK");
    assert_eq!(ask(&mut client, "SAVE"), "OK");
    assert_eq!(ask(&mut client, "DEBUG POPULATE 10000 k 100"), "OK");
    assert_eq!(ask(&mut client, "BGSAVE"), "Background saving started");
    wait_for_info(&mut client, "rdb_last_bgsave_status", "err");
    assert!(ask(&mut client, "SET b 1").starts_with("MISCONF Redis is configured to save RDB snapshots"));
    assert_eq!(ask(&mut client, "GET small"), "1");
    let temporary = server.folder().join("temp-dump.rdb");
    assert!(!temporary.exists(), "what did not fit is removed");
    assert_eq!(ask(&mut client, "CONFIG SET stop-writes-on-bgsave-error no"), "OK");
    assert_eq!(ask(&mut client, "SET b 1"), "OK");
    assert_eq!(ask(&mut client, "CONFIG SET stop-writes-on-bgsave-error yes"), "OK");
    server.make_room().expect("there is room");
    assert_eq!(ask(&mut client, "SAVE"), "OK");
    assert_eq!(ask(&mut client, "SET b 2"), "OK");
    server.terminate().expect("it ends");
    server.launch().expect("it starts again");
    let mut client = connect(&server);
    assert_eq!(ask(&mut client, "DBSIZE"), "10002");
}

#[test]
fn leftovers_of_a_killed_rewrite_are_removed_at_the_next_start() {
    let (mut server, mut client) = start_connected(&["--appendonly", "yes", "--appendfsync", "always"]);
    assert_eq!(ask(&mut client, "SET a 1"), "OK");
    server.kill();
    let folder = server.folder().join("appendonlydir");
    let leftovers = [
        "temp-appendonly.aof.2.base.rdb",
        "temp-appendonly.aof.manifest",
        "appendonly.aof.2.base.rdb",
        "appendonly.aof.2.incr.aof",
    ];
    for name in leftovers.iter().chain(&["mine.txt"]) {
        std::fs::write(folder.join(name), "left behind").expect("it can be written");
    }
    server.launch().expect("it starts again");
    let mut client = connect(&server);
    assert_eq!(ask(&mut client, "GET a"), "1");
    for name in leftovers {
        assert!(!folder.join(name).exists(), "{name} is still there");
    }
    assert!(folder.join("mine.txt").exists(), "what is not ours stays");
}

/// D7: rewrites by growth alone, killed at any moment; everything acknowledged is there.
#[test]
fn rewrites_by_growth_lose_nothing_to_kills() {
    let mut options = vec!["--appendonly", "yes", "--appendfsync", "write", "--auto-aof-rewrite-min-size", "4kb"];
    options.extend(["--auto-aof-rewrite-percentage", "20"]);
    let (mut server, mut client) = start_connected(&options);
    let mut expected = 0u64;
    for round in 0..8 {
        let end = Instant::now() + Duration::from_millis(250 + round * 37);
        while Instant::now() < end {
            for _ in 0..50 {
                expected += 1;
                assert_eq!(ask(&mut client, "INCR n"), expected.to_string());
            }
            ask(&mut client, &format!("SET k{} {}", expected % 100, "x".repeat(200)));
        }
        server.kill();
        server.launch().expect("it starts again");
        client = connect(&server);
        assert_eq!(ask(&mut client, "GET n"), expected.to_string());
    }
    let path = server.folder().join("appendonlydir/appendonly.aof.manifest");
    let begin = Instant::now();
    while std::fs::read_to_string(&path).expect("it is there").contains("appendonly.aof.1.base.rdb") {
        assert!(begin.elapsed() < Duration::from_secs(60), "no rewrite takes place");
        ask(&mut client, &format!("SET k {}", "x".repeat(200)));
    }
}

/// A snapshot from before FLUSHALL would bring the data back.
#[test]
fn flushall_cancels_a_running_snapshot_and_saves_an_empty_one() {
    let (mut server, mut client) = start_connected(&["--appendonly", "no", "--save", "3600 1000000"]);
    ask(&mut client, "SET key value");
    ask(&mut client, "BGSAVE");
    wait_for_info(&mut client, "rdb_bgsave_in_progress", "0");
    ask(&mut client, "CONFIG SET rdb-key-save-delay 10000000");
    ask(&mut client, "BGSAVE");
    wait_for_info(&mut client, "rdb_bgsave_in_progress", "1");
    ask(&mut client, "FLUSHALL");
    ask(&mut client, "CONFIG SET rdb-key-save-delay 0");
    wait_for_info(&mut client, "rdb_saves", "2");
    wait_for_info(&mut client, "rdb_last_bgsave_status", "ok");
    server.kill();
    server.launch().expect("it comes back");
    let mut client = connect(&server);
    assert_eq!(ask(&mut client, "DBSIZE"), "0");
}

#[test]
fn the_save_of_a_flushall_has_ended_at_its_reply() {
    for log in ["yes", "no"] {
        let (_server, mut client) = start_connected(&["--appendonly", log, "--save", "3600 1000000"]);
        for round in 1..=5 {
            ask(&mut client, "FLUSHALL");
            assert_eq!(info_number(&mut client, "rdb_saves"), 2 * round - 1);
            assert_eq!(ask(&mut client, "SAVE"), "OK");
        }
    }
}

/// A server whose save takes a second, and has begun.
fn start_saving_slowly() -> (Server, TestClient) {
    let (server, mut client) = start_connected(&["--enable-debug-command", "yes", "--rdb-key-save-delay", "10000"]);
    ask(&mut client, "DEBUG POPULATE 100");
    assert_eq!(ask(&mut client, "BGSAVE"), "Background saving started");
    (server, client)
}

#[test]
fn a_scheduled_rewrite_outlasts_a_reload() {
    let (_server, mut client) = start_saving_slowly();
    assert_eq!(ask(&mut client, "MULTI"), "OK");
    ask(&mut client, "BGREWRITEAOF");
    assert_has(&ask(&mut client, "EXEC"), "scheduled");
    let rewrites = info_number(&mut client, "aof_rewrites");
    assert_eq!(ask(&mut client, "DEBUG RELOAD"), "OK");
    wait_for_info(&mut client, "aof_rewrites", &(rewrites + 1).to_string());
}

#[test]
fn two_reloads_both_succeed_and_empty_the_caches_of_clients() {
    let (server, mut client) = start_saving_slowly();
    let (mut other, mut tracker) = (connect(&server), connect_resp3(&server));
    assert_eq!(ask(&mut tracker, "CLIENT TRACKING ON"), "OK");
    send(&mut client, "DEBUG RELOAD");
    send(&mut other, "DEBUG RELOAD");
    assert_eq!([read(&mut client), read(&mut other)], ["OK", "OK"]);
    assert_has(&read(&mut tracker), "invalidate");
}

#[test]
fn a_cancelled_save_says_so() {
    let (server, mut client) = start_connected(&["--rdb-key-save-delay", "10000000"]);
    let mut saver = connect(&server);
    ask(&mut client, "SET key value");
    send(&mut saver, "SAVE");
    wait_for_info(&mut client, "rdb_bgsave_in_progress", "1");
    ask(&mut client, "BGSAVE CANCEL");
    assert_has(&read(&mut saver), "ERR the save was cancelled");
}

#[test]
fn the_last_snapshot_of_a_stop_is_not_cancelled() {
    let (server, mut client) = start_connected(&["--rdb-key-save-delay", "10000000"]);
    let mut stopper = connect(&server);
    ask(&mut client, "SET key value");
    send(&mut stopper, "SHUTDOWN SAVE");
    wait_for_info(&mut client, "rdb_bgsave_in_progress", "1");
    assert_has(&ask(&mut client, "BGSAVE CANCEL"), "not in progress");
}

/// Redis ends where a key of the file is there already; here the file is refused, and nothing of it is taken.
#[test]
fn a_reload_that_meets_duplicate_keys_changes_nothing() {
    let (server, mut client) = start_connected(&["--appendonly", "no", "--enable-debug-command", "yes"]);
    for line in
        ["SET first 1", "SET second 1", "SELECT 3", "SET third 1", "SAVE", "DEL third", "SET other 1", "SELECT 0"]
    {
        ask(&mut client, line);
    }
    ask(&mut client, "DEL first");
    ask(&mut client, "SET second 2");
    let digest = ask(&mut client, "DEBUG DIGEST");
    let refusal = ask(&mut client, "DEBUG RELOAD NOSAVE NOFLUSH");
    assert!(refusal.starts_with("ERR Error trying to load the RDB dump"), "{refusal}");
    assert_eq!(ask(&mut client, "DEBUG DIGEST"), digest);
    // A key that the reload brings back triggers WATCH.
    let mut watcher = connect(&server);
    for line in ["WATCH first", "MULTI", "GET first"] {
        ask(&mut watcher, line);
    }
    assert_eq!(ask(&mut client, "DEBUG RELOAD NOSAVE NOFLUSH MERGE"), "OK");
    assert_eq!(ask(&mut watcher, "EXEC"), "NilArray");
    assert_eq!(ask(&mut client, "MGET first second"), "1 1");
    ask(&mut client, "SELECT 3");
    assert_eq!(ask(&mut client, "EXISTS third other"), "2");
}

/// The slow rewrite keeps the snapshotter from saving anything before the kill.
#[test]
fn flushall_with_snapshots_only_survives_a_kill_right_after_its_reply() {
    for requests in [&["FLUSHALL"][..], &["MULTI", "FLUSHALL ASYNC", "EXEC"], &["EVAL \"redis.call('FLUSHALL')\" 0"]] {
        let mut server = simurgh_tests::kit::start(&["--appendonly", "no", "--save", "3600", "1"]);
        let mut client = connect(&server);
        let library = "#!lua name=kept\nredis.register_function('kept', function() return 1 end)";
        assert_eq!(ask(&mut client, &["FUNCTION", "LOAD", library]), "kept");
        let before = ["MSET a 1 b 2", "SAVE", "CONFIG SET rdb-key-save-delay 100000000", "BGREWRITEAOF"];
        for request in before.iter().chain(requests) {
            simurgh_tests::kit::ask_ok(&mut client, *request);
        }
        server.kill();
        server.launch().expect("the server starts again");
        let mut client = connect(&server);
        assert_eq!([ask(&mut client, "DBSIZE"), ask(&mut client, "FCALL kept 0")], ["0", "1"], "{requests:?}");
    }
}

/// Reads a file, and returns the share of it that came from the disk, in percent.
#[cfg(target_os = "linux")]
fn uncached_percent(path: &std::path::Path) -> usize {
    let fetched_bytes = || {
        let figures = std::fs::read_to_string("/proc/thread-self/io").unwrap();
        figures.lines().find_map(|line| line.strip_prefix("read_bytes: ")).unwrap().parse::<usize>().unwrap()
    };
    let before = fetched_bytes();
    let length = std::fs::read(path).unwrap().len();
    (fetched_bytes() - before) * 100 / length
}

#[test]
#[cfg(target_os = "linux")]
fn a_snapshot_leaves_the_page_cache_when_it_is_written_and_when_it_is_loaded() {
    let (mut server, mut client) = start_connected(&["--appendonly", "no", "--rdbcompression", "no"]);
    let kind = std::process::Command::new("stat").args(["-f", "-c", "%T"]).arg(server.folder()).output().unwrap();
    // The page cache is the only place that such files have.
    if kind.stdout == b"tmpfs\n" {
        return;
    }
    for key in 0..10 {
        assert_eq!(ask(&mut client, &format!("SETRANGE {key} 999999 x")), "1000000");
    }
    assert_eq!(ask(&mut client, "SAVE"), "OK");
    let path = server.folder().join("dump.rdb");
    assert!(uncached_percent(&path) >= 75, "the written snapshot is cached");
    server.kill();
    server.launch().unwrap();
    simurgh_tests::kit::wait_for_reply(&mut connect(&server), "DBSIZE", "10");
    assert!(uncached_percent(&path) >= 75, "the loaded snapshot is cached");
}
