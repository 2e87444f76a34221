//! State that changes with each request must not outlast it, although several requests share one hold.

use super::fixture::{block, pipeline, server_with};
use simurgh_tests::kit::{
    ask, ask_ok, assert_has, connect, info, read, send, send_pipeline, wait_for_reply, wait_until,
};
use std::time::Duration;

#[test]
fn a_walk_that_expires_an_awaited_key_ends_the_wait() {
    let (server, mut client) = server_with("--appendonly no");
    ask_ok(&mut client, "DEBUG SET-ACTIVE-EXPIRE 0");
    // Several keys, so that one lies in a shard before the walk's last.
    for number in 0..6 {
        let mut waiter = connect(&server);
        ask_ok(&mut client, &format!("XGROUP CREATE s{number} g $ MKSTREAM"));
        block(&server, &mut waiter, &format!("XREADGROUP GROUP g c BLOCK 0 STREAMS s{number} >"));
        ask_ok(&mut client, &format!("PEXPIRE s{number} 1"));
        wait_for_reply(&mut client, "SCAN 0 COUNT 1000", "0 ");
        std::thread::sleep(Duration::from_millis(5));
        assert_eq!(ask(&mut client, "SCAN 0 COUNT 1000"), "0 ");
        assert_has(&read(&mut waiter), "NOGROUP");
    }
}

#[test]
fn a_client_that_a_pause_holds_is_listed_with_the_command_that_waits() {
    let (server, mut admin) = server_with("--appendonly no");
    let mut writer = connect(&server);
    let list = format!("CLIENT LIST ID {}", ask(&mut writer, "CLIENT ID"));
    ask_ok(&mut admin, "CLIENT PAUSE 600000 WRITE");
    send(&mut writer, "SET key value");
    wait_until("the SET is listed", || ask(&mut admin, &list).contains(" cmd=set "));
}

#[test]
fn a_script_is_refused_a_key_while_earlier_replies_are_partly_sent() {
    let (server, mut admin) = server_with("--appendonly no");
    ask_ok(&mut admin, "ACL SETUSER app on >pw ~app:* +get +eval");
    ask_ok(&mut admin, &["SET", "app:page", &"x".repeat(100_000)]);
    let mut client = connect(&server);
    ask_ok(&mut client, "AUTH app pw");
    let pair: [&[&str]; 2] = [&["GET", "app:page"], &["EVAL", "return redis.call('get', 'other')", "0"]];
    send_pipeline(&mut client, &pair.repeat(300));
    // The socket must fill before anything is read.
    std::thread::sleep(Duration::from_millis(300));
    for _ in 0..300 {
        assert_eq!(read(&mut client).len(), 100_000);
        assert_has(&read(&mut client), "ACL failure in script");
    }
}

#[test]
fn a_write_behind_the_end_of_a_pause_replaces_the_expired_key() {
    let (_server, mut client) = server_with("--threads 1 --appendonly no");
    pipeline(&mut client, &["MULTI", "RPUSH q old", "PEXPIRE q 1", "CLIENT PAUSE 60000 WRITE", "EXEC"]);
    wait_for_reply(&mut client, "EXISTS q", "0");
    assert_eq!(pipeline(&mut client, &["GET x", "CLIENT UNPAUSE", "RPUSH q new", "PING"])[2], "1");
    assert_eq!(pipeline(&mut client, &["LRANGE q 0 -1", "DBSIZE"]), ["new", "1"]);
}

#[test]
fn a_read_behind_the_start_of_a_pause_removes_no_key() {
    let (_server, mut client) = server_with("--appendonly no");
    pipeline(&mut client, &["DEBUG SET-ACTIVE-EXPIRE 0", "SET k v PX 1"]);
    std::thread::sleep(Duration::from_millis(5));
    assert_eq!(pipeline(&mut client, &["CLIENT PAUSE 60000 WRITE", "GET k"]), ["OK", "Nil"]);
    assert_eq!(info(&mut client, "expired_keys"), "0");
}

#[test]
fn a_skipped_reply_stays_skipped_over_several_holds() {
    let (_server, mut client) = server_with("--appendonly no");
    ask_ok(&mut client, "DEBUG POPULATE 100");
    send(&mut client, "CLIENT REPLY SKIP\r\nSCAN 0 COUNT 1000\r\nCLIENT REPLY SKIP\r\nINFO\r\nECHO next");
    assert_eq!(read(&mut client), "next");
}

#[test]
fn each_request_of_a_hold_gets_its_own_wait() {
    let (_server, mut client) = server_with("");
    ask_ok(&mut client, &["CONFIG", "SET", "save", "3600 1"]);
    ask_ok(&mut client, "FT.CREATE names SCHEMA name TAG");
    // FLUSHALL waits for its snapshot and for the indexes, and the next request for a census or for the disk.
    for (waiting, reply) in [("INFO keyspace", "db0:keys=1,"), ("WAITAOF 1 0 0", "1 0")] {
        let replies = pipeline(&mut client, &["HSET a name x", "FLUSHALL", "SET k v", waiting, "GET k"]);
        assert_eq!(replies[..3], ["1", "OK", "OK"]);
        assert_has(&replies[3], reply);
        assert_eq!(replies[4], "v");
    }
}
