//! SHUTDOWN and signals while the append-only file starts or the disk is full.

use crate::Session;
use std::process::Command;

const REFUSED: &str = "-ERR Errors trying to SHUTDOWN. Check logs.";

fn on_full_disk(mode: &str, failure: &str) -> Session {
    let mut session = Session::start(mode);
    session.run(&["SET key old", "WAITAOF 1 0 0"]);
    session.disk(failure);
    let _writer = session.send(&["SET other 1"]);
    session.await_info("aof_last_write_status:err");
    session
}

#[test]
fn a_stop_finishes_the_first_base() {
    for (by_signal, before) in [(true, "PING"), (false, "PING"), (true, "BGSAVE")] {
        let mut session = Session::switched_off();
        session.run(&["CONFIG SET rdb-key-save-delay 100000000", before, "CONFIG SET appendonly yes", "APPEND key er"]);
        if by_signal {
            assert!(session.server.terminate().expect("it ends").success());
        } else {
            session.server.shut_down().expect("it ends");
        }
        session.restart();
        assert_eq!(session.ask("GET key"), "newer");
    }
}

#[test]
fn a_stop_without_a_first_base_needs_force() {
    let mut session = Session::switched_off();
    session.disk("write 28 base");
    session.run(&["MULTI", "CONFIG SET appendonly yes", "EXEC"]);
    assert_eq!(session.ask("SHUTDOWN NOSAVE"), REFUSED);
    session.run(&["APPEND key er"]);
    let _stopper = session.send(&["SHUTDOWN FORCE"]);
    session.await_exit();
    assert!(session.server.has_logged("the latest writes are missing"));
    session.restart();
    assert_eq!(session.ask("GET key"), "old");
}

#[test]
fn sigterm_on_a_full_disk_ends_with_code_1() {
    for (mode, failure) in [("everysec", "write 28"), ("always", "write 28"), ("always", "sync 28")] {
        let mut session = on_full_disk(mode, failure);
        assert_eq!(session.server.terminate().expect("it ends").code(), Some(1), "{mode}, {failure}");
        session.restart();
        assert_eq!(session.ask("GET key"), "old");
    }
}

#[test]
fn on_a_full_disk_a_stop_that_must_save_is_refused_and_nosave_ends() {
    let mut session = on_full_disk("everysec", "write 28");
    session.run(&["CONFIG SET save \"3600 1\"", "BGREWRITEAOF"]);
    assert_eq!(session.ask("SHUTDOWN"), REFUSED);
    assert_eq!(session.ask("GET key"), "old");
    session.server.shut_down().expect("it ends");
}

#[test]
fn a_second_sigint_ends_a_stop_that_hangs() {
    let mut session = Session::with(&["--appendonly", "no", "--save", "3600 1"]);
    let info = session.ask("INFO server");
    let id = info.lines().find_map(|line| line.strip_prefix("process_id:")).expect("INFO has it");
    let interrupt = || assert!(Command::new("kill").args(["-INT", id]).status().expect("kill runs").success());
    session.disk("sync -1");
    interrupt();
    session.await_log("the disk hangs");
    interrupt();
    session.await_exit();
}
