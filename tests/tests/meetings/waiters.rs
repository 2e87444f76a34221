//! A command that has waited takes every step that follows one that has not.

use super::fixture::{block, is_synced, server_with};
use simurgh_tests::kit::{ask, ask_ok, assert_has, connect, connect_resp3, read};
use std::time::Duration;

#[test]
fn waitaof_covers_a_pop_that_has_waited() {
    let (server, mut pusher) = server_with("--appendfsync no");
    let mut waiter = connect(&server);
    block(&server, &mut waiter, "BLMOVE jobs taken LEFT LEFT 0");
    ask_ok(&mut pusher, "RPUSH jobs job");
    assert_eq!(read(&mut waiter), "job");
    assert_eq!(ask(&mut waiter, "WAITAOF 1 0 0"), "1 0");
    assert!(is_synced(&server));
}

#[test]
fn a_write_that_has_waited_is_the_next_write() {
    let (server, mut pusher) = server_with("--appendfsync no");
    let mut waiter = connect(&server);
    ask_ok(&mut pusher, "XGROUP CREATE s g $ MKSTREAM");
    ask_ok(&mut waiter, "CLIENT DURABILITY NEXT always");
    // The first run creates the consumer, which is a change too.
    block(&server, &mut waiter, "XREADGROUP GROUP g c BLOCK 0 STREAMS s >");
    ask_ok(&mut pusher, "XADD s 1-1 f v");
    assert_eq!(read(&mut waiter), "s 1-1 f v");
    assert!(is_synced(&server));
    assert_eq!(ask(&mut waiter, "CLIENT DURABILITY"), "default");
}

#[test]
fn a_read_that_has_waited_is_tracked() {
    let (server, mut writer) = server_with("--appendonly no");
    let mut reader = connect_resp3(&server);
    ask_ok(&mut reader, "CLIENT TRACKING ON");
    block(&server, &mut reader, "XREAD BLOCK 0 STREAMS s 0");
    ask_ok(&mut writer, "XADD s 1-1 f v");
    let mut heard = [read(&mut reader), read(&mut reader)];
    heard.sort();
    assert_eq!(heard, ["invalidate s", "s 1-1 f v"]);
    ask_ok(&mut writer, "XADD s 2-1 f v");
    assert_eq!(read(&mut reader), "invalidate s");
}

#[test]
fn a_reply_that_has_waited_obeys_the_limits_of_its_user() {
    let (server, mut admin) = server_with("--appendonly no");
    ask_ok(&mut admin, "ACL SETUSER short on >pw ~* +@all maxreply=1000");
    ask_ok(&mut admin, "ACL SETUSER slow on >pw ~* +@all maxbandwidth=1000");
    let (mut client, large) = (connect(&server), "x".repeat(200_000));
    ask_ok(&mut client, "AUTH short pw");
    block(&server, &mut client, "XREAD BLOCK 0 STREAMS s 0");
    ask_ok(&mut admin, &["XADD", "s", "*", "f", &large]);
    assert_has(&read(&mut client), "USERLIMIT maxreply");
    ask_ok(&mut client, "AUTH slow pw");
    block(&server, &mut client, "BLPOP jobs 0");
    ask_ok(&mut admin, &["RPUSH", "jobs", &large]);
    assert!(read(&mut client).ends_with(&large));
    assert_has(&ask(&mut client, "GET k"), "USERLIMIT maxbandwidth");
}

#[test]
fn a_large_request_that_has_waited_is_logged() {
    let (server, mut admin) = server_with("--appendonly no --commandlog-request-larger-than 300");
    let (mut waiter, other) = (connect(&server), "k".repeat(400));
    block(&server, &mut waiter, &format!("BLPOP jobs {other} 0"));
    ask_ok(&mut admin, "RPUSH jobs job");
    assert_eq!(read(&mut waiter), "jobs job");
    assert_has(&ask(&mut admin, "COMMANDLOG GET 1 large-request"), "BLPOP jobs");
}

#[test]
fn the_time_of_a_wait_is_no_idleness() {
    let (server, mut admin) = server_with("--appendonly no");
    let mut waiter = connect(&server);
    let id = ask(&mut waiter, "CLIENT ID");
    block(&server, &mut waiter, "BLPOP jobs 0");
    std::thread::sleep(Duration::from_millis(2100));
    ask_ok(&mut admin, "RPUSH jobs job");
    assert_eq!(read(&mut waiter), "jobs job");
    let line = ask(&mut admin, &format!("CLIENT LIST ID {id}"));
    assert!(line.contains(" idle=0 ") || line.contains(" idle=1 "), "{line}");
}
