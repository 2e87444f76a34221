//! The form of a long text. It is about a quarter larger than that of a [short one](crate::codes) would be, and is quicker to decode.
//!
//! ```text
//! [ number of single bytes u16 ][ bytes of each lane u16 x 4 ][ four lanes ][ tokens ][ any byte ]
//! ```
//!
//! The single bytes of the whole text are cut into four equal *lanes*, with one Huffman code. A processor decodes these side by side.
//! Each *token* takes up to 31 of those bytes, and may add a phrase:
//!
//! | its highest three bits | the phrase |
//! | --- | --- |
//! | `NO_PHRASE` | none |
//! | `SUCCESSOR` | the one that mostly came next after the last |
//! | any other | has its *place* in these bits and the next byte |
//!
//! Only longer phrases are used. A short one would hardly save bytes here, and its search would take most of the encoder's time.

mod decoder;
mod encoder;

use crate::bits::WINDOW_BITS;
use crate::dictionary::Dictionary;
use crate::huffman;
use decoder::LongDecoder;
use encoder::LongEncoder;
use std::cmp::Reverse;
use std::ops::Range;

pub(crate) use decoder::ROOM_BYTES;

/// A shorter text would gain little time. A longer one might have numbers that two bytes cannot hold.
pub(crate) const LENGTHS: Range<usize> = 1024..1 << 16;
pub(crate) const PHRASE_BYTES_MIN: usize = 6;

const LANES: usize = 4;
const HEAD_BYTES: usize = 2 * (1 + LANES);
/// The longest code of a byte. It decides the size of the decoder's table.
const CODE_BITS: u32 = 11;
/// So many codes are read at once, and written between two flushes.
const CODES_PER_WINDOW: usize = (WINDOW_BITS / CODE_BITS) as usize;

const COUNT_BITS: u32 = 5;
const COUNT_MAX: usize = (1 << COUNT_BITS) - 1;
const NO_PHRASE: usize = 0;
const SUCCESSOR: usize = 1;
const KINDS: usize = 1 << (u8::BITS - COUNT_BITS);
const PLACES: usize = KINDS << u8::BITS;

/// How a sample is coded with the longer phrases.
pub(crate) struct Counts {
    pub bytes: [u32; 256],
    /// For each phrase, how often it is used, and its successor.
    pub uses: Vec<u32>,
    pub successors: Vec<u16>,
}

#[derive(Debug)]
pub(crate) struct LongCoder {
    pub encoder: LongEncoder,
    pub decoder: LongDecoder,
}

impl LongCoder {
    pub fn new(dictionary: &Dictionary, counts: &Counts) -> Self {
        // Any text must have a code.
        let codes = huffman::codes(&counts.bytes.map(|count| count + 1), CODE_BITS);
        let numbers = 0..dictionary.len() as u16;
        let mut by_rank = Vec::from_iter(numbers.filter(|number| dictionary.text(*number).len() >= PHRASE_BYTES_MIN));
        by_rank.sort_by_key(|number| Reverse(counts.uses[usize::from(*number)]));
        // A phrase that is not used has the place 0.
        let mut places = vec![0; dictionary.len()];
        let free = (0..PLACES as u16).filter(|place| usize::from(*place) % KINDS > SUCCESSOR);
        by_rank.iter().zip(free).for_each(|(number, place)| places[usize::from(*number)] = place);
        Self {
            decoder: LongDecoder::new(dictionary, &codes, &places, &counts.successors),
            encoder: LongEncoder::new(dictionary, &codes, &places, &counts.successors),
        }
    }

    /// Allocated bytes.
    pub fn bytes(&self) -> usize {
        self.encoder.bytes() + self.decoder.bytes()
    }
}

/// The single bytes in a lane, until none are left.
fn lane_length(singles: usize) -> usize {
    singles.div_ceil(LANES).next_multiple_of(CODES_PER_WINDOW)
}
