//! Signals to each process of an upgrade, and the service as its supervisor sees it.

use super::fixture::*;
use simurgh_tests::kit::*;
use simurgh_tests::server::Server;

/// A server that keeps its data only through an orderly stop.
fn saving_server() -> Server {
    start(&["--appendonly", "no", "--save", "3600 1", "--pidfile", "pid"])
}

/// Begins an upgrade that stays in its copy until `rdb-key-save-delay` is 0. Also returns the new process.
fn stuck_in_copy(server: &Server) -> (UpgradeRun, String) {
    ask_ok(&mut connect(server), "SET k v");
    ask_ok(&mut connect(server), "CONFIG SET rdb-key-save-delay 600000000");
    let mut run = UpgradeRun::of_script(server, REAL, SHORT);
    let new = run.reach("Copying");
    (run, new)
}

fn in_probation(server: &Server) -> (UpgradeRun, String) {
    let mut run = UpgradeRun::of_script(server, REAL, ENDLESS);
    let new = run.reach("Handed over");
    ask_ok(&mut connect(server), "SET k v");
    (run, new)
}

#[track_caller]
fn assert_kept(mut server: Server) {
    server.launch().unwrap();
    assert_eq!(ask(&mut connect(&server), "GET k"), "v");
}

#[test]
fn the_first_process_stands_for_the_service_after_several_upgrades() {
    let mut server = saving_server();
    let (first, pid_file) = (serving_process(&server), server.folder().join("pid"));
    upgrade(&server);
    let second = serving_process(&server);
    upgrade(&server);
    wait_for_end(&second);
    assert_eq!(std::fs::read_to_string(&pid_file).unwrap().trim(), first);
    assert_has(&std::fs::read_to_string(format!("/proc/{first}/cmdline")).unwrap(), "--stand-in");
    let second_start = ["--port", "0", "--unixsocket", "second.sock", "--dir", server.folder().to_str().unwrap()];
    assert_has(&failing_tool(&second_start), "in use by another server");
    ask_ok(&mut connect(&server), "SET k v");
    assert!(server.terminate().unwrap().success());
    assert!(!pid_file.exists() && !server.folder().join("temp-upgrade.sock").exists());
    assert_kept(server);
}

#[test]
fn a_crash_after_the_upgrade_shows_in_the_exit_code() {
    let mut server = saving_server();
    upgrade(&server);
    signal("KILL", &serving_process(&server));
    assert_eq!(server.terminate().unwrap().code(), Some(128 + 9));
}

#[test]
fn sigterm_during_the_probation_stops_the_server_in_order() {
    for earlier_upgrades in 0..2 {
        let mut server = saving_server();
        (0..earlier_upgrades).for_each(|_| drop(upgrade(&server)));
        let (run, _) = in_probation(&server);
        assert!(server.terminate().unwrap().success());
        run.succeeds("was told to stop");
        assert_kept(server);
    }
}

#[test]
fn killing_the_first_process_stops_the_new_one_in_order() {
    let mut server = saving_server();
    let (run, new) = in_probation(&server);
    server.kill();
    run.fails("the server has ended");
    wait_for_end(&new);
    assert_kept(server);
}

#[test]
fn a_test_leaves_no_upgraded_process_behind_even_if_it_cannot_stop() {
    let server = saving_server();
    upgrade(&server);
    let new = serving_process(&server);
    signal("STOP", &new);
    drop(server);
    wait_for_end(&new);
}

#[test]
fn killing_a_later_old_process_during_the_probation_leaves_the_new_one_serving() {
    let mut server = saving_server();
    upgrade(&server);
    let old = serving_process(&server);
    let (_run, new) = in_probation(&server);
    signal("KILL", &old);
    wait_for_end(&old);
    assert_eq!(serving_process(&server), new);
    upgrade(&server);
    assert!(server.terminate().unwrap().success());
    assert_kept(server);
}

#[test]
fn the_end_of_the_old_process_during_the_copy_ends_the_new_one() {
    for name in ["KILL", "TERM"] {
        let mut server = start(&["--appendonly", "yes", "--save", ""]);
        let (_run, new) = stuck_in_copy(&server);
        signal(name, &serving_process(&server));
        wait_for_end(&new);
        wait_until("the end", || !server.is_alive());
        assert_kept(server);
    }
}

#[test]
fn an_upgrade_goes_on_without_the_tool() {
    let server = start(&[]);
    // As a tool leaves it that was killed while it waited for the server.
    drop(std::os::unix::net::UnixListener::bind(server.folder().join("temp-upgrade.sock")).unwrap());
    let (run, new) = stuck_in_copy(&server);
    drop(run);
    ask_ok(&mut connect(&server), "CONFIG SET rdb-key-save-delay 0");
    wait_until("the upgrade", || server.log().contains("has passed its probation"));
    assert_eq!(serving_process(&server), new);
}

#[test]
fn a_failure_during_the_pause_closes_no_connection() {
    let server = start(&["--appendonly", "yes"]);
    let mut client = connect(&server);
    UpgradeRun::of_script(&server, &format!("ulimit -c 0; ulimit -f 0; {REAL} >/dev/null 2>&1"), SHORT)
        .fails("Rolled back");
    assert_eq!(ask(&mut client, "INCR n"), "1");
}

#[test]
fn a_rollback_that_cannot_start_keeps_the_data_and_tries_again() {
    let server = start(&["--appendonly", "no", "--audit-file", "audit"]);
    let ((mut run, new), audit) = (in_probation(&server), server.folder().join("audit"));
    wait_until("a folder in place of the file", || {
        std::fs::remove_file(&audit).is_ok() && std::fs::create_dir(&audit).is_ok()
    });
    signal("KILL", &new);
    run.reach("cannot write the audit file");
    std::fs::remove_dir(&audit).unwrap();
    run.fails("Rolled back");
    assert_eq!(ask(&mut connect(&server), "GET k"), "v");
}
