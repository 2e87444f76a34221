//! A server with many shards, and ways to keep a script running until the test lets it go on.

use simurgh_tests::client::Client;
use simurgh_tests::resp::{Value, write_request};
use simurgh_tests::server::{Program, Server};
use std::time::{Duration, Instant};

/// Lua: `pause(name)` says so in the server's log, then spins until a client subscribes to `name`.
pub const PAUSE: &str = "local function pause(name) redis.log(redis.LOG_WARNING, 'paused at ' .. name) \
    while redis.call('PUBSUB', 'NUMSUB', name)[2] == 0 do end end";

pub fn start(options: &[&str]) -> Server {
    Server::start(&Program::Ours, &[&["--threads", "4"], options].concat()).expect("the server starts")
}

pub fn connect(server: &Server) -> Client {
    Client::connect_as(server.address, 3).expect("the server listens")
}

/// Sends requests in one write.
pub fn send(client: &mut Client, requests: &[&[&str]]) {
    let mut bytes = Vec::new();
    requests.iter().for_each(|words| write_request(&mut bytes, words));
    client.send(&bytes).expect("the connection is open");
}

/// The words of a reply, joined by spaces.
fn text(value: &Value) -> String {
    match value {
        Value::Error(text) | Value::Bulk(text) | Value::Simple(text) => String::from_utf8_lossy(text).into_owned(),
        Value::Integer(number) => number.to_string(),
        Value::Array(items) | Value::Push(items) => items.iter().map(text).collect::<Vec<_>>().join(" "),
        other => format!("{other:?}"),
    }
}

pub fn read(client: &mut Client) -> String {
    text(&client.read().expect("a reply").expect("the connection is open").value)
}

pub fn ask(client: &mut Client, words: &[&str]) -> String {
    send(client, &[words]);
    read(client)
}

/// A field of INFO.
pub fn info(server: &Server, name: &str) -> String {
    let all = ask(&mut Client::connect(server.address).expect("the server listens"), &["INFO"]);
    all.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).expect("INFO has the field").to_owned()
}

pub fn is_silent(client: &mut Client) -> bool {
    !client.has_reply(Duration::from_millis(200)).expect("the connection is open")
}

pub fn wait_until(what: &str, mut is_so: impl FnMut() -> bool) {
    let begin = Instant::now();
    while !is_so() {
        assert!(begin.elapsed() < Duration::from_secs(30), "never: {what}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

pub fn wait_for_pause(server: &Server, name: &str) {
    wait_until("the script pauses", || server.has_logged(&format!("paused at {name}")));
}

/// Lets a paused script go on, as long as the returned client lives.
#[must_use]
pub fn resume(server: &Server, name: &str) -> Client {
    let mut client = connect(server);
    assert_eq!(ask(&mut client, &["SUBSCRIBE", name]), format!("subscribe {name} 1"));
    client
}

/// A key in another shard than `key`.
pub fn key_apart_from(server: &Server, key: &str) -> String {
    let mut holder = connect(server);
    send(&mut holder, &[&["EVAL_RO", &format!("{PAUSE} pause('probe') return 1"), "1", key]]);
    wait_for_pause(server, "probe");
    let found = (0..100).map(|number| format!("other{number}")).find(|other| {
        let mut client = connect(server);
        send(&mut client, &[&["EXISTS", other]]);
        !is_silent(&mut client) && read(&mut client) == "0"
    });
    let _resumed = resume(server, "probe");
    assert_eq!(read(&mut holder), "1");
    found.expect("the server has several shards")
}
