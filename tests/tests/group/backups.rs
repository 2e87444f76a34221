//! A copy of a member's folder has the group's writes, or says what it may lack.

use super::nodes::{GroupNode, primary_of, three};
use simurgh_tests::kit::{ask, assert_has, connect, info, info_number, start, tool, wait_until};
use std::os::unix::fs::MetadataExt;
use std::time::Duration;

#[test]
fn a_member_that_was_away_restores_writes_by_the_times_of_the_primary() {
    let [a, mut b, _c] = three("--group-timeout-ms 3000");
    let second = || a.ask("TIME").split(' ').next().unwrap().to_owned();
    a.ask("INCR k");
    wait_until("b has the write", || b.ask("GET k") == "1");
    b.server.terminate().unwrap();
    let moments = ["2", "3"].map(|value| {
        assert_eq!(a.ask("INCR k"), value);
        let moment = second();
        wait_until("the next second", || second() != moment);
        (moment, value)
    });
    a.ask("INCR k");
    b.server.launch().unwrap();
    wait_until("b has caught up", || b.ask("GET k") == "4");
    for (moment, value) in moments {
        let [data, copy] = ["", value].map(|name| b.server.folder().join(name).display().to_string());
        tool(&["restore", "--to", &moment, &data, &copy]);
        assert_eq!(ask(&mut connect(&start(&["--dir", &copy, "--appendonly", "yes"])), "GET k"), value);
    }
}

#[test]
fn a_backup_brings_the_users_of_a_group_back() {
    let [a, mut b, _c] = three("");
    for order in ["SETUSER gone on", "SETUSER app on >secret ~app:* +get (~log:* +xadd) maxops=50", "DELUSER gone"] {
        assert!(!a.ask(&format!("ACL {order}")).starts_with("ERR"), "{order}");
    }
    wait_until("b has the users", || b.ask("ACL LIST") == a.ask("ACL LIST"));
    b.server.terminate().unwrap();
    let [data, backup, seeded, users] =
        ["", "backup", "seeded", "backup/users.acl"].map(|name| b.server.folder().join(name).display().to_string());
    assert_has(&tool(&["backup", &data, &backup]), &format!("simurgh import {users} ADDRESS"));
    assert_has(&tool(&["seed", &backup, &seeded]), &format!("simurgh import {users} ADDRESS"));
    assert_eq!(std::fs::metadata(&users).unwrap().mode() & 0o777, 0o600);
    tool(&["backup", &backup, &format!("{backup}-copy")]);
    assert_eq!(std::fs::read(format!("{backup}-copy/users.acl")).unwrap(), std::fs::read(&users).unwrap());

    let [first, second, _third] = three("");
    let address = second.server.address.to_string();
    assert_has(&tool(&["import", &users, &address, "--dry-run"]), "Would import 2 users");
    assert_eq!(second.ask("ACL USERS"), "default");
    assert_eq!(second.ask("ACL SETUSER gone on >revoked +@all"), "OK");
    assert_has(&tool(&["import", &users, &address, "--replace"]), "Imported 2 users");
    wait_until("the new group has the users", || {
        first.ask("ACL GETUSER app") == a.ask("ACL GETUSER app") && first.ask("ACL LIST").contains("user gone off")
    });
    assert_has(&first.ask("AUTH gone revoked"), "WRONGPASS");
    assert_eq!(first.ask("AUTH app secret"), "OK");
    assert_eq!(ask(&mut connect(&start(&["--aclfile", &users])), "AUTH app secret"), "OK");
}

#[test]
fn a_backup_has_the_rules_that_a_group_keeps_for_default() {
    let mut a = GroupNode::start("a", "");
    assert_eq!([a.ask("GROUP CREATE"), a.ask("ACL SETUSER default -flushall")], ["OK", "OK"]);
    a.server.terminate().unwrap();
    let [data, backup] = ["", "backup"].map(|name| a.server.folder().join(name).display().to_string());
    tool(&["backup", &data, &backup]);
    assert_has(&std::fs::read_to_string(format!("{backup}/users.acl")).unwrap(), "-flushall");
}

#[test]
fn the_backup_of_a_member_that_is_frozen_has_a_warning() {
    let [a, b, c] = three("");
    let [data, early, late] = ["", "early", "late"].map(|name| b.server.folder().join(name).display().to_string());
    wait_until("b is in step", || b.server.folder().join("cluster/contact").exists());
    assert!(!tool(&["backup", &data, &early]).contains("warning"));
    b.signal("-STOP");
    std::thread::sleep(Duration::from_millis(3500));
    assert_eq!(primary_of(&[&a, &c]).ask("SET k 1"), "OK");
    assert_has(&tool(&["backup", &data, &late]), "warning: the node was not in step with its group");
}

#[test]
fn a_save_that_fails_on_a_disk_with_room_keeps_the_history() {
    let server = start(&["--appendonly", "yes", "--repl-log-retention", "3600"]);
    let client = &mut connect(&server);
    ask(client, "SET k 1");
    ask(client, "BGREWRITEAOF");
    wait_until("the increment is kept", || info_number(client, "aof_kept_size") > 0);
    std::fs::create_dir(server.folder().join("dump.rdb")).unwrap();
    ask(client, "BGSAVE SCHEDULE");
    wait_until("the save fails", || info(client, "rdb_last_bgsave_status") == "err");
    std::thread::sleep(Duration::from_millis(2500));
    assert!(info_number(client, "aof_kept_size") > 0);
}
