//! Connections that end early, read slowly, or send much before they read.

use super::fixture::start_threaded;
use simurgh_tests::kit::{ask, connect, connect_raw, connect_resp3, info, read, send_pipeline, start, wait_until};
use simurgh_tests::server::Server;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

fn raw_connection(server: &Server, requests: &str) -> TcpStream {
    let mut stream = connect_raw(server.address);
    stream.write_all(requests.as_bytes()).unwrap();
    stream
}

/// Sends, closes the sending side and reads to the end, as `printf ... | nc -N` does.
fn exchange(server: &Server, requests: &str) -> String {
    let (mut stream, mut replies) = (raw_connection(server, requests), String::new());
    stream.shutdown(Shutdown::Write).unwrap();
    stream.read_to_string(&mut replies).unwrap();
    replies
}

#[test]
fn a_client_that_closes_its_sending_side_gets_its_replies() {
    let server = start_threaded(&["--appendonly", "yes", "--appendfsync", "always"]);
    for count in 1..=20 {
        assert_eq!(exchange(&server, "INCR count\r\nPING\r\n"), format!(":{count}\r\n+PONG\r\n"));
    }
    let value = "v".repeat(1_000_000);
    ask(&mut connect_resp3(&server), &["SET", "large", &value]);
    assert!(exchange(&server, &"GET large\r\n".repeat(20)) == format!("$1000000\r\n{value}\r\n").repeat(20));
}

#[test]
fn no_item_is_popped_for_a_client_that_has_closed_its_sending_side() {
    let server = start_threaded(&["--appendonly", "yes", "--appendfsync", "always"]);
    assert_eq!(exchange(&server, "SET key 1\r\nBLPOP list 0\r\nPING\r\n"), "+OK\r\n");
    assert_eq!(exchange(&server, "RPUSH list item\r\nLLEN list\r\n"), ":1\r\n:1\r\n");
}

#[test]
fn a_client_in_wait_gets_its_earlier_replies_and_is_gone_when_it_disconnects() {
    let server = start_threaded(&[]);
    let mut client = connect_resp3(&server);
    send_pipeline(&mut client, &[&["SET", "key", "1"], &["WAIT", "1", "0"]]);
    assert!(client.has_reply(Duration::from_secs(20)).unwrap());
    assert_eq!(read(&mut client), "OK");
    drop(client);
    wait_until("the client is gone", || info(&mut connect(&server), "connected_clients") == "1");
}

#[test]
#[ignore = "needs the release build"]
fn a_client_that_uploads_large_values_takes_turns_with_others() {
    const VALUE_BYTES: usize = 1 << 20;
    let server = start(&["--threads", "1"]);
    let (mut uploader, mut other) = (connect_resp3(&server), connect_resp3(&server));
    send_pipeline(&mut other, &[&["BLPOP", "go", "0"], &["STRLEN", "large"]]);
    wait_until("the other client waits", || info(&mut uploader, "blocked_clients") == "1");
    // BITCOUNT makes the server slower than the uploader, so the socket is never empty.
    let value = "v".repeat(VALUE_BYTES);
    let piece: [&[&str]; 2] = [&["APPEND", "large", &value], &["BITCOUNT", "large"]];
    send_pipeline(&mut uploader, &[piece.repeat(20), vec![&["RPUSH", "go", "now"]], piece.repeat(40)].concat());
    assert_eq!(read(&mut other), "go now");
    let pieces = read(&mut other).parse::<usize>().unwrap() / VALUE_BYTES;
    assert!(pieces < 40, "the other client's turn came after {pieces} pieces");
}

#[test]
fn requests_that_arrive_during_wait_run_after_it() {
    let server = start_threaded(&[]);
    let mut client = connect_resp3(&server);
    send_pipeline(&mut client, &[&["PING"], &["WAIT", "1", "200"], &["ECHO", "one"]]);
    assert_eq!(read(&mut client), "PONG");
    send_pipeline(&mut client, &[&["ECHO", "two"]]);
    assert_eq!([(); 3].map(|()| read(&mut client)), ["0", "one", "two"]);
}

#[test]
fn the_memory_of_a_large_reply_is_given_back_as_it_is_sent() {
    const LENGTH: usize = 120 << 20;
    let server = start_threaded(&["--appendonly", "no"]);
    let used = || info(&mut connect(&server), "used_memory").parse::<usize>().unwrap();
    ask(&mut connect_resp3(&server), &["SETRANGE", "large", &LENGTH.to_string(), "v"]);
    let before = used();
    let mut reader = raw_connection(&server, "GET large\r\n");
    reader.read_exact(&mut vec![0; LENGTH * 6 / 10]).unwrap();
    wait_until("the sent part is freed", || used() < before + LENGTH * 7 / 10);
}

#[test]
fn a_long_pipeline_that_is_sent_before_any_reply_is_read_is_answered_in_order() {
    let server = start_threaded(&["--appendonly", "no"]);
    let words = || (0..100_000).map(|number| format!("{number:0100}"));
    let requests: String = words().map(|word| format!("*2\r\n$4\r\nECHO\r\n$100\r\n{word}\r\n")).collect();
    assert!(exchange(&server, &requests) == words().map(|word| format!("$100\r\n{word}\r\n")).collect::<String>());
}

#[test]
fn a_wait_that_follows_a_large_upload_keeps_its_connection() {
    let server = start_threaded(&[]);
    // Some of these sizes end the connection's turn with the last read.
    for bytes in [(1 << 20) - 40, 1 << 20, 3 << 19] {
        let mut client = connect(&server);
        send_pipeline(&mut client, &[&["SET", "large", &"v".repeat(bytes)], &["WAIT", "1", "100"]]);
        assert_eq!(read(&mut client), "OK");
        send_pipeline(&mut client, &[&["PING"]]);
        assert_eq!([read(&mut client), read(&mut client)], ["0", "PONG"]);
    }
}
