//! Nodes whose files are damaged, cut or not writable.

use super::nodes::{GroupNode, primary_of, three, wait_until_whole};
use simurgh_tests::kit::{ask, assert_has, connect, wait_until};
use simurgh_tests::server::our_tool;
use std::fs;
use std::path::PathBuf;

fn last_file(node: &GroupNode) -> PathBuf {
    let paths = fs::read_dir(node.server.aof_folder()).unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| path.to_string_lossy().ends_with(".incr.aof")).max().expect("a node has a log")
}

/// Only `a` and `b` get a write. All nodes die, and `spoil` gets the log of `b` with the write's place in it.
fn keeps_a_write_that_one_copy_loses(awaits_state: bool, spoil: impl FnOnce(&GroupNode, Vec<u8>, usize)) {
    let [mut a, mut b, mut c] = three("");
    c.server.kill();
    a.wait_for("group_state", "degraded");
    let mut client = connect(&a.server);
    for request in ["SET k precious", "SET later 1", "SET latest 1"] {
        assert_eq!(ask(&mut client, request), "OK");
    }
    if awaits_state {
        let read = || fs::read(b.server.folder().join("cluster/state")).unwrap();
        // The first change may have been on its way before the writes.
        for _ in 0..2 {
            let before = read();
            assert_eq!(ask(&mut client, "SET later 2"), "OK");
            wait_until("the state is refreshed", || read() != before);
        }
    }
    a.server.kill();
    b.server.kill();
    let bytes = fs::read(last_file(&b)).unwrap();
    let place = bytes.windows(8).position(|word| word == b"precious").expect("b has the write");
    spoil(&b, bytes, place);
    b.server.launch().unwrap();
    c.server.launch().unwrap();
    wait_until("b gives up its id", || b.server.has_logged("has less than it once had"));
    a.server.launch().unwrap();
    wait_until_whole(&[&a, &b, &c]);
    assert_eq!(primary_of(&[&a, &b, &c]).ask("GET k"), "precious");
}

#[test]
fn a_member_that_check_aof_has_cut_is_not_elected_without_the_write() {
    keeps_a_write_that_one_copy_loses(false, |node, mut bytes, place| {
        bytes[place] ^= 1;
        fs::write(last_file(node), bytes).unwrap();
        // The log is often on another disk than the data folder.
        let moved = node.server.folder().join("disk/log");
        fs::create_dir(moved.parent().unwrap()).unwrap();
        fs::rename(node.server.aof_folder(), &moved).unwrap();
        std::os::unix::fs::symlink(moved, node.server.aof_folder()).unwrap();
        let folder = node.server.folder().to_str().unwrap();
        let (_, text) = our_tool(&["check-aof", "--fix", "--discard-after-damage", folder]);
        assert_has(&text, "will join again as a new node");
    });
}

#[test]
fn a_member_whose_log_was_truncated_is_not_elected_without_the_write() {
    keeps_a_write_that_one_copy_loses(true, |node, bytes, place| fs::write(last_file(node), &bytes[..place]).unwrap());
}

#[test]
fn mending_a_copy_of_the_log_leaves_the_node_in_its_group() {
    let node = GroupNode::start("a", "");
    assert_eq!(node.ask("GROUP CREATE"), "OK");
    node.wait_for("group_state", "ok");
    for request in ["SET k precious", "SET later 1", "SET latest 1"] {
        assert_eq!(node.ask(request), "OK");
    }
    let (mut bytes, copy) = (fs::read(last_file(&node)).unwrap(), node.server.folder().join("tmp/copy.aof"));
    let place = bytes.windows(8).position(|word| word == b"precious").expect("the log has the write");
    bytes[place] ^= 1;
    fs::create_dir(copy.parent().unwrap()).unwrap();
    fs::write(&copy, bytes).unwrap();
    let (_, text) = our_tool(&["check-aof", "--fix", "--discard-after-damage", copy.to_str().unwrap()]);
    assert!(text.contains("cut to") && !text.contains("group"), "{text}");
}

#[test]
fn a_failed_update_of_the_state_is_logged_and_tried_again() {
    let node = GroupNode::start("a", "--group-timeout-ms 200");
    assert_eq!(node.ask("GROUP CREATE"), "OK");
    node.wait_for("group_state", "ok");
    let (obstacle, state) =
        (node.server.folder().join("cluster/state.new"), node.server.folder().join("cluster/state"));
    wait_until("the name is free", || fs::create_dir(&obstacle).is_ok());
    assert_eq!(node.ask("SET k 1"), "OK");
    wait_until("the node warns", || node.server.has_logged("Cannot update cluster/state"));
    let before = fs::read(&state).unwrap();
    fs::remove_dir(&obstacle).unwrap();
    wait_until("the state is updated", || fs::read(&state).unwrap() != before);

    wait_until("the name is free", || fs::create_dir(&obstacle).is_ok());
    // The node steps down meanwhile, which may close this connection.
    let _ = connect(&node.server).ask(&["ACL", "SETUSER", "app", "on"]);
    assert_has(&node.ask("GROUP REMOVE a"), "waits for its disk");
}

#[test]
fn a_failed_save_is_tried_again_although_no_save_point_is_met() {
    let node = GroupNode::start("a", "--save 3600 100");
    assert_eq!(node.ask("GROUP CREATE"), "OK");
    node.wait_for("group_state", "ok");
    let obstacle = node.server.folder().join("dump.rdb");
    fs::create_dir(&obstacle).unwrap();
    wait_until("a save begins", || node.ask("BGSAVE").starts_with("Background"));
    wait_until("writes are refused", || node.ask("SET k 1").starts_with("MISCONF"));
    fs::remove_dir(obstacle).unwrap();
    wait_until("writes work again", || node.ask("SET k 1") == "OK");
}

#[test]
fn a_primary_that_cannot_save_its_state_steps_down() {
    let [a, b, c] = three("--group-durability async");
    // No file can take the name of a folder.
    let obstacle = a.server.folder().join("cluster/state.new");
    wait_until("the name is free", || fs::create_dir(&obstacle).is_ok());
    let _ = connect(&b.server).ask(&["ACL", "SETUSER", "app", "on"]);
    a.wait_for("group_state", "no-majority");
    assert_eq!(primary_of(&[&b, &c]).ask("SET k new"), "OK");
    assert_has(&a.ask("GROUP STATUS"), "cannot write cluster/state");
    assert_has(&a.ask("SET k old"), "READONLY");
    assert!(!a.ask("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster").contains(&a.server.address.port().to_string()));
    fs::remove_dir(obstacle).unwrap();
    wait_until_whole(&[&a, &b, &c]);
    wait_until("a has caught up", || a.ask("GET k") == "new");
}
