//! `CONFIG SET appendonly`, and rewrites that replace a lost file.

use crate::{Session, is_waiting, reply};

#[test]
fn a_file_that_cannot_be_created_is_an_error_and_the_old_one_gets_no_gap() {
    let mut session = Session::switched_off();
    session.disk("open 13");
    let answer = session.ask("CONFIG SET appendonly yes");
    assert!(answer.ends_with("'appendonly') - Unable to turn on AOF. Check server logs."), "{answer}");
    assert_eq!(session.ask("CONFIG GET appendonly"), "appendonly no");
    session.run(&["APPEND key er"]);
    session.restart();
    assert_eq!(session.ask("GET key"), "old");
}

#[test]
fn a_failed_start_holds_no_reply_and_is_tried_again() {
    let mut session = Session::switched_off();
    session.disk("open 13");
    session.run(&["CONFIG SET appendonly yes appendfsync write"]);
    session.await_info("aof_last_bgrewrite_status:err");
    session.run(&["CONFIG SET appendfsync always", "APPEND key er"]);
    let mut waiter = session.send(&["WAITAOF 1 0 0"]);
    assert!(is_waiting(&mut waiter));
    session.disk("");
    assert_eq!(reply(&mut waiter), "1 0");
    session.restart();
    assert_eq!(session.ask("GET key"), "newer");
}

#[test]
fn replies_do_not_hang_when_the_very_first_file_cannot_be_created() {
    let mut session = Session::with(&["--appendonly", "no"]);
    session.disk("open 13");
    let mut client =
        session.send(&["CONFIG SET appendonly yes appendfsync no", "CLIENT DURABILITY always", "SET key value"]);
    assert_eq!(reply(&mut client), "OK");
    assert!(reply(&mut client).starts_with("-ERR the append-only file has no base yet"));
    assert_eq!(reply(&mut client), "OK");
    assert_eq!(session.ask("GET key"), "value");
}

#[test]
fn off_and_on_while_a_rewrite_ends_starts_the_file_again() {
    let mut session = Session::start("always");
    session.disk("rename -1 base");
    session.run(&["BGREWRITEAOF"]);
    session.await_log("the disk hangs");
    session.run(&["CONFIG SET appendonly no", "SET key new", "CONFIG SET appendonly yes"]);
    session.disk("");
    session.await_info("aof_rewrite_in_progress:0");
    session.run(&["APPEND key er"]);
    session.restart();
    assert_eq!(session.ask("GET key"), "newer");
}

#[test]
fn switching_off_on_a_full_disk_allows_writes_again() {
    let mut session = Session::start("everysec");
    session.disk("write 28");
    session.run(&["SET key old"]);
    session.await_info("aof_last_write_status:err");
    session.run(&["CONFIG SET appendonly no"]);
    session.await_info("aof_last_write_status:ok");
    session.run(&["SET key new"]);
}

#[test]
fn a_rewrite_makes_a_deleted_folder_anew() {
    let mut session = Session::start("always");
    session.run(&["SET key new"]);
    std::fs::remove_dir_all(session.server.folder().join("appendonlydir")).expect("it is there");
    session.run(&["BGREWRITEAOF"]);
    session.await_info("aof_rewrite_in_progress:0");
    session.run(&["APPEND key er"]);
    session.restart();
    assert_eq!(session.ask("GET key"), "newer");
}

#[test]
fn a_sync_without_space_or_quota_refuses_writes_until_the_file_is_rewritten() {
    for (mode, failure) in [("always", "sync 28"), ("everysec", "sync 122")] {
        let mut session = Session::start(mode);
        session.disk(failure);
        let mut writer = session.send(&["CLIENT DURABILITY always"]);
        assert_eq!(reply(&mut writer), "OK");
        writer.send(b"APPEND key new\r\n").expect("it is sent");
        session.await_info("aof_last_write_status:err");
        assert!(session.ask("SET other 1").starts_with("-MISCONF"), "{mode}");
        assert!(is_waiting(&mut writer), "{mode}");
        session.disk("");
        assert_eq!(reply(&mut writer), "3", "{mode}");
        session.run(&["APPEND key er"]);
        session.restart();
        assert_eq!(session.ask("GET key"), "newer", "{mode}");
    }
}

#[test]
fn a_file_system_that_cannot_sync_folders_is_usable() {
    for failure in ["folder 22", "folder 9"] {
        let mut session = Session::start("always");
        session.disk(failure);
        session.run(&["BGREWRITEAOF"]);
        session.await_info("aof_rewrites:1");
    }
}
