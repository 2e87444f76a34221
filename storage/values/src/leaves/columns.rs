//! The bytes of a leaf: several columns, one after the other in one block, and the numbers of few bytes that they hold.

use crate::packed::block::{Header, ListpackHeader, PackedBlock};
use crate::relocation::Relocation;
use simurgh_processor::prefetch::{CACHE_LINE, prefetch};
use std::ops::Range;

const HEADER: usize = ListpackHeader::BYTES;
/// Most leaves have about so many cache lines. The true number is known only once the first has been loaded.
const PREFETCHED_LINES: usize = 10;

/// A block that changes in several places at once. Its owner knows where each column begins.
#[derive(Clone)]
pub(super) struct Columns(PackedBlock<ListpackHeader>);

fn header_for(length: usize) -> ListpackHeader {
    ListpackHeader(u32::try_from(HEADER + length).expect("a leaf has a few KB"))
}

impl Columns {
    pub fn new(bytes: &[u8]) -> Self {
        Self(PackedBlock::new(header_for(bytes.len()), bytes))
    }

    #[inline]
    pub fn as_slice(&self) -> &[u8] {
        &self.0.as_slice()[HEADER..]
    }

    pub fn as_mut_slice(&mut self) -> &mut [u8] {
        self.0.body_mut()
    }

    /// Begins to load the block.
    #[inline]
    pub fn prefetch(&self) {
        let start = self.0.as_slice().as_ptr();
        for line in 0..PREFETCHED_LINES {
            prefetch(start.wrapping_add(line * CACHE_LINE));
        }
    }

    /// Allocated bytes.
    #[inline]
    pub fn bytes(&self) -> usize {
        self.0.bytes()
    }

    /// Puts each part at its position. The positions rise, and are those before the change.
    #[inline]
    pub fn insert<const N: usize>(&mut self, parts: [(usize, &[u8]); N]) {
        let mut end = self.as_slice().len();
        let mut shift: usize = parts.iter().map(|(_, part)| part.len()).sum();
        self.0.splice(HEADER + end..HEADER + end, shift, header_for(end + shift));
        let bytes = self.0.body_mut();
        for (position, part) in parts.into_iter().rev() {
            if position < end {
                bytes.copy_within(position..end, position + shift);
            }
            shift -= part.len();
            bytes[position + shift..][..part.len()].copy_from_slice(part);
            end = position;
        }
    }

    /// Takes out the bytes of ranges that rise.
    #[inline]
    pub fn remove<const N: usize>(&mut self, ranges: [Range<usize>; N]) {
        let bytes = self.0.body_mut();
        let length = bytes.len();
        let mut kept = ranges[0].start;
        for (index, range) in ranges.iter().enumerate() {
            let next = ranges.get(index + 1).map_or(length, |next| next.start);
            bytes.copy_within(range.end..next, kept);
            kept += next - range.end;
        }
        self.0.splice(HEADER + kept..HEADER + length, 0, header_for(kept));
    }

    pub fn relocate(&mut self, relocation: &mut Relocation) {
        relocation.renew(&mut self.0, PackedBlock::as_slice);
    }
}

/// How many of a number's bytes are needed, the lowest first. Zero needs none.
#[inline]
pub(super) fn width_of(number: u64) -> usize {
    number.bit_width().div_ceil(8) as usize
}

/// The number that has these bytes, the lowest first.
#[inline]
pub(super) fn read_number(bytes: &[u8]) -> u64 {
    match *bytes {
        [] => 0,
        [low] => low.into(),
        [low, high] => u16::from_le_bytes([low, high]).into(),
        _ => bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte)),
    }
}

/// Moves the sign to the lowest bit, so that a small negative number has few bytes too.
#[inline]
pub(super) fn fold_sign(number: i64) -> u64 {
    (number << 1 ^ number >> 63).cast_unsigned()
}

/// Undoes [`fold_sign`].
#[inline]
pub(super) fn unfold_sign(folded: u64) -> i64 {
    (folded >> 1).cast_signed() ^ -(folded & 1).cast_signed()
}
