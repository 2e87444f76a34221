//! Removes a node, and links its former neighbours to each other.

use super::{Graph, Link, NodeId, Space};

/// Former neighbours are mended in groups of this size, because each group costs the square of its size.
const GROUP_MAX: usize = 64;

/// Two members of a group by their positions, after the bits of their distance. Pairs sort by distance.
type Pair = (u32, u8, u8);

impl Graph {
    /// Removes a node. The last node takes its number, and the caller must then move that node's vector in the same way.
    pub fn remove(&mut self, space: &dyn Space, node: NodeId) {
        for layer in 0..=self.links.level(node) {
            let orphans: Vec<NodeId> = self.links.of(node, layer).iter().map(|link| link.node).collect();
            self.links.set(node, layer, &[]);
            orphans.iter().for_each(|orphan| self.links.forget(*orphan, node, layer));
            self.mend_among(space, &orphans, layer);
        }
        let last = self.links.len() - 1;
        self.forget_level(node);
        if last != node {
            self.forget_level(last);
            self.note_level(node, self.links.level(last));
        }
        self.links.swap_remove(node);
    }

    /// Links the former neighbours of a node to each other. They are different nodes, and all reach this layer.
    pub(crate) fn mend_among(&mut self, space: &dyn Space, orphans: &[NodeId], layer: usize) {
        // Each group shares a node with the next, so all stay joined.
        for start in (0..orphans.len().saturating_sub(1)).step_by(GROUP_MAX - 1) {
            self.mend(space, &orphans[start..orphans.len().min(start + GROUP_MAX)], layer);
        }
    }

    /// Joins the group by its shortest missing links (Kruskal). Then each member that has few links left gets one more.
    fn mend(&mut self, space: &dyn Space, group: &[NodeId], layer: usize) {
        let (pairs, mut parts) = self.missing_links(space, group, layer);
        let capacity = self.links.capacity(layer);
        let (mut is_mended, mut unused) = ([false; GROUP_MAX], Vec::new());
        for (distance, a, b) in pairs {
            let (a, b, distance) = (usize::from(a), usize::from(b), f32::from_bits(distance));
            if parts.are_one(a, b) {
                unused.push((distance, a, b));
            } else if [a, b].iter().all(|end| self.make_room_or_overfill(group[*end], layer, distance)) {
                self.links.join(group[a], Link { node: group[b], distance }, layer);
                parts.unite(a, b);
                (is_mended[a], is_mended[b]) = (true, true);
            }
        }
        for (distance, a, b) in unused {
            let is_needy = |end: &usize| !is_mended[*end] && self.links.of(group[*end], layer).len() < capacity / 2;
            if [a, b].iter().any(is_needy) && [a, b].iter().all(|end| self.links.has_room(group[*end], layer)) {
                self.links.join(group[a], Link { node: group[b], distance }, layer);
                (is_mended[a], is_mended[b]) = (true, true);
            }
        }
    }

    /// A layer that stays in one piece is worth some links beyond the capacity.
    fn make_room_or_overfill(&mut self, node: NodeId, layer: usize, distance: f32) -> bool {
        self.make_room(node, layer, distance) || self.links.of(node, layer).len() < self.links.overfilled(layer)
    }

    /// The pairs that have no link, the nearest first, and the parts that the existing links make.
    fn missing_links(&self, space: &dyn Space, group: &[NodeId], layer: usize) -> (Vec<Pair>, Parts) {
        let (mut pairs, mut parts) = (Vec::new(), Parts(std::array::from_fn(|member| member as u8)));
        for b in 1..group.len() {
            for a in 0..b {
                if self.links.are_joined(group[b], group[a], layer) {
                    parts.unite(a, b);
                } else {
                    pairs.push((space.between(group[a], group[b]).to_bits(), a as u8, b as u8));
                }
            }
        }
        pairs.sort_unstable();
        (pairs, parts)
    }
}

/// For each member of a group, a label that it shares with the members that it can reach.
struct Parts([u8; GROUP_MAX]);

impl Parts {
    fn are_one(&self, a: usize, b: usize) -> bool {
        self.0[a] == self.0[b]
    }

    fn unite(&mut self, a: usize, b: usize) {
        let (kept, dropped) = (self.0[a], self.0[b]);
        if kept != dropped {
            self.0 = self.0.map(|label| if label == dropped { kept } else { label });
        }
    }
}
