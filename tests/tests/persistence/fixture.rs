//! A server on a disk that fails or hangs on request, with one connection.

use simurgh_tests::client::TestClient;
use simurgh_tests::failing_disk::shim;
use simurgh_tests::kit::{ask, ask_ok, connect, wait_until};
use simurgh_tests::server::{Program, Server};

/// A server on a disk that fails on request, and a connection to it.
pub struct DiskFixture {
    pub server: Server,
    pub client: TestClient,
}

impl DiskFixture {
    pub fn start(mode: &str) -> Self {
        Self::with(&["--appendonly", "yes", "--appendfsync", mode])
    }

    pub fn with(options: &[&str]) -> Self {
        let server =
            Server::start_on_failing_disk(&Program::Ours, options, &shim().expect("a library")).expect("it starts");
        let client = connect(&server);
        Self { server, client }
    }

    /// A server in `always` with a key that was written while `appendonly` was off.
    pub fn switched_off() -> Self {
        let mut fixture = Self::start("always");
        fixture.run(&["SET key old", "CONFIG SET appendonly no", "SET key new"]);
        fixture
    }

    pub fn ask(&mut self, request: &str) -> String {
        ask(&mut self.client, request)
    }

    pub fn run(&mut self, requests: &[&str]) {
        for request in requests {
            ask_ok(&mut self.client, request);
        }
    }

    /// Sends requests in one piece on a new connection.
    pub fn send(&self, requests: &[&str]) -> TestClient {
        let mut client = connect(&self.server);
        client.send((requests.join("\r\n") + "\r\n").as_bytes()).expect("it is sent");
        client
    }

    pub fn disk(&self, how: &str) {
        self.server.fail(how).expect("it is told");
    }

    pub fn await_info(&mut self, line: &str) {
        wait_until(line, || self.ask("INFO persistence").lines().any(|found| found == line));
    }

    pub fn await_log(&self, text: &str) {
        wait_until(text, || self.server.has_logged(text));
    }

    pub fn await_exit(&mut self) {
        wait_until("the exit", || !self.server.is_alive());
    }

    /// Kills the server if it still runs, and starts it on a healthy disk.
    pub fn restart(&mut self) {
        self.server.kill();
        self.disk("");
        self.server.launch().expect("it comes back");
        self.client = connect(&self.server);
    }
}
