//! What replies say about the disk, and when they leave.

use crate::{Session, is_waiting, reply};

#[test]
fn waitaof_and_a_choice_of_always_wait_for_the_first_base() {
    let mut session = Session::switched_off();
    session.disk("rename -1 base");
    session.run(&["CONFIG SET appendonly yes", "APPEND key er"]);
    assert_eq!(session.ask("WAITAOF 1 0 100"), "0 0");
    let mut chooser = session.send(&["CLIENT DURABILITY always"]);
    assert!(is_waiting(&mut chooser));
    session.disk("");
    assert_eq!(session.ask("WAITAOF 1 0 0"), "1 0");
    assert_eq!(reply(&mut chooser), "OK");
    session.restart();
    assert_eq!(session.ask("GET key"), "newer");
}

#[test]
fn waitaof_covers_the_write_before_it_in_a_pipeline() {
    let session = Session::start("no");
    session.disk("sync -1");
    let mut client = session.send(&["SET key value", "WAITAOF 1 0 100"]);
    assert_eq!([reply(&mut client), reply(&mut client)], ["OK", "0 0"]);
}

#[test]
fn waitaof_ends_with_an_error_when_the_file_is_switched_off() {
    let mut session = Session::start("no");
    let mut waiter = session.send(&["WAITAOF 1 1 0"]);
    assert!(is_waiting(&mut waiter));
    session.run(&["CONFIG SET appendonly no"]);
    assert!(reply(&mut waiter).ends_with("appendonly is disabled."));
}

#[test]
fn a_choice_of_always_is_not_reported_while_the_file_is_off() {
    let mut session = Session::start("no");
    session.run(&["CLIENT DURABILITY always", "CONFIG SET appendonly no"]);
    assert_eq!(session.ask("CLIENT DURABILITY"), "default");
    session.run(&["CONFIG SET appendonly yes", "WAITAOF 1 0 0"]);
    assert_eq!(session.ask("CLIENT DURABILITY"), "always");
}

#[test]
fn a_library_is_not_shown_before_it_is_on_the_disk() {
    let mut session = Session::start("always");
    session.disk("write 28");
    let _loader =
        session.send(&[r##"FUNCTION LOAD "#!lua name=fresh\nredis.register_function('f', function() end)""##]);
    session.await_info("aof_last_write_status:err");
    let mut readers = ["FUNCTION LIST", "FUNCTION DUMP"].map(|request| session.send(&[request]));
    assert!(readers.iter_mut().all(is_waiting));
    session.disk("");
    assert!(readers.iter_mut().all(|reader| reply(reader).contains("fresh")));
}

#[test]
fn flushall_does_not_cancel_a_snapshot_behind_it_in_a_pipeline() {
    for requests in
        [&["FLUSHALL", "SET key value", "BGSAVE"][..], &["MULTI", "FLUSHALL", "SET key value", "BGSAVE", "EXEC"]]
    {
        let mut session = Session::with(&["--appendonly", "no"]);
        let _client = session.send(requests);
        session.await_info("rdb_saves:1");
        session.restart();
        assert_eq!(session.ask("GET key"), "value");
    }
}

#[test]
fn kill_9_loses_no_acknowledged_write_even_while_a_sync_hangs() {
    for mode in ["everysec", "no", "write"] {
        let mut session = Session::start(mode);
        session.disk("sync -1");
        let _waiter = session.send(&["INCR count", "WAITAOF 1 0 0"]);
        session.await_log("the disk hangs");
        session.run(&["INCR count"; 99]);
        session.restart();
        assert_eq!(session.ask("GET count"), "100", "{mode}");
    }
}
