//! The servers of ours that data moves into.

use anyhow::{Result, ensure};
use simurgh_tests::nodes::{primaries, wait_until_serving};
use simurgh_tests::server::{Program, Server, our_tool};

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
    let mut nodes = primaries("ours", shares, &format!("--cluster-databases 16 {options}"))?;
    wait_until_serving(&mut nodes);
    Ok(nodes.into_iter().map(|node| node.server).collect())
}

/// Runs a tool. Its output is the error if it fails.
pub fn run_tool(line: &str) -> Result<()> {
    let (has_succeeded, output) = our_tool(&Vec::from_iter(line.split_whitespace()));
    ensure!(has_succeeded, "{output}");
    Ok(())
}
