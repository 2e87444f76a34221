//! The lists of links: one for each node and layer, with the nearest neighbour first.

use super::NodeId;
use crate::radix::Radix;
use crate::rows::shared_bytes;
use triomphe::Arc;

/// A node, and its distance from another node or from a target.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Link {
    /// The node.
    pub node: NodeId,
    /// The distance, which is neither negative nor NaN.
    pub distance: f32,
}

impl Link {
    /// A number that orders links by distance, then by node.
    #[inline]
    pub(super) fn rank(self) -> u64 {
        u64::from(self.distance.to_bits()) << 32 | u64::from(self.node)
    }

    #[inline]
    pub(super) fn of_rank(rank: u64) -> Self {
        Self { node: rank as NodeId, distance: f32::from_bits((rank >> 32) as u32) }
    }
}

/// A list is replaced and never changed, so snapshots can share it. It has no spare room, whatever `m` is.
type List = Option<Arc<[Link]>>;

#[derive(Clone, Debug, Default)]
struct Node {
    bottom: List,
    upper: Option<Arc<[List]>>,
}

impl Node {
    fn upper(&self) -> &[List] {
        self.upper.as_deref().unwrap_or_default()
    }
}

fn list_of(links: &[Link]) -> List {
    (!links.is_empty()).then(|| Arc::from(links))
}

/// The links of all nodes. A clone shares its memory until either changes.
#[derive(Clone, Debug)]
pub struct Links {
    m: usize,
    nodes: Radix<Node>,
    list_bytes: usize,
}

impl Links {
    pub(super) fn new(m: usize) -> Self {
        Self { m, nodes: Radix::default(), list_bytes: 0 }
    }

    /// The number of nodes.
    #[must_use]
    pub fn len(&self) -> u32 {
        self.nodes.len()
    }

    /// Whether there is no node.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The `m` that the graph was made with.
    #[must_use]
    pub fn m(&self) -> usize {
        self.m
    }

    /// How many links a node may have in a layer. Mending after a removal may exceed this by half.
    #[must_use]
    pub fn capacity(&self, layer: usize) -> usize {
        if layer == 0 { 2 * self.m } else { self.m }
    }

    /// The most links that mending gives a node.
    pub(crate) fn overfilled(&self, layer: usize) -> usize {
        self.capacity(layer) * 3 / 2
    }

    /// The highest layer of a node.
    #[must_use]
    pub fn level(&self, node: NodeId) -> usize {
        self.nodes.item(node).upper().len()
    }

    /// The links of a node in one of its layers.
    #[must_use]
    #[inline]
    pub fn of(&self, node: NodeId, layer: usize) -> &[Link] {
        let node = self.nodes.item(node);
        let list = if layer == 0 { &node.bottom } else { &node.upper()[layer - 1] };
        list.as_deref().unwrap_or_default()
    }

    pub(super) fn bytes(&self) -> usize {
        self.nodes.bytes() + self.list_bytes
    }

    pub(super) fn recount(&self) -> usize {
        self.nodes.recount(&|node| {
            let lists = node.upper().iter().chain([&node.bottom]).flatten();
            lists.map(|list| shared_bytes(list)).sum::<usize>() + node.upper.as_deref().map_or(0, shared_bytes)
        })
    }

    pub(super) fn duplicate(&self) -> Self {
        let list = |list: &List| list.as_deref().and_then(list_of);
        let upper = |lists: &[List]| lists.iter().map(list).collect();
        let node = |node: &Node| Node { bottom: list(&node.bottom), upper: node.upper.as_deref().map(upper) };
        let mut nodes = Radix::default();
        (0..self.len()).for_each(|id| nodes.push(node(self.nodes.item(id))));
        Self { nodes, ..*self }
    }

    pub(super) fn has_room(&self, node: NodeId, layer: usize) -> bool {
        self.of(node, layer).len() < self.capacity(layer)
    }

    pub(super) fn are_joined(&self, a: NodeId, b: NodeId, layer: usize) -> bool {
        self.of(a, layer).iter().any(|link| link.node == b)
    }

    pub(super) fn push(&mut self, level: usize) -> NodeId {
        let upper: Option<Arc<[List]>> = (level > 0).then(|| vec![None; level].into());
        self.list_bytes += upper.as_deref().map_or(0, shared_bytes);
        self.nodes.push(Node { bottom: None, upper });
        self.len() - 1
    }

    /// Removes a node that has no links. The last node takes its number.
    pub(super) fn swap_remove(&mut self, node: NodeId) {
        let last = self.len() - 1;
        for layer in 0..=self.level(last) {
            for neighbour in self.of(last, layer).to_vec() {
                let mut list = self.of(neighbour.node, layer).to_vec();
                list.iter_mut().filter(|link| link.node == last).for_each(|link| link.node = node);
                self.set(neighbour.node, layer, &list);
            }
        }
        self.list_bytes -= self.nodes.item(node).upper.as_deref().map_or(0, shared_bytes);
        self.nodes.swap_remove(node);
    }

    /// Links two nodes to each other.
    pub(super) fn join(&mut self, from: NodeId, to: Link, layer: usize) {
        debug_assert!(from != to.node && !self.are_joined(from, to.node, layer));
        for (node, link) in [(from, to), (to.node, Link { node: from, ..to })] {
            let list = self.of(node, layer);
            let (nearer, farther) = list.split_at(list.partition_point(|old| old.distance <= link.distance));
            self.set(node, layer, &[nearer, &[link], farther].concat());
        }
    }

    /// Removes the link between two nodes.
    pub(super) fn part(&mut self, a: NodeId, b: NodeId, layer: usize) {
        self.forget(a, b, layer);
        self.forget(b, a, layer);
    }

    /// Removes one direction of a link.
    pub(super) fn forget(&mut self, from: NodeId, to: NodeId, layer: usize) {
        let mut list = self.of(from, layer).to_vec();
        list.retain(|link| link.node != to);
        self.set(from, layer, &list);
    }

    pub(super) fn set(&mut self, node: NodeId, layer: usize, links: &[Link]) {
        let bytes = |links: &[Link]| if links.is_empty() { 0 } else { shared_bytes(links) };
        self.list_bytes = self.list_bytes + bytes(links) - bytes(self.of(node, layer));
        let node = self.nodes.entry(node);
        if layer == 0 {
            node.bottom = list_of(links);
        } else {
            let mut upper = node.upper().to_vec();
            upper[layer - 1] = list_of(links);
            node.upper = Some(upper.into());
        }
    }
}
