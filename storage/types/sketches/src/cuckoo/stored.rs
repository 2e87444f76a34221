//! A cuckoo filter in files, and in the chunks of CF.SCANDUMP.

use super::{Cuckoo, LAYERS_MAX, Layer};
use crate::chunks::{self, Chunk, ChunkError, Header};
use crate::size_within;
use crate::stored::{Piece, frozen, narrow, require};
use simurgh_extension::{
    Extension, ExtensionType, Frozen, LoadError, Pages, PieceReader, StoredForm, ValueInput, data_types,
};

/// The description of the type.
pub static TYPE: ExtensionType =
    ExtensionType { row: data_types::CUCKOO, encoding: "raw", form: StoredForm::module(4), load };

/// The numbers from which the size of each layer follows.
struct Geometry {
    layers: u64,
    buckets: u64,
    bucket_size: u16,
    expansion: u16,
}

impl Geometry {
    /// The buckets of each layer, or `None` if no filter has these numbers.
    fn buckets_of_layers(&self) -> Option<Vec<u64>> {
        let is_valid = (1..=LAYERS_MAX as u64).contains(&self.layers)
            && self.buckets.is_power_of_two()
            && (1..=u16::from(u8::MAX)).contains(&self.bucket_size)
            && (self.expansion.is_power_of_two() || (self.expansion == 0 && self.layers == 1));
        if !is_valid {
            return None;
        }
        let buckets_of = |layer: u32| u64::from(self.expansion).checked_pow(layer)?.checked_mul(self.buckets);
        (0..self.layers as u32).map(buckets_of).collect()
    }
}

pub(super) fn freeze(filter: Cuckoo) -> Box<dyn Frozen> {
    let front = [
        filter.layers.len() as u64,
        filter.buckets(),
        filter.items,
        filter.deletions,
        filter.bucket_size().into(),
        filter.max_iterations.into(),
        filter.expansion.into(),
    ];
    let layers =
        filter.layers.into_iter().flat_map(|layer| [Piece::Unsigned(layer.buckets), Piece::String(layer.slots)]);
    frozen(front.into_iter().map(Piece::Unsigned).chain(layers))
}

fn load(input: &mut dyn ValueInput, _version: u16) -> Result<Box<dyn Extension>, LoadError> {
    let mut pieces = PieceReader(input);
    let count = pieces.unsigned()?;
    let buckets = pieces.unsigned()?;
    let items = pieces.unsigned()?;
    let deletions = pieces.unsigned()?;
    let bucket_size = narrow(pieces.unsigned()?)?;
    let max_iterations = narrow(pieces.unsigned()?)?;
    let expansion = narrow(pieces.unsigned()?)?;
    let geometry = Geometry { layers: count, buckets, bucket_size, expansion };
    let mut layers = Vec::with_capacity(1);
    for buckets in geometry.buckets_of_layers().ok_or(LoadError::Invalid)? {
        require(pieces.unsigned()? == buckets)?;
        let slots = pieces.pages()?;
        require(buckets.checked_mul(bucket_size.into()) == Some(slots.len() as u64))?;
        layers.push(Layer { buckets, bucket_size, slots });
    }
    Ok(Box::new(Cuckoo { layers, items, deletions, max_iterations, expansion }))
}

impl Cuckoo {
    /// The chunk after the one with `cursor`. Cursor 0 gives the header. A filter without items has no chunks, as in Redis.
    #[must_use]
    pub fn scan(&self, cursor: u64) -> Option<Chunk> {
        match cursor {
            _ if self.items == 0 => None,
            0 => Some(Chunk { cursor: 1, bytes: self.header() }),
            _ => chunks::scan(self.layers.iter().map(|layer| &layer.slots), cursor),
        }
    }

    /// Puts back a chunk other than the header.
    pub fn load_chunk(&mut self, cursor: u64, bytes: &[u8]) -> Result<(), ChunkError> {
        if bytes.is_empty() {
            return Err(ChunkError::Invalid);
        }
        chunks::load(self.layers.iter_mut().map(|layer| &mut layer.slots), cursor, bytes)
    }

    /// Makes the filter that a header describes, with all slots free.
    pub fn from_header(bytes: &[u8], growth: super::Growth) -> Result<Self, ChunkError> {
        let mut header = Header(bytes);
        let items = header.number(8)?;
        let buckets = header.number(8)?;
        let deletions = header.number(8)?;
        let count = header.number(8)?;
        let bucket_size = header.number(2)? as u16;
        let max_iterations = header.number(2)? as u16;
        let expansion = header.number(2)? as u16;
        let geometry = Geometry { layers: count, buckets, bucket_size, expansion };
        let is_valid = header.0.is_empty() && count <= growth.layers as u64;
        let sizes = geometry.buckets_of_layers().filter(|_| is_valid).ok_or(ChunkError::Invalid)?;
        let all_buckets = sizes.iter().fold(0, |sum, buckets| buckets.saturating_add(sum));
        size_within(&[all_buckets, bucket_size.into()], growth.bytes)?;
        let allocate = |buckets: u64| Layer {
            buckets,
            bucket_size,
            slots: Pages::zeroed(buckets as usize * usize::from(bucket_size)),
        };
        Ok(Self { layers: sizes.into_iter().map(allocate).collect(), items, deletions, max_iterations, expansion })
    }

    fn header(&self) -> Vec<u8> {
        let wide = [self.items, self.buckets(), self.deletions, self.layers.len() as u64];
        let short = [self.bucket_size(), self.max_iterations, self.expansion];
        [wide.map(u64::to_le_bytes).as_flattened(), short.map(u16::to_le_bytes).as_flattened()].concat()
    }
}
