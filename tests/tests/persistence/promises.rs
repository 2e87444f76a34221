//! What replies say about the disk, and when they leave.

use super::fixture::DiskFixture;
use simurgh_tests::kit::{info_number, is_silent, read};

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
fn a_search_of_a_view_shows_no_element_before_it_is_on_the_disk() {
    let mut fixture = DiskFixture::with(&["--appendonly", "yes", "--appendfsync", "always", "--threads", "2"]);
    // So many arguments are worth a view.
    let vector = format!("VALUES 300{}", " 1".repeat(300));
    fixture.disk("write 28");
    let _writer = fixture.send(&[&format!("VADD set {vector} fresh")]);
    fixture.await_info("aof_last_write_status:err");
    let mut reader = fixture.send(&[&format!("VSIM set {vector}")]);
    assert!(is_silent(&mut reader));
    fixture.disk("");
    assert_eq!(read(&mut reader), "fresh");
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

#[test]
fn the_first_write_after_a_change_to_always_waits_for_its_sync() {
    let fixture = DiskFixture::start("no");
    fixture.disk("sync -1");
    let mut client = fixture.send(&["SET early 1", "CONFIG SET appendfsync always", "INCR late"]);
    fixture.await_log("the disk hangs");
    let mut answered = 0;
    while !is_silent(&mut client) {
        assert_eq!(read(&mut client), "OK", "INCR is answered before its sync");
        answered += 1;
    }
    fixture.disk("");
    for expected in &["OK", "OK", "1"][answered..] {
        assert_eq!(read(&mut client), *expected);
    }
}

/// The early write wakes the writer just as the mode changes, so the rounds try different interleavings.
#[test]
fn no_group_stays_unsynced_when_the_mode_changes_under_the_writer() {
    let mut fixture = DiskFixture::with(&["--threads", "4"]);
    for round in 0..200 {
        fixture.run(&["CONFIG SET appendfsync no"]);
        let mut client = fixture.send(&["SET early 1", "CONFIG SET appendfsync always", "SET late 1"]);
        assert_eq!([(); 3].map(|()| read(&mut client)), ["OK"; 3]);
        let [synced, end] = ["aof_synced_position", "aof_position"].map(|name| info_number(&mut client, name));
        assert_eq!(synced, end, "round {round}");
    }
}
