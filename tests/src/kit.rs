//! The client kit for tests of a running server: start, connect, ask, wait. Every function panics on failure.
//!
//! Replies come back as text, so a check is one line: `assert_eq!(ask(&mut client, "INCR n"), "1")`.
//! Use [`TestClient::ask`] when the RESP type of a reply matters.

use crate::client::TestClient;
use crate::resp::{RespValue, write_request};
use crate::server::{Program, Server, our_tool};
use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

/// Long enough for a loaded machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// How long a test listens for a reply that must not come.
const SILENCE: Duration = Duration::from_millis(300);

/// A request: an inline command (`"GET key"`) or its words (`&["GET", key]`).
pub trait ToRequest {
    /// The bytes on the wire.
    fn to_request(&self) -> Vec<u8>;
}

impl ToRequest for str {
    fn to_request(&self) -> Vec<u8> {
        format!("{self}\r\n").into_bytes()
    }
}

impl ToRequest for String {
    fn to_request(&self) -> Vec<u8> {
        self.as_str().to_request()
    }
}

impl<A: AsRef<[u8]>> ToRequest for [A] {
    fn to_request(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        write_request(&mut bytes, self);
        bytes
    }
}

impl<A: AsRef<[u8]>, const N: usize> ToRequest for [A; N] {
    fn to_request(&self) -> Vec<u8> {
        self.as_slice().to_request()
    }
}

impl<A: AsRef<[u8]>> ToRequest for Vec<A> {
    fn to_request(&self) -> Vec<u8> {
        self.as_slice().to_request()
    }
}

impl<R: ToRequest + ?Sized> ToRequest for &R {
    fn to_request(&self) -> Vec<u8> {
        (**self).to_request()
    }
}

/// Starts our server in an empty folder.
#[track_caller]
pub fn start(options: &[&str]) -> Server {
    start_program("ours", options)
}

/// Starts `ours` or an oracle such as `redis-8.2` in an empty folder.
#[track_caller]
pub fn start_program(name: &str, options: &[&str]) -> Server {
    Server::start(&Program::parse(name).expect("a known server"), options).expect("the server starts")
}

/// Connects in RESP2.
#[track_caller]
pub fn connect(server: &Server) -> TestClient {
    TestClient::connect(server.address).expect("the server listens")
}

/// Connects in RESP3.
#[track_caller]
pub fn connect_resp3(server: &Server) -> TestClient {
    TestClient::connect_as(server.address, 3).expect("the server listens")
}

/// Opens a bare socket, for tests that split requests or stop reading.
#[track_caller]
pub fn connect_raw(address: SocketAddr) -> TcpStream {
    let stream = TcpStream::connect(address).expect("the server listens");
    stream.set_read_timeout(Some(TIMEOUT)).expect("a timeout can be set");
    stream.set_nodelay(true).expect("TCP_NODELAY can be set");
    stream
}

/// The whole response, with its status line.
#[track_caller]
pub fn http_get(address: SocketAddr, path: &str) -> String {
    let mut stream = connect_raw(address);
    stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).expect("the connection is open");
    std::io::read_to_string(stream).expect("the server answers")
}

/// Sends a request without reading its reply.
#[track_caller]
pub fn send(client: &mut TestClient, request: impl ToRequest) {
    client.send(&request.to_request()).expect("the connection is open");
}

/// Sends several requests in one write.
#[track_caller]
pub fn send_pipeline(client: &mut TestClient, requests: &[&[&str]]) {
    let bytes: Vec<u8> = requests.iter().flat_map(ToRequest::to_request).collect();
    client.send(&bytes).expect("the connection is open");
}

/// The next reply as [`text`], or `closed` at the end of the connection.
#[track_caller]
pub fn read(client: &mut TestClient) -> String {
    client.read().expect("a reply").map_or_else(|| "closed".to_owned(), |reply| text(&reply.value))
}

/// Sends a request and [`read`]s the reply.
#[track_caller]
pub fn ask(client: &mut TestClient, request: &(impl ToRequest + ?Sized)) -> String {
    send(client, request);
    read(client)
}

/// As [`ask`], but an error reply or a closed connection fails the test.
#[track_caller]
pub fn ask_ok(client: &mut TestClient, request: &(impl ToRequest + ?Sized)) -> String {
    send(client, request);
    let reply = client.read().expect("a reply").expect("the connection is open").value;
    assert!(!matches!(reply, RespValue::Error(_)), "{}: {}", request.to_request().escape_ascii(), text(&reply));
    text(&reply)
}

/// A reply without its types. Items are joined by spaces, an error has no `-`, and a null is `Nil`.
pub fn text(value: &RespValue) -> String {
    let join = |items: Vec<&RespValue>| items.into_iter().map(text).collect::<Vec<_>>().join(" ");
    match value {
        RespValue::Simple(bytes) | RespValue::Error(bytes) | RespValue::Bulk(bytes) => {
            String::from_utf8_lossy(bytes).into()
        }
        RespValue::Verbatim(bytes) => String::from_utf8_lossy(&bytes["txt:".len()..]).into(),
        RespValue::Integer(number) => number.to_string(),
        RespValue::Array(items) | RespValue::Set(items) | RespValue::Push(items) => join(items.iter().collect()),
        RespValue::Map(pairs) => join(pairs.iter().flat_map(|(key, value)| [key, value]).collect()),
        other => format!("{other:?}"),
    }
}

/// Whether no reply arrives for a moment.
#[track_caller]
pub fn is_silent(client: &mut TestClient) -> bool {
    !client.has_reply(SILENCE).expect("the connection is open")
}

/// A field in the text of an INFO reply.
#[track_caller]
pub fn info_field<'a>(info: &'a str, name: &str) -> &'a str {
    let Some(value) = info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')) else {
        panic!("no field {name} in:\n{info}")
    };
    value
}

/// A field of INFO.
#[track_caller]
pub fn info(client: &mut TestClient, name: &str) -> String {
    info_field(&ask(client, "INFO everything"), name).to_owned()
}

/// A numeric field of INFO.
#[track_caller]
pub fn info_number(client: &mut TestClient, name: &str) -> u64 {
    info(client, name).parse().expect("a number")
}

/// The most memory that the process has ever had resident.
pub fn peak_megabytes(client: &mut TestClient) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", info(client, "process_id")))
        .expect("the status of a process");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("the status of a process");
    line.trim_end_matches("kB").trim().parse::<u64>().expect("the status of a process") / 1024
}

/// Polls until a condition holds. `what` describes it for the failure message.
#[track_caller]
pub fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let begin = Instant::now();
    while !holds() {
        assert!(begin.elapsed() < TIMEOUT, "timed out waiting: {what}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Waits until a field of INFO has this value.
#[track_caller]
pub fn wait_for_info(client: &mut TestClient, name: &str, value: &str) {
    wait_until(&format!("{name}:{value}"), || info(client, name) == value);
}

/// Repeats a request until its reply begins with `prefix`.
#[track_caller]
pub fn wait_for_reply(client: &mut TestClient, request: &(impl ToRequest + ?Sized), prefix: &str) {
    let begin = Instant::now();
    loop {
        let reply = ask(client, request);
        if reply.starts_with(prefix) {
            return;
        }
        assert!(begin.elapsed() < TIMEOUT, "timed out waiting for the reply {prefix}. The last one was {reply}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Sends BGSAVE or BGREWRITEAOF and waits until the job has ended, with or without success.
#[track_caller]
pub fn run_background_job(client: &mut TestClient, command: &str) {
    ask_ok(client, command);
    wait_until(command, || {
        let info = ask(client, "INFO persistence");
        ["rdb_bgsave_in_progress", "aof_rewrite_in_progress", "aof_rewrite_scheduled"]
            .iter()
            .all(|name| info_field(&info, name) == "0")
    });
}

/// The output of a subcommand of our binary that must succeed.
#[track_caller]
pub fn tool(words: &[&str]) -> String {
    let (succeeded, output) = our_tool(words);
    assert!(succeeded, "{words:?}: {output}");
    output
}

/// The output of a subcommand of our binary that must fail.
#[track_caller]
pub fn failing_tool(words: &[&str]) -> String {
    let (succeeded, output) = our_tool(words);
    assert!(!succeeded, "{words:?}: {output}");
    output
}

/// Fails with the whole text if it lacks `part`.
#[track_caller]
pub fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in:\n{text}");
}
