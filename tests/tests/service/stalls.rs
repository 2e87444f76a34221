//! A file, a name server or a reader of the log hangs, and other clients are served meanwhile. Each server has one core.
//! A named pipe stands for a hanging file: opening it blocks until its other end is opened.

use super::site::Site;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, assert_has, connect_raw, http_get, info, is_silent, read, send, wait_until};
use simurgh_tests::server::free_address;
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::process::Command;

fn replace_with_pipe(site: &Site, name: &str) {
    let _ = std::fs::remove_file(site.folder.join(name));
    assert!(Command::new("mkfifo").arg(site.folder.join(name)).status().unwrap().success());
}

/// A new client can write, and can run commands that take every shard or change the configuration.
#[track_caller]
fn assert_serves(site: &Site) {
    let mut other = TestClient::connect(site.address).unwrap();
    for request in ["SET key value", "CONFIG SET hz 11", "ACL SETUSER other on"] {
        assert_eq!(ask(&mut other, request), "OK");
    }
}

/// Sends a request that hangs, with another one behind it.
#[track_caller]
fn hang(site: &Site, client: &mut TestClient, request: &str) {
    send(client, format!("{request}\r\nECHO behind"));
    assert!(is_silent(client));
    assert_serves(site);
    assert!(is_silent(client));
}

#[test]
fn a_hanging_acl_file_stops_only_acl_load() {
    let mut site = Site::new("ours");
    site.write("users", "");
    let mut client = site.start("--threads 1 --aclfile users --audit-file audit");
    replace_with_pipe(&site, "users");
    hang(&site, &mut client, "ACL LOAD");
    site.write("users", "user loaded on nopass\n");
    assert_eq!([read(&mut client), read(&mut client)], ["OK", "behind"]);
    assert_eq!(ask(&mut client, "ACL USERS"), "default loaded");

    hang(&site, &mut client, "ACL LOAD");
    site.write("users", "nonsense\n");
    assert_has(&read(&mut client), "no change to the previously active ACL rules");
    assert_eq!(read(&mut client), "behind");
    assert_has(&info(&mut client, "cmdstat_acl|load"), "failed_calls=1");
    assert_eq!(info(&mut client, "errorstat_ERR"), "count=1");
    wait_until("the failure in the audit file", || {
        site.read("audit").contains(r#""event":"failed","user":"default","command":"acl|load""#)
    });
}

#[test]
fn a_hanging_configuration_file_stops_only_those_who_save() {
    let mut site = Site::new("ours");
    site.write("server.conf", "threads 1\naclfile users\n");
    site.write("users", "");
    let mut client = site.start("server.conf");
    replace_with_pipe(&site, "server.conf");
    hang(&site, &mut client, "CONFIG REWRITE");
    let mut saver = TestClient::connect(site.address).unwrap();
    hang(&site, &mut saver, "ACL SAVE");
    site.write("server.conf", "# mine\n");
    assert_eq!([read(&mut client), read(&mut saver)], ["OK", "OK"]);
    assert_has(&site.read("server.conf"), "hz 11");
    assert_has(&site.read("users"), "user other on");
}

#[test]
fn a_hanging_command_does_not_hold_up_the_stop() {
    let mut site = Site::new("ours");
    site.write("users", "");
    let mut client = site.start("--threads 1 --aclfile users");
    replace_with_pipe(&site, "users");
    hang(&site, &mut client, "ACL LOAD");
    site.stop();
    assert_eq!(read(&mut client), "closed");
}

#[test]
fn in_a_transaction_the_files_are_written_before_exec_replies() {
    let mut site = Site::new("ours");
    site.write("server.conf", "");
    let mut client = site.start("server.conf");
    for request in ["MULTI", "CONFIG SET hz 12", "CONFIG REWRITE", "PING"] {
        ask(&mut client, request);
    }
    assert_eq!(ask(&mut client, "EXEC"), "OK OK PONG");
    assert_has(&site.read("server.conf"), "hz 12");
}

#[test]
fn a_slow_name_in_bind_stops_only_its_config_set_and_undoes_no_other_change() {
    let mut site = Site::new("ours");
    site.inject("");
    let mut client = site.start("--threads 1");
    site.write("failing", "lookup -1");
    hang(&site, &mut client, "CONFIG SET bind localhost");
    site.write("failing", "");
    assert_eq!([read(&mut client), read(&mut client)], ["OK", "behind"]);
    assert_eq!([ask(&mut client, "CONFIG GET bind"), ask(&mut client, "CONFIG GET hz")], ["bind localhost", "hz 11"]);
}

#[test]
fn a_hanging_file_of_a_full_sync_stops_only_its_replica() {
    for operation in ["read", "unlink"] {
        let mut site = Site::new("ours");
        site.inject(&format!("{operation} -1 temp-full-sync"));
        site.start("--threads 1 --repl-diskless-sync no");
        let mut replica = TestClient::connect(site.address).unwrap();
        send(&mut replica, "SYNC");
        wait_until("the file", || site.read("output").contains("the disk hangs"));
        assert_serves(&site);
    }
}

#[test]
fn a_hanging_log_stops_nobody_and_says_what_it_has_dropped() {
    const FLOOD: &str = "for i = 1, 3000 do redis.log(redis.LOG_WARNING, i .. string.rep('x', 1000)) end";
    let mut site = Site::new("ours");
    let mut client = site.start("--threads 1 --logfile log");
    wait_until("the start", || site.read("log").contains("Ready to accept"));
    assert_eq!(ask(&mut client, &["EVAL", "redis.log(redis.LOG_WARNING, 'before the stall')", "0"]), "Nil");
    wait_until("the line", || site.read("log").contains("before the stall"));
    replace_with_pipe(&site, "log");
    assert_eq!(ask(&mut client, &["EVAL", FLOOD, "0"]), "Nil");
    assert_serves(&site);

    // With a writer of its own, the pipe does not end between two lines.
    let pipe = std::fs::File::options().read(true).write(true).open(site.folder.join("log")).unwrap();
    let (mut kept, mut lines) = (0, BufReader::new(pipe).lines().map(Result::unwrap));
    let notice = lines.find(|line| {
        kept += usize::from(line.contains("xxx"));
        line.contains("were dropped")
    });
    assert_has(&notice.unwrap(), &format!(" {} lines of the log were dropped", 3000 - kept));
}

fn readiness(http: SocketAddr) -> String {
    http_get(http, "/readyz")
}

#[test]
fn a_node_that_accepts_no_clients_is_not_ready() {
    let (mut site, http) = (Site::new("ours"), free_address().unwrap());
    site.inject("");
    assert_eq!(ask(&mut site.start(&format!("--http-port {}", http.port())), "PING"), "PONG");
    site.write("failing", "accept -1");
    let _waiting = connect_raw(site.address);
    wait_until("the failed check", || {
        std::thread::sleep(std::time::Duration::from_millis(200));
        readiness(http).contains("listener: ")
    });
    site.write("failing", "");
    wait_until("readiness", || readiness(http).starts_with("HTTP/1.1 200"));
}
