//! A graph for finding nearest neighbours: HNSW (Malkov and Yashunin, IEEE TPAMI 42:4, 2020), with mutual links.
//!
//! Mutual links let a node be removed for good, since it knows who points to it. Redis's files also demand them.
//!
//! * Nodes are numbered from 0 without gaps. The caller keeps the vectors, and gives distances through [`Space`] and [`Target`].
//! * Nothing is random, and nothing is remembered beyond the links. A graph that is restored from them goes on exactly as the original.
//! * A link is given up only while its ends stay joined by a short detour, so an insert never cuts a layer in two.

mod insert;
mod links;
mod remove;
mod restore;
mod search;
#[cfg(test)]
pub(crate) mod tests;

pub use links::{Link, Links};
pub use restore::{BadLinks, GraphRestorer};
pub use search::{Nearest, Search};

use std::cmp::Reverse;
use std::collections::BTreeSet;
use xxhash_rust::xxh3::xxh3_64;

/// The number of a node.
pub type NodeId = u32;

/// The highest layer that [`Graph::level_for`] gives.
pub const LEVEL_MAX: usize = 15;
/// The approximate memory of one entry of `Graph::raised`.
const RAISED_BYTES: usize = 16;

/// The distances between the nodes of a graph.
pub trait Space {
    /// A distance that is neither negative nor NaN, and has the same bits in both directions.
    fn between(&self, a: NodeId, b: NodeId) -> f32;
    /// Whether both nodes have the same vector.
    fn are_twins(&self, a: NodeId, b: NodeId) -> bool;
}

/// A point whose nearest nodes are sought.
pub trait Target {
    /// The distance to a node, which is neither negative nor NaN.
    fn distance(&self, node: NodeId) -> f32;
    /// Says that the distance to this node will soon be asked for.
    fn prefetch(&self, node: NodeId);
}

/// The links, and the way into them.
#[derive(Debug)]
pub struct Graph {
    links: Links,
    /// The nodes above the bottom layer with their levels, the highest first.
    raised: BTreeSet<(Reverse<u8>, NodeId)>,
}

impl Graph {
    /// Makes an empty graph. A node has up to `m` links in each upper layer, and twice as many in the bottom one. `m` is at least 2.
    #[must_use]
    pub fn new(m: usize) -> Self {
        Self { links: Links::new(m), raised: BTreeSet::new() }
    }

    /// The links of all nodes. A clone of them is a cheap snapshot.
    #[must_use]
    pub fn links(&self) -> &Links {
        &self.links
    }

    /// The highest layer that has a node.
    #[must_use]
    pub fn top_level(&self) -> usize {
        self.raised.first().map_or(0, |(level, _)| level.0.into())
    }

    /// The level for a node with this name. One node in `m` rises to each next layer.
    #[must_use]
    pub fn level_for(&self, name: &[u8]) -> usize {
        let m = self.links.m() as u64;
        let digits = std::iter::successors(Some(xxh3_64(name)), |hash| Some(hash / m));
        digits.take(LEVEL_MAX).take_while(|hash| hash.is_multiple_of(m)).count()
    }

    /// The memory beside this struct. O(1).
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.links.bytes() + self.raised.len() * RAISED_BYTES
    }

    /// Makes a copy that shares no memory.
    #[must_use]
    pub fn duplicate(&self) -> Self {
        Self { links: self.links.duplicate(), raised: self.raised.clone() }
    }

    /// Where searches begin: the first node of the highest layer.
    fn entry(&self) -> Option<NodeId> {
        (!self.links.is_empty()).then(|| self.raised.first().map_or(0, |(_, node)| *node))
    }

    /// Adds a node without links.
    fn push(&mut self, level: usize) -> NodeId {
        let node = self.links.push(level);
        if level > 0 {
            self.raised.insert((Reverse(level as u8), node));
        }
        node
    }
}
