//! CRC-16/XMODEM, eight bytes at a time. Every request of a cluster pays for it, and general crates take longer to set up than
//! this takes for a whole key.

const POLYNOMIAL: u16 = 0x1021;

/// The lower half of `TABLES[n][byte]` is the sum of `byte` followed by `n` zero bytes. The upper half has bit `n` set for `{`, so
/// the lookups that make the sum also find a hash tag.
static TABLES: [[u32; 256]; 8] = {
    let mut tables = [[0; 256]; 8];
    let mut byte = 0;
    while byte < 256 {
        let mut sum = (byte as u16) << 8;
        let mut bit = 0;
        while bit < 64 {
            sum = if sum & 0x8000 == 0 { sum << 1 } else { (sum << 1) ^ POLYNOMIAL };
            let brace = if byte == b'{' as usize { 1 << (16 + bit / 8) } else { 0 };
            tables[bit / 8][byte] = sum as u32 | brace;
            bit += 1;
        }
        byte += 1;
    }
    tables
};

/// The sum of eight bytes in the lower half. The upper half is zero unless one of them is `{`.
#[inline(always)]
fn sum_of_word(word: &[u8; 8]) -> u32 {
    word.iter().zip(TABLES.iter().rev()).fold(0, |sum, (byte, table)| sum ^ table[usize::from(*byte)])
}

/// Extends `sum` by eight zero bytes.
#[inline(always)]
fn add_zeros(sum: u16) -> u16 {
    let [high, low] = sum.to_be_bytes();
    (TABLES[7][usize::from(high)] ^ TABLES[6][usize::from(low)]) as u16
}

#[inline(always)]
fn add_byte(sum: u16, byte: u8) -> u16 {
    (sum << 8) ^ TABLES[0][usize::from((sum >> 8) as u8 ^ byte)] as u16
}

pub(super) fn checksum(bytes: &[u8]) -> u16 {
    let (words, rest) = bytes.as_chunks();
    let sum = words.iter().fold(0, |sum, word| add_zeros(sum) ^ sum_of_word(word) as u16);
    rest.iter().copied().fold(sum, add_byte)
}

/// The checksum of bytes without `{`. One pass does both, because most keys have no tag.
#[inline(always)]
pub(super) fn checksum_unless_braced(bytes: &[u8]) -> Option<u16> {
    let (words, rest) = bytes.as_chunks();
    let sum = words.iter().try_fold(0, |sum, word| Some(add_zeros(sum) ^ u16::try_from(sum_of_word(word)).ok()?))?;
    rest.iter().try_fold(sum, |sum, byte| (*byte != b'{').then(|| add_byte(sum, *byte)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn bit_by_bit(bytes: &[u8]) -> u16 {
        let shift = |sum: u16, _| if sum & 0x8000 == 0 { sum << 1 } else { (sum << 1) ^ POLYNOMIAL };
        bytes.iter().fold(0, |sum, byte| (0..8).fold(sum ^ u16::from(*byte) << 8, shift))
    }

    proptest! {
        #[test]
        fn the_tables_give_the_sum_and_find_every_brace(
            bytes in prop::collection::vec(prop_oneof![20 => any::<u8>(), 1 => Just(b'{')], 0..40),
        ) {
            prop_assert_eq!(checksum(&bytes), bit_by_bit(&bytes));
            prop_assert_eq!(checksum_unless_braced(&bytes), (!bytes.contains(&b'{')).then(|| bit_by_bit(&bytes)));
        }
    }
}
