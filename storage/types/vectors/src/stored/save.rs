//! Writes a set as it was at one moment, in steps.

use super::{HAS_ATTRIBUTES, HAS_PROJECTION, NODE_VERSION, NODE_VERSION_SHIFT};
use crate::VectorSet;
use crate::codes::Codes;
use crate::contents::Element;
use crate::graph::{Links, NodeId};
use crate::projection::Projection;
use crate::rows::Rows;
use simurgh_extension::{Frozen, PieceWriter, ValueOutput};

const STEP_BYTES: usize = 64 << 10;
/// About what a number takes with its tag.
const NUMBER_BYTES: usize = 6;

enum Next {
    Head,
    MatrixRow(u32),
    Element(NodeId),
}

/// It shares its pages with the set.
pub(super) struct FrozenSet {
    codes: Codes,
    links: Links,
    elements: Rows<Element>,
    projection: Option<Projection>,
    has_attributes: bool,
    next: Next,
}

impl FrozenSet {
    pub fn of(set: &VectorSet) -> Self {
        Self {
            codes: set.contents.codes.clone(),
            links: set.contents.graph.links().clone(),
            elements: set.contents.elements.clone(),
            projection: set.contents.projection.clone(),
            has_attributes: set.attributed > 0,
            next: Next::Head,
        }
    }

    fn write_head(&self, out: &mut PieceWriter<'_>) {
        out.unsigned(self.codes.dimension as u64);
        out.unsigned(self.elements.len().into());
        out.unsigned(self.codes.quantization as u64 | (self.links.m() as u64) << 8);
        let attributes_flag = if self.has_attributes { HAS_ATTRIBUTES } else { 0 };
        let Some(projection) = &self.projection else { return out.unsigned(attributes_flag) };
        out.unsigned(attributes_flag | HAS_PROJECTION);
        out.unsigned(projection.inputs as u64);
        out.begin_string(4 * projection.inputs * self.codes.dimension);
    }

    /// Returns about how many bytes it has written.
    fn write_element(&self, out: &mut PieceWriter<'_>, node: NodeId) -> usize {
        let (element, components) = (self.elements.item(node), self.codes.get(node).components());
        let attributes = element.attributes().unwrap_or_default();
        out.string(element.name());
        if self.has_attributes {
            out.string(attributes);
        }
        // Vectors do not compress, and trying would take most of a save's time.
        out.begin_string(components.len());
        out.0.raw(components);
        let numbers = self.numbers_of(node);
        out.unsigned(numbers.len() as u64);
        numbers.iter().for_each(|number| out.unsigned(*number));
        element.name().len() + attributes.len() + components.len() + numbers.len() * NUMBER_BYTES
    }

    fn numbers_of(&self, node: NodeId) -> Vec<u64> {
        let id = |node: NodeId| u64::from(node) + 1;
        let pair = |high: f32, low: u32| u64::from(high.to_bits()) << 32 | u64::from(low);
        let (level, code) = (self.links.level(node), self.codes.get(node));
        let mut numbers = vec![id(node), level as u64 | NODE_VERSION << NODE_VERSION_SHIFT];
        for layer in 0..=level {
            let links = self.links.of(node, layer);
            numbers.extend([links.len() as u64, links.len().max(self.links.capacity(layer)) as u64]);
            numbers.extend(links.iter().map(|link| id(link.node)));
            numbers.push(links.last().map_or(0, |longest| pair(longest.distance, links.len() as u32 - 1)));
        }
        numbers.push(pair(code.range(), code.norm().to_bits()));
        numbers
    }
}

impl Frozen for FrozenSet {
    fn write_some(&mut self, out: &mut dyn ValueOutput) -> bool {
        let (mut out, mut written) = (PieceWriter(out), 0);
        while written < STEP_BYTES {
            self.next = match (&self.next, &self.projection) {
                (Next::Head, _) => {
                    self.write_head(&mut out);
                    Next::MatrixRow(0)
                }
                (Next::MatrixRow(row), Some(projection)) if *row < projection.rows.len() => {
                    out.0.raw(projection.rows.row(*row));
                    written += 4 * projection.inputs;
                    Next::MatrixRow(row + 1)
                }
                (Next::MatrixRow(_), _) => Next::Element(0),
                (Next::Element(node), _) if *node == self.elements.len() => return true,
                (Next::Element(node), _) => {
                    written += self.write_element(&mut out, *node);
                    Next::Element(node + 1)
                }
            };
        }
        false
    }
}
