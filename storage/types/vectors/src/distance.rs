//! The inner loops of distances, on vectors stored as little-endian bytes.
//!
//! Floats are summed in fixed lanes and never with a fused multiply-add. The compiler may then use any vector instructions, and
//! the result has the same bits on every processor. Replicas depend on that to build the same graph.

use simurgh_processor::prefetch::{CACHE_LINE, prefetch_up_to};

/// Enough to keep four AVX2 registers or eight NEON registers busy.
const LANES: usize = 32;
/// The lanes for what is left after the last full round.
const NARROW_LANES: usize = 8;
/// The processor finds the rest of a longer vector by itself.
const PREFETCHED_BYTES_MAX: usize = 8 * CACHE_LINE;

/// Defines `$name`, which runs `$plain` with AVX2 if the processor has it. arm64 always has NEON.
macro_rules! with_best_instructions {
    ($(#[$doc:meta])* $name:ident = $plain:ident -> $result:ty) => {
        with_best_instructions!($(#[$doc])* $name = $plain(&[u8], &[u8]) -> $result);
    };
    ($(#[$doc:meta])* $name:ident = $plain:ident($a:ty, $b:ty) -> $result:ty) => {
        $(#[$doc])*
        #[must_use]
        #[inline]
        pub fn $name(a: $a, b: $b) -> $result {
            simurgh_processor::wide::with_best_instructions(
                #[inline(always)]
                move || $plain(a, b),
            )
        }
    };
}

pub(crate) use with_best_instructions;

with_best_instructions! {
    /// The dot product of two vectors of `f32` with equal lengths.
    dot_floats = plain_dot_floats -> f32
}

with_best_instructions! {
    /// The dot product of two vectors of `i8` with equal lengths, which must be below 131,072.
    dot_bytes = plain_dot_bytes -> i32
}

with_best_instructions! {
    /// The number of bits that differ between two vectors of whole 64-bit words.
    differing_bits = plain_differing_bits -> u32
}

#[inline(always)]
fn plain_dot_floats(a: &[u8], b: &[u8]) -> f32 {
    let (mut a, mut b) = (a.as_chunks::<4>().0, b.as_chunks::<4>().0);
    let mut sum = sum_in_lanes::<LANES>(&mut a, &mut b) + sum_in_lanes::<NARROW_LANES>(&mut a, &mut b);
    for (a, b) in a.iter().zip(b) {
        sum += f32::from_le_bytes(*a) * f32::from_le_bytes(*b);
    }
    sum
}

/// Sums the products of all full rounds, and leaves the rest in `a` and `b`.
#[inline(always)]
fn sum_in_lanes<const N: usize>(a: &mut &[[u8; 4]], b: &mut &[[u8; 4]]) -> f32 {
    if a.len() < N {
        return 0.0;
    }
    let ((a_rounds, a_rest), (b_rounds, b_rest)) = (a.as_chunks::<N>(), b.as_chunks::<N>());
    (*a, *b) = (a_rest, b_rest);
    let mut lanes = [0.0; N];
    for (a, b) in a_rounds.iter().zip(b_rounds) {
        for lane in 0..N {
            lanes[lane] += f32::from_le_bytes(a[lane]) * f32::from_le_bytes(b[lane]);
        }
    }
    total_of_lanes(lanes)
}

/// The end of [`dot_floats`].
#[inline(always)]
pub(crate) fn total_of_lanes<const N: usize>(lanes: [f32; N]) -> f32 {
    // Otherwise the compiler shapes the caller's loop after the sums below, and it takes three times as long.
    let lanes = std::hint::black_box(lanes);
    let mut narrow = [0.0; NARROW_LANES];
    for part in lanes.as_chunks::<NARROW_LANES>().0 {
        for lane in 0..NARROW_LANES {
            narrow[lane] += part[lane];
        }
    }
    narrow.iter().sum()
}

#[inline(always)]
fn plain_dot_bytes(a: &[u8], b: &[u8]) -> i32 {
    // A check for overflow would forbid vector instructions.
    a.iter().zip(b).fold(0_i32, |sum, (a, b)| sum.wrapping_add(i32::from(*a as i8).wrapping_mul(i32::from(*b as i8))))
}

#[inline(always)]
fn plain_differing_bits(a: &[u8], b: &[u8]) -> u32 {
    let words = a.as_chunks::<8>().0.iter().zip(b.as_chunks::<8>().0);
    words.fold(0, |sum, (a, b)| sum.wrapping_add((u64::from_le_bytes(*a) ^ u64::from_le_bytes(*b)).count_ones()))
}

/// Begins to load the start of `items` into the cache.
#[inline]
pub fn prefetch<T>(items: &[T]) {
    prefetch_up_to(items, PREFETCHED_BYTES_MAX);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::Numbers;

    #[test]
    fn every_length_is_right_and_has_the_same_bits_with_any_instructions() {
        let mut numbers = Numbers(1);
        for length in 0..140 {
            let (a, b) = (numbers.vector(length), numbers.vector(length));
            let exact: f64 = a.iter().zip(&b).map(|(a, b)| f64::from(*a) * f64::from(*b)).sum();
            let [a, b] = [a, b].map(|vector| vector.iter().flat_map(|x| x.to_le_bytes()).collect::<Vec<_>>());
            assert!((f64::from(dot_floats(&a, &b)) - exact).abs() < 1e-4);
            assert_eq!(dot_floats(&a, &b).to_bits(), plain_dot_floats(&b, &a).to_bits());
            assert_eq!(dot_bytes(&a, &b), plain_dot_bytes(&b, &a));
            assert_eq!(differing_bits(&a, &b), plain_differing_bits(&b, &a));
        }
    }

    #[test]
    fn the_longest_vector_of_bytes_does_not_overflow() {
        assert_eq!(dot_bytes(&[0x80; 65_536], &[0x80; 65_536]), 1 << 30);
    }
}
