//! Turns a long text into lanes and tokens.

use super::{
    CODES_PER_WINDOW, COUNT_BITS, COUNT_MAX, HEAD_BYTES, KINDS, LANES, NO_PHRASE, PHRASE_BYTES_MIN, SUCCESSOR,
    lane_length,
};
use crate::bits::{BitWriter, word_at};
use crate::dictionary::{Dictionary, NONE};
use crate::huffman::Code;
use std::array::from_fn;
use std::hint::select_unpredictable;

/// The bits of a hash in the filter.
const FILTER_BITS: u32 = 14;

#[derive(Debug)]
pub(crate) struct LongEncoder {
    codes: Box<[Code; 256]>,
    /// Whether a phrase begins with bytes of this hash.
    filter: Box<[bool; 1 << FILTER_BITS]>,
    /// For each phrase of the dictionary.
    uses: Box<[PhraseUse]>,
}

#[derive(Clone, Copy, Debug)]
struct PhraseUse {
    place: u16,
    successor: u16,
}

/// The place in the filter for a text that begins with this word.
#[inline(always)]
fn hash_of(word: u64) -> usize {
    const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15 << (u64::BITS as usize - 8 * PHRASE_BYTES_MIN);
    (word.wrapping_mul(FACTOR) >> (u64::BITS - FILTER_BITS)) as usize
}

/// The single bytes and the tokens of a text. Each is written in pieces of a fixed length, so both have room to spare.
struct Parts {
    singles: Vec<u8>,
    singles_end: usize,
    tokens: Vec<u8>,
}

impl Parts {
    /// Adds `count` bytes from the start of `text`, and then the phrase at a place, or the successor, or none.
    #[inline(always)]
    fn add(&mut self, text: &[u8], count: usize, place: usize) {
        match text.first_chunk::<{ COUNT_MAX + 1 }>().filter(|_| count <= COUNT_MAX) {
            Some(piece) => self.singles[self.singles_end..][..piece.len()].copy_from_slice(piece),
            None => self.singles[self.singles_end..][..count].copy_from_slice(&text[..count]),
        }
        self.singles_end += count;
        let mut rest = count;
        while rest > COUNT_MAX {
            self.tokens.push((NO_PHRASE << COUNT_BITS | COUNT_MAX) as u8);
            rest -= COUNT_MAX;
        }
        let end = self.tokens.len() + 1 + usize::from(place % KINDS > SUCCESSOR);
        self.tokens.extend_from_slice(&((place << COUNT_BITS | rest) as u16).to_le_bytes());
        self.tokens.truncate(end);
    }
}

impl LongEncoder {
    pub(super) fn new(dictionary: &Dictionary, codes: &[Code], places: &[u16], successors: &[u16]) -> Self {
        let mut filter = Box::new([false; _]);
        for (number, _) in (0..).zip(places).filter(|(_, place)| **place != 0) {
            filter[hash_of(word_at(dictionary.text(number), 0))] = true;
        }
        let use_of = |(place, successor): (&u16, &u16)| PhraseUse { place: *place, successor: *successor };
        Self {
            codes: Box::new(from_fn(|byte| codes[byte])),
            filter,
            uses: places.iter().zip(successors).map(use_of).collect(),
        }
    }

    /// Allocated bytes.
    pub fn bytes(&self) -> usize {
        size_of_val(&*self.codes) + size_of_val(&*self.filter) + size_of_val(&*self.uses)
    }

    /// Returns the number of bytes, unless `out` is full.
    #[inline(always)]
    pub fn write(&self, dictionary: &Dictionary, text: &[u8], out: &mut [u8]) -> Option<usize> {
        let Parts { singles, singles_end, tokens } = self.parts_of(dictionary, text);
        let mut singles = &singles[..singles_end];
        let mut head = [singles.len(); 1 + LANES];
        let (length, mut end) = (lane_length(singles.len()), HEAD_BYTES);
        for bytes in &mut head[1..] {
            let lane = singles.split_off(..length.min(singles.len()))?;
            *bytes = self.write_lane(lane, BitWriter::new(out.get_mut(end..)?))?;
            end += *bytes;
        }
        for (place, number) in out.as_chunks_mut().0.iter_mut().zip(head) {
            *place = u16::try_from(number).ok()?.to_le_bytes();
        }
        out.get_mut(end..end + tokens.len())?.copy_from_slice(&tokens);
        Some(end + tokens.len())
    }

    #[inline(always)]
    fn parts_of(&self, dictionary: &Dictionary, text: &[u8]) -> Parts {
        let singles = vec![0; text.len() + COUNT_MAX + 1];
        let mut parts = Parts { singles, singles_end: 0, tokens: Vec::with_capacity(text.len() / 4) };
        let (mut start, mut at, mut successor) = (0, 0, NONE);
        let may_begin = |word: &[u8; 8]| self.filter[hash_of(u64::from_le_bytes(*word))];
        while let Some(skipped) = text[at..].array_windows().position(may_begin) {
            at += skipped;
            let found = dictionary.longest(&text[at..], successor);
            let Some((number, length)) = found.filter(|(number, _)| self.uses[usize::from(*number)].place != 0) else {
                at += 1;
                continue;
            };
            let phrase = self.uses[usize::from(number)];
            parts.add(
                &text[start..],
                at - start,
                select_unpredictable(number == successor, SUCCESSOR, phrase.place.into()),
            );
            at += length;
            (start, successor) = (at, phrase.successor);
        }
        parts.add(&text[start..], text.len() - start, NO_PHRASE);
        // A decoder reads two bytes of each token.
        parts.tokens.push(0);
        parts
    }

    #[inline(always)]
    fn write_lane(&self, lane: &[u8], mut out: BitWriter<'_>) -> Option<usize> {
        let (groups, rest) = lane.as_chunks::<CODES_PER_WINDOW>();
        let add = |out: &mut BitWriter<'_>, byte: &u8| {
            let code = self.codes[usize::from(*byte)];
            out.add(code.bits.into(), code.length);
        };
        for group in groups {
            group.iter().for_each(|byte| add(&mut out, byte));
            out.flush()?;
        }
        rest.iter().for_each(|byte| add(&mut out, byte));
        out.finish()
    }
}
