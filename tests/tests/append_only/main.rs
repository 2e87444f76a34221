//! The append-only file on the real binary: switched on and off, at a stop, on a disk that fails or hangs.

mod promises;
mod stopping;
mod switching;

use simurgh_tests::client::Client;
use simurgh_tests::failing_disk::shim;
use simurgh_tests::resp::Value;
use simurgh_tests::server::{Program, Server};
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

/// How long a reply that must not come is waited for.
const MOMENT: Duration = Duration::from_millis(300);

/// A server on a disk that fails on request, and a connection to it.
struct Session {
    server: Server,
    client: Client,
}

impl Session {
    fn start(mode: &str) -> Self {
        Self::with(&["--appendonly", "yes", "--appendfsync", mode])
    }

    fn with(options: &[&str]) -> Self {
        static SHIM: LazyLock<PathBuf> = LazyLock::new(|| shim().expect("a library"));
        let server = Server::start_on_failing_disk(&Program::Ours, options, &SHIM).expect("it starts");
        let client = Client::connect(server.address).expect("it listens");
        Self { server, client }
    }

    /// A server in `always` with a key that was written while `appendonly` was off.
    fn switched_off() -> Self {
        let mut session = Self::start("always");
        session.run(&["SET key old", "CONFIG SET appendonly no", "SET key new"]);
        session
    }

    fn ask(&mut self, request: &str) -> String {
        self.client.send(format!("{request}\r\n").as_bytes()).expect("it is sent");
        reply(&mut self.client)
    }

    fn run(&mut self, requests: &[&str]) {
        for request in requests {
            let reply = self.ask(request);
            assert!(!reply.starts_with('-'), "{request}: {reply}");
        }
    }

    /// Sends requests in one piece on a new connection.
    fn send(&self, requests: &[&str]) -> Client {
        let mut client = Client::connect(self.server.address).expect("it listens");
        client.send((requests.join("\r\n") + "\r\n").as_bytes()).expect("it is sent");
        client
    }

    fn disk(&self, how: &str) {
        self.server.fail(how).expect("it is told");
    }

    fn await_info(&mut self, line: &str) {
        wait_for(line, || self.ask("INFO persistence").lines().any(|found| found == line));
    }

    fn await_log(&self, text: &str) {
        wait_for(text, || self.server.has_logged(text));
    }

    fn await_exit(&mut self) {
        wait_for("the exit", || !self.server.is_alive());
    }

    /// Kills the server if it still runs, and starts it on a healthy disk.
    fn restart(&mut self) {
        self.server.kill();
        self.disk("");
        self.server.launch().expect("it comes back");
        self.client = Client::connect(self.server.address).expect("it listens");
    }
}

/// The next reply as text; an error begins with `-`.
fn reply(client: &mut Client) -> String {
    text(&client.read().expect("a reply").expect("the connection is open").value)
}

fn text(value: &Value) -> String {
    match value {
        Value::Simple(bytes) | Value::Bulk(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        Value::Error(bytes) => format!("-{}", String::from_utf8_lossy(bytes)),
        Value::Integer(number) => number.to_string(),
        Value::Array(values) => values.iter().map(text).collect::<Vec<_>>().join(" "),
        other => format!("{other:?}"),
    }
}

fn is_waiting(client: &mut Client) -> bool {
    !client.has_reply(MOMENT).expect("the connection works")
}

fn wait_for(what: &str, mut is_so: impl FnMut() -> bool) {
    let begin = Instant::now();
    while !is_so() {
        assert!(begin.elapsed() < Duration::from_secs(30), "waited in vain for {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}
