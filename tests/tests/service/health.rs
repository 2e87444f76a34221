//! What service managers learn of the server's health: `simurgh health` and systemd's watchdog.

use super::site::Site;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, assert_has, send, wait_for_reply, wait_until};
use simurgh_tests::server::{HARNESS_VARIABLES, our_tool, repository};
use std::os::unix::net::UnixDatagram;
use std::process::Command;

#[track_caller]
fn assert_health(site: &Site, options: &str, is_healthy: bool, text: &str) {
    let line =
        format!("health --bind 127.0.0.1 --port {} --dir {} {options}", site.address.port(), site.folder.display());
    let (is_good, output) = our_tool(&line.split_whitespace().collect::<Vec<_>>());
    assert_has(&output, text);
    assert_eq!(is_good, is_healthy);
}

#[test]
fn health_takes_the_address_and_password_from_the_configuration() {
    let mut site = Site::new("ours");
    assert_eq!(ask(&mut site.start("--requirepass secret --unixsocket socket"), "AUTH secret"), "OK");
    assert_health(&site, "--requirepass secret", true, "is ready");
    assert_health(&site, "--requirepass secret --port 0 --unixsocket socket", true, "is ready");
    assert_health(&site, "", true, "asks for a password");
    assert_health(&site, "--requirepass other", false, "WRONGPASS");
    assert_health(&site, "--port 0", false, "no port, tls-port or unixsocket");
    site.stop();
    assert_health(&site, "--unixsocket socket", false, "cannot connect");
}

#[test]
fn health_logs_in_as_a_named_user() {
    let mut site = Site::new("ours");
    site.write("a.conf", "user default off\nuser probe on >secret +ping +info\n");
    site.start("a.conf");
    assert_health(&site, "--user probe --pass secret", true, "is ready");
    assert_health(&site, "--user probe --pass other", false, "WRONGPASS");
}

#[test]
fn health_fails_while_data_loads_and_without_a_reply() {
    let mut site = Site::new("ours");
    assert_eq!(ask(&mut site.start("--appendonly no --enable-debug-command yes"), "DEBUG POPULATE 10000"), "OK");
    site.stop();
    assert_has(&ask(&mut site.start("--appendonly no --key-load-delay 20000"), "PING"), "LOADING");
    assert_health(&site, "", false, "LOADING");
    site.signal("STOP");
    assert_health(&site, "", false, "no reply");
}

/// Starts the server in a container's namespaces, as process 1 or under `init`. Its port and address are arguments.
fn start_contained(site: &mut Site, init: &[&str], arguments: &str) {
    let unshare = ["unshare", "--map-root-user", "--net", "--pid", "--kill-child", "--mount-proc"];
    let loopback = repository().join("tests/gate/loopback.py");
    site.wrap(&[&unshare[..], &["python3", loopback.to_str().unwrap()], init].concat());
    site.spawn(arguments);
    site.wait_for_output("Ready to accept connections");
}

/// Runs our program in the server's container. It has the default port to itself there.
fn run_contained(site: &Site, variables: &[&str], arguments: &str) -> (bool, String) {
    let first = std::fs::read_to_string(format!("/proc/{0}/task/{0}/children", site.pid())).unwrap();
    let mut command = Command::new("nsenter");
    command.args(["--target", first.trim(), "--user", "--preserve-credentials", "--net", "--pid", "--mount", "--wd"]);
    command.arg("env").args(HARNESS_VARIABLES.map(|name| format!("-u{name}"))).args(variables);
    let output = command.arg(&site.program).args(arguments.split_whitespace()).output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[track_caller]
fn assert_contained_health(site: &Site, variables: &[&str], options: &str, is_healthy: bool, text: &str) {
    let (is_good, output) = run_contained(site, variables, &format!("health {options}"));
    assert_has(&output, text);
    assert_eq!(is_good, is_healthy);
}

#[test]
#[ignore = "needs user namespaces and Python"]
fn health_in_a_container_takes_the_arguments_of_the_server() {
    let mut site = Site::new("ours");
    start_contained(&mut site, &[], "--bind 127.0.0.2 --requirepass secret --user app on >word");
    assert_contained_health(&site, &[], "", true, "asks for a password");
    assert_contained_health(&site, &["SIMURGH_REQUIREPASS=secret"], "", true, "is ready");
    assert_contained_health(&site, &["SIMURGH_REQUIREPASS=other"], "", false, "WRONGPASS");
    assert_contained_health(&site, &["SIMURGH_PORT=1"], "", false, "cannot connect");
    assert_contained_health(&site, &[], "--pass secret", false, "cannot connect");
}

#[test]
#[ignore = "needs user namespaces and Python"]
fn health_in_a_container_finds_the_file_of_a_server_under_an_init_and_outlasts_its_password() {
    let mut site = Site::new("ours");
    site.write("a.conf", "requirepass secret\n");
    start_contained(&mut site, &["sh", "-c", r#""$@"; exit"#, "--"], "a.conf");
    assert_contained_health(&site, &[], "", true, "is ready");
    let change = format!("cli -p {} CONFIG SET requirepass other", site.address.port());
    assert_has(&run_contained(&site, &["REDISCLI_AUTH=secret"], &change).1, "OK");
    assert_contained_health(&site, &[], "", true, "asks for a password");
}

#[test]
#[ignore = "needs user namespaces and Python"]
fn health_takes_no_arguments_from_a_server_that_a_service_manager_has_started() {
    let mut site = Site::new("ours");
    start_contained(&mut site, &["sh", "-c", r#""$@"; exit"#, "manager"], "");
    assert_contained_health(&site, &[], "", false, "cannot connect");
}

fn start_watched(site: &mut Site, options: &str) -> (TestClient, UnixDatagram) {
    let path = site.folder.join("notify");
    let systemd = UnixDatagram::bind(&path).unwrap();
    systemd.set_nonblocking(true).unwrap();
    site.wrap(&[&format!("NOTIFY_SOCKET={}", path.display()), "WATCHDOG_USEC=400000"]);
    (site.start(&format!("--supervised systemd {options}")), systemd)
}

/// Reads all waiting notifications, and says whether one was for the watchdog.
fn was_fed(systemd: &UnixDatagram) -> bool {
    let (mut message, mut found) = ([0; 256], false);
    while let Ok(length) = systemd.recv(&mut message) {
        found |= message[..length].starts_with(b"WATCHDOG=1");
    }
    found
}

#[test]
fn the_watchdog_is_not_fed_while_one_core_is_stuck() {
    let mut site = Site::new("ours");
    let (mut client, systemd) = start_watched(&mut site, "--threads 3 --enable-debug-command yes");
    wait_until("a sign of life", || was_fed(&systemd));
    send(&mut client, "DEBUG SLEEP 600");
    wait_until("silence and a warning", || {
        std::thread::sleep(std::time::Duration::from_secs(1));
        !was_fed(&systemd) && site.read("output").contains("has run no other task")
    });
}

#[test]
fn the_watchdog_is_fed_during_an_endless_script() {
    let mut site = Site::new("ours");
    let (mut client, systemd) = start_watched(&mut site, "--threads 1 --busy-reply-threshold 10");
    send(&mut client, ["EVAL", "while true do end", "0"]);
    wait_for_reply(&mut TestClient::connect(site.address).unwrap(), "GET key", "BUSY");
    for _ in 0..5 {
        wait_until("a sign of life", || was_fed(&systemd));
    }
}
