//! Servers with an engine, and keys for them.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok, connect, info_number, read, send_pipeline, start, wait_for_info, wait_until};
use simurgh_tests::server::Server;

pub fn engine() -> String {
    std::env::var("TEST_ENGINE").unwrap_or_else(|_| "fjall".to_owned())
}

pub fn start_engine(options: &[&str]) -> (Server, TestClient) {
    let server = start(&[&["--storage-engine", &engine(), "--enable-debug-command", "yes"], options].concat());
    let client = connect(&server);
    (server, client)
}

/// Waits for a checkpoint that has all writes so far.
pub fn checkpoint(client: &mut TestClient) {
    ask_ok(client, "BGREWRITEAOF");
    wait_for_info(client, "aof_rewrite_scheduled", "0");
    wait_for_info(client, "engine_checkpoint_in_progress", "0");
}

/// Leaves no key in memory.
pub fn cool(client: &mut TestClient) {
    ask_ok(client, "CONFIG SET engine-drop-keys yes");
    ask_ok(client, "DBSIZE");
    ask_ok(client, "CONFIG SET engine-drop-keys no");
    assert_eq!(info_number(client, "engine_resident_keys"), 0);
}

/// Kills the server and starts it again.
pub fn restart(server: &mut Server) -> TestClient {
    server.kill();
    server.launch().unwrap();
    let mut client = connect(server);
    wait_until("the end of loading", || !ask(&mut client, "DBSIZE").starts_with("LOADING"));
    client
}

pub fn follow(replica: &mut TestClient, primary: &Server) {
    ask_ok(replica, &format!("REPLICAOF 127.0.0.1 {}", primary.address.port()));
    wait_for_info(replica, "master_link_status", "up");
}

pub fn value_of(number: usize, bytes: usize) -> String {
    format!("{number:x<bytes$}")
}

/// Text that an engine cannot compress, so that it stands in a file as it is.
pub fn noise(seed: usize, bytes: usize) -> String {
    let next = |state: &u64| Some(state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
    std::iter::successors(Some(seed as u64), next)
        .take(bytes)
        .map(|state| char::from(b'0' + (state >> 58) as u8))
        .collect()
}

/// Sends a command for each number, in pipelines. Returns the replies.
pub fn for_each(client: &mut TestClient, count: usize, command: impl Fn(usize) -> String) -> Vec<String> {
    let mut replies = Vec::new();
    for lines in (0..count).map(command).collect::<Vec<_>>().chunks(200) {
        let requests: Vec<Vec<&str>> = lines.iter().map(|line| line.split(' ').collect()).collect();
        send_pipeline(client, &requests.iter().map(Vec::as_slice).collect::<Vec<_>>());
        replies.extend(lines.iter().map(|_| read(client)));
    }
    replies
}

/// Sets `key:0` and so on.
pub fn fill(client: &mut TestClient, count: usize, bytes: usize) {
    let replies = for_each(client, count, |number| format!("SET key:{number} {}", value_of(number, bytes)));
    assert_eq!(replies.iter().find(|reply| *reply != "OK"), None);
}

#[track_caller]
pub fn assert_filled(client: &mut TestClient, count: usize, bytes: usize) {
    let replies = for_each(client, count, |number| format!("GET key:{number}"));
    assert_eq!((0..count).find(|number| replies[*number] != value_of(*number, bytes)), None);
}

/// A key of each type, a large hash, a function library, and a second database.
pub fn write_every_type(client: &mut TestClient) {
    for command in [
        "SET text value PXAT 9000000000123",
        "RPUSH list a b c",
        "SADD numbers 1 2 3",
        "ZADD scores 1.5 a 2 b",
        "HSETEX fields PXAT 9000000000456 FIELDS 1 a 1",
        "XADD events 1-1 a 1",
        "XGROUP CREATE events readers 0",
        "XREADGROUP GROUP readers first STREAMS events >",
        "SETRANGE large 200000 end",
        "SET moved 1",
        "MOVE moved 3",
    ] {
        ask_ok(client, command);
    }
    ask_ok(client, &["FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('seven', function() return 7 end)"]);
    for_each(client, 5000, |number| format!("HSET wide field:{number} {}", value_of(number, 20)));
}
