//! Writes a hint in steps.

use super::record::{MAGIC, NO_ORDINAL, VERSION, kind_of};
use crate::field::index::{Algorithm, FieldIndex};
use crate::graph::NodeId;
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

/// Finding a node's name and links.
const NODE_STEPS: usize = 16;

/// Writes the graph of an index as it is now. It holds a clone, so the index may go on changing.
pub struct HintWriter {
    index: FieldIndex,
    /// `None` before the head.
    next: Option<NodeId>,
    /// `None` after the end.
    checksum: Option<Box<Xxh3>>,
}

impl HintWriter {
    /// Returns `None` if there is no graph to save: under FLAT, and during an adoption.
    #[must_use]
    pub fn new(index: &FieldIndex) -> Option<Self> {
        let has_graph = index.algorithm != Algorithm::Flat && index.adoption.is_none();
        has_graph.then(|| Self { index: index.clone(), next: None, checksum: Some(Box::default()) })
    }

    /// Appends the next part to `out`, for about `budget` steps. Returns whether more is to come.
    ///
    /// `name_of` gives what identifies a document after a restart: its key. A document without a name will be linked anew.
    pub fn write_some(&mut self, budget: usize, name_of: &dyn Fn(u32) -> Option<Vec<u8>>, out: &mut Vec<u8>) -> bool {
        let Some(mut checksum) = self.checksum.take() else { return false };
        let (start, count) = (out.len(), self.index.linked());
        if self.next.is_none() {
            out.extend([MAGIC, &VERSION, &kind_of(&self.index), &count.to_le_bytes()].concat());
        }
        let node_count = (budget / (NODE_STEPS + self.index.format().distance_steps())).max(1);
        let first = self.next.unwrap_or(0);
        let end = first + node_count.min((count - first) as usize) as u32;
        (first..end).for_each(|node| self.write_node(node, name_of, out));
        self.next = Some(end);
        checksum.update(&out[start..]);
        if end == count {
            out.extend(checksum.digest().to_le_bytes());
            return false;
        }
        self.checksum = Some(checksum);
        true
    }

    /// A removed node is written too, so that its neighbours can be mended.
    fn write_node(&self, node: NodeId, name_of: &dyn Fn(u32) -> Option<Vec<u8>>, out: &mut Vec<u8>) {
        let (store, links) = (&self.index.store, self.index.graph.links());
        let named = store.owner(node).and_then(|owner| Some((name_of(owner.document)?, owner.ordinal)));
        let (name, ordinal) = named.unwrap_or((Vec::new(), NO_ORDINAL));
        out.extend((name.len() as u32).to_le_bytes());
        out.extend(name);
        out.extend(ordinal.to_le_bytes());
        out.extend(xxh3_64(&self.index.vector_bytes(node)).to_le_bytes());
        out.push(links.level(node) as u8 + 1);
        for layer in 0..=links.level(node) {
            let list = links.of(node, layer);
            out.extend((list.len() as u16).to_le_bytes());
            out.extend(list.iter().flat_map(|link| link.node.to_le_bytes()));
        }
    }
}
