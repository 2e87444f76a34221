//! BITCOUNT: how many bits are set.

use super::range::{self, OffsetUnit};
use crate::context::Context;
use simurgh_protocol::{Args, CommandError};
use simurgh_values::string::StoredString;

/// `BITCOUNT key [start end [BYTE | BIT]]`: the number of set bits, 0 when the key is not there.
pub fn bitcount(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let range = match args.len() {
        2 => None,
        4 | 5 => {
            let (start, end) = (range::offset(args.at(2))?, range::offset(args.at(3))?);
            Some((start, end, OffsetUnit::parse(args, 4)?))
        }
        _ => return Err(CommandError::Syntax),
    };
    let key = cx.first_key(args);
    let (entry, reply) = cx.lookup(&key);
    reply.count(match entry {
        Some(entry) => count(entry.string()?, range)?,
        None => 0,
    });
    Ok(())
}

fn count(string: StoredString<'_>, range: Option<(i64, i64, OffsetUnit)>) -> Result<usize, CommandError> {
    let (start, end, unit) = range.unwrap_or((0, -1, OffsetUnit::Byte));
    // Unlike elsewhere, two negative offsets in the wrong order mean nothing even if both lie before the string.
    let is_reversed = start < 0 && end < 0 && start > end;
    let Some((first, last)) = range::bits(string.text_length(), start, end, unit).filter(|_| !is_reversed) else {
        return Ok(0);
    };
    let mut sum = 0;
    string.each_piece(first / 8..last / 8 + 1, |offset, piece| {
        let byte_of = |bit: usize| piece.get((bit / 8).wrapping_sub(offset)).copied().unwrap_or(0);
        let (head, tail) = (byte_of(first) & !range::from(first), byte_of(last) & !range::up_to(last));
        sum += ones(piece) - (head.count_ones() + tail.count_ones()) as usize;
        true
    })?;
    Ok(sum)
}

/// Counts with the best instructions that the processor has. Baseline x86-64 has none for it. On arm64 the plain
/// loop compiles to NEON.
#[allow(unsafe_code)]
fn ones(bytes: &[u8]) -> usize {
    #[cfg(target_arch = "x86_64")]
    if is_x86_feature_detected!("avx2") && is_x86_feature_detected!("popcnt") {
        // SAFETY: the function needs the two features that were just detected.
        return unsafe { avx2::ones(bytes) };
    }
    ones_by_word(bytes)
}

#[cfg(target_arch = "x86_64")]
mod avx2 {
    use simurgh_values::primitives::prefetch::{CACHE_LINE, prefetch};
    use std::arch::x86_64::*;

    /// A block is counted in one byte for each lane. Its 16 vectors add at most 128 to each.
    const BLOCK: usize = 512;
    /// The set bits of the numbers from 0 to 15, in a byte each.
    const ONES_OF_NIBBLE: [i64; 2] = [0x0302_0201_0201_0100, 0x0403_0302_0302_0201];

    /// Looks each half of a byte up in a table (Muła, Kurz and Lemire, 2018).
    #[target_feature(enable = "avx2,popcnt")]
    #[allow(unsafe_code)]
    pub fn ones(bytes: &[u8]) -> usize {
        let [low, high] = ONES_OF_NIBBLE;
        let (table, zero) = (_mm256_setr_epi64x(low, high, low, high), _mm256_setzero_si256());
        let look_up = |nibbles| _mm256_shuffle_epi8(table, _mm256_and_si256(nibbles, _mm256_set1_epi8(15)));
        let ((blocks, rest), mut sums) = (bytes.as_chunks::<BLOCK>(), zero);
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

    #[test]
    fn long_strings_count_as_their_bytes_do() {
        let mixed: Vec<u8> = (0..3000_u32).map(|index| (index * index / 7) as u8).collect();
        for bytes in [mixed, vec![0xff; 3000]] {
            for part in [&bytes[..], &bytes[1..512], &bytes[3..515], &bytes[5..1030]] {
                assert_eq!(ones(part), part.iter().map(|byte| byte.count_ones() as usize).sum::<usize>());
            }
        }
    }
}
