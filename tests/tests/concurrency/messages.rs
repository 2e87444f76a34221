//! With `appendfsync always`, subscribers hear of a change only when a crash can no longer undo it.

use simurgh_tests::failing_disk::shim;
use simurgh_tests::kit::{ask, connect, connect_resp3, info, is_silent, read, send_pipeline, wait_until};
use simurgh_tests::server::{Program, Server};

/// Runs `before` on a good disk, then each pipeline on a connection of its own while the disk takes no writes.
fn heard_only_after_the_sync(channel: &str, before: &[&[&str]], pipelines: &[&[&[&str]]], expected: &str) {
    let options = [
        ["--appendonly", "yes"],
        ["--appendfsync", "always"],
        ["--notify-keyspace-events", "EA"],
        ["--enable-debug-command", "yes"],
    ];
    let server = Server::start_on_failing_disk(&Program::Ours, options.as_flattened(), &shim().unwrap()).unwrap();
    let mut subscriber = connect_resp3(&server);
    for request in before {
        assert_eq!(ask(&mut subscriber, request), "OK");
    }
    ask(&mut subscriber, &["SUBSCRIBE", channel]);
    let mut publishers: Vec<_> = pipelines.iter().map(|_| connect_resp3(&server)).collect();
    server.fail("write 5").unwrap();
    for (publisher, pipeline) in publishers.iter_mut().zip(pipelines) {
        send_pipeline(publisher, pipeline);
        wait_until("the write fails", || info(&mut connect(&server), "aof_last_write_status") == "err");
    }
    assert!(is_silent(&mut subscriber), "heard too early: {}", read(&mut subscriber));
    server.fail("").unwrap();
    assert_eq!(read(&mut subscriber), format!("message {channel} {expected}"));
}

#[test]
fn a_message_of_a_transaction_waits_for_its_changes() {
    let transaction: &[&[&str]] = &[&["MULTI"], &["PUBLISH", "news", "set"], &["SET", "key", "1"], &["EXEC"]];
    heard_only_after_the_sync("news", &[], &[transaction], "set");
}

#[test]
fn a_message_waits_for_the_changes_before_it_in_its_pipeline() {
    heard_only_after_the_sync("news", &[], &[&[&["SET", "key", "1"], &["PUBLISH", "news", "set"]]], "set");
}

#[test]
fn a_message_of_a_script_waits_for_what_the_script_has_read() {
    let script = ["EVAL", "redis.call('PUBLISH', 'news', redis.call('GET', KEYS[1]))", "1", "key"];
    heard_only_after_the_sync("news", &[], &[&[&["SET", "key", "secret"]], &[&script]], "secret");
}

#[test]
fn a_keyspace_event_waits_for_its_change() {
    heard_only_after_the_sync("__keyevent@0__:set", &[], &[&[&["SET", "key", "1"]]], "key");
}

#[test]
fn an_event_of_the_timer_waits_for_its_change() {
    let before: &[&[&str]] = &[&["DEBUG", "SET-ACTIVE-EXPIRE", "0"], &["SET", "key", "1", "PX", "1"]];
    heard_only_after_the_sync("__keyevent@0__:expired", before, &[&[&["DEBUG", "SET-ACTIVE-EXPIRE", "1"]]], "key");
}
