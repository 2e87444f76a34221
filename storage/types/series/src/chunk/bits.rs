//! Fields of up to 64 bits in a sequence of words, lowest bit first.

/// The 64 bits from `position` on. Zeros follow the last word.
#[inline]
pub(super) fn peek(words: &[u64], position: u32) -> u64 {
    let pair = match words.get(position as usize / 64..) {
        Some([low, high, ..]) => u128::from(*low) | u128::from(*high) << 64,
        Some([low]) => u128::from(*low),
        Some([]) | None => 0,
    };
    (pair >> (position % 64)) as u64
}

/// The lowest `width` bits.
#[inline]
pub(super) fn lowest(bits: u64, width: u32) -> u64 {
    bits & u64::MAX.checked_shr(64 - width).unwrap_or(0)
}

/// Writes a field at `position`. The words must reach to its end, and be zero from `position` on.
#[inline]
pub(super) fn write(words: &mut [u64], position: u32, bits: u64, width: u32) {
    let shifted = u128::from(lowest(bits, width)) << (position % 64);
    for (word, part) in words[position as usize / 64..].iter_mut().zip([shifted as u64, (shifted >> 64) as u64]) {
        *word |= part;
    }
}

/// Drops all bits from `position` on.
pub(super) fn truncate(words: &mut Vec<u64>, position: u32) {
    words.truncate(position.div_ceil(64) as usize);
    if let Some(last) = words.get_mut(position as usize / 64) {
        *last = lowest(*last, position % 64);
    }
}
