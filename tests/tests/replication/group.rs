//! Servers that follow each other.

use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, connect, info_field, start_program, wait_until};
use simurgh_tests::server::Server;

/// A server and a connection to it.
pub struct Peer {
    pub server: Server,
    pub client: TestClient,
}

impl Peer {
    /// `options` are separated by spaces.
    pub fn of(program: &str, options: &str) -> Self {
        // Redis 6.2 always has DEBUG, and lacks this directive.
        let debug = if program == "redis-6.2" { "" } else { "--enable-debug-command yes" };
        let all = format!("--appendonly no {debug} --repl-diskless-sync-delay 0 {options}");
        let server = start_program(program, &all.split_whitespace().collect::<Vec<_>>());
        Self { client: connect(&server), server }
    }

    pub fn ours(options: &str) -> Self {
        Self::of("ours", options)
    }

    /// A primary and its replica, which has caught up.
    pub fn pair_of(program: &str) -> (Self, Self) {
        let (mut primary, mut replica) = (Self::of(program, ""), Self::of(program, ""));
        replica.follow(primary.port());
        replica.catch_up(&mut primary);
        (primary, replica)
    }

    /// Starts a replica of ours, and waits until it has caught up.
    pub fn replica(&mut self, options: &str) -> Self {
        let mut replica = Self::ours(&format!("--replicaof 127.0.0.1 {} {options}", self.port()));
        replica.catch_up(self);
        replica
    }

    pub fn port(&self) -> u16 {
        self.server.address.port()
    }

    #[track_caller]
    pub fn ask(&mut self, request: &str) -> String {
        ask(&mut self.client, request)
    }

    #[track_caller]
    pub fn info(&mut self, name: &str) -> String {
        info_field(&self.ask("INFO"), name).to_owned()
    }

    #[track_caller]
    pub fn wait_for(&mut self, name: &str, value: &str) {
        wait_until(&format!("{name}:{value}"), || self.info(name) == value);
    }

    /// INFO has the field only while the replica refuses its primary.
    #[track_caller]
    pub fn wait_for_refusal(&mut self, cause: &str) {
        let names_cause = |line: &str| line.starts_with("replica_refusal:") && line.contains(cause);
        wait_until(&format!("a refusal with '{cause}'"), || self.ask("INFO replication").lines().any(names_cause));
    }

    pub fn follow(&mut self, port: u16) {
        assert_eq!(self.ask(&format!("REPLICAOF 127.0.0.1 {port}")), "OK");
    }

    /// Waits until the link is up, with the same id and offset as `primary`.
    #[track_caller]
    pub fn catch_up(&mut self, primary: &mut Self) {
        wait_until("the replica catches up", || {
            self.info("master_link_status") == "up"
                && ["master_replid", "master_repl_offset"].iter().all(|name| self.info(name) == primary.info(name))
        });
    }

    /// Catches up, and compares the data of two servers of ours.
    #[track_caller]
    pub fn assert_copy_of(&mut self, primary: &mut Self) {
        self.catch_up(primary);
        assert_eq!(self.ask("DEBUG DIGEST"), primary.ask("DEBUG DIGEST"));
    }

    pub fn launch(&mut self) {
        self.server.launch().expect("the server starts again");
        self.client = connect(&self.server);
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("log of port {}:\n{}", self.port(), self.server.log());
        }
    }
}

/// How often a long test repeats: `usual`, times `REPLICATION_SCALE` in a campaign.
pub fn rounds(usual: u64) -> u64 {
    usual * std::env::var("REPLICATION_SCALE").map_or(1, |scale| scale.parse().expect("a number"))
}
