//! Finds the nodes that are nearest to a target.

use super::{Graph, Link, NodeId, Seen, Target};
use crate::distance::prefetch;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// The nearest nodes of those offered so far.
pub struct Nearest {
    ranks: BinaryHeap<u64>,
    count: usize,
}

impl Nearest {
    /// Keeps up to `count` nodes.
    #[must_use]
    pub fn new(count: usize) -> Self {
        Self { ranks: BinaryHeap::with_capacity(count.min(1024)), count }
    }

    /// Whether the node would be among the nearest.
    #[must_use]
    #[inline]
    pub fn admits(&self, link: Link) -> bool {
        self.ranks.len() < self.count || self.ranks.peek().is_some_and(|farthest| link.rank() <= *farthest)
    }

    /// Adds a node that it [admits](Nearest::admits).
    #[inline]
    pub fn add(&mut self, link: Link) {
        if self.ranks.len() < self.count {
            self.ranks.push(link.rank());
        } else if let Some(mut farthest) = self.ranks.peek_mut() {
            *farthest = link.rank();
        }
    }

    /// The nodes, the nearest first.
    #[must_use]
    pub fn into_sorted(self) -> Vec<Link> {
        let mut ranks = self.ranks.into_vec();
        ranks.sort_unstable();
        ranks.into_iter().map(Link::of_rank).collect()
    }
}

/// A search among the nodes that a filter accepts.
#[derive(Clone, Copy, Debug)]
pub struct Search {
    /// The most nodes to return.
    pub count: usize,
    /// The search visits this many nearest nodes, accepted or not, and then more until it has `count` accepted ones.
    pub width: usize,
    /// It gives up on arriving at this many nodes.
    pub visits_max: usize,
}

/// The state of a walk through one layer.
struct Walk<'a> {
    graph: &'a Graph,
    target: &'a dyn Target,
    ahead: usize,
    layer: usize,
    seen: Seen,
    /// The nodes whose links have yet to be followed.
    frontier: BinaryHeap<Reverse<u64>>,
    /// The nodes that the last step has seen for the first time.
    fresh: Vec<Link>,
}

impl<'a> Walk<'a> {
    fn new(graph: &'a Graph, target: &'a dyn Target, layer: usize, start: Link) -> Self {
        let mut seen = Seen::new(graph.links.len());
        seen.insert(start.node);
        let (ahead, frontier) = (target.prefetched_ahead(), BinaryHeap::with_capacity(256));
        Self { graph, target, ahead, layer, seen, frontier, fresh: vec![start] }
    }

    fn next(&mut self) -> Option<Link> {
        self.frontier.pop().map(|rank| Link::of_rank(rank.0))
    }

    #[inline]
    fn queue(frontier: &mut BinaryHeap<Reverse<u64>>, link: Link) {
        frontier.push(Reverse(link.rank()));
    }

    /// Follows the links of a node. Each vector is requested from memory before it is needed.
    fn expand(&mut self, node: NodeId) {
        self.fresh.clear();
        for link in self.graph.links.of(node, self.layer) {
            if self.seen.insert(link.node) {
                if self.fresh.len() < self.ahead {
                    self.target.prefetch(link.node);
                }
                self.fresh.push(*link);
            }
        }
        if let Some(Reverse(next)) = self.frontier.peek() {
            prefetch(self.graph.links.of(Link::of_rank(*next).node, self.layer));
        }
        for at in 0..self.fresh.len() {
            self.fresh[at..].get(self.ahead).into_iter().for_each(|later| self.target.prefetch(later.node));
            self.fresh[at].distance = self.target.distance(self.fresh[at].node);
        }
    }
}

impl Graph {
    /// About the `width` nearest nodes, the nearest first.
    #[must_use]
    pub fn search(&self, target: &dyn Target, width: usize) -> Vec<Link> {
        self.descend(target, 0).map_or_else(Vec::new, |start| self.search_layer(target, 0, start, width))
    }

    /// About the nearest nodes that `accepts` takes, the nearest first. It is asked only about nodes that are near enough.
    #[must_use]
    pub fn search_filtered(
        &self,
        target: &dyn Target,
        search: Search,
        accepts: &mut dyn FnMut(NodeId) -> bool,
    ) -> Vec<Link> {
        let Some(start) = self.descend(target, 0) else { return Vec::new() };
        let mut walk = Walk::new(self, target, 0, start);
        let (mut beam, mut accepted) = (Nearest::new(search.width), Nearest::new(search.count));
        for visits in 1.. {
            for link in &walk.fresh {
                let (is_in_beam, may_be_accepted) = (beam.admits(*link), accepted.admits(*link));
                if is_in_beam {
                    beam.add(*link);
                }
                if may_be_accepted && accepts(link.node) {
                    accepted.add(*link);
                }
                if is_in_beam || may_be_accepted {
                    Walk::queue(&mut walk.frontier, *link);
                }
            }
            let next = walk.next().filter(|next| beam.admits(*next) || accepted.admits(*next));
            let Some(next) = next.filter(|_| visits < search.visits_max) else { break };
            walk.expand(next.node);
        }
        accepted.into_sorted()
    }

    /// Walks greedily through the layers above `layer`, and returns where a search of that layer begins.
    pub(super) fn descend(&self, target: &dyn Target, layer: usize) -> Option<Link> {
        let measure = |node| Link { node, distance: target.distance(node) };
        let mut nearest = measure(self.entry()?);
        for upper in (layer + 1..=self.top_level()).rev() {
            loop {
                let links = self.links.of(nearest.node, upper);
                links.iter().for_each(|link| target.prefetch(link.node));
                let best = links.iter().map(|link| measure(link.node)).min_by_key(|link| link.rank());
                let Some(best) = best.filter(|best| best.distance < nearest.distance) else { break };
                nearest = best;
            }
        }
        Some(nearest)
    }

    pub(super) fn search_layer(&self, target: &dyn Target, layer: usize, start: Link, width: usize) -> Vec<Link> {
        let (mut walk, mut beam) = (Walk::new(self, target, layer, start), Nearest::new(width));
        loop {
            for link in &walk.fresh {
                if beam.admits(*link) {
                    beam.add(*link);
                    Walk::queue(&mut walk.frontier, *link);
                }
            }
            let Some(next) = walk.next().filter(|next| beam.admits(*next)) else { return beam.into_sorted() };
            walk.expand(next.node);
        }
    }
}
