//! Signals, the background, the log, and what scripts read from the binary.

use super::site::Site;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, assert_has, info_number, is_silent, send, wait_for_reply, wait_until};
use simurgh_tests::server::our_tool;
use std::os::unix::net::UnixDatagram;
use std::os::unix::process::ExitStatusExt;
use std::time::Duration;

fn signals_do_what_they_do_to_redis(program: &str) {
    let mut site = Site::new(program);
    let mut client = site.start("--appendonly no");
    assert_eq!(ask(&mut client, "SET key value"), "OK");
    for signal in ["HUP", "PIPE", "USR2", "ALRM", "CHLD", "WINCH", "CONT"] {
        site.signal(signal);
        assert_eq!(ask(&mut client, "PING"), "PONG", "{signal}");
    }
    site.signal("INT");
    assert!(site.end().success());
    assert_eq!(ask(&mut site.start("--appendonly no"), "GET key"), "value");
    site.signal("USR1");
    assert_eq!(site.end().signal(), Some(10));
}
test_ours_and!(["redis-8.2"], signals_do_what_they_do_to_redis);

fn shutdown_on_sigterm_decides_about_the_last_snapshot(program: &str) {
    let mut site = Site::new(program);
    for (options, is_saved) in [("--shutdown-on-sigterm nosave", false), ("--save --shutdown-on-sigterm save", true)] {
        assert_eq!(ask(&mut site.start(options), "SET key value"), "OK");
        site.stop();
        assert_eq!(site.has("dump.rdb"), is_saved);
    }
}
test_ours_and!(["redis-8.2"], shutdown_on_sigterm_decides_about_the_last_snapshot);

fn a_second_sigint_ends_a_slow_stop(program: &str) {
    let mut site = Site::new(program);
    let mut client = site.start("--appendonly no --rdb-key-save-delay 100000 --enable-debug-command yes");
    assert_eq!(ask(&mut client, "DEBUG POPULATE 10000"), "OK");
    site.signal("INT");
    wait_until("the stop", || site.read("output").contains("Saving the final"));
    site.signal("INT");
    assert_eq!(site.end().code(), Some(1));
    assert_has(&site.read("output"), "You insist");
}
test_ours_and!(["redis-8.2"], a_second_sigint_ends_a_slow_stop);

fn the_log_file_comes_back_after_mv(program: &str) {
    let mut site = Site::new(program);
    let mut client = site.start("--logfile log");
    std::fs::rename(site.folder.join("log"), site.folder.join("log.1")).unwrap();
    ask(&mut client, r#"EVAL "redis.log(redis.LOG_WARNING, 'rotated')" 0"#);
    wait_until("the line", || site.read("log").contains("rotated"));
}
test_ours_and!(["redis-8.2"], the_log_file_comes_back_after_mv);

fn syslog_gets_the_log_with_name_and_facility(program: &str) {
    let mut site = Site::new(program);
    let syslog = UnixDatagram::bind(site.folder.join("syslog")).unwrap();
    syslog.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    // In a private /dev, the C library finds the test's socket instead of the machine's.
    let script = r#"mount -t tmpfs none /dev && ln -s "$PWD/syslog" /dev/log && exec "$0" "$@""#;
    site.wrap(&["unshare", "--map-root-user", "--mount", "sh", "-c", script]);
    site.spawn("--syslog-enabled yes --syslog-ident cache --syslog-facility local3");
    let mut lines = std::iter::repeat_with(|| {
        let mut message = [0; 4096];
        let length = syslog.recv(&mut message).unwrap();
        String::from_utf8_lossy(&message[..length]).into_owned()
    });
    let line = lines.find(|line| line.contains("Ready")).unwrap();
    assert_has(&line, "<157>");
    assert_has(&line, &format!("cache[{}]: Ready to accept connections", site.pid()));
}
test_ours_and!(["redis-8.2"], syslog_gets_the_log_with_name_and_facility, ignore = "needs user namespaces");

/// Stops a daemon, also when the test fails.
struct Daemon(TestClient);

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.0.ask(&["SHUTDOWN"]);
    }
}

fn daemonize_returns_and_leaves_a_server_with_a_pid_file(program: &str) {
    let mut site = Site::new(program);
    let arguments = "--daemonize yes --pidfile pid --logfile log";
    let mut daemon = Daemon(site.start(arguments));
    assert!(site.end().success());
    let pid = info_number(&mut daemon.0, "process_id");
    assert_ne!(pid, u64::from(site.pid()));
    assert_eq!(site.read("pid"), format!("{pid}\n"));
    drop(daemon);
    wait_until("the end", || !site.has("pid"));
    assert!(site.has("dump.rdb"));
}
test_ours_and!(["redis-8.2"], daemonize_returns_and_leaves_a_server_with_a_pid_file);

#[test]
fn a_second_daemon_logs_its_refusal_and_leaves_the_pid_file() {
    let mut site = Site::new("ours");
    let arguments = "--daemonize yes --pidfile pid --logfile log";
    let mut daemon = Daemon(site.start(arguments));
    let pid = info_number(&mut daemon.0, "process_id");
    site.spawn(arguments);
    wait_until("the refusal", || site.read("log").contains("in use by another server"));
    assert_eq!(site.read("pid"), format!("{pid}\n"));
}

#[test]
fn the_server_stops_when_its_supervisor_ends() {
    let mut site = Site::new("ours");
    let mut client = site.start("--enable-debug-command yes --appendfsync always");
    assert_eq!(ask(&mut client, "SET key value"), "OK");
    assert!(!ask(&mut client, "DEBUG STOP-SUPERVISOR").starts_with("ERR"));
    assert!(!site.end().success());
    assert_has(&site.read("output"), "the supervisor of the background tasks has ended");
    assert_eq!(ask(&mut site.start(""), "GET key"), "value");
}

fn the_version_stands_where_scripts_look_for_it(program: &str) {
    let mut site = Site::new(program);
    site.spawn("--version");
    assert!(site.end().success());
    assert_eq!(site.read("output").split(' ').nth(2), Some("v=8.2.3"));
}
test_ours_and!(["redis-8.2"], the_version_stands_where_scripts_look_for_it);

#[test]
fn each_subcommand_has_its_own_help() {
    for name in ["check-config", "check-aof", "check-rdb", "convert", "backup", "restore", "rebuild-manifest"] {
        let (is_good, help) = our_tool(&[name, "--help"]);
        assert!(is_good && help.starts_with(&format!("Usage: simurgh {name} ")), "{help}");
        assert_has(&help, "Example");
    }
}

fn sigterm_with_save_points_waits_for_a_script_until_the_operator_ends_it(program: &str) {
    for (body, remedy, saves) in [("", "SCRIPT KILL", true), ("redis.call('SET', 'half', 1)", "SHUTDOWN NOSAVE", false)]
    {
        let mut site = Site::new(program);
        let mut script = site.start("--busy-reply-threshold 10");
        let mut operator = TestClient::connect(site.address).unwrap();
        send(&mut script, ["EVAL", &format!("{body} while true do end"), "0"]);
        wait_for_reply(&mut operator, "GET key", "BUSY");
        site.signal("TERM");
        assert!(is_silent(&mut script));
        send(&mut operator, remedy);
        assert!(site.end().success());
        assert_eq!(site.has("dump.rdb"), saves);
    }
}
test_ours_and!(["redis-8.2"], sigterm_with_save_points_waits_for_a_script_until_the_operator_ends_it);

#[test]
fn a_panic_during_debug_reload_ends_the_process_and_loses_nothing() {
    let mut site = Site::new("ours");
    site.inject("");
    let mut client = site.start("--enable-debug-command yes");
    assert_eq!(ask(&mut client, "SET key value"), "OK");
    site.inject("overcount 1 .rdb");
    assert_eq!(ask(&mut client, "DEBUG RELOAD"), "closed");
    assert!(!site.end().success());
    assert_has(&site.read("output"), "panicked");
    site.inject("");
    assert_eq!(ask(&mut site.start(""), "GET key"), "value");
}
