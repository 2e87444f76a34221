//! Changing `port`, `bind` and `tcp-keepalive` at run time.

use simurgh_tests::client::TestClient;
#[cfg(target_os = "linux")]
use simurgh_tests::kit::{ask, ask_ok, wait_until};
use simurgh_tests::kit::{connect, start};
use simurgh_tests::resp::RespValue;
use std::net::{SocketAddr, TcpListener, TcpStream};

const OK: fn() -> RespValue = || RespValue::Simple(b"OK".to_vec());

fn free_port() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = listener.local_addr().expect("it is bound").port().to_string();
    (listener, port)
}

fn at(port: &str) -> SocketAddr {
    format!("127.0.0.1:{port}").parse().expect("an address")
}

fn config(client: &mut TestClient, words: &[&str]) -> RespValue {
    let words: Vec<&str> = ["CONFIG", "SET"].iter().chain(words).copied().collect();
    client.ask(&words).expect("a reply")
}

/// The reply to CONFIG SET, as Redis 8.2.3 has it, when an address cannot be bound.
fn refused(key: &str, why: &str) -> RespValue {
    RespValue::Error(format!("ERR CONFIG SET failed (possibly related to argument '{key}') - {why}").into_bytes())
}

#[test]
fn port_and_bind_change_while_clients_stay() {
    let server = start(&[]);
    let mut client = connect(&server);
    let (listener, taken) = free_port();
    assert_eq!(
        config(&mut client, &["port", &taken]),
        refused("port", "Unable to listen on this port. Check server logs.")
    );
    assert!(TcpStream::connect(server.address).is_ok(), "it listens where it did");
    simurgh_tests::ports::stop_listening(listener);
    // All or nothing: what comes with it is not set either.
    let (_listener, occupied) = free_port();
    config(&mut client, &["maxclients", "500", "port", &occupied]);
    let shown = client.ask(&["CONFIG", "GET", "maxclients"]).expect("a reply");
    assert_ne!(
        shown,
        RespValue::Array(vec![RespValue::Bulk(b"maxclients".to_vec()), RespValue::Bulk(b"500".to_vec())])
    );

    assert_eq!(config(&mut client, &["port", &taken]), OK());
    assert!(TcpStream::connect(server.address).is_err(), "the old port is given up");
    let mut second = TestClient::connect(at(&taken)).expect("it listens at the new port");
    assert_eq!(client.ask(&["PING"]).expect("a reply"), RespValue::Simple(b"PONG".to_vec()), "who was connected stays");

    for wrong in ["999.9.9.9", "203.0.113.5"] {
        assert_eq!(config(&mut second, &["bind", wrong]), refused("bind", "Failed to bind to specified addresses."));
        assert!(TcpStream::connect(at(&taken)).is_ok(), "it listens where it did");
    }
    for bind in ["* -::*", "127.0.0.1 -203.0.113.5", "*", "127.0.0.1"] {
        assert_eq!(config(&mut second, &["bind", bind]), OK(), "{bind}");
        assert!(TestClient::connect(at(&taken)).is_ok(), "{bind}");
    }
    assert_eq!(config(&mut second, &["bind", "-203.0.113.5"]), OK());
    assert!(TcpStream::connect(at(&taken)).is_err(), "nothing is listened on");
    assert_eq!(config(&mut second, &["bind", "127.0.0.1"]), OK());
    assert!(TestClient::connect(at(&taken)).is_ok());
}

/// The kernel lists a connection's keepalive as its timer number 2.
#[test]
#[cfg(target_os = "linux")]
fn each_connection_of_a_storm_is_served_with_the_keepalive_in_force() {
    let server = start(&[]);
    let mut operator = connect(&server);
    for (seconds, timer) in [("300", "02:"), ("0", "00:"), ("60", "02:")] {
        ask_ok(&mut operator, &["CONFIG", "SET", "tcp-keepalive", seconds]);
        let mut clients = Vec::from_iter((0..100).map(|_| connect(&server)));
        let ends = clients.iter_mut().map(|client| {
            let line = ask(client, "CLIENT INFO");
            let address = line.split(' ').find_map(|field| field.strip_prefix("addr=127.0.0.1:")).unwrap();
            format!(":{:04X} 0100007F:{:04X} 01 ", server.address.port(), address.parse::<u16>().unwrap())
        });
        let mut ends: Vec<String> = ends.collect();
        wait_until("each has that timer", || {
            let table = std::fs::read_to_string("/proc/net/tcp").unwrap();
            ends.retain(|ends| !table.contains(&format!("{ends}00000000:00000000 {timer}")));
            ends.is_empty()
        });
    }
}
