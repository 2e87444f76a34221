//! The servers of ours that data moves into.

use anyhow::{Result, ensure};
use simurgh_tests::kit::{ask, ask_ok, connect, wait_until};
use simurgh_tests::server::{Program, Server, free_address, our_tool};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    Node,
    Engine,
    Cluster,
}

impl Target {
    pub const ALL: [Self; 3] = [Self::Node, Self::Engine, Self::Cluster];

    /// Starts empty primaries. A cluster has two.
    pub fn start_empty(self, options: &str) -> Result<Vec<Server>> {
        self.start(options, &["0 8191", "8192 16383"])
    }

    /// Starts one server on the files in `folder`.
    pub fn start_on(self, folder: &str, options: &str) -> Result<Vec<Server>> {
        self.start(&format!("--dir {folder} {options}"), &["0 16383"])
    }

    fn start(self, options: &str, shares: &[&str]) -> Result<Vec<Server>> {
        match self {
            Self::Node => Ok(vec![start(options)?]),
            Self::Engine => Ok(vec![start(&format!("--storage-engine fjall {options}"))?]),
            Self::Cluster => start_cluster(options, shares),
        }
    }
}

fn start(options: &str) -> Result<Server> {
    Server::start(&Program::Ours, &Vec::from_iter(options.split_whitespace().chain(["--appendonly", "yes"])))
}

fn start_cluster(options: &str, shares: &[&str]) -> Result<Vec<Server>> {
    let mut nodes = Vec::new();
    let mut meeting: Option<String> = None;
    for share in shares {
        let bus = free_address()?.port();
        let node = start(&format!("--cluster-enabled yes --cluster-databases 16 --group-port {bus} {options}"))?;
        // A node that starts with keys may have taken its slots.
        ask(&mut connect(&node), &format!("CLUSTER ADDSLOTSRANGE {share}"));
        match &meeting {
            Some(request) => drop(ask_ok(&mut connect(&node), request)),
            None => meeting = Some(format!("CLUSTER MEET 127.0.0.1 {} {bus}", node.address.port())),
        }
        nodes.push(node);
    }
    for mut client in nodes.iter().map(connect) {
        wait_until("the cluster serves", || ask(&mut client, "CLUSTER INFO").contains("cluster_state:ok"));
    }
    Ok(nodes)
}

/// Runs a tool. Its output is the error if it fails.
pub fn run_tool(line: &str) -> Result<()> {
    let (has_succeeded, output) = our_tool(&Vec::from_iter(line.split_whitespace()));
    ensure!(has_succeeded, "{output}");
    Ok(())
}
