//! BITCOUNT: how many bits are set.

use super::range::{self, OffsetUnit};
use crate::context::Context;
use simurgh_protocol::{Args, CommandError};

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
        Some(entry) => entry.string()?.with_text(|text| count(text, range)),
        None => 0,
    });
    Ok(())
}

fn count(bytes: &[u8], range: Option<(i64, i64, OffsetUnit)>) -> usize {
    let Some((start, end, unit)) = range else { return ones(bytes) };
    // Unlike elsewhere, two negative offsets in the wrong order mean nothing even if both lie before the string.
    if start < 0 && end < 0 && start > end {
        return 0;
    }
    let Some((first, last)) = range::bits(bytes.len(), start, end, unit) else { return 0 };
    let (head, tail) = (bytes[first / 8] & !range::from(first), bytes[last / 8] & !range::up_to(last));
    ones(&bytes[first / 8..=last / 8]) - (head.count_ones() + tail.count_ones()) as usize
}

/// Counts with the best instructions that the processor has. Baseline x86-64 has none for it.
#[allow(unsafe_code)]
fn ones(bytes: &[u8]) -> usize {
    #[cfg(target_arch = "x86_64")]
    if is_x86_feature_detected!("avx2") && is_x86_feature_detected!("popcnt") {
        use simurgh_values::primitives::prefetch::{CACHE_LINE, prefetch};
        /// Bytes that are counted between prefetches.
        const BLOCK: usize = 512;
        #[target_feature(enable = "avx2,popcnt")]
        fn with_avx2(bytes: &[u8]) -> usize {
            let (blocks, rest) = bytes.as_chunks::<BLOCK>();
            let mut sum = ones_by_word(rest);
            for block in blocks {
                (0..BLOCK / CACHE_LINE)
                    .for_each(|line| prefetch(block.as_ptr().wrapping_add(4 * BLOCK + line * CACHE_LINE)));
                sum += ones_by_word(block);
            }
            sum
        }
        // SAFETY: the function needs the two features that were just detected.
        return unsafe { with_avx2(bytes) };
    }
    ones_by_word(bytes)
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
