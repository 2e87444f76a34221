//! Adds a node and chooses its links.

use super::{Graph, Link, NodeId, Space, Target};

/// A full node looks among this many of its longest links for one that it can spare.
const SPARE_TRIES: usize = 8;
/// The work of one comparison of neighbours is bounded by looking only at this many nearest links, however large `m` is.
const COMPARED_LINKS_MAX: usize = 64;

impl Graph {
    /// Adds a node in the layers up to `level`, and returns its number: the former count of nodes.
    ///
    /// `space` must know the new node already, and `target` is its vector. Its links are chosen among `width` near nodes.
    pub fn insert(&mut self, space: &dyn Space, target: &dyn Target, level: usize, width: usize) -> NodeId {
        let (start, top) = (self.descend(target, level), self.top_level());
        let node = self.push(level);
        let Some(mut start) = start else { return node };
        for layer in (0..=level.min(top)).rev() {
            let candidates = self.search_layer(target, layer, start, width.max(1));
            self.connect(space, node, layer, &candidates);
            start = candidates[0];
        }
        node
    }

    /// Links a new node first to candidates in different directions, then to the nearest others until it has `m` links.
    fn connect(&mut self, space: &dyn Space, node: NodeId, layer: usize, candidates: &[Link]) {
        let mut passed_over = Vec::new();
        for candidate in candidates {
            if !self.links.has_room(node, layer) {
                return;
            }
            if self.is_covered(space, node, layer, *candidate) {
                passed_over.push(*candidate);
            } else {
                self.try_to_join(node, *candidate, layer);
            }
        }
        let wanted = self.links.capacity(layer) / 2;
        for candidate in passed_over {
            if self.links.of(node, layer).len() < wanted {
                self.try_to_join(node, candidate, layer);
            }
        }
        if self.links.of(node, layer).len() < 2 {
            self.split_link(space, node, layer, candidates);
        }
    }

    /// A node with this many links keeps them all.
    fn links_min(&self, layer: usize) -> usize {
        self.links.capacity(layer) / 4
    }

    /// A node that lies far from all others would get no link on merit, so its first ones may replace shorter links.
    fn try_to_join(&mut self, node: NodeId, candidate: Link, layer: usize) {
        let is_needy = self.links.of(node, layer).len() < self.links_min(layer);
        if self.make_room(candidate.node, layer, if is_needy { 0.0 } else { candidate.distance }) {
            self.links.join(node, candidate, layer);
        }
    }

    /// Whether a neighbour of `node` leads to the candidate at least as well as a direct link would.
    fn is_covered(&self, space: &dyn Space, node: NodeId, layer: usize, candidate: Link) -> bool {
        self.links.of(node, layer).iter().take(COMPARED_LINKS_MAX).any(|neighbour| {
            space.between(neighbour.node, candidate.node) < candidate.distance
                || (neighbour.distance == candidate.distance && space.are_twins(neighbour.node, candidate.node))
        })
    }

    /// Lets a full node give up a link that is at least `distance` long. Returns whether it may take another.
    pub(super) fn make_room(&mut self, node: NodeId, layer: usize, distance: f32) -> bool {
        if self.links.has_room(node, layer) {
            return true;
        }
        let longest = self.links.of(node, layer).iter().rev().take(SPARE_TRIES);
        let mut longer = longest.take_while(|link| link.distance >= distance);
        let Some(spare) = longer.find(|link| self.is_spare(node, link.node, layer)).copied() else { return false };
        self.links.part(node, spare.node, layer);
        true
    }

    /// Whether `other` has enough links without that to `node`, and a detour of two or three links joins them.
    fn is_spare(&self, node: NodeId, other: NodeId, layer: usize) -> bool {
        if self.links.of(other, layer).len() <= self.links_min(layer) {
            return false;
        }
        let neighbours = |of: NodeId| self.links.of(of, layer).iter().take(COMPARED_LINKS_MAX).map(|link| link.node);
        let ours: Vec<NodeId> = neighbours(node).filter(|ours| *ours != other).collect();
        neighbours(other)
            .filter(|theirs| *theirs != node)
            .any(|theirs| ours.contains(&theirs) || neighbours(theirs).any(|between| ours.contains(&between)))
    }

    /// For a node that found no room anywhere: it takes the middle of a candidate's longest link, which adds a link to nobody else.
    fn split_link(&mut self, space: &dyn Space, node: NodeId, layer: usize, candidates: &[Link]) {
        let is_new = |other: NodeId| other != node && !self.links.are_joined(node, other, layer);
        let ends = candidates.iter().filter(|near| is_new(near.node)).find_map(|near| {
            let far = self.links.of(near.node, layer).iter().rev().find(|far| is_new(far.node))?;
            Some((*near, far.node))
        });
        let Some((near, far)) = ends else { return };
        self.links.part(near.node, far, layer);
        self.links.join(node, near, layer);
        self.links.join(node, Link { node: far, distance: space.between(node, far) }, layer);
    }
}
