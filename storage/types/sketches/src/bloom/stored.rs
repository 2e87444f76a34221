//! A Bloom filter in files, and in the chunks of BF.SCANDUMP.

use super::{Bloom, Layer, Shape};
use crate::chunks::{self, Chunk, ChunkError, Header};
use crate::size_within;
use crate::stored::{Piece, frozen, narrow, require};
use simurgh_extension::{
    Extension, ExtensionType, Frozen, LoadError, Pages, PieceReader, StoredForm, ValueInput, data_types,
};

/// The description of the type.
pub static TYPE: ExtensionType =
    ExtensionType { row: data_types::BLOOM, encoding: "raw", form: StoredForm::module(4), load };

/// Each layer halves the error rate, and a double can be halved 1,074 times.
pub(super) const LAYERS_MAX: usize = 1100;

pub(super) fn freeze(filter: Bloom) -> Box<dyn Frozen> {
    let front = [filter.items, filter.older.len() as u64 + 1, filter.options.into(), filter.expansion.into()];
    let layers = filter.older.into_iter().chain([filter.newest]).flat_map(|Layer { shape, items, array }| {
        [
            Piece::Unsigned(shape.capacity),
            Piece::Double(shape.error_rate),
            Piece::Unsigned(shape.hashes.into()),
            Piece::Double(shape.bits_per_item),
            Piece::Unsigned(shape.bits),
            Piece::Unsigned(shape.power.into()),
            Piece::String(array),
            Piece::Unsigned(items),
        ]
    });
    frozen(front.into_iter().map(Piece::Unsigned).chain(layers))
}

fn load(input: &mut dyn ValueInput, _version: u16) -> Result<Box<dyn Extension>, LoadError> {
    let mut pieces = PieceReader(input);
    let items = pieces.unsigned()?;
    let count: usize = narrow(pieces.unsigned()?)?;
    let options = narrow(pieces.unsigned()?)?;
    let expansion = narrow(pieces.unsigned()?)?;
    require((1..=LAYERS_MAX).contains(&count))?;
    let older = (1..count).map(|_| load_layer(&mut pieces)).collect::<Result<_, _>>()?;
    Ok(Box::new(Bloom { older, newest: load_layer(&mut pieces)?, items, options, expansion }))
}

fn load_layer(pieces: &mut PieceReader<'_>) -> Result<Layer, LoadError> {
    let shape = Shape {
        capacity: pieces.unsigned()?,
        error_rate: pieces.double()?,
        hashes: narrow(pieces.unsigned()?)?,
        bits_per_item: pieces.double()?,
        bits: pieces.unsigned()?,
        power: narrow(pieces.unsigned()?)?,
    };
    let array = pieces.pages()?;
    require(shape.is_valid(array.len() as u64))?;
    Ok(Layer { shape, array, items: pieces.unsigned()? })
}

impl Bloom {
    /// The chunk after the one with `cursor`. Cursor 0 gives the header.
    #[must_use]
    pub fn scan(&self, cursor: u64) -> Option<Chunk> {
        match cursor {
            0 => Some(Chunk { cursor: 1, bytes: self.header() }),
            _ => chunks::scan(self.layers().map(|layer| &layer.array), cursor),
        }
    }

    /// Puts back a chunk other than the header.
    pub fn load_chunk(&mut self, cursor: u64, bytes: &[u8]) -> Result<(), ChunkError> {
        let layers = self.older.iter_mut().chain([&mut self.newest]);
        chunks::load(layers.map(|layer| &mut layer.array), cursor, bytes)
    }

    /// Makes the filter that a header describes, with no bit set.
    pub fn from_header(bytes: &[u8], limit: usize) -> Result<Self, ChunkError> {
        let mut header = Header(bytes);
        let items = header.number(8)?;
        let count = header.number(4)? as usize;
        let options = header.number(4)? as u32;
        let expansion = header.number(4)? as u32;
        if count > LAYERS_MAX {
            return Err(ChunkError::Invalid);
        }
        let described: Vec<_> = (0..count).map(|_| LayerHeader::read(&mut header)).collect::<Result<_, _>>()?;
        if !header.0.is_empty() {
            return Err(ChunkError::Invalid);
        }
        size_within(&[described.iter().fold(0, |sum, layer| layer.length.saturating_add(sum))], limit)?;
        let mut older: Vec<Layer> = described.into_iter().map(LayerHeader::allocate).collect();
        let newest = older.pop().ok_or(ChunkError::Invalid)?;
        older.shrink_to_fit();
        Ok(Self { newest, older, items, options, expansion })
    }

    fn header(&self) -> Vec<u8> {
        let mut bytes = self.items.to_le_bytes().to_vec();
        for number in [self.older.len() as u32 + 1, self.options, self.expansion] {
            bytes.extend(number.to_le_bytes());
        }
        for Layer { shape, items, array } in self.layers() {
            for number in [array.len() as u64, shape.bits, *items] {
                bytes.extend(number.to_le_bytes());
            }
            bytes.extend(shape.error_rate.to_le_bytes());
            bytes.extend(shape.bits_per_item.to_le_bytes());
            bytes.extend(shape.hashes.to_le_bytes());
            bytes.extend(shape.capacity.to_le_bytes());
            bytes.push(shape.power);
        }
        bytes
    }
}

/// What a header says of one layer.
struct LayerHeader {
    shape: Shape,
    items: u64,
    length: u64,
}

impl LayerHeader {
    fn read(header: &mut Header<'_>) -> Result<Self, ChunkError> {
        let length = header.number(8)?;
        let bits = header.number(8)?;
        let items = header.number(8)?;
        let shape = Shape {
            bits,
            error_rate: f64::from_bits(header.number(8)?),
            bits_per_item: f64::from_bits(header.number(8)?),
            hashes: header.number(4)? as u32,
            capacity: header.number(8)?,
            power: header.number(1)? as u8,
        };
        if shape.is_valid(length) { Ok(Self { shape, items, length }) } else { Err(ChunkError::Invalid) }
    }

    fn allocate(self) -> Layer {
        Layer { shape: self.shape, items: self.items, array: Pages::zeroed(self.length as usize) }
    }
}
