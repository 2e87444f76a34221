//! A member that has been away continues from the files of whichever node is the primary.

use super::nodes::{GroupNode, primary_of, three, wait_until_whole};
use simurgh_tests::kit::{ask, ask_ok, connect, info_number, run_background_job, start_program, tool, wait_until};

/// Far more than the backlog in memory holds, with all that the stream has besides changes.
fn write_and_publish(primary: &GroupNode) {
    let mut client = connect(&primary.server);
    let value = "x".repeat(10_000);
    for number in 0..12 {
        ask_ok(&mut client, &format!("SELECT {}", number % 3));
        ask_ok(&mut client, &format!("RPUSH list {number}{value}"));
        ask_ok(&mut client, &format!("PUBLISH news {value}"));
        ask_ok(&mut client, "WAIT 2 1");
    }
}

fn figure(node: &GroupNode, name: &str) -> u64 {
    info_number(&mut connect(&node.server), name)
}

fn rewrite_and_keep(node: &GroupNode) {
    let before = figure(node, "aof_kept_size");
    ask(&mut connect(&node.server), "BGREWRITEAOF");
    wait_until("the increment is kept", || figure(node, "aof_kept_size") > before + 200_000);
}

fn continues_across_rewrites_a_restart_and_a_promotion(options: &str) {
    let [mut a, mut b, mut c] = three(&format!("--repl-backlog-size 16kb {options}"));
    c.server.kill();
    for _ in 0..2 {
        write_and_publish(&a);
        rewrite_and_keep(&b);
    }
    for next in [&b, &a] {
        assert_eq!(next.ask(&format!("GROUP SWITCHOVER {}", next.name)), "OK");
        next.wait_for("group_role", "primary");
        assert_eq!(next.ask("SET k 0"), "OK");
        wait_until("a follows or leads", || a.field("group_node0").contains("state=online"));
    }
    write_and_publish(&a);
    let digest = a.ask("DEBUG DIGEST");
    a.server.kill();
    b.server.kill();
    b.server.launch().unwrap();
    c.server.launch().unwrap();
    wait_until("c has all data", || c.ask("DEBUG DIGEST") == digest);
    assert_eq!(primary_of(&[&b, &c]).ask("SET k 1"), "OK");
    assert_eq!(figure(&b, "sync_full"), 0);
    a.server.launch().unwrap();
    wait_until_whole(&[&a, &b, &c]);
    let kept = b.server.aof_folder().join("kept");
    wait_until("the kept files are deleted", || std::fs::read_dir(&kept).unwrap().count() == 0);
}

#[test]
fn a_member_continues_across_rewrites_a_restart_and_a_promotion() {
    continues_across_rewrites_a_restart_and_a_promotion("");
}

#[test]
fn a_member_continues_across_checkpoints_a_restart_and_a_promotion() {
    continues_across_rewrites_a_restart_and_a_promotion("--storage-engine fjall --maxmemory 64mb");
}

#[test]
fn a_member_beyond_the_limit_of_the_log_makes_a_full_sync() {
    let [a, _b, mut c] = three("--repl-backlog-size 16kb");
    c.server.kill();
    write_and_publish(&a);
    rewrite_and_keep(&a);
    assert_eq!(a.ask("CONFIG SET repl-log-size 1kb"), "OK");
    wait_until("the increment is deleted", || figure(&a, "aof_kept_size") == 0);
    let before = figure(&a, "sync_full");
    c.server.launch().unwrap();
    wait_until("c has all data", || c.ask("DEBUG DIGEST") == a.ask("DEBUG DIGEST"));
    assert_eq!(figure(&a, "sync_full"), before + 1);
}

/// Leaves `a` dead with a write that no other node has, and lets the others go on.
fn part(a: &mut GroupNode, others: [&mut GroupNode; 2], is_in_base: bool) {
    write_and_publish(a);
    let [b, c] = others;
    b.server.kill();
    c.server.kill();
    let mut client = connect(&a.server);
    ask_ok(&mut client, "CLIENT DURABILITY always");
    ask_ok(&mut client, "RPUSH list uncommitted");
    if is_in_base {
        // A primary's rewrite would wait for the commit.
        wait_until("a has stepped down", || a.field("group_role") != "primary" || a.ask("ROLE").contains("slave"));
        rewrite_and_keep(a);
    }
    a.server.kill();
    b.server.launch().unwrap();
    c.server.launch().unwrap();
    assert_eq!(primary_of(&[b, c]).ask("SET later 1"), "OK");
}

fn former_primary_returns(options: &str, is_in_base: bool) {
    let [mut a, mut b, mut c] = three(options);
    part(&mut a, [&mut b, &mut c], is_in_base);
    for cuts in [u64::from(!is_in_base), 0] {
        a.server.launch().unwrap();
        wait_until_whole(&[&a, &b, &c]);
        wait_until("a has the group's data", || a.ask("DEBUG DIGEST") == b.ask("DEBUG DIGEST"));
        assert_eq!(a.field("group_log_cuts"), cuts.to_string());
        assert_eq!(figure(&b, "sync_full") + figure(&c, "sync_full"), u64::from(is_in_base));
        a.server.kill();
    }
}

#[test]
fn a_former_primary_drops_its_uncommitted_end() {
    former_primary_returns("", false);
}

#[test]
fn a_former_primary_with_an_engine_drops_its_uncommitted_end() {
    former_primary_returns("--storage-engine fjall --maxmemory 64mb", false);
}

#[test]
fn a_former_primary_whose_base_has_an_uncommitted_write_makes_a_full_sync() {
    former_primary_returns("", true);
}

fn a_backup_is_continued_across_a_cut(engine: &str) {
    let [mut a, mut b, mut c] = three(&format!("--repl-log-retention 3600 --storage-engine {engine}"));
    let [data, backup, copy] = ["", "backup", "copy"].map(|name| a.server.folder().join(name).display().to_string());
    wait_until("the backup is made", || simurgh_tests::server::our_tool(&["backup", &data, &backup]).0);
    part(&mut a, [&mut b, &mut c], false);
    a.server.launch().unwrap();
    wait_until_whole(&[&a, &b, &c]);
    assert_eq!(a.field("group_log_cuts"), "1");
    let primary = primary_of(&[&b, &c]);
    assert_eq!(primary.ask("RPUSH list committed"), "5");
    let digest = primary.ask("DEBUG DIGEST");
    wait_until("a has the write", || a.ask("DEBUG DIGEST") == digest);
    let moment = format!("@{}", figure(&a, "aof_position"));
    assert_eq!(primary.ask("FLUSHALL"), "OK");
    wait_until("a has the flush", || a.ask("DBSIZE") == "0");
    run_background_job(&mut connect(&a.server), "BGREWRITEAOF");

    tool(&["restore", "--to", &moment, "--from", &backup, &data, &copy]);
    let options = ["--dir", &copy, "--appendonly", "yes", "--storage-engine", engine, "--enable-debug-command", "yes"];
    let restored = start_program("ours", &options);
    assert_eq!(ask(&mut connect(&restored), "DEBUG DIGEST"), digest);
}

#[test]
fn a_backup_is_continued_across_a_cut_in_memory() {
    a_backup_is_continued_across_a_cut("none");
}

#[test]
fn a_backup_is_continued_across_a_cut_with_an_engine() {
    a_backup_is_continued_across_a_cut("fjall");
}

#[test]
#[ignore = "needs the release build"]
fn a_record_of_any_size_is_served_from_the_files_and_is_no_obstacle_to_a_cut() {
    let [mut a, mut b, mut c] = three("--auto-aof-rewrite-percentage 0 --group-timeout-ms 3000");
    c.server.kill();
    let before = figure(&a, "sync_full");
    let mut client = connect(&a.server);
    let value = "x".repeat(70 << 20);
    assert_eq!(ask(&mut client, &["SET", "large", &value]), "OK");
    ask_ok(&mut client, "DEL large");
    write_and_publish(&a);
    c.server.launch().unwrap();
    wait_until_whole(&[&a, &b, &c]);
    assert_eq!(figure(&a, "sync_full"), before);
    drop(client);
    for node in [&a, &b, &c] {
        wait_until("no buffer of that size is kept", || figure(node, "used_memory") < 60 << 20);
    }
    part(&mut a, [&mut b, &mut c], false);
    a.server.launch().unwrap();
    a.wait_for("group_log_cuts", "1");
}

/// A replica of `node` that is in no group.
fn plain_replica_of(node: &GroupNode) -> GroupNode {
    assert_eq!(node.ask("CONFIG SET repl-diskless-sync-delay 0"), "OK");
    let replica = GroupNode::start("r", &format!("--replicaof 127.0.0.1 {}", node.server.address.port()));
    assert_eq!(node.ask("SET first 1"), "OK");
    wait_until("the replica has the write", || replica.ask("GET first") == "1");
    replica
}

#[test]
fn a_plain_replica_continues_after_two_elections() {
    let [a, b, _c] = three("");
    let replica = plain_replica_of(&a);
    let before = figure(&a, "sync_full");
    replica.signal("STOP");
    for next in [&b, &a] {
        wait_until("the role has moved", || next.ask(&format!("GROUP SWITCHOVER {}", next.name)) == "OK");
        next.wait_for("group_role", "primary");
        assert_eq!(next.ask(&format!("SET {} 1", next.name)), "OK");
    }
    replica.signal("CONT");
    wait_until("the replica has all data", || replica.ask("DEBUG DIGEST") == a.ask("DEBUG DIGEST"));
    assert_eq!(figure(&a, "sync_full"), before);
}

#[test]
fn a_plain_replica_continues_after_its_primary_has_cut_its_log() {
    let [mut a, mut b, mut c] = three("");
    let replica = plain_replica_of(&a);
    part(&mut a, [&mut b, &mut c], false);
    a.server.launch().unwrap();
    a.wait_for("group_log_cuts", "1");
    wait_until("the replica has the group's data", || replica.ask("DEBUG DIGEST") == b.ask("DEBUG DIGEST"));
    assert_eq!(figure(&a, "sync_full"), 0);
}
