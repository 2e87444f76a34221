//! Turns lanes and tokens back into a long text.
//!
//! The single bytes are decoded to the end of the text's own buffer. The tokens then write the text from its start, and never reach the
//! bytes that they have yet to take. No processor can predict a token, so each copies pieces of a fixed length, without a branch.

use super::{
    CODE_BITS, CODES_PER_WINDOW, COUNT_BITS, COUNT_MAX, HEAD_BYTES, KINDS, LANES, NO_PHRASE, PLACES, SUCCESSOR,
    lane_length,
};
use crate::bits::word_at;
use crate::dictionary::{Dictionary, PHRASE_BYTES_MAX};
use crate::huffman::Code;
use simurgh_processor::wide::with_best_instructions;
use std::array::from_fn;
use std::hint::select_unpredictable;

/// What a token copies of the single bytes, and all that it writes.
const COPIED_BYTES: usize = COUNT_MAX + 1;
const TOKEN_BYTES: usize = COPIED_BYTES + PHRASE_BYTES_MAX;
/// The room that a decoder needs behind the text: for the writes of a token, and for the reads of the last one.
pub(crate) const ROOM_BYTES: usize = 2 * TOKEN_BYTES;

/// A phrase, or none.
#[derive(Clone, Copy, Debug, Default)]
struct Phrase {
    /// Its place in the dictionary's texts.
    start: u32,
    successor: u16,
    length: u8,
}

#[derive(Debug)]
pub(crate) struct LongDecoder {
    /// For each value of the next bits: the length of the code that they begin with, and above that its byte.
    bytes: Box<[u16; 1 << CODE_BITS]>,
    /// By place. A token without a phrase copies the first one, which has no length.
    phrases: Box<[Phrase; PLACES]>,
}

impl LongDecoder {
    pub(super) fn new(dictionary: &Dictionary, codes: &[Code], places: &[u16], successors: &[u16]) -> Self {
        let mut bytes = Box::new([0; _]);
        for (byte, code) in (0_u16..).zip(codes) {
            code.places(CODE_BITS).for_each(|place| bytes[place] = byte << 8 | u16::from(code.length));
        }
        let mut phrases = Box::new([Phrase::default(); _]);
        for (number, place) in (0..).zip(places).filter(|(_, place)| **place != 0) {
            phrases[usize::from(*place)] = Phrase {
                start: dictionary.start_of(number),
                successor: places.get(usize::from(successors[usize::from(number)])).copied().unwrap_or(0),
                length: dictionary.text(number).len() as u8,
            };
        }
        Self { bytes, phrases }
    }

    /// Allocated bytes.
    pub fn bytes(&self) -> usize {
        size_of_val(&*self.bytes) + size_of_val(&*self.phrases)
    }

    /// `out` is at least [`ROOM_BYTES`] longer than the text of this `length`.
    pub fn read(&self, dictionary: &Dictionary, coded: &[u8], length: usize, out: &mut [u8]) -> Option<()> {
        let (numbers, _) = coded.first_chunk::<HEAD_BYTES>()?.as_chunks();
        let [singles, sizes @ ..]: [usize; 1 + LANES] = from_fn(|at| u16::from_le_bytes(numbers[at]).into());
        let mut end = HEAD_BYTES;
        let starts = sizes.map(|size| {
            end += size;
            end - size
        });
        let first_single = length.checked_sub(singles)? + TOKEN_BYTES;
        let lanes = out.get_mut(first_single..)?.get_mut(..LANES * lane_length(singles))?;
        with_best_instructions(
            #[inline(always)]
            || read_lanes(&self.bytes, coded, starts, lanes),
        );
        let tokens = coded.get(end..)?;
        with_best_instructions(
            #[inline(always)]
            || read_tokens(&self.phrases, dictionary.texts(), tokens, first_single, out),
        )
    }
}

/// Fills `singles`, which has a whole number of windows for each lane. The last lanes may read beyond their codes.
#[inline(always)]
fn read_lanes(bytes: &[u16; 1 << CODE_BITS], coded: &[u8], starts: [usize; LANES], singles: &mut [u8]) {
    let (mut groups, _) = singles.as_chunks_mut::<CODES_PER_WINDOW>();
    let count = groups.len() / LANES;
    let [a, b, c, d] = from_fn(|_| groups.split_off_mut(..count).unwrap_or_default());
    let mut bits = starts.map(|start| 8 * start);
    for (((a, b), c), d) in a.iter_mut().zip(b).zip(c).zip(d) {
        // The zeros above this bit count the bits that were taken.
        const MARK: u64 = 1 << 63;
        let mut windows = bits.map(|bit| word_at(coded, bit / 8) >> (bit % 8) | MARK);
        for step in 0..CODES_PER_WINDOW {
            for (window, group) in windows.iter_mut().zip([&mut *a, b, c, d]) {
                let entry = bytes[*window as usize % (1 << CODE_BITS)];
                group[step] = (entry >> 8) as u8;
                *window = window.wrapping_shr(entry.into());
            }
        }
        bits = from_fn(|lane| bits[lane].wrapping_add(windows[lane].leading_zeros() as usize));
    }
}

#[inline(always)]
fn read_tokens(
    phrases: &[Phrase; PLACES],
    texts: &[u8],
    mut tokens: &[u8],
    mut single: usize,
    out: &mut [u8],
) -> Option<()> {
    let (mut at, mut successor) = (0, 0);
    let (last_room, last_text) = (out.len().checked_sub(TOKEN_BYTES)?, texts.len().checked_sub(PHRASE_BYTES_MAX)?);
    while let Some(token) = tokens.first_chunk().map(|bytes| usize::from(u16::from_le_bytes(*bytes))) {
        let (count, place) = (token % (1 << COUNT_BITS), token >> COUNT_BITS);
        let kind = place % KINDS;
        tokens = &tokens[1 + usize::from(kind > SUCCESSOR)..];
        let phrase = phrases[select_unpredictable(kind > SUCCESSOR, place, kind * successor) % PLACES];
        let start = phrase.start as usize;
        // These hold for any text that the encoder has made. Stated so, they spare each copy its own checks.
        if single > last_room || at > last_room || start > last_text {
            return None;
        }
        out.copy_within(single..single + COPIED_BYTES, at);
        out[at..][..TOKEN_BYTES][count..][..PHRASE_BYTES_MAX].copy_from_slice(&texts[start..][..PHRASE_BYTES_MAX]);
        successor = select_unpredictable(kind == NO_PHRASE, successor, phrase.successor.into());
        single = single.wrapping_add(count);
        at = at.wrapping_add(count + usize::from(phrase.length));
    }
    Some(())
}
