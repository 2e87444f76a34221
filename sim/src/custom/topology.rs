//! The nodes that a workload runs on, as `--topology` names them.

use anyhow::{Context, ensure};

/// Every pair of nodes talks, so more would take minutes for each timeline.
const NODES_MAX: usize = 12;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Topology {
    Node,
    /// A primary with this many replicas.
    Replicas(usize),
    Group(usize),
    /// Two data nodes. The third node only votes.
    WithArbiter,
    Cluster {
        groups: usize,
        size: usize,
    },
}

impl Topology {
    pub fn named(text: &str) -> anyhow::Result<Self> {
        let topology = Self::parse(text).with_context(|| {
            format!("no topology {text:?}: examples are node, replicas:2, group:3, group:2+arbiter and cluster:3x2")
        })?;
        ensure!(topology.nodes() <= NODES_MAX, "{text} has more than {NODES_MAX} nodes");
        Ok(topology)
    }

    /// The number of primaries.
    pub fn groups(self) -> usize {
        if let Self::Cluster { groups, .. } = self { groups } else { 1 }
    }

    /// The number of nodes that hold each key.
    pub fn copies(self) -> usize {
        match self {
            Self::Node => 1,
            Self::Replicas(count) => count + 1,
            Self::Group(size) | Self::Cluster { size, .. } => size,
            Self::WithArbiter => 2,
        }
    }

    pub fn data_nodes(self) -> usize {
        self.groups() * self.copies()
    }

    pub fn nodes(self) -> usize {
        self.data_nodes() + usize::from(self == Self::WithArbiter)
    }

    /// Whether the nodes choose their primaries themselves.
    pub fn elects(self) -> bool {
        !matches!(self, Self::Node | Self::Replicas(_))
    }

    fn parse(text: &str) -> Option<Self> {
        let count = |text: &str, least| text.parse::<u16>().ok().filter(|count| *count >= least).map(usize::from);
        match text.split_once(':') {
            _ if text == "node" => Some(Self::Node),
            _ if text == "group:2+arbiter" => Some(Self::WithArbiter),
            Some(("replicas", replicas)) => count(replicas, 1).map(Self::Replicas),
            Some(("group", size)) => count(size, 2).map(Self::Group),
            Some(("cluster", shape)) => {
                let (groups, size) = shape.split_once('x')?;
                Some(Self::Cluster { groups: count(groups, 2)?, size: count(size, 1)? })
            }
            _ => None,
        }
    }
}
