//! `simurgh cluster backup` and `simurgh cluster restore`.

use super::keys::keys_below;
use simurgh_protocol::HashSlot;
use simurgh_tests::kit::{ask, ask_ok, assert_has, failing_tool, tool, wait_for_info, wait_until};
use simurgh_tests::nodes::LocalCluster;
use std::fs;
use std::path::Path;

const LIBRARY: &str = "#!lua name=greetings\nredis.register_function('greet', function() return 'hello' end)";
/// A write, and a read that must give the same reply after the restore.
const VALUES: [(&str, &str); 9] = [
    ("SET lasting 1 PXAT 9000000000123", "PEXPIRETIME lasting"),
    ("RPUSH list a b c", "LRANGE list 0 -1"),
    ("ZADD scores 1.5 a 2 b", "ZRANGE scores 0 -1 WITHSCORES"),
    ("SADD numbers 1 2 3", "SMEMBERS numbers"),
    ("HSETEX fields PXAT 9000000000456 FIELDS 1 a 1", "HPEXPIRETIME fields FIELDS 1 a"),
    ("XADD events 1-1 a 1", "XRANGE events - +"),
    ("XGROUP CREATE events readers 0", "XINFO GROUPS events"),
    ("BF.ADD filter a", "BF.EXISTS filter a"),
    ("SETRANGE large 1000000 end", "GETRANGE large 999999 -1"),
];

#[test]
#[ignore = "needs the release build"]
fn a_backup_is_restored_into_another_number_of_groups() {
    let (source, keys) = (LocalCluster::start_with(2, 2, "cluster-databases 4"), keys_below(16384, 200));
    let (folder, mut old) = (source.path("backup"), source.router());
    old.select(3);
    old.fill(&keys, 2000);
    old.select(0);
    VALUES.iter().for_each(|(write, _)| assert!(!old.ask(write).starts_with("ERR"), "{write}"));
    ask_ok(&mut source.client(2), &["FUNCTION", "LOAD", LIBRARY]);
    assert_has(&tool(&["cluster", "backup", &source.address(2), &folder]), "holds 208 keys");
    assert_has(&failing_tool(&["cluster", "backup", &source.address(2), &folder]), "is there already");
    assert_has(&failing_tool(&["cluster", "restore", &folder, &source.address(1)]), "must be empty");

    let target = LocalCluster::start_with(4, 3, "cluster-databases 4");
    assert_has(&tool(&["cluster", "restore", &folder, &target.address(4)]), "208 keys and 1 library into 3 groups");
    let mut new = target.router();
    VALUES.iter().for_each(|(_, read)| assert_eq!(new.ask(read), old.ask(read), "{read}"));
    assert_eq!(new.ask(&format!("EXISTS {}", keys[0])), "0");
    new.select(3);
    new.assert_filled(&keys);
    assert!(target.ask_all("FUNCTION LIST").iter().all(|list| list.contains("greetings")));

    let narrow = LocalCluster::start_with(1, 1, "");
    assert_has(&failing_tool(&["cluster", "restore", &folder, &narrow.address(1)]), "cluster-databases 4");
    assert_eq!(narrow.ask(1, "DBSIZE"), "0");
}

#[test]
fn a_backup_has_the_users_that_its_own_user_may_list() {
    let (source, target) = (LocalCluster::start_with(1, 1, ""), LocalCluster::start_with(2, 2, ""));
    assert_eq!(source.ask(1, "ACL SETUSER copier on >secret ~* &* +@all -acl"), "OK");
    let limited = format!("redis://copier:secret@{}", source.address(1));
    let words = ["cluster", "backup", &limited, &source.path("limited"), "--accept-loss"];
    assert_has(&failing_tool(&words[..4]), "the users cannot be read");
    assert_has(&tool(&words), "warning: the backup has no users");

    let (folder, users) = (source.path("backup"), source.path("backup/users.acl"));
    tool(&["cluster", "backup", &source.address(1), &folder]);
    assert_has(&tool(&["cluster", "restore", &folder, &target.address(1)]), &format!("simurgh import {users} ADDRESS"));
    tool(&["import", &users, &target.address(1)]);
    wait_until("the other group has the user", || target.ask(2, "ACL LIST") == source.ask(1, "ACL LIST"));
}

#[test]
fn a_deleted_user_of_the_configuration_does_not_come_back() {
    let [source, target] = [(); 2].map(|()| LocalCluster::start_with(1, 1, "user gone on >revoked +@all"));
    assert_eq!(source.ask(1, "ACL DELUSER gone"), "1");
    ask_ok(&mut source.client(1), &["ACL", "DELUSER", "no such name"]);
    let (folder, users) = (source.path("backup"), source.path("backup/users.acl"));
    let output = tool(&["cluster", "backup", &source.address(1), &folder]);
    assert!(!output.contains("warning"), "{output}");
    assert_eq!(target.ask(1, "AUTH gone revoked"), "OK");
    assert_has(&tool(&["import", &users, &target.address(1), "--replace"]), "Imported 1 user");
    assert_has(&ask(&mut target.client(1), "AUTH gone revoked"), "WRONGPASS");
}

#[test]
fn a_restore_takes_only_sound_files_and_keys_of_their_own_slots() {
    let cluster = LocalCluster::start_with(2, 2, "");
    let (folder, keys, mut router) = (cluster.path("backup"), keys_below(16384, 100), cluster.router());
    router.fill(&keys, 10);
    router.ask("SET brief 1 PX 1000");
    router.ask("HSETEX brief-fields PX 1000 FIELDS 1 a 1");
    tool(&["cluster", "backup", &cluster.address(1), &folder]);
    cluster.ask_all("FLUSHALL");
    let (words, file) = (["cluster", "restore", &folder, &cluster.address(1)], cluster.path("backup/group-2.rdb"));
    let sound = fs::read(&file).unwrap();
    for damaged in [sound[..sound.len() - 1].to_vec(), fs::read(cluster.path("backup/group-1.rdb")).unwrap()] {
        fs::write(&file, damaged).unwrap();
        assert_has(&failing_tool(&words), "group-2.rdb is damaged");
        assert_eq!(cluster.ask_all("DBSIZE"), ["0", "0"]);
    }
    fs::write(&file, sound).unwrap();

    // Now the first snapshot holds keys that its group did not own, as it may after a migration.
    let manifest = cluster.path("backup/cluster-backup.txt");
    fs::write(&manifest, fs::read_to_string(&manifest).unwrap().replace("slots 0-8191", "slots 4000-8191")).unwrap();
    std::thread::sleep(std::time::Duration::from_secs(1));
    tool(&words);
    for key in &keys {
        let is_owned = HashSlot::of_key(key.as_bytes()).index() >= 4000;
        assert_eq!(router.ask(&format!("EXISTS {key}")) == "1", is_owned, "{key}");
    }
    assert_eq!([router.ask("EXISTS brief"), router.ask("HEXISTS brief-fields a")], ["0", "0"]);
}

#[test]
fn a_backup_fails_if_slots_move_meanwhile() {
    // A snapshot rests for a minute after each key, so that of the first group lasts until the delay is lifted.
    let cluster = LocalCluster::start_with(2, 2, "rdb-key-save-delay 60000000");
    cluster.ask(1, "SET b 1");
    let (folder, target) = (cluster.path("backup"), cluster.ask(2, "CLUSTER MYID"));
    let mut backup = cluster.spawn(&["cluster", "backup", &cluster.address(1), &folder]);
    wait_for_info(&mut cluster.client(1), "connected_slaves", "1");
    cluster.ask(1, &format!("CLUSTER SETSLOT 7 NODE {target}"));
    cluster.ask_all("CONFIG SET rdb-key-save-delay 0");
    assert_has(&backup.end().1, "slots have changed their owner meanwhile");
    assert!(!Path::new(&folder).exists());
}

#[test]
fn libraries_that_clash_stop_a_restore_until_their_loss_is_accepted() {
    let source = LocalCluster::start_with(2, 2, "");
    let library = |name: &str, number: u16| {
        format!("#!lua name={name}\nredis.register_function('of_{}', function() return {number} end)", &name[..3])
    };
    for node in 1..=2 {
        for name in [format!("app_{node}"), "lib".to_owned()] {
            ask_ok(&mut source.client(node), &["FUNCTION", "LOAD", &library(&name, node)]);
        }
    }
    assert_has(&tool(&["cluster", "status", &source.address(1)]), "different versions of the library lib");
    let (folder, keys) = (source.path("backup"), keys_below(16384, 20));
    source.router().fill(&keys, 2000);
    tool(&["cluster", "backup", &source.address(1), &folder]);
    let target = LocalCluster::start_with(1, 1, "");
    let restore = ["cluster", "restore", &folder, &target.address(1), "--accept-loss"];
    assert_has(&failing_tool(&restore[..4]), "the library app_2 is left out");
    let output = tool(&restore);
    assert_has(&output, "the library app_2 is left out");
    assert_has(&output, "20 keys and 2 libraries");
}

#[test]
fn a_restore_that_does_not_fit_writes_nothing() {
    let cluster = LocalCluster::start_with(2, 2, "");
    let folder = cluster.path("backup");
    cluster.router().fill(&keys_below(16384, 400), 40_000);
    tool(&["cluster", "backup", &cluster.address(1), &folder]);
    cluster.ask_all("FLUSHALL");
    cluster.ask(2, "CONFIG SET maxmemory 4mb");
    let words = ["cluster", "restore", &folder, &cluster.address(1), "--skip-room-check"];
    assert_has(&failing_tool(&words[..4]), &format!("{} has no room", cluster.address(2)));
    assert_eq!(cluster.ask_all("DBSIZE"), ["0", "0"]);
    assert_has(&failing_tool(&words), "may hold a part of the backup");
}

#[test]
fn a_restore_that_fails_midway_is_resumed() {
    let cluster = LocalCluster::start_with(2, 2, "");
    let (folder, keys, mut router) = (cluster.path("backup"), keys_below(16384, 400), cluster.router());
    router.fill(&keys, 40_000);
    assert_eq!(cluster.ask(1, "FT.CREATE titles PREFIX 1 doc: SCHEMA title TEXT"), "OK");
    tool(&["cluster", "backup", &cluster.address(1), &folder]);
    cluster.ask_all("FLUSHALL");
    cluster.ask(2, "CONFIG SET maxmemory 4mb");
    let address = cluster.address(1);
    assert_has(&failing_tool(&["cluster", "restore", &folder, &address, "--skip-room-check"]), "with --resume");
    cluster.ask(2, "CONFIG SET maxmemory 0");
    assert_has(&failing_tool(&["cluster", "restore", &folder, &address]), "must be empty");
    assert_has(&tool(&["cluster", "restore", &folder, &address, "--resume"]), "of the backup already");
    router.assert_filled(&keys);
    // The failure may also come after the last step.
    assert_has(&tool(&["cluster", "restore", &folder, &address, "--resume"]), "had 400 keys of the backup already");
    assert_eq!(cluster.ask(1, "FT._LIST"), "titles");
}

#[test]
fn a_resumed_restore_changes_nothing_that_clients_have_made() {
    let cluster = LocalCluster::start_with(2, 2, "");
    let (folder, address, mut router) = (cluster.path("backup"), cluster.address(1), cluster.router());
    assert_eq!(router.ask("HSET doc:1 title old"), "1");
    for name in ["brief", "other"] {
        assert_eq!(cluster.ask(1, &format!("FT.CREATE {name} PREFIX 1 doc: TEMPORARY 3600 SCHEMA title TEXT")), "OK");
    }
    tool(&["cluster", "backup", &address, &folder]);
    cluster.ask_all("FLUSHALL");
    assert_eq!(cluster.ask(1, "FT.CREATE brief PREFIX 1 doc: SCHEMA name TEXT"), "OK");
    // The key has the name of one in the backup, so no count tells it from a restored one.
    assert_eq!(router.ask("HSET doc:1 name new"), "1");
    let words = ["cluster", "restore", &folder, &address, "--resume", "--accept-loss"];
    assert_has(&failing_tool(&words[..5]), "the index other is left out");
    assert_has(&tool(&words), "Accepted loss: the index other is left out");
    assert_eq!(cluster.ask(1, "FT._LIST"), "brief");
    assert_has(&cluster.ask(1, "FT.INFO brief"), "identifier name");
    assert_eq!(router.ask("HGETALL doc:1"), "name new");
}

#[test]
fn a_resumed_restore_keeps_a_rule_of_which_one_series_has_arrived() {
    let cluster = LocalCluster::start_with(2, 2, "");
    let (folder, mut router) = (cluster.path("backup"), cluster.router());
    for request in ["TS.CREATE {t}a", "TS.CREATE {t}b", "TS.CREATERULE {t}a {t}b AGGREGATION sum 10"] {
        assert_eq!(router.ask(request), "OK");
    }
    let address = cluster.address(1);
    tool(&["cluster", "backup", &address, &folder]);
    cluster.ask_all("FLUSHALL");
    tool(&["import", &folder, &address, "--pattern", "{t}a", "--accept-loss"]);
    // The key might also be a client's own, without the rule.
    let words = ["cluster", "restore", &folder, &address, "--resume", "--accept-loss"];
    assert_has(&failing_tool(&words[..5]), "the target keeps one of the two keys");
    assert_has(&tool(&words), "Restored 1 key");
    assert_eq!([router.ask("TS.ADD {t}a 1 7"), router.ask("TS.ADD {t}a 100 1")], ["1", "100"]);
    assert_has(&router.ask("TS.GET {t}b"), "7");
}
