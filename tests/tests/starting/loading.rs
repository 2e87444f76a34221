//! Replies, signals and SHUTDOWN while data is loading.

use simurgh_tests::client::TestClient;
use simurgh_tests::everything::ask;
use simurgh_tests::kit::{connect, info_field, start, wait_until};
use simurgh_tests::resp::RespValue;
use simurgh_tests::server::Server;
use std::io::Write;

const KEYS: u32 = 100_000;
const MANIFEST: &str = "file appendonly.aof.1.base.rdb seq 1 type b\n";

/// A server that has begun to load, and would not finish within any time-out of a test.
fn loading() -> (Server, TestClient) {
    let mut server = start(&["--appendonly", "yes"]);
    server.terminate().expect("it ends");
    let log = server.folder().join("appendonlydir");
    std::fs::remove_dir_all(&log).expect("it was there");
    std::fs::create_dir_all(&log).expect("a folder");
    let base = std::fs::File::create(log.join("appendonly.aof.1.base.rdb")).expect("a file");
    let mut base = std::io::BufWriter::new(base);
    base.write_all(b"REDIS0010\xfe\x00").expect("room");
    for number in 0..KEYS {
        write!(base, "\0\x0bkey:{number:07}\x05value").expect("room");
    }
    // The sum is switched off.
    base.write_all(b"\xff\0\0\0\0\0\0\0\0").expect("room");
    base.into_inner().expect("room");
    std::fs::write(log.join("appendonly.aof.manifest"), MANIFEST).expect("a file");
    let options = server.options.clone();
    server.options.extend(["--key-load-delay", "10000"].map(str::to_owned));
    server.spawn().expect("it starts");
    server.options = options;
    wait_until("the port", || TestClient::connect(server.address).is_ok());
    let client = connect(&server);
    (server, client)
}

fn field(info: &str, name: &str) -> u64 {
    let line = info_field(info, name);
    line.trim_end_matches('%').parse::<f64>().unwrap_or_else(|_| panic!("{name}: {line}")) as u64
}

#[test]
fn clients_are_told_of_loading_and_a_signal_ends_it_at_once() {
    let (mut server, mut client) = loading();
    for request in [&["PING"][..], &["GET", "a"], &["SET", "a", "b"], &["DBSIZE"]] {
        let expected = RespValue::Error(b"LOADING Redis is loading the dataset in memory".to_vec());
        assert_eq!(client.ask(request).expect("a reply"), expected, "{request:?}");
    }
    let RespValue::Bulk(info) = ask(&mut client, &["INFO", "persistence"]).expect("it is allowed") else {
        panic!("a text")
    };
    let info = String::from_utf8(info).expect("text");
    assert_eq!((field(&info, "loading"), field(&info, "async_loading")), (1, 0));
    assert!(field(&info, "loading_total_bytes") > u64::from(KEYS));
    assert!(field(&info, "loading_loaded_bytes") < field(&info, "loading_total_bytes"));
    assert!(field(&info, "loading_loaded_perc") < 100);
    assert!(field(&info, "loading_start_time") > 0);
    field(&info, "loading_eta_seconds");
    let status = server.terminate().expect("it ends");
    assert!(status.success(), "{status}");
    assert!(server.has_logged("Received shutdown signal during loading, exiting now."), "{}", server.log());
}

#[test]
fn shutdown_ends_loading_too_and_the_next_start_has_everything() {
    let (mut server, mut client) = loading();
    client.send(b"SHUTDOWN NOSAVE\r\n").expect("sent");
    wait_until("SHUTDOWN ends it", || !server.is_alive());
    server.launch().expect("it loads");
    let keys = ask(&mut connect(&server), &["DBSIZE"]).expect("a number");
    assert_eq!(keys, RespValue::Integer(i64::from(KEYS)));
}
