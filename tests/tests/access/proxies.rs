//! A request that a proxy on this machine passes on gets no more from the console than one from another machine.

use crate::service::site::Site;
use simurgh_tests::kit::{ask, assert_has, connect_raw};
use simurgh_tests::server::free_address;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};

const FORWARDED: &str = "Forwarded: for=192.0.2.1\r\n";

fn start(options: &str) -> (Site, SocketAddr) {
    let (mut site, address) = (Site::new("ours"), free_address().unwrap());
    assert_eq!(ask(&mut site.start(&format!("--http-port {} {options}", address.port())), "PING"), "PONG");
    (site, address)
}

/// The status line, and the connection after the headers of the response.
fn get(address: SocketAddr, path: &str, headers: &str) -> (String, BufReader<TcpStream>) {
    let mut stream = BufReader::new(connect_raw(address));
    stream.get_mut().write_all(format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n").as_bytes()).unwrap();
    let head: Vec<_> = (&mut stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
    (head[0].clone(), stream)
}

#[test]
fn the_console_refuses_a_forwarded_request_and_the_other_pages_do_not() {
    for options in ["--protected-mode no", "--http-console yes"] {
        let (_site, address) = start(options);
        for header in [FORWARDED, "X-Forwarded-For: 127.0.0.1\r\n", "X-Real-IP: 192.0.2.1\r\n"] {
            for (path, status) in [("/", "403"), ("/console/socket", "403"), ("/metrics", "200"), ("/livez", "200")] {
                assert_has(&get(address, path, header).0, status);
            }
        }
        assert_has(&get(address, "/", "").0, "200");
    }
}

#[test]
fn a_forwarded_console_may_not_run_local_commands() {
    let (_site, address) = start("--http-console yes --protected-mode no --enable-debug-command local");
    let upgrade = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
                   Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";
    for (header, expected) in [("", "+OK"), (FORWARDED, "DEBUG command not allowed")] {
        let (status, mut stream) = get(address, "/console/socket", &format!("{upgrade}{header}"));
        assert_has(&status, "101");
        // One binary frame of 15 bytes, with a mask of zeros.
        stream.get_mut().write_all(b"\x82\x8f\0\0\0\0DEBUG SLEEP 0\r\n").unwrap();
        let mut reply = Vec::new();
        stream.read_until(b'\r', &mut reply).unwrap();
        assert_has(&String::from_utf8_lossy(&reply), expected);
    }
}
