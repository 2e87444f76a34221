//! Rows of floats that are split into their upper and lower 16 bits, so that an estimate of a distance reads only half of a row.
//!
//! A row's front has the vector's length as a float and the upper halves, and its back the lower ones. In each block of 32
//! elements, word `i` has the halves of the elements `i` and `i + 16`, so a shift and a mask widen them in the lanes of
//! [`crate::distance`], whose rules these sums follow.

use super::row_table::{OwnedRow, Row};
use super::sums;
use crate::distance::{self, with_best_instructions};

/// The dimension must be a multiple of this.
pub const BLOCK: usize = 32;
/// What a row has beside the elements.
pub const LENGTH_BYTES: usize = size_of::<f32>();
/// The upper halves are a vector that is nearer to the whole one than this share of its length.
pub const ERROR_MAX: f32 = 1.0 / 256.0;

const WORDS: usize = BLOCK / 2;
const UPPER: u32 = 0xffff_0000;
/// It is added to the bits before the split, so that the upper half is the nearest number and not the next smaller one.
const ROUNDING: u32 = 0x8000;
/// Beyond these lengths, squares may overflow or vanish. A row then claims an infinite length, for which no estimate is good.
const USUAL_LENGTHS: std::ops::Range<f32> = 1e-12..1e12;

type Block = [f32; BLOCK];
type Halves = [[u8; 4]; WORDS];

/// Makes the row of little-endian floats.
pub fn split(floats: &[u8]) -> OwnedRow {
    let elements = floats.as_chunks::<4>().0;
    let [mut upper, mut lower] = [(); 2].map(|()| Vec::with_capacity(elements.len() / 2));
    for block in elements.as_chunks::<BLOCK>().0 {
        for word in 0..WORDS {
            let [first, second] = [word, word + WORDS].map(|at| u32::from_le_bytes(block[at]).wrapping_add(ROUNDING));
            upper.push((first >> 16 | second & UPPER).to_le_bytes());
            lower.push((first & !UPPER | second << 16).to_le_bytes());
        }
    }
    OwnedRow {
        front: [&length_of_floats(floats).to_le_bytes(), upper.as_flattened()].concat(),
        back: lower.into_flattened(),
    }
}

pub fn length_of_floats(floats: &[u8]) -> f32 {
    let length = distance::dot_floats(floats, floats).sqrt();
    if USUAL_LENGTHS.contains(&length) { length } else { f32::INFINITY }
}

/// Undoes [`split`].
pub fn join(row: Row<'_>) -> Vec<u8> {
    let whole = Whole::of(row);
    let blocks: Vec<_> = (0..whole.count()).map(|at| whole.block(at).map(f32::to_le_bytes)).collect();
    blocks.into_flattened().into_flattened()
}

#[inline]
pub fn length(front: &[u8]) -> f32 {
    f32::from_le_bytes(front.as_chunks().0[0])
}

/// A way to read a vector. Iterators would not be inlined, and so would lose the vector instructions.
trait Blocks {
    type Source;

    fn of(source: Self::Source) -> Self;
    fn count(&self) -> usize;
    fn block(&self, at: usize) -> Block;
}

/// The exact elements of a row.
struct Whole<'a> {
    upper: &'a [Halves],
    lower: &'a [Halves],
}

impl<'a> Blocks for Whole<'a> {
    type Source = Row<'a>;

    #[inline(always)]
    fn of(row: Row<'a>) -> Self {
        let upper = Rounded::of(row.front).0;
        Self { upper, lower: &row.back.as_chunks().0.as_chunks().0[..upper.len()] }
    }

    #[inline(always)]
    fn count(&self) -> usize {
        self.upper.len()
    }

    #[inline(always)]
    fn block(&self, at: usize) -> Block {
        let (mut floats, upper, lower) = ([0.0; BLOCK], &self.upper[at], &self.lower[at]);
        for word in 0..WORDS {
            let (upper, lower) = (u32::from_le_bytes(upper[word]), u32::from_le_bytes(lower[word]));
            floats[word] = f32::from_bits((upper << 16 | lower & !UPPER).wrapping_sub(ROUNDING));
            floats[word + WORDS] = f32::from_bits((upper & UPPER | lower >> 16).wrapping_sub(ROUNDING));
        }
        floats
    }
}

/// The upper halves of a row.
struct Rounded<'a>(&'a [Halves]);

impl<'a> Blocks for Rounded<'a> {
    type Source = &'a [u8];

    #[inline(always)]
    fn of(front: &'a [u8]) -> Self {
        Self(front[LENGTH_BYTES..].as_chunks().0.as_chunks().0)
    }

    #[inline(always)]
    fn count(&self) -> usize {
        self.0.len()
    }

    #[inline(always)]
    fn block(&self, at: usize) -> Block {
        let (mut floats, upper) = ([0.0; BLOCK], &self.0[at]);
        for word in 0..WORDS {
            let upper = u32::from_le_bytes(upper[word]);
            floats[word] = f32::from_bits(upper << 16);
            floats[word + WORDS] = f32::from_bits(upper & UPPER);
        }
        floats
    }
}

/// A vector that is not split.
struct Floats<'a>(&'a [[[u8; 4]; BLOCK]]);

impl<'a> Blocks for Floats<'a> {
    type Source = &'a [u8];

    #[inline(always)]
    fn of(floats: &'a [u8]) -> Self {
        Self(floats.as_chunks().0.as_chunks().0)
    }

    #[inline(always)]
    fn count(&self) -> usize {
        self.0.len()
    }

    #[inline(always)]
    fn block(&self, at: usize) -> Block {
        let (mut floats, block) = ([0.0; BLOCK], &self.0[at]);
        for lane in 0..BLOCK {
            floats[lane] = f32::from_le_bytes(block[lane]);
        }
        floats
    }
}

/// The sum of `term` in each lane.
#[inline(always)]
fn lanes(a: &impl Blocks, b: &impl Blocks, term: impl Fn(f32, f32) -> f32) -> Block {
    let mut lanes = [0.0; BLOCK];
    for at in 0..a.count().min(b.count()) {
        let (a, b) = (a.block(at), b.block(at));
        for lane in 0..BLOCK {
            lanes[lane] += term(a[lane], b[lane]);
        }
    }
    lanes
}

#[inline(always)]
fn sum_products(a: &impl Blocks, b: &impl Blocks) -> f32 {
    distance::total_of_lanes(lanes(a, b, |a, b| a * b))
}

#[inline(always)]
fn sum_squares(a: &impl Blocks, b: &impl Blocks) -> f32 {
    sums::total_of_lanes(lanes(a, b, |a, b| (a - b) * (a - b)))
}

/// Defines each `$name` with the best instructions, and `$plain` with those that every processor has.
macro_rules! split_sums {
    ($($name:ident, $plain:ident = $sum:ident($a:ident: $a_source:ty, $b:ident: $b_source:ty);)*) => {$(
        with_best_instructions!($name = $plain($a_source, $b_source) -> f32);

        #[inline(always)]
        fn $plain(a: $a_source, b: $b_source) -> f32 {
            $sum(&$a::of(a), &$b::of(b))
        }
    )*};
}

// All but the rough sums have the bits that they have for joined rows.
split_sums! {
    dot, plain_dot = sum_products(Whole: Row<'_>, Whole: Row<'_>);
    squares, plain_squares = sum_squares(Whole: Row<'_>, Whole: Row<'_>);
    dot_from_floats, plain_dot_from_floats = sum_products(Floats: &[u8], Whole: Row<'_>);
    squares_from_floats, plain_squares_from_floats = sum_squares(Floats: &[u8], Whole: Row<'_>);
    rough_squares_from_floats, plain_rough_squares_from_floats = sum_squares(Floats: &[u8], Rounded: &[u8]);
    rough_squares, plain_rough_squares = sum_squares(Rounded: &[u8], Rounded: &[u8]);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::field::sums::squares_floats;
    use crate::tests::Numbers;

    #[test]
    fn any_bits_come_back() {
        let mut numbers = Numbers(1);
        let odd = [0, 1 << 31, u32::MAX, 0xffff_8000, 0x7fff, f32::MAX.to_bits(), f32::INFINITY.to_bits()];
        let bits = odd.into_iter().chain(std::iter::repeat_with(|| numbers.next() as u32)).take(8 * BLOCK);
        let floats: Vec<u8> = bits.flat_map(u32::to_le_bytes).collect();
        assert_eq!((join(split(&floats).row()), length(&split(&floats).front)), (floats, f32::INFINITY));
    }

    #[test]
    fn exact_sums_have_the_bits_of_joined_rows_and_rough_ones_keep_their_bound() {
        let mut numbers = Numbers(1);
        for dimension in (1..40).map(|blocks| blocks * BLOCK) {
            let floats = |_| numbers.vector(dimension).into_iter().flat_map(f32::to_le_bytes).collect::<Vec<_>>();
            let [x, y] = [(); 2].map(floats);
            let rows = [split(&x), split(&y)];
            let (a, b) = (rows[0].row(), rows[1].row());
            assert_eq!([dot(a, b), plain_dot(b, a), dot_from_floats(&x, b)], [distance::dot_floats(&x, &y); 3]);
            assert_eq!([squares(a, b), plain_squares(b, a), squares_from_floats(&x, b)], [squares_floats(&x, &y); 3]);
            assert_eq!(rough_squares(a.front, b.front), plain_rough_squares(b.front, a.front));
            let error = rough_squares(a.front, b.front).sqrt() - squares(a, b).sqrt();
            assert!(error.abs() <= ERROR_MAX * (length(a.front) + length(b.front)));
        }
    }
}
