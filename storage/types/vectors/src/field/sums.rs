//! Dot products and sums of squared differences, for each type of element. They follow the rules of [`crate::distance`].

use super::halves::{widen_brain, widen_half};
use crate::distance::with_best_instructions;
use std::ops::{Add, Mul, Sub};

/// The elements that are widened together: one AVX2 register of floats.
const GROUP: usize = 8;
/// The groups that are summed side by side, so that an addition need not wait for the one before.
const GROUPS_PER_ROUND: usize = 4;

/// Elements of `W` bytes.
type Group<const W: usize> = [[u8; W]; GROUP];

trait Float: Copy + Default + Add<Output = Self> + Sub<Output = Self> + Mul<Output = Self> {}
impl Float for f32 {}
impl Float for f64 {}

#[inline(always)]
fn product<F: Float>(a: F, b: F) -> F {
    a * b
}

#[inline(always)]
fn squared_difference<F: Float>(a: F, b: F) -> F {
    (a - b) * (a - b)
}

/// The sum of `term` over all pairs of elements.
#[inline(always)]
fn sum<const W: usize, F: Float>(
    a: &[u8],
    b: &[u8],
    widen: impl Fn(&Group<W>) -> [F; GROUP],
    term: impl Fn(F, F) -> F + Copy,
) -> F {
    let (a, a_tail) = a.as_chunks::<W>().0.as_chunks::<GROUP>();
    let (b, b_tail) = b.as_chunks::<W>().0.as_chunks::<GROUP>();
    let (a_rounds, a_groups) = a.as_chunks::<GROUPS_PER_ROUND>();
    let (b_rounds, b_groups) = b.as_chunks::<GROUPS_PER_ROUND>();
    let mut total = [F::default(); GROUP];
    if !a_rounds.is_empty() {
        let mut lanes = [total; GROUPS_PER_ROUND];
        for (a, b) in a_rounds.iter().zip(b_rounds) {
            for group in 0..GROUPS_PER_ROUND {
                add_terms(&mut lanes[group], widen(&a[group]), widen(&b[group]), term);
            }
        }
        total = merged(lanes);
    }
    for (a, b) in a_groups.iter().zip(b_groups) {
        add_terms(&mut total, widen(a), widen(b), term);
    }
    if !a_tail.is_empty() {
        add_terms(&mut total, widen(&padded(a_tail)), widen(&padded(b_tail)), term);
    }
    total_of_group(total)
}

#[inline(always)]
fn merged<F: Float>(lanes: [[F; GROUP]; GROUPS_PER_ROUND]) -> [F; GROUP] {
    // Otherwise the compiler shapes the caller's loop after the sums below.
    let [first, second, third, fourth] = std::hint::black_box(lanes);
    let mut total = [F::default(); GROUP];
    add_terms(&mut total, first, second, F::add);
    add_terms(&mut total, third, fourth, F::add);
    total
}

#[inline(always)]
fn total_of_group<F: Float>(group: [F; GROUP]) -> F {
    std::hint::black_box(group).into_iter().fold(F::default(), F::add)
}

/// The end of a sum that has only whole rounds.
#[inline(always)]
pub fn total_of_lanes(lanes: [f32; GROUP * GROUPS_PER_ROUND]) -> f32 {
    total_of_group(merged(std::array::from_fn(|group| lanes.as_chunks().0[group])))
}

#[inline(always)]
fn add_terms<F: Float>(lanes: &mut [F; GROUP], a: [F; GROUP], b: [F; GROUP], term: impl Fn(F, F) -> F) {
    for lane in 0..GROUP {
        lanes[lane] = lanes[lane] + term(a[lane], b[lane]);
    }
}

#[inline(always)]
fn padded<const W: usize>(tail: &[[u8; W]]) -> Group<W> {
    std::array::from_fn(|at| tail.get(at).copied().unwrap_or([0; W]))
}

/// Turns the reader of one element into the reader of a group.
macro_rules! widening {
    ($name:ident, $width:literal, $float:ty, $one:expr) => {
        #[inline(always)]
        fn $name(group: &Group<$width>) -> [$float; GROUP] {
            let mut floats = [0.0; GROUP];
            for lane in 0..GROUP {
                floats[lane] = $one(group[lane]);
            }
            floats
        }
    };
}

widening!(floats, 4, f32, f32::from_le_bytes);
widening!(doubles, 8, f64, f64::from_le_bytes);
widening!(halves, 2, f32, |bytes| widen_half(u16::from_le_bytes(bytes)));
widening!(brains, 2, f32, |bytes| widen_brain(u16::from_le_bytes(bytes)));

/// The sum of `term` over all pairs of bytes. It fits for up to 32,768 elements.
#[inline(always)]
fn sum_bytes(a: &[u8], b: &[u8], widen: impl Fn(u8) -> i16, factors: impl Fn(i16, i16) -> (i16, i16)) -> i32 {
    // A check for overflow would forbid vector instructions.
    a.iter().zip(b).fold(0_i32, |sum, (a, b)| {
        let (x, y) = factors(widen(*a), widen(*b));
        sum.wrapping_add(i32::from(x).wrapping_mul(i32::from(y)))
    })
}

#[inline(always)]
fn signed(byte: u8) -> i16 {
    (byte as i8).into()
}

#[inline(always)]
fn differences(a: i16, b: i16) -> (i16, i16) {
    (a.wrapping_sub(b), a.wrapping_sub(b))
}

/// Defines each `$name` with the best instructions, and `$plain` with those that every processor has.
macro_rules! sums {
    ($($name:ident, $plain:ident -> $result:ty = $sum:ident($widen:expr, $term:expr);)*) => {$(
        with_best_instructions!($name = $plain -> $result);

        #[inline(always)]
        fn $plain(a: &[u8], b: &[u8]) -> $result {
            $sum(a, b, $widen, $term)
        }
    )*};
}

sums! {
    squares_floats, plain_squares_floats -> f32 = sum(floats, squared_difference);
    dot_doubles, plain_dot_doubles -> f64 = sum(doubles, product);
    squares_doubles, plain_squares_doubles -> f64 = sum(doubles, squared_difference);
    squares_signed, plain_squares_signed -> i32 = sum_bytes(signed, differences);
    dot_unsigned, plain_dot_unsigned -> i32 = sum_bytes(i16::from, |a, b| (a, b));
    squares_unsigned, plain_squares_unsigned -> i32 = sum_bytes(i16::from, differences);
}

/// Defines `$name`, a sum over floats of 16 bits. On x86-64 it widens them with `$wide`, because the compiler does not find those
/// instructions. Widening is exact, so the sum has the same bits with `$plain`.
macro_rules! sum_of_narrow_floats {
    ($name:ident, $term:ident, $plain:ident, $wide:ident) => {
        pub fn $name(a: &[u8], b: &[u8]) -> f32 {
            #[cfg(target_arch = "x86_64")]
            if let Some(avx2) = simurgh_processor::wide::Avx2::detect() {
                return avx2.run(
                    #[inline(always)]
                    move || {
                        sum(
                            a,
                            b,
                            #[inline(always)]
                            move |group| avx2.$wide(group),
                            $term,
                        )
                    },
                );
            }
            sum(a, b, $plain, $term)
        }
    };
}

sum_of_narrow_floats!(dot_halves, product, halves, widen_halves);
sum_of_narrow_floats!(squares_halves, squared_difference, halves, widen_halves);
sum_of_narrow_floats!(dot_brains, product, brains, widen_brains);
sum_of_narrow_floats!(squares_brains, squared_difference, brains, widen_brains);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::field::{DIMENSION_MAX, ElementType, Format, Metric};
    use crate::tests::Numbers;

    #[test]
    fn the_bits_are_the_same_with_any_instructions() {
        let mut numbers = Numbers(1);
        for length in 1..80 {
            let mut pair = |element| {
                let format = Format::new(element, Metric::L2, length).unwrap();
                let vectors = [(); 2].map(|()| numbers.vector(length).into_iter().map(f64::from).collect::<Vec<_>>());
                vectors.map(|vector| format.parse_numbers(&vector).unwrap().0)
            };
            let [a, b] = pair(ElementType::Float32);
            assert_eq!(squares_floats(&a, &b), plain_squares_floats(&b, &a));
            assert_eq!(squares_signed(&a, &b), plain_squares_signed(&b, &a));
            assert_eq!(squares_unsigned(&a, &b), plain_squares_unsigned(&b, &a));
            assert_eq!(dot_unsigned(&a, &b), plain_dot_unsigned(&b, &a));
            let [a, b] = pair(ElementType::Float64);
            assert_eq!(dot_doubles(&a, &b), plain_dot_doubles(&b, &a));
            assert_eq!(squares_doubles(&a, &b), plain_squares_doubles(&b, &a));
            let [a, b] = pair(ElementType::BFloat16);
            assert_eq!(dot_brains(&a, &b), sum(&b, &a, brains, product));
            assert_eq!(squares_brains(&a, &b), sum(&b, &a, brains, squared_difference));
            let [a, b] = pair(ElementType::Float16);
            assert_eq!(dot_halves(&a, &b), sum(&b, &a, halves, product));
            assert_eq!(squares_halves(&a, &b), sum(&b, &a, halves, squared_difference));
        }
    }

    #[test]
    fn the_longest_vectors_of_bytes_do_not_overflow() {
        let [zeros, full, highest, lowest] = [0, 0xff, 0x7f, 0x80].map(|byte| vec![byte; DIMENSION_MAX]);
        let sums = [dot_unsigned(&full, &full), squares_unsigned(&zeros, &full), squares_signed(&highest, &lowest)];
        assert_eq!(sums.map(i64::from), [255 * 255 * DIMENSION_MAX as i64; 3]);
    }
}
