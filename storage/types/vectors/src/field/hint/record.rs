//! The head of a hint, and the reading of its nodes.

use crate::field::format::Metric;
use crate::field::index::FieldIndex;
use crate::graph::LEVEL_MAX;

pub const MAGIC: &[u8] = b"SGVH";
pub const VERSION: [u8; 2] = 1_u16.to_le_bytes();
/// The ordinal of a node without a document.
pub const NO_ORDINAL: u32 = u32::MAX;

/// In place of the number of IP, which stands for links by plain L2. Those find too few of the long vectors.
const INVERTED_LINKS: u8 = 3;

/// The part of the head that says for which indexes the links are good.
pub fn kind_of(index: &FieldIndex) -> Vec<u8> {
    let format = index.format();
    let sizes = [format.dimension(), index.graph.links().m()].map(|size| (size as u32).to_le_bytes());
    let metric = if format.metric() == Metric::InnerProduct { INVERTED_LINKS } else { format.metric() as u8 };
    [&[format.element() as u8, metric], sizes.as_flattened()].concat()
}

/// Takes the next `N` bytes.
pub fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    bytes.split_off(..N)?.try_into().ok()
}

/// A node of a hint.
pub struct Record<'a> {
    pub name: &'a [u8],
    pub ordinal: u32,
    pub checksum: u64,
    /// From 1 to `LEVEL_MAX + 1` lists.
    layers: Vec<&'a [[u8; 4]]>,
}

impl<'a> Record<'a> {
    /// Takes the next node. Its links are not checked.
    pub fn take(bytes: &mut &'a [u8]) -> Option<Self> {
        let name_length = u32::from_le_bytes(take(bytes)?);
        let name = bytes.split_off(..name_length as usize)?;
        let ordinal = u32::from_le_bytes(take(bytes)?);
        let checksum = u64::from_le_bytes(take(bytes)?);
        let layer_count = usize::from(u8::from_le_bytes(take(bytes)?));
        if !(1..=LEVEL_MAX + 1).contains(&layer_count) {
            return None;
        }
        let mut layers = Vec::with_capacity(layer_count);
        for _ in 0..layer_count {
            let count = usize::from(u16::from_le_bytes(take(bytes)?));
            layers.push(bytes.split_off(..4 * count)?.as_chunks().0);
        }
        Some(Self { name, ordinal, checksum, layers })
    }

    pub fn level(&self) -> usize {
        self.layers.len() - 1
    }

    /// The positions of its neighbours in the hint.
    pub fn links(&self, layer: usize) -> impl ExactSizeIterator<Item = usize> + use<'a> {
        self.layers[layer].iter().map(|bytes| u32::from_le_bytes(*bytes) as usize)
    }
}
