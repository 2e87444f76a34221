//! Counts the set bits of a string, for BITCOUNT.
#![allow(unsafe_code)]

/// Counts with the best instructions that the processor has. Baseline x86-64 has none for it. On arm64 the plain
/// loop compiles to NEON.
pub fn count_ones(bytes: &[u8]) -> usize {
    #[cfg(target_arch = "x86_64")]
    if is_x86_feature_detected!("avx2") && is_x86_feature_detected!("popcnt") {
        // SAFETY: the function needs the two features that were just detected.
        return unsafe { avx2::ones(bytes) };
    }
    ones_by_word(bytes)
}

#[cfg(target_arch = "x86_64")]
mod avx2 {
    use crate::prefetch::{CACHE_LINE, prefetch};
    use std::arch::x86_64::*;

    /// A block is counted in one byte for each lane. Its 16 vectors add at most 128 to each.
    const BLOCK: usize = 512;
    /// The set bits of the numbers from 0 to 15, in a byte each.
    const ONES_OF_NIBBLE: [i64; 2] = [0x0302_0201_0201_0100, 0x0403_0302_0302_0201];

    /// Looks each half of a byte up in a table (Muła, Kurz and Lemire, 2018).
    #[target_feature(enable = "avx2,popcnt")]
    pub fn ones(bytes: &[u8]) -> usize {
        let [low, high] = ONES_OF_NIBBLE;
        let table = _mm256_setr_epi64x(low, high, low, high);
        let zero = _mm256_setzero_si256();
        let look_up = |nibbles| _mm256_shuffle_epi8(table, _mm256_and_si256(nibbles, _mm256_set1_epi8(15)));
        let (blocks, rest) = bytes.as_chunks::<BLOCK>();
        let mut sums = zero;
        for block in blocks {
            let later = block.as_ptr().wrapping_add(4 * BLOCK);
            (0..BLOCK / CACHE_LINE).for_each(|line| prefetch(later.wrapping_add(line * CACHE_LINE)));
            let mut counts = zero;
            for bytes in block.as_chunks::<32>().0 {
                // SAFETY: the load reads 32 bytes at any alignment.
                let vector = unsafe { _mm256_loadu_si256(bytes.as_ptr().cast()) };
                let halves = _mm256_add_epi8(look_up(vector), look_up(_mm256_srli_epi16::<4>(vector)));
                counts = _mm256_add_epi8(counts, halves);
            }
            sums = _mm256_add_epi64(sums, _mm256_sad_epu8(counts, zero));
        }
        let pair = _mm_add_epi64(_mm256_castsi256_si128(sums), _mm256_extracti128_si256::<1>(sums));
        (_mm_cvtsi128_si64(pair) + _mm_extract_epi64::<1>(pair)) as usize + super::ones_by_word(rest)
    }
}

#[inline(always)]
fn ones_by_word(bytes: &[u8]) -> usize {
    let (words, rest) = bytes.as_chunks::<8>();
    let mut sum: usize = rest.iter().map(|byte| byte.count_ones() as usize).sum();
    for word in words {
        // The sum cannot overflow, and a check would keep the loop from being vectorised.
        sum = sum.wrapping_add(u64::from_ne_bytes(*word).count_ones() as usize);
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_block_of_set_bits_does_not_overflow_its_counters() {
        assert_eq!(count_ones(&[0xff; 3000]), 24_000);
    }

    proptest! {
        #[test]
        fn a_string_at_any_alignment_counts_as_its_bytes_do(
            bytes in prop::collection::vec(any::<u8>(), 32..3000),
            start in 0..32_usize,
        ) {
            let part = &bytes[start..];
            let expected: usize = part.iter().map(|byte| byte.count_ones() as usize).sum();
            prop_assert_eq!(count_ones(part), expected);
            prop_assert_eq!(ones_by_word(part), expected);
        }
    }
}
