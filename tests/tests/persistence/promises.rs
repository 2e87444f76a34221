//! What replies say about the disk, and when they leave.

use crate::fixture::DiskFixture;
use simurgh_tests::kit::{is_silent, read};

#[test]
fn waitaof_and_a_choice_of_always_wait_for_the_first_base() {
    let mut fixture = DiskFixture::switched_off();
    fixture.disk("rename -1 base");
    fixture.run(&["CONFIG SET appendonly yes", "APPEND key er"]);
    assert_eq!(fixture.ask("WAITAOF 1 0 100"), "0 0");
    let mut chooser = fixture.send(&["CLIENT DURABILITY always"]);
    assert!(is_silent(&mut chooser));
    fixture.disk("");
    assert_eq!(fixture.ask("WAITAOF 1 0 0"), "1 0");
    assert_eq!(read(&mut chooser), "OK");
    fixture.restart();
    assert_eq!(fixture.ask("GET key"), "newer");
}

#[test]
fn waitaof_covers_the_write_before_it_in_a_pipeline() {
    let fixture = DiskFixture::start("no");
    fixture.disk("sync -1");
    let mut client = fixture.send(&["SET key value", "WAITAOF 1 0 100"]);
    assert_eq!([read(&mut client), read(&mut client)], ["OK", "0 0"]);
}

#[test]
fn waitaof_ends_with_an_error_when_the_file_is_switched_off() {
    let mut fixture = DiskFixture::start("no");
    let mut waiter = fixture.send(&["WAITAOF 1 1 0"]);
    assert!(is_silent(&mut waiter));
    fixture.run(&["CONFIG SET appendonly no"]);
    assert!(read(&mut waiter).ends_with("appendonly is disabled."));
}

#[test]
fn a_choice_of_always_is_not_reported_while_the_file_is_off() {
    let mut fixture = DiskFixture::start("no");
    fixture.run(&["CLIENT DURABILITY always", "CONFIG SET appendonly no"]);
    assert_eq!(fixture.ask("CLIENT DURABILITY"), "default");
    fixture.run(&["CONFIG SET appendonly yes", "WAITAOF 1 0 0"]);
    assert_eq!(fixture.ask("CLIENT DURABILITY"), "always");
}

#[test]
fn a_library_is_not_shown_before_it_is_on_the_disk() {
    let mut fixture = DiskFixture::start("always");
    fixture.disk("write 28");
    let _loader =
        fixture.send(&[r##"FUNCTION LOAD "#!lua name=fresh\nredis.register_function('f', function() end)""##]);
    fixture.await_info("aof_last_write_status:err");
    let mut readers = ["FUNCTION LIST", "FUNCTION DUMP"].map(|request| fixture.send(&[request]));
    assert!(readers.iter_mut().all(is_silent));
    fixture.disk("");
    assert!(readers.iter_mut().all(|reader| read(reader).contains("fresh")));
}

#[test]
fn flushall_does_not_cancel_a_snapshot_behind_it_in_a_pipeline() {
    for requests in
        [&["FLUSHALL", "SET key value", "BGSAVE"][..], &["MULTI", "FLUSHALL", "SET key value", "BGSAVE", "EXEC"]]
    {
        let mut fixture = DiskFixture::with(&["--appendonly", "no"]);
        let _client = fixture.send(requests);
        fixture.await_info("rdb_saves:1");
        fixture.restart();
        assert_eq!(fixture.ask("GET key"), "value");
    }
}

#[test]
fn kill_9_loses_no_acknowledged_write_even_while_a_sync_hangs() {
    for mode in ["everysec", "no", "write"] {
        let mut fixture = DiskFixture::start(mode);
        fixture.disk("sync -1");
        let _waiter = fixture.send(&["INCR count", "WAITAOF 1 0 0"]);
        fixture.await_log("the disk hangs");
        fixture.run(&["INCR count"; 99]);
        fixture.restart();
        assert_eq!(fixture.ask("GET count"), "100", "{mode}");
    }
}
