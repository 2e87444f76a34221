//! A group that begins with GROUP CREATE, and that further nodes join.

use crate::failing_disk::shim;
use crate::kit::{ask, connect, info_field, start_program, wait_until};
use crate::server::{Program, Server, free_address};

/// A server that can be in a group. A failing test prints its log.
pub struct GroupNode {
    /// The process.
    pub server: Server,
    /// Its `group-node-name`.
    pub name: String,
    /// Its `group-port`.
    pub group_port: u16,
}

/// A port that no other test gets.
pub fn free_port() -> u16 {
    free_address().expect("a free port").port()
}

impl GroupNode {
    /// A server that is in no group, unless `options` say so. They are separated by spaces.
    pub fn start(name: &str, options: &str) -> Self {
        Self::start_program("ours", name, options)
    }

    /// The same with another release.
    pub fn start_program(program: &str, name: &str, options: &str) -> Self {
        Self::start_by(|words| start_program(program, words), name, options)
    }

    /// The same with a disk that fails when the test says so.
    pub fn start_on_failing_disk(name: &str, options: &str) -> Self {
        let start = |words: &[&str]| Server::start_on_failing_disk(&Program::Ours, words, &shim().unwrap()).unwrap();
        Self::start_by(start, name, options)
    }

    fn start_by(start: impl FnOnce(&[&str]) -> Server, name: &str, options: &str) -> Self {
        let group_port = free_port();
        let all = format!(
            "--appendonly yes --enable-debug-command yes --group-port {group_port} --group-node-name {name} {options}"
        );
        Self { server: start(&all.split_whitespace().collect::<Vec<_>>()), name: name.to_owned(), group_port }
    }

    /// A node that asks this one to let it join.
    pub fn start_beside(&self, name: &str, options: &str) -> Self {
        Self::start(name, &format!("--group-peers {}@{} {options}", self.server.address, self.group_port))
    }

    /// Asks on a new connection, because a deposed primary closes the old ones.
    #[track_caller]
    pub fn ask(&self, request: &str) -> String {
        ask(&mut connect(&self.server), request)
    }

    /// A field of INFO group, or nothing if the connection ends first.
    pub fn field(&self, name: &str) -> String {
        let reply = connect(&self.server).ask(&["INFO", "group"]);
        reply.map(|reply| info_field(&crate::kit::text(&reply), name).to_owned()).unwrap_or_default()
    }

    /// Waits until a field of INFO group has this value.
    #[track_caller]
    pub fn wait_for(&self, name: &str, value: &str) {
        wait_until(&format!("{} says {name}:{value}", self.name), || self.field(name) == value);
    }

    /// Sends a signal such as `STOP`.
    pub fn signal(&self, signal: &str) {
        let process = self.server.process_id().expect("the server runs").to_string();
        crate::signal::signal(signal.trim_start_matches('-'), &process);
    }
}

impl Drop for GroupNode {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("log of {}:\n{}", self.name, self.server.log());
        }
    }
}

/// Whether all nodes say that exactly these nodes are a healthy group, in one epoch.
pub fn is_whole(nodes: &[&GroupNode]) -> bool {
    let count = nodes.len().to_string();
    let epoch = nodes[0].field("group_epoch");
    nodes.iter().all(|node| {
        node.field("group_state") == "ok" && node.field("group_nodes") == count && node.field("group_epoch") == epoch
    })
}

/// Waits for [`is_whole`].
#[track_caller]
pub fn wait_until_whole(nodes: &[&GroupNode]) {
    wait_until("the group is whole", || is_whole(nodes));
}

/// Three nodes with these options. The first is the primary.
pub fn three(options: &str) -> [GroupNode; 3] {
    let first = GroupNode::start("a", options);
    assert_eq!(first.ask("GROUP CREATE"), "OK");
    let (second, third) = (first.start_beside("b", options), first.start_beside("c", options));
    wait_until_whole(&[&first, &second, &third]);
    [first, second, third]
}

/// Waits until one of the nodes is the primary.
#[track_caller]
pub fn primary_of<'a>(nodes: &[&'a GroupNode]) -> &'a GroupNode {
    let find = || nodes.iter().copied().find(|node| node.field("group_role") == "primary");
    wait_until("one node is the primary", || find().is_some());
    find().expect("the primary stays")
}
