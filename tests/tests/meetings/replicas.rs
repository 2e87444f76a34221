//! A replica's data is what its primary sent, whatever its own clients and limits are.

use super::fixture::server_with;
use simurgh_tests::kit::{ToRequest, ask, ask_ok, info, wait_for_info, wait_for_reply};
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};

#[test]
fn pfcount_changes_nothing_on_a_replica() {
    let (server, mut primary) = server_with("--repl-diskless-sync-delay 0");
    let (_replica, mut replica) = server_with(&format!("--replicaof 127.0.0.1 {}", server.address.port()));
    wait_for_info(&mut replica, "master_link_status", "up");
    ask_ok(&mut primary, "PFADD visitors a b c");
    ask_ok(&mut primary, "EXPIRE visitors 1000");
    assert_eq!(ask(&mut primary, "WAIT 1 0"), "1");
    assert_eq!(ask(&mut replica, "PFCOUNT visitors"), "3");
    assert_eq!(info(&mut replica, "slave_expires_tracked_keys"), "0", "the replica would expire the key by itself");
    assert_eq!(ask(&mut replica, "DEBUG DIGEST"), ask(&mut primary, "DEBUG DIGEST"));
    assert_eq!(ask(&mut primary, "PFCOUNT visitors"), "3");
    assert_eq!(ask(&mut primary, "WAIT 1 0"), "1");
    assert_eq!(ask(&mut replica, "DEBUG DIGEST"), ask(&mut primary, "DEBUG DIGEST"));
}

/// Plays a primary without data up to the start of its stream.
fn accept_replica(listener: &TcpListener) -> TcpStream {
    let (mut socket, _) = listener.accept().expect("the replica connects");
    for line in BufReader::new(socket.try_clone().expect("a second handle")).lines() {
        let reply: &[u8] = match line.expect("a request").as_str() {
            "PING" => b"+PONG\r\n",
            "REPLCONF" => b"+OK\r\n",
            "PSYNC" => break,
            _ => continue,
        };
        socket.write_all(reply).expect("the link is open");
    }
    write!(socket, "+FULLRESYNC {} 0\r\n$18\r\nREDIS0011", "a".repeat(40)).expect("the link is open");
    socket.write_all(b"\xff\0\0\0\0\0\0\0\0").expect("the link is open");
    socket
}

#[test]
fn a_library_from_the_primary_has_no_time_limit() {
    let (_server, mut client) = server_with("--appendonly no");
    let load = |turns: u64| {
        let source =
            format!("#!lua name=lib\nfor i = 1, {turns} do end redis.register_function('f', function() return 1 end)");
        ["FUNCTION".to_owned(), "LOAD".to_owned(), "REPLACE".to_owned(), source]
    };
    let too_many = (0..).map(|step| 4_000_000 << step).find(|turns| ask(&mut client, &load(*turns)) != "lib");
    ask_ok(&mut client, "FUNCTION FLUSH");
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    ask_ok(&mut client, &format!("REPLICAOF 127.0.0.1 {}", listener.local_addr().expect("an address").port()));
    let mut link = accept_replica(&listener);
    wait_for_info(&mut client, "master_link_status", "up");
    let stream =
        [load(3 * too_many.expect("there is a limit")).to_request(), ["SET", "done", "1"].to_request()].concat();
    link.write_all(&stream).expect("the link is open");
    wait_for_reply(&mut client, "GET done", "1");
    assert!(ask(&mut client, "FUNCTION LIST").starts_with("library_name lib"));
}
