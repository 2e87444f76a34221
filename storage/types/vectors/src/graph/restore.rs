//! Rebuilds a graph from stored links, which may be hostile.

use super::{Graph, Link, NodeId, Space};

/// The stored links do not form a graph: one is repeated, is not mutual, or leads to its own node or to none.
#[derive(Debug, PartialEq, Eq)]
pub struct BadLinks;

impl Graph {
    /// Restores one link between two different nodes of a layer, unless they have it already or one of them has no room.
    pub(crate) fn restore_link(&mut self, space: &dyn Space, a: NodeId, b: NodeId, layer: usize) {
        let has_room = |node| self.links.of(node, layer).len() < self.links.overfilled(layer);
        if has_room(a) && has_room(b) && !self.links.are_joined(a, b, layer) {
            self.links.join(a, Link { node: b, distance: space.between(a, b) }, layer);
        }
    }
}

/// Takes all nodes first, then all their links, in the order of nodes and layers.
pub struct GraphRestorer {
    graph: Graph,
    /// The links to later nodes that those have not yet returned.
    unreturned: usize,
}

impl GraphRestorer {
    /// Begins a graph with this `m`.
    #[must_use]
    pub fn new(m: usize) -> Self {
        Self { graph: Graph::new(m), unreturned: 0 }
    }

    /// Adds the next node.
    pub fn add_node(&mut self, level: u8) {
        self.graph.push(level.into());
    }

    /// Sets the links of a node in one of its layers. Links of equal length keep their order.
    pub fn set_links(
        &mut self,
        space: &dyn Space,
        node: NodeId,
        layer: usize,
        neighbours: &[NodeId],
    ) -> Result<(), BadLinks> {
        let mut sorted = neighbours.to_vec();
        sorted.sort_unstable();
        if sorted.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err(BadLinks);
        }
        let mut list = Vec::with_capacity(neighbours.len());
        for other in neighbours {
            list.push(Link { node: *other, distance: self.distance(space, node, layer, *other)? });
        }
        list.sort_by_key(|link| link.distance.to_bits());
        self.graph.links.set(node, layer, &list);
        Ok(())
    }

    /// Checks one link. A link to an earlier node must have come from there, and its length is known.
    fn distance(&mut self, space: &dyn Space, node: NodeId, layer: usize, other: NodeId) -> Result<f32, BadLinks> {
        let links = &self.graph.links;
        if other == node || other >= links.len() || links.level(other) < layer {
            return Err(BadLinks);
        }
        if other > node {
            self.unreturned += 1;
            return Ok(space.between(node, other));
        }
        let back = links.of(other, layer).iter().find(|link| link.node == node).ok_or(BadLinks)?;
        self.unreturned -= 1;
        Ok(back.distance)
    }

    /// Returns the graph if all links are mutual.
    pub fn finish(self) -> Result<Graph, BadLinks> {
        if self.unreturned == 0 { Ok(self.graph) } else { Err(BadLinks) }
    }
}
