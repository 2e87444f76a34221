//! A graph for finding nearest neighbours: HNSW (Malkov and Yashunin, IEEE TPAMI 42:4, 2020), with mutual links.
//!
//! Mutual links let a node be removed for good, since it knows who points to it. Redis's files also demand them.
//!
//! * Nodes are numbered from 0 without gaps. The caller keeps the vectors, and gives distances through [`Space`] and [`Target`].
//! * Nothing is random, and nothing is remembered beyond the links. A graph that is restored from them goes on exactly as the original.
//! * A link is given up only while its ends stay joined by a short detour, so an insert never cuts a layer in two.

mod audit;
mod insert;
mod links;
mod remove;
mod restore;
mod search;
mod seen;
#[cfg(test)]
pub(crate) mod tests;

pub use links::{Link, Links};
pub use restore::{BadLinks, GraphRestorer};
pub use search::{Nearest, Search};

pub(crate) use audit::require;
pub(crate) use seen::Seen;

use crate::radix::NumberSet;
use simurgh_extension::size_class;
use xxhash_rust::xxh3::xxh3_64;

/// The number of a node.
pub type NodeId = u32;

/// The highest layer that [`Graph::level_for`] gives.
pub const LEVEL_MAX: usize = 15;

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
    /// How many distances ahead that is said. Usually it is said at once for all links of a node.
    fn prefetched_ahead(&self) -> usize {
        usize::MAX
    }
}

/// The links, and the way into them. A clone is cheap, and shares its memory until either changes.
#[derive(Clone, Debug)]
pub struct Graph {
    links: Links,
    /// For each level from 1 to the highest, the nodes that have it.
    raised: Vec<NumberSet>,
}

impl Graph {
    /// Makes an empty graph. A node has up to `m` links in each upper layer, and twice as many in the bottom one. `m` is at least 2.
    #[must_use]
    pub fn new(m: usize) -> Self {
        Self { links: Links::new(m), raised: Vec::new() }
    }

    /// The links of all nodes. A clone of them is a cheap snapshot.
    #[must_use]
    pub fn links(&self) -> &Links {
        &self.links
    }

    /// The highest layer that has a node.
    #[must_use]
    pub fn top_level(&self) -> usize {
        self.raised.len()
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
        let levels = if self.raised.is_empty() { 0 } else { size_class(size_of_val(&*self.raised)) };
        self.links.bytes() + levels + self.raised.iter().map(NumberSet::bytes).sum::<usize>()
    }

    /// Makes a copy that shares no memory.
    #[must_use]
    pub fn duplicate(&self) -> Self {
        let mut copy = Self { links: self.links.duplicate(), raised: Vec::new() };
        (0..self.links.len()).for_each(|node| copy.note_level(node, self.links.level(node)));
        copy
    }

    /// Where searches begin: the first node of the highest layer.
    pub(crate) fn entry(&self) -> Option<NodeId> {
        (!self.links.is_empty()).then(|| self.raised.last().and_then(NumberSet::first).unwrap_or(0))
    }

    /// Adds a node without links.
    pub(crate) fn push(&mut self, level: usize) -> NodeId {
        let node = self.links.push(level);
        self.note_level(node, level);
        node
    }

    fn note_level(&mut self, node: NodeId, level: usize) {
        if level > 0 {
            self.raised.resize_with(level.max(self.raised.len()), NumberSet::default);
            self.raised[level - 1].insert(node);
        }
    }

    fn forget_level(&mut self, node: NodeId) {
        if let Some(below) = self.links.level(node).checked_sub(1) {
            self.raised[below].remove(node);
            while self.raised.pop_if(|set| set.len() == 0).is_some() {}
        }
    }
}
