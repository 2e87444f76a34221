//! The texts from which a codebook is learned.

use crate::huffman;
use std::ops::Range;

const GROWTH_BYTES: usize = 32 << 10;
/// The search for repeats looks at the places whose byte is a multiple of this, so that it finds the same places in each copy.
const ANCHOR_STEP: u8 = 16;
const SEEN_BITS: u32 = 21;
/// Codes of single bytes must save more than an eighth to be of use.
const NOISE_BITS: u64 = 7;
const CODE_BITS: u32 = 12;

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

    /// Whether the bytes are about equally common and hardly anything repeats, as in floats or in compressed values. No codebook would
    /// help then, and this takes a small part of the time of learning one.
    #[must_use]
    pub fn is_noise(&self) -> bool {
        let mut counts = [0_u32; 256];
        self.bytes.iter().for_each(|byte| counts[usize::from(*byte)] += 1);
        let codes = huffman::codes(&counts.map(|count| count + 1), CODE_BITS);
        let bits: u64 = counts.iter().zip(codes).map(|(count, code)| u64::from(*count) * u64::from(code.length)).sum();
        if bits < NOISE_BITS * self.bytes.len() as u64 {
            return false;
        }
        let mut seen = vec![0_u64; 1 << (SEEN_BITS - 6)];
        let (mut anchors, mut repeats) = (0, 0);
        for word in self.bytes.array_windows::<8>().filter(|word| word[0].is_multiple_of(ANCHOR_STEP)) {
            let bit =
                (u64::from_le_bytes(*word).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - SEEN_BITS)) as usize;
            anchors += 1;
            repeats += seen[bit / 64] >> (bit % 64) & 1;
            seen[bit / 64] |= 1 << (bit % 64);
        }
        repeats < anchors / 16
    }

    /// All texts, in the order in which they came.
    pub fn texts(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        self.pieces.iter().map(|piece| &self.bytes[piece.range.clone()])
    }
}

#[test]
fn random_bytes_are_noise_unless_they_repeat_or_are_spelled_out() {
    let mut state = 1_u64;
    let mut random = |length: usize| -> Vec<u8> {
        let next = |_| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (state >> 56) as u8
        };
        (0..length).map(next).collect()
    };
    let shared = random(400);
    let mut samples: [Sample; 4] = std::array::from_fn(|_| Sample::default());
    for _ in 0..128 {
        samples[0].add(&[b"session:12345", &random(2000)]);
        samples[1].add(&[&shared, &random(1600)]);
        samples[2].add(&[&random(2000).iter().map(|byte| b'0' + byte % 64).collect::<Vec<_>>()]);
        let floats =
            random(2000).into_iter().enumerate().map(|(at, byte)| if at % 4 == 3 { byte & 0x83 } else { byte });
        samples[3].add(&[&floats.collect::<Vec<_>>()]);
    }
    assert_eq!(samples.map(|sample| sample.is_noise()), [true, false, false, true]);
}
