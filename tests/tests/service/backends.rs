//! Sockets on io_uring, and what happens where the system refuses it. The round `uring` runs other tests on this back end too.

use simurgh_tests::kit::{
    ask, ask_ok, connect, connect_raw, info, info_number, read, send, start, wait_for_info, wait_until,
};
use simurgh_tests::server::{Program, Server};
use std::io::{Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

/// Runs a program under a seccomp filter that answers `io_uring_setup` with EPERM, as Docker's does.
const WITHOUT_RINGS: &str = "
import ctypes, os, struct, sys
steps = [(0x20, 0, 0, 0), (0x15, 0, 1, 425), (0x06, 0, 0, 0x50001), (0x06, 0, 0, 0x7fff0000)]
code = ctypes.create_string_buffer(b''.join(struct.pack('HBBI', *step) for step in steps))
prctl = ctypes.CDLL(None).prctl
assert prctl(38, 1, 0, 0, 0) == 0 and prctl(22, 2, struct.pack('HP', len(steps), ctypes.addressof(code))) == 0
os.execv(sys.argv[1], sys.argv[1:])";

fn start_on_ring() -> Server {
    let server = start(&["--io-backend", "uring", "--threads", "2"]);
    assert_eq!(info(&mut connect(&server), "multiplexing_api"), "io_uring", "{}", server.log());
    server
}

#[test]
#[ignore = "needs Python"]
fn a_refused_ring_falls_back_and_says_so() {
    let options = ["--io-backend", "uring", "--log-io-uring", "yes", "--appendonly", "yes"];
    let server = Server::start_wrapped(&Program::Ours, &options, &["python3", "-c", WITHOUT_RINGS]).unwrap();
    let mut client = connect(&server);
    ask_ok(&mut client, "SET k v");
    assert_eq!(info(&mut client, "multiplexing_api"), "epoll");
    for warning in ["thread 0 uses epoll: Operation not permitted", "The append-only file uses plain system calls"] {
        wait_until(warning, || server.has_logged(warning));
    }
}

/// With `hz 1` nothing but the request itself can wake the core in time.
#[test]
#[ignore = "needs io_uring"]
fn a_request_wakes_a_sleeping_core() {
    let server = start(&["--io-backend", "uring", "--threads", "1", "--hz", "1"]);
    let mut client = connect(&server);
    let is_late = |_: &u32| {
        std::thread::sleep(Duration::from_micros(200));
        let sent = Instant::now();
        ask_ok(&mut client, "SET k v");
        sent.elapsed() > Duration::from_millis(500)
    };
    assert!((0..1000).filter(is_late).take(10).count() < 10, "requests wait for the timer");
}

#[test]
#[ignore = "needs io_uring"]
fn a_late_reader_gets_every_byte_before_the_close() {
    let server = start_on_ring();
    for (length, count, ending) in [(10, 400_000, "QUIT\r\n"), (5000, 2000, ""), (300_000, 40, "QUIT\r\n")] {
        let value = "v".repeat(length);
        let request = format!("*2\r\n$4\r\nECHO\r\n${length}\r\n{value}\r\n");
        let (mut stream, mut replies) = (connect_raw(server.address), Vec::new());
        stream.write_all((request.repeat(count) + ending).as_bytes()).unwrap();
        stream.shutdown(Shutdown::Write).unwrap();
        stream.read_to_end(&mut replies).unwrap();
        let expected =
            format!("${length}\r\n{value}\r\n").repeat(count) + if ending.is_empty() { "" } else { "+OK\r\n" };
        assert!(replies == expected.as_bytes(), "{} bytes of {}", replies.len(), expected.len());
    }
}

#[test]
#[ignore = "needs io_uring"]
fn a_client_that_never_reads_can_be_killed_and_leaves_no_descriptor() {
    let server = start_on_ring();
    let mut client = connect(&server);
    let folder = format!("/proc/{}/fd", info_number(&mut client, "process_id"));
    let descriptors = || std::fs::read_dir(&folder).unwrap().count();
    ask_ok(&mut client, "SETRANGE k 4000 x");
    wait_for_info(&mut client, "connected_clients", "1");
    let (before, mut stuck) = (descriptors(), connect_raw(server.address));
    stuck.write_all("GET k\r\n".repeat(5000).as_bytes()).unwrap();
    wait_until("its output waits", || info_number(&mut client, "client_recent_max_output_buffer") > 100_000);
    assert_eq!(ask(&mut client, "CLIENT KILL TYPE normal"), "1");
    wait_until("its socket is closed", || descriptors() <= before);
}

#[test]
#[ignore = "needs io_uring"]
fn a_half_closed_client_stays_listed_until_the_ring_has_sent_its_reply() {
    let path = std::env::temp_dir().join(format!("simurgh-ring-{}", std::process::id()));
    let server = start(&["--io-backend", "uring", "--unixsocket", path.to_str().unwrap()]);
    let mut client = connect(&server);
    let process = info_number(&mut client, "process_id");
    let descriptors = || std::fs::read_dir(format!("/proc/{process}/fd")).unwrap().count();
    // A little more than a Unix socket takes, so that the rest fits into the ring.
    ask_ok(&mut client, "SETRANGE k 259999 x");
    wait_for_info(&mut client, "connected_clients", "1");
    let before = descriptors();
    let [mut reader, _stuck] = [(); 2].map(|()| {
        let mut stream = UnixStream::connect(&path).unwrap();
        stream.write_all(b"GET k\r\n").unwrap();
        std::thread::sleep(Duration::from_millis(50));
        stream.shutdown(Shutdown::Write).unwrap();
        stream
    });
    std::thread::sleep(Duration::from_millis(50));
    assert_eq!(reader.read_to_end(&mut Vec::new()).unwrap(), 260_011);
    ask_ok(&mut client, "CLIENT KILL TYPE normal");
    wait_until("both sockets are closed", || descriptors() <= before);
    std::fs::remove_file(path).unwrap();
}

#[test]
#[ignore = "needs io_uring"]
fn a_blocked_client_cannot_fill_the_server_through_the_ring() {
    let server = start_on_ring();
    let (mut client, mut blocked) = (connect(&server), connect_raw(server.address));
    assert_eq!(ask(&mut client, "CONFIG SET client-query-buffer-limit 10mb"), "OK");
    let flood = "PING\r\n".repeat(1 << 20);
    blocked.write_all(format!("BLPOP list 0\r\n{flood}").as_bytes()).unwrap();
    wait_for_info(&mut client, "blocked_clients", "1");
    assert_eq!(ask(&mut client, "RPUSH list x"), "1");
    let mut replies = [0; 35];
    blocked.read_exact(&mut replies).unwrap();
    assert_eq!(&replies, b"*2\r\n$4\r\nlist\r\n$1\r\nx\r\n+PONG\r\n+PONG\r\n");

    let mut blocked = connect_raw(server.address);
    blocked.write_all(b"BLPOP list 0\r\n").unwrap();
    blocked.set_write_timeout(Some(Duration::from_secs(10))).unwrap();
    assert!((0..20).any(|_| blocked.write_all(flood.as_bytes()).is_err()), "the server has read 120 MB");
    wait_for_info(&mut client, "client_query_buffer_limit_disconnections", "1");
}

#[test]
#[ignore = "needs io_uring"]
fn many_connections_get_their_own_bytes_from_shared_buffers() {
    echo_in_turns(&start_on_ring());
}

/// Whether the connections move to a ring and back depends on the kernel and on the machine's speed. Their replies must not.
#[test]
#[ignore = "needs the release build"]
fn connections_that_change_their_backend_miss_no_byte() {
    echo_in_turns(&start(&["--io-backend", "auto", "--threads", "1"]));
}

/// Sends small requests, then large ones, then small ones again, always on all connections at once.
fn echo_in_turns(server: &Server) {
    let mut clients = Vec::from_iter((0..100).map(|_| connect(server)));
    for round in 0..200 {
        let text = |number| format!("{round}:{number},").repeat(if (100..140).contains(&round) { 2000 } else { 3 });
        clients.iter_mut().enumerate().for_each(|(number, client)| send(client, ["ECHO", &text(number)]));
        clients.iter_mut().enumerate().for_each(|(number, client)| assert_eq!(read(client), text(number)));
    }
}
