//! Keys that exist or have expired, and the options that choose what is written.

use super::{digest, library, path_in, save, server_with};
use simurgh_tests::kit::{ask_ok, assert_has, connect, failing_tool, tool, wait_for_reply};

#[test]
fn keys_that_exist_are_kept_and_reported_unless_they_are_replaced() {
    let source = server_with(&[], &["DEBUG POPULATE 30", "SELECT 1", r#"SET "a\x1b[2J" new"#]);
    let target = server_with(&[], &["DEBUG POPULATE 20 key 3", "SELECT 1", r#"SET "a\x1b[2J" old"#]);
    let (file, address, list) = (save(&source), target.address.to_string(), path_in(&target, "existing"));
    let before = digest(&target);
    let output = tool(&["import", &file, &address, "--dry-run"]);
    assert_has(&output, "would be kept: 21 keys");
    assert_has(&output, "Would import 10 keys");
    assert_has(&tool(&["import", &file, &address, "--dry-run", "--replace"]), "would be overwritten: 21 keys");
    let output = tool(&["import", &file, &address, "--pattern", "a*"]);
    assert_has(&output, r#""a\x1b[2J" in database 1"#);
    assert_eq!((output.contains('\x1b'), digest(&target)), (false, before));

    let output = tool(&["import", &file, &address, "--existing", &list]);
    assert_has(&output, "and 11 more");
    assert_has(&output, "Imported 10 keys");
    assert_eq!(std::fs::read_to_string(&list).unwrap().lines().count(), 21);
    assert_eq!(ask_ok(&mut connect(&target), "MGET key:0 key:29"), "val value:29");
    assert_has(&failing_tool(&["import", &file, &address, "--existing", &list]), "is there already");
    assert_has(&failing_tool(&["import", &file, &address, "--existing", &list, "--replace"]), "add --dry-run");
    assert_has(&failing_tool(&["import", &file, &format!("{address}/1")]), "leave the database out");

    assert_has(&tool(&["import", &file, &address, "--replace"]), "Imported 31 keys");
    assert_eq!(digest(&target), digest(&source));
}

#[test]
fn patterns_choose_keys_and_expired_keys_are_counted() {
    let commands =
        ["DEBUG SET-ACTIVE-EXPIRE 0", "MSET a:1 1 b:1 1 c:1 1", "SET a:brief 1 PX 1", &library("lib", "f", 1)];
    let (source, target) = (server_with(&[], &commands), server_with(&[], &[]));
    let (file, address, mut client) = (save(&source), target.address.to_string(), connect(&target));
    wait_for_reply(&mut connect(&source), "EXISTS a:brief", "0");
    let output = tool(&["import", &file, &address, "--pattern", "a:*", "--pattern", "[b]:?", "--skip-functions"]);
    assert_has(&output, "have expired or are empty: 1 key.");
    assert_has(&output, "match no pattern: 1 key.");
    assert_has(&output, "Imported 2 keys and 0 libraries.");
    assert_eq!(ask_ok(&mut client, "MGET a:1 b:1 c:1 a:brief"), "1 1 Nil Nil");
    assert_has(&tool(&["import", &file, &address, "--dry-run"]), "Would import 1 key and 1 library.");
    assert_eq!(ask_ok(&mut client, "FUNCTION LIST"), "");
}
