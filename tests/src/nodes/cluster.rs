//! A cluster of ours, of Redis or of Valkey that is made by `CLUSTER` commands.

use crate::client::TestClient;
use crate::kit::{ask, ask_ok, connect, wait_for_info, wait_for_reply, wait_until};
use crate::server::{Program, Server, free_address};
use anyhow::Result;

/// A server in cluster mode.
pub struct ClusterNode {
    /// The process.
    pub server: Server,
    /// It has logged in, if the node has a password.
    pub client: TestClient,
    bus_port: u16,
}

impl ClusterNode {
    /// Starts `ours` or an oracle, alone. The options are separated by spaces. A refused start is an error.
    pub fn start(program: &str, options: &str) -> Result<Self> {
        let bus_port = free_address()?.port();
        let own = match program {
            "ours" => format!("--group-port {bus_port} --appendonly yes"),
            _ => format!("--cluster-port {bus_port} --repl-diskless-sync-delay 0"),
        };
        let all = format!("--cluster-enabled yes {own} {options}");
        let words: Vec<&str> = all.split_whitespace().collect();
        let server = Server::start(&Program::parse(program)?, &words)?;
        let mut client = connect(&server);
        if let Some(pair) = words.windows(2).find(|pair| pair[0] == "--requirepass") {
            ask_ok(&mut client, &["AUTH", pair[1]]);
        }
        Ok(Self { server, client, bus_port })
    }

    /// Sends requests that are separated by `;`, and returns the last reply.
    #[track_caller]
    pub fn run(&mut self, requests: &str) -> String {
        requests.split(';').fold(String::new(), |_, request| ask_ok(&mut self.client, request))
    }

    /// Introduces this node to another.
    #[track_caller]
    pub fn meet(&mut self, other: &Self) {
        self.run(&format!("CLUSTER MEET 127.0.0.1 {} {}", other.server.address.port(), other.bus_port));
    }

    /// Makes this node a replica of a primary that it has met, and waits for its link.
    #[track_caller]
    pub fn follow(&mut self, primary: &mut Self) {
        wait_for_reply(&mut self.client, &["CLUSTER", "REPLICATE", &primary.run("CLUSTER MYID")], "OK");
        wait_for_info(&mut self.client, "master_link_status", "up");
    }
}

/// Starts a primary for each range of slots, such as `0 8191`, and introduces them. See [`wait_until_serving`].
pub fn primaries(program: &str, shares: &[impl AsRef<str>], options: &str) -> Result<Vec<ClusterNode>> {
    let mut nodes: Vec<ClusterNode> = Vec::new();
    for share in shares {
        let mut node = ClusterNode::start(program, options)?;
        // A node that starts with keys may have taken its slots.
        ask(&mut node.client, &format!("CLUSTER ADDSLOTSRANGE {}", share.as_ref()));
        if program != "ours" {
            node.run(&format!("CLUSTER SET-CONFIG-EPOCH {}", nodes.len() + 1));
        }
        // Redis would take seconds to learn of the others by gossip.
        let introductions = if program == "ours" { 1 } else { nodes.len() };
        for other in nodes.iter().take(introductions) {
            node.meet(other);
        }
        nodes.push(node);
    }
    Ok(nodes)
}

/// Waits until each node says that all slots are served.
#[track_caller]
pub fn wait_until_serving(nodes: &mut [ClusterNode]) {
    for node in nodes {
        wait_until("the cluster serves", || ask(&mut node.client, "CLUSTER INFO").contains("cluster_state:ok"));
    }
}
