//! Checks the rules of a graph.

use super::{Graph, Link, NodeId, Space};
use crate::radix::NumberSet;

/// `Ok` if a rule holds, and otherwise the fault.
pub fn require(holds: bool, fault: &'static str) -> Result<(), &'static str> {
    if holds { Ok(()) } else { Err(fault) }
}

impl Graph {
    /// Checks every link and the count of bytes. The error names the first fault.
    pub fn audit(&self, space: &dyn Space) -> Result<(), &'static str> {
        let mut raised = 0;
        for node in 0..self.links.len() {
            let level = self.links.level(node);
            (0..=level).try_for_each(|layer| self.audit_list(space, node, layer))?;
            if level > 0 {
                raised += 1;
                require(self.raised.get(level - 1).is_some_and(|set| set.contains(node)), "a level is not noted")?;
            }
        }
        require(self.raised.iter().map(NumberSet::len).sum::<u32>() == raised, "a level is noted for no node")?;
        require(self.raised.iter().all(|set| set.bytes() == set.recount()), "the bytes of the levels are wrong")?;
        require(self.links.bytes() == self.links.recount(), "the bytes of the links are wrong")
    }

    fn audit_list(&self, space: &dyn Space, node: NodeId, layer: usize) -> Result<(), &'static str> {
        let list = self.links.of(node, layer);
        require(list.len() <= self.links.overfilled(layer), "a node has too many links")?;
        require(list.is_sorted_by_key(|link| link.distance), "links are out of order")?;
        for (at, link) in list.iter().enumerate() {
            let has_end = link.node < self.links.len() && layer <= self.links.level(link.node);
            require(has_end && link.node != node, "a link leads to no other node")?;
            require(list[..at].iter().all(|earlier| earlier.node != link.node), "a link is repeated")?;
            require(self.links.of(link.node, layer).contains(&Link { node, ..*link }), "a link is one-way")?;
            require(link.node < node || link.distance == space.between(node, link.node), "a link has a wrong length")?;
        }
        Ok(())
    }
}
