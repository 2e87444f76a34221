//! A group or a cluster that `simurgh local-cluster` runs. Its nodes are numbered from 1.

use super::tool::RunningTool;
use crate::client::TestClient;
use crate::kit::{ask, ask_ok, info, text, wait_until};
use crate::ports::is_free;
use crate::server::our_tool;
use crate::signal::signal;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU16, Ordering};

const NODES_MAX: u16 = 6;
/// For the nodes, and then for their consoles.
const BLOCK_PORTS: u16 = 2 * NODES_MAX;
const GROUP_PORT_DISTANCE: u16 = 10_000;
/// These ports and their group ports lie below those of outgoing connections, which could take one during a restart.
const PORTS_DEFAULT: &str = "18000-18999";
/// No node could start with these, so `local-cluster` must keep them from its nodes.
const MISLEADING_VARIABLES: [(&str, &str); 2] = [("SIMURGH_PORT", "none"), ("SIMURGH_DIR", "/missing")];

/// The first of twelve free ports in a row, whose group ports are free too.
pub fn free_ports() -> u16 {
    static TRIED: AtomicU16 = AtomicU16::new(0);
    let range = std::env::var("SIMURGH_PORTS").unwrap_or_else(|_| PORTS_DEFAULT.to_owned());
    let (low, high) = range.split_once('-').unwrap();
    let (low, high): (u16, u16) = (low.parse().unwrap(), high.parse().unwrap());
    let (count, own_place) = ((high - low + 1) / BLOCK_PORTS, (std::process::id() % 1000) as u16 * 7);
    let mut blocks =
        (0..count).map(|_| low + (own_place + TRIED.fetch_add(1, Ordering::Relaxed)) % count * BLOCK_PORTS);
    let found = blocks
        .find(|&first| (first..first + BLOCK_PORTS).all(|port| is_free(port) && is_free(port + GROUP_PORT_DISTANCE)));
    found.expect("free ports")
}

struct Folder(PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Dropping it ends the nodes, and removes their folder.
pub struct LocalCluster {
    /// `simurgh local-cluster`.
    pub runner: RunningTool,
    folder: Folder,
    first_port: u16,
    nodes: u16,
}

impl LocalCluster {
    /// A cluster, as a user starts it.
    pub fn start(nodes: u16, groups: u16) -> Self {
        Self::start_prepared(nodes, |_, first_port| format!("--groups {groups} --http-port {}", first_port + NODES_MAX))
    }

    /// One group, as a user starts it.
    pub fn start_plain_group(nodes: u16) -> Self {
        Self::start_prepared(nodes, |_, first_port| format!("--http-port {}", first_port + NODES_MAX))
    }

    /// As if an earlier run had left files, to which the user has added `settings`.
    pub fn start_with(nodes: u16, groups: u16, settings: &str) -> Self {
        let sharding = format!("cluster-enabled yes\ncluster-groups {groups}\ngroup-timeout-ms 3000");
        Self::resume(nodes, Some(groups), &format!("{sharding}\n{settings}"))
    }

    /// The same for one group that does not speak the cluster protocol.
    pub fn start_group(nodes: u16, settings: &str) -> Self {
        Self::resume(nodes, None, settings)
    }

    fn resume(nodes: u16, groups: Option<u16>, settings: &str) -> Self {
        Self::start_prepared(nodes, |folder, first_port| {
            let options = groups.map(|groups| format!("--groups {groups}")).unwrap_or_default();
            let groups = groups.map(|groups| format!("groups {groups}\n")).unwrap_or_default();
            fs::write(folder.join("local-cluster.txt"), format!("nodes {nodes}\n{groups}port {first_port}\n")).unwrap();
            let peers: String = (first_port..first_port + nodes).map(|port| format!(" 127.0.0.1:{port}")).collect();
            for (node, port) in (1..=nodes).zip(first_port..) {
                let config = format!(
                    "dir .\nbind 127.0.0.1\nport {port}\ngroup-node-name node-{node}\ngroup-peers{peers}\n\
                     repl-diskless-sync-delay 0\n{settings}\n"
                );
                fs::create_dir(folder.join(format!("node-{node}"))).unwrap();
                fs::write(folder.join(format!("node-{node}/simurgh.conf")), config).unwrap();
            }
            options
        })
    }

    /// `prepare` gets the empty folder and the first port, and returns further options for `local-cluster`.
    pub fn start_prepared(nodes: u16, prepare: impl FnOnce(&Path, u16) -> String) -> Self {
        assert!(nodes <= NODES_MAX, "the next ports belong to another test");
        let first_port = free_ports();
        let folder = Folder(std::env::temp_dir().join(format!("simurgh-tools-{}-{first_port}", std::process::id())));
        fs::create_dir_all(&folder.0).unwrap();
        let options = format!("--nodes {nodes} --port {first_port} {}", prepare(&folder.0, first_port));
        Self { runner: run_in(&folder.0, &options), folder, first_port, nodes }
    }

    /// Ends `local-cluster` with a signal, and returns whether it has succeeded.
    pub fn end_with(&mut self, signal: &str) -> bool {
        self.runner.signal(signal);
        self.runner.end().0
    }

    /// After its end, runs `local-cluster` with nothing but the folder.
    pub fn start_again(&mut self) {
        self.runner = run_in(&self.folder.0, "");
    }

    /// The `--dir` of `local-cluster`.
    pub fn folder(&self) -> String {
        self.folder.0.display().to_string()
    }

    /// A file in the folder.
    pub fn path(&self, name: &str) -> String {
        self.folder.0.join(name).display().to_string()
    }

    /// Starts a tool beside the test.
    pub fn spawn(&self, words: &[&str]) -> RunningTool {
        RunningTool::start(words, &self.folder.0.join("tool-output"))
    }

    /// A node's `HOST:PORT`.
    pub fn address(&self, node: u16) -> String {
        self.socket(node).to_string()
    }

    fn socket(&self, node: u16) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], self.first_port + node - 1))
    }

    /// A new connection to a node.
    pub fn client(&self, node: u16) -> TestClient {
        TestClient::connect(self.socket(node)).unwrap()
    }

    /// Whether any node takes connections.
    pub fn has_listening_nodes(&self) -> bool {
        (1..=self.nodes).any(|node| TestClient::connect(self.socket(node)).is_ok())
    }

    /// The reply of a node. An error fails the test.
    pub fn ask(&self, node: u16, request: &str) -> String {
        ask_ok(&mut self.client(node), request)
    }

    /// The reply of each node.
    pub fn ask_all(&self, request: &str) -> Vec<String> {
        (1..=self.nodes).map(|node| self.ask(node, request)).collect()
    }

    /// Waits for the primary of the only group. Nodes may be down.
    pub fn primary(&self) -> u16 {
        let is_primary = |node: &u16| {
            let asked = TestClient::connect(self.socket(*node)).and_then(|mut client| client.ask(&["INFO", "group"]));
            asked.is_ok_and(|reply| text(&reply).contains("group_role:primary"))
        };
        let mut found = None;
        wait_until("a primary", || {
            found = (1..=self.nodes).find(is_primary);
            found.is_some()
        });
        found.unwrap()
    }

    /// These change with each start of a node.
    pub fn run_ids(&self) -> Vec<String> {
        (1..=self.nodes).map(|node| info(&mut self.client(node), "run_id")).collect()
    }

    /// Sends a signal such as `KILL` to a node.
    pub fn signal(&self, node: u16, name: &str) {
        signal(name, &info(&mut self.client(node), "process_id"));
    }

    /// Gives a node a configuration that cannot be loaded, which keeps it down once it has ended.
    pub fn spoil_configuration(&self, node: u16) {
        fs::write(self.path(&format!("node-{node}/simurgh.conf")), "maxmemory plenty\n").unwrap();
    }

    /// All that a node has logged.
    pub fn log(&self, node: u16) -> String {
        fs::read_to_string(self.path(&format!("node-{node}/simurgh.log"))).unwrap()
    }

    /// Waits until `simurgh cluster status` is content.
    pub fn wait_until_whole(&self) {
        wait_until("a whole cluster", || our_tool(&["cluster", "status", &self.address(1)]).0);
    }

    /// The sizes of the groups that have slots, by their first slot.
    pub fn slot_counts(&self) -> Vec<usize> {
        let status = our_tool(&["cluster", "status", &self.address(1)]).1;
        let rows = status.lines().filter(|line| line.contains(" primary "));
        let counts = rows.map(|row| row.split_whitespace().nth(8).unwrap().parse().unwrap());
        counts.filter(|&count| count > 0).collect()
    }

    /// Connects to all nodes.
    pub fn router(&self) -> Router {
        Router { first_port: self.first_port, clients: (1..=self.nodes).map(|node| self.client(node)).collect() }
    }
}

/// Runs `local-cluster` until its nodes are ready.
fn run_in(folder: &Path, options: &str) -> RunningTool {
    let mut words = vec!["local-cluster", "--dir", folder.to_str().unwrap()];
    words.extend(options.split_whitespace());
    let mut runner = RunningTool::start_with(&words, &MISLEADING_VARIABLES, &folder.join("output"));
    runner.wait_for("All nodes are ready");
    runner
}

/// A process that stands still until this is dropped.
pub struct Stopped(String);

impl Stopped {
    /// Stops a node.
    pub fn new(cluster: &LocalCluster, node: u16) -> Self {
        let process = info(&mut cluster.client(node), "process_id");
        signal("STOP", &process);
        Self(process)
    }
}

impl Drop for Stopped {
    fn drop(&mut self) {
        signal("CONT", &self.0);
    }
}

/// A client that follows `-MOVED`.
pub struct Router {
    first_port: u16,
    clients: Vec<TestClient>,
}

impl Router {
    /// Selects the database on all nodes.
    pub fn select(&mut self, database: u32) {
        self.clients.iter_mut().for_each(|client| drop(ask_ok(client, &format!("SELECT {database}"))));
    }

    /// Asks the first node, and then the one that it names.
    pub fn ask(&mut self, request: &str) -> String {
        let reply = ask(&mut self.clients[0], request);
        let Some((_, port)) = reply.strip_prefix("MOVED").and_then(|rest| rest.rsplit_once(':')) else { return reply };
        ask(&mut self.clients[usize::from(port.parse::<u16>().unwrap() - self.first_port)], request)
    }

    /// Gives each key its own name as a value, padded to so many bytes.
    pub fn fill(&mut self, keys: &[String], bytes: usize) {
        keys.iter().for_each(|key| assert_eq!(self.ask(&format!("SET {key} {key:x<bytes$}")), "OK"));
    }

    /// Fails unless the keys have the values of [`Self::fill`].
    #[track_caller]
    pub fn assert_filled(&mut self, keys: &[String]) {
        keys.iter().for_each(|key| assert_eq!(self.ask(&format!("GET {key}")).trim_end_matches('x'), key));
    }
}
