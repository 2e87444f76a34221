//! Socket activation. The test is the service manager: it owns the socket, and a shell passes it on as descriptor 3.

use super::site::Site;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, assert_has, is_silent, read, send, wait_until};
use std::io::{Read, Write};
use std::net::{TcpListener, UdpSocket};
use std::os::fd::AsFd;
use std::os::unix::net::{UnixDatagram, UnixListener, UnixStream};

const PASS_SOCKET: [&str; 3] = ["sh", "-c", r#"LISTEN_PID=$$ LISTEN_FDS=1 exec "$0" "$@" 3<&0 </dev/null"#];

fn activate(site: &mut Site, socket: &impl AsFd) {
    site.input = Some(socket.as_fd().try_clone_to_owned().unwrap());
    site.wrap(&PASS_SOCKET);
}

/// A site on a socket of the test, whose disk fails as the file `failing` says, and the socket for its notifications.
fn supervised_site() -> (Site, UnixDatagram) {
    let (mut site, socket) = (Site::new("ours"), TcpListener::bind("127.0.0.1:0").unwrap());
    site.address = socket.local_addr().unwrap();
    site.input = Some(socket.into());
    let notify = site.folder.join("notify");
    let systemd = UnixDatagram::bind(&notify).unwrap();
    systemd.set_nonblocking(true).unwrap();
    site.inject("");
    site.wrapper.push(format!("NOTIFY_SOCKET={}", notify.display()));
    site.wrapper.extend(PASS_SOCKET.map(str::to_owned));
    (site, systemd)
}

#[test]
fn a_connection_waits_from_the_signal_until_the_next_server_has_its_data() {
    // With a load delay, a server on its own sockets answers -LOADING at once.
    const OPTIONS: &str = "--appendonly no --supervised systemd --shutdown-on-sigterm save --key-load-delay 1";
    let (mut site, systemd) = supervised_site();
    site.spawn(OPTIONS);
    assert_eq!(ask(&mut TestClient::connect(site.address).unwrap(), "SET key value"), "OK");
    site.write("failing", "sync -1 .rdb");
    site.signal("TERM");
    wait_until("the last snapshot", || site.read("output").contains("the disk hangs"));
    let mut message = [0; 256];
    wait_until("STOPPING=1", || {
        systemd.recv(&mut message).is_ok_and(|length| message[..length].ends_with(b"STOPPING=1\n"))
    });

    let mut client = TestClient::connect(site.address).unwrap();
    send(&mut client, "GET key");
    assert!(is_silent(&mut client));
    site.write("failing", "");
    assert!(site.end().success());
    site.write("failing", "read -1 dump.rdb");
    site.spawn(OPTIONS);
    wait_until("the load", || site.read("output").contains("the disk hangs"));
    assert!(is_silent(&mut client));
    site.write("failing", "");
    assert_eq!(read(&mut client), "value");
}

#[test]
fn waiting_connections_are_served_if_the_stop_fails() {
    let (mut site, _systemd) = supervised_site();
    site.spawn("--appendonly no --shutdown-on-sigterm save");
    assert_eq!(ask(&mut TestClient::connect(site.address).unwrap(), "SET key value"), "OK");
    site.write("failing", "sync -1 .rdb");
    site.signal("TERM");
    wait_until("the last snapshot", || site.read("output").contains("the disk hangs"));
    let mut client = TestClient::connect(site.address).unwrap();
    send(&mut client, "GET key");
    assert!(is_silent(&mut client));
    // In one step: with an empty file in between, the sync would succeed.
    site.write("next", "sync 5 .rdb");
    std::fs::rename(site.folder.join("next"), site.folder.join("failing")).unwrap();
    assert_eq!(read(&mut client), "value");
}

#[test]
fn a_request_sent_before_the_start_is_answered_and_the_socket_outlives_the_server() {
    let (mut site, socket) = (Site::new("ours"), TcpListener::bind("127.0.0.1:0").unwrap());
    site.address = socket.local_addr().unwrap();
    for count in ["1", "2"] {
        let mut client = TestClient::connect(site.address).unwrap();
        send(&mut client, "INCR starts");
        activate(&mut site, &socket);
        site.spawn("--bind * --appendonly yes");
        assert_eq!(read(&mut client), count);
        assert_has(&ask(&mut client, "CONFIG SET bind 127.0.0.2"), "Failed to bind");
        site.stop();
    }
}

#[test]
fn the_file_of_an_activated_unix_socket_stays() {
    let mut site = Site::new("ours");
    let socket = UnixListener::bind(site.folder.join("s")).unwrap();
    let mut client = UnixStream::connect(site.folder.join("s")).unwrap();
    client.set_read_timeout(Some(std::time::Duration::from_secs(60))).unwrap();
    client.write_all(b"PING\r\nQUIT\r\n").unwrap();
    activate(&mut site, &socket);
    site.start("--unixsocket s");
    let mut replies = String::new();
    client.read_to_string(&mut replies).unwrap();
    assert_eq!(replies, "+PONG\r\n+OK\r\n");
    site.stop();
    assert!(site.has("s"));
}

#[test]
fn a_socket_that_cannot_be_served_stops_the_start() {
    let mut site = Site::new("ours");
    activate(&mut site, &TcpListener::bind("127.0.0.1:0").unwrap());
    assert_has(&site.refusal(""), "which no setting names");
    activate(&mut site, &UdpSocket::bind("127.0.0.1:0").unwrap());
    assert_has(&site.refusal(""), "descriptor 3: it is not a listening stream socket");
}

#[test]
fn sockets_meant_for_another_process_are_ignored() {
    let mut site = Site::new("ours");
    site.wrap(&["LISTEN_PID=0", "LISTEN_FDS=5"]);
    assert_eq!(ask(&mut site.start(""), "PING"), "PONG");
}
