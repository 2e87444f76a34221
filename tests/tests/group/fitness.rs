//! A node stays alive and cannot do its part. The simulator has more faults of disks and links.

use super::nodes::{GroupNode, primary_of, three, wait_until_whole};
use simurgh_tests::kit::{ask, assert_has, connect, connect_raw, wait_until};
use std::fs;
use std::io::{Read, Write};
use std::time::{Duration, Instant};

#[test]
fn a_primary_that_cannot_save_its_snapshot_hands_over() {
    let [a, b, c] = three("--save 3600 100");
    fs::create_dir(a.server.folder().join("dump.rdb")).unwrap();
    wait_until("a save begins", || a.ask("BGSAVE").starts_with("Background"));
    let primary = primary_of(&[&b, &c]);
    assert_eq!(primary.ask("SET k 1"), "OK");
    primary.wait_for("group_state", "degraded");
    assert_has(&primary.ask("GROUP STATUS"), "refuses writes after a failed snapshot");
}

#[test]
fn endless_scripts_on_the_primary_and_on_a_member_do_not_stop_the_group() {
    let [a, b, c] = three("--busy-reply-threshold 100");
    let mut writer = connect(&a.server);
    assert_eq!(ask(&mut writer, "SET k whole"), "OK");
    wait_until("b serves reads", || b.ask("GET k") == "whole");
    let mut reader = connect(&b.server);
    reader.send(b"EVAL_RO \"while true do end\" 1 k\r\n").unwrap();
    writer.send(b"EVAL \"redis.call('SET', KEYS[1], 'half') while true do end\" 1 k\r\n").unwrap();
    assert_eq!(primary_of(&[&c, &b]).ask("GETSET k new"), "whole");
    assert_has(&c.field("group_node0"), "hindrance=script");
}

#[test]
fn a_group_whose_members_do_not_acknowledge_says_so() {
    let [a, b, c] = three("");
    for member in [&b, &c] {
        assert_eq!(member.ask("CLIENT PAUSE 600000 WRITE"), "OK");
    }
    let mut client = connect(&a.server);
    client.send(b"SET k 1\r\n").unwrap();
    b.wait_for("group_hindrance", "no-quorum");
    assert_eq!(b.field("group_state"), "no-primary");
    assert_eq!(b.ask("CLIENT UNPAUSE"), "OK");
    a.wait_for("group_state", "degraded");
}

#[test]
fn settings_of_safety_that_differ_are_named() {
    let [a, b, _c] = three("");
    assert_eq!(b.ask("CONFIG SET group-durability async maxmemory 1gb"), "OK");
    a.wait_for("group_differing_settings", "2");
    assert_has(&a.ask("GROUP STATUS"), "group-durability is async on b, and quorum on the primary");
}

#[test]
fn a_slow_command_on_the_only_thread_causes_no_election() {
    let [a, b, _c] = three("--threads 1");
    let epoch = b.field("group_epoch");
    let mut client = connect(&a.server);
    assert_eq!(ask(&mut client, &format!("SET text {}", "x".repeat(3000))), "OK");
    let mut compare = |count: u32| {
        ask(&mut client, "MULTI");
        for _ in 0..count {
            ask(&mut client, "LCS text text LEN");
        }
        let began = Instant::now();
        assert_has(&ask(&mut client, "EXEC"), "3000");
        began.elapsed().as_secs_f64()
    };
    // Links may be silent for three seconds.
    let mut count = 4;
    while let seconds @ ..4.0 = compare(count) {
        count = (f64::from(count) * 5.0 / seconds).ceil() as u32;
    }
    assert_eq!(a.ask("SET k 1"), "OK");
    assert_eq!(b.field("group_epoch"), epoch);
}

#[test]
fn a_primary_whose_disk_hangs_sends_its_clients_away() {
    let a = GroupNode::start_on_failing_disk("a", "--threads 1");
    assert_eq!(a.ask("GROUP CREATE"), "OK");
    let [b, c] = ["b", "c"].map(|name| a.start_beside(name, ""));
    wait_until_whole(&[&a, &b, &c]);
    let mut writer = connect(&a.server);
    for _ in 0..200 {
        assert_eq!(ask(&mut writer, "SET k 1"), "OK");
    }
    a.server.fail("sync -1").unwrap();
    wait_until("the writer is closed", || ask(&mut writer, "SET k 2") == "closed");
    assert_eq!(primary_of(&[&b, &c]).ask("SET k 3"), "OK");
    assert_eq!(a.field("group_readiness"), "log-hangs");
}

#[test]
fn a_read_waits_only_for_the_uncommitted_writes_of_its_key() {
    let [a, b, c] = three("--threads 1");
    assert_eq!(a.ask("SET settled 1"), "OK");
    // A paused member applies nothing, and still confirms reads.
    for member in [&b, &c] {
        assert_eq!(member.ask("CLIENT PAUSE 600000 WRITE"), "OK");
    }
    let mut writer = connect(&a.server);
    writer.send(b"SET open 1\r\n").unwrap();
    b.wait_for("group_hindrance", "no-quorum");
    let send_get = |key: &str| {
        let mut reader = connect_raw(a.server.address);
        reader.set_read_timeout(Some(Duration::from_millis(300))).unwrap();
        reader.write_all(format!("*2\r\n$3\r\nGET\r\n${}\r\n{key}\r\n", key.len()).as_bytes()).unwrap();
        reader
    };
    assert!(send_get("open").read(&mut [0; 16]).is_err(), "an uncommitted write is shown");
    // One key in 128 shares its place with the open one.
    let mut readers = ["settled", "missing", "absent", "unknown"].map(send_get);
    wait_until("another key is read", || readers.iter_mut().any(|reader| reader.read(&mut [0; 16]).is_ok()));
}
