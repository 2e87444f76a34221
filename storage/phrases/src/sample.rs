//! The texts from which a codebook is learned.

use std::ops::Range;

const GROWTH_BYTES: usize = 32 << 10;

/// Some records, each of one or more texts.
#[derive(Debug, Default)]
pub struct Sample {
    pub(crate) bytes: Vec<u8>,
    pub(crate) pieces: Vec<Piece>,
    records: usize,
}

/// A text of a record, or a part of one.
#[derive(Clone, Debug)]
pub(crate) struct Piece {
    pub range: Range<usize>,
    pub record: usize,
}

impl Sample {
    /// Adds a record. What only its texts have never becomes a phrase, however often they have it.
    pub fn add(&mut self, texts: &[&[u8]]) {
        for text in texts {
            let start = self.bytes.len();
            // Doubling would take up to twice the memory of a full sample.
            self.bytes.reserve_exact((start + text.len()).next_multiple_of(GROWTH_BYTES) - start);
            self.bytes.extend_from_slice(text);
            self.pieces.push(Piece { range: start..self.bytes.len(), record: self.records });
        }
        self.records += 1;
    }

    /// The number of records.
    #[must_use]
    pub fn records(&self) -> usize {
        self.records
    }

    /// The length of all texts.
    #[must_use]
    pub fn text_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// All texts, in the order in which they came.
    pub fn texts(&self) -> impl Iterator<Item = &[u8]> {
        self.pieces.iter().map(|piece| &self.bytes[piece.range.clone()])
    }
}
