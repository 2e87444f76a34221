//! Groups and clusters of ours, node by node: from GROUP CREATE, from a list of peers, or from CLUSTER MEET.

use crate::failing_disk::shim;
use crate::kit::{ask, connect, info_field, start_program, text, wait_until};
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

    /// A primary that `start` runs on stored files. It keeps its stored name, because another would make it a new node.
    pub fn resume(start: impl FnOnce(&[&str]) -> Server, options: &str) -> Self {
        let mut node = Self::start_unnamed(start, options);
        node.wait_for("group_role", "primary");
        node.name = node.field("group_node_name");
        node
    }

    fn start_by(start: impl FnOnce(&[&str]) -> Server, name: &str, options: &str) -> Self {
        let mut node = Self::start_unnamed(start, &format!("--group-node-name {name} {options}"));
        node.name = name.to_owned();
        node
    }

    fn start_unnamed(start: impl FnOnce(&[&str]) -> Server, options: &str) -> Self {
        let group_port = free_port();
        let all = format!("--appendonly yes --enable-debug-command yes --group-port {group_port} {options}");
        Self { server: start(&all.split_whitespace().collect::<Vec<_>>()), name: String::new(), group_port }
    }

    /// This node as an entry of `group-peers`.
    pub fn as_peer(&self) -> String {
        format!("{}@{}", self.server.address, self.group_port)
    }

    /// The request that introduces another node to this one.
    pub fn meeting(&self) -> String {
        format!("CLUSTER MEET 127.0.0.1 {} {}", self.server.address.port(), self.group_port)
    }

    /// Joins the cluster of `other`.
    #[track_caller]
    pub fn meet(&self, other: &Self) {
        assert_eq!(self.ask(&other.meeting()), "OK");
    }

    /// Joins the group of a primary that it has met.
    #[track_caller]
    pub fn replicate(&self, primary: &Self) {
        assert_eq!(self.ask(&format!("CLUSTER REPLICATE {}", primary.ask("CLUSTER MYID"))), "OK");
    }

    /// A node that asks this one to let it join.
    pub fn start_beside(&self, name: &str, options: &str) -> Self {
        Self::start(name, &format!("--group-peers {} {options}", self.as_peer()))
    }

    /// Asks on a new connection, because a deposed primary closes the old ones.
    #[track_caller]
    pub fn ask(&self, request: &str) -> String {
        ask(&mut connect(&self.server), request)
    }

    /// The reply, or nothing if the node closes the connection because its role changes.
    pub fn try_ask(&self, request: &str) -> String {
        let words: Vec<&str> = request.split(' ').collect();
        connect(&self.server).ask(&words).map(|reply| text(&reply)).unwrap_or_default()
    }

    /// A field of INFO group, or nothing if the connection ends first.
    pub fn field(&self, name: &str) -> String {
        let reply = connect(&self.server).ask(&["INFO", "group"]);
        reply.map(|reply| info_field(&text(&reply), name).to_owned()).unwrap_or_default()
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

/// Starts new nodes again, with these further options and with all of them in `group-peers`. Their ports are known only now.
pub fn list_each_other(nodes: &mut [GroupNode], options: &str) {
    let peers: Vec<String> = nodes.iter().map(GroupNode::as_peer).collect();
    let options = format!("{options} --group-peers {}", peers.join(" "));
    for node in nodes {
        node.server.kill();
        node.server.options.extend(options.split_whitespace().map(str::to_owned));
        node.server.launch().expect("the node starts with its peers");
    }
}

/// Makes a cluster of nodes in cluster mode. The first `members` are its only group, and the first node is the primary.
/// The other nodes only vote.
#[track_caller]
pub fn form_cluster(nodes: &[GroupNode], members: usize) {
    let primary = &nodes[0];
    assert_eq!(primary.ask("CLUSTER ADDSLOTSRANGE 0 16383"), "OK");
    for node in &nodes[1..] {
        node.meet(primary);
    }
    for node in &nodes[1..members] {
        node.replicate(primary);
    }
    wait_until_whole(&nodes[..members].iter().collect::<Vec<_>>());
}

/// Waits until one of the nodes is the primary.
#[track_caller]
pub fn primary_of<'a>(nodes: &[&'a GroupNode]) -> &'a GroupNode {
    let find = || nodes.iter().copied().find(|node| node.field("group_role") == "primary");
    wait_until("one node is the primary", || find().is_some());
    find().expect("the primary stays")
}
