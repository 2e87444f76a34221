//! CRC-16/XMODEM, eight bytes at a time. Every request of a cluster pays for it, and general crates take longer to set up than
//! this takes for a whole key.

const POLYNOMIAL: u16 = 0x1021;

/// `TABLES[n][byte]` is the sum of `byte` followed by `n` zero bytes.
static TABLES: [[u16; 256]; 8] = {
    let mut tables = [[0; 256]; 8];
    let mut byte = 0;
    while byte < 256 {
        let mut sum = (byte as u16) << 8;
        let mut bit = 0;
        while bit < 64 {
            sum = if sum & 0x8000 == 0 { sum << 1 } else { (sum << 1) ^ POLYNOMIAL };
            tables[bit / 8][byte] = sum;
            bit += 1;
        }
        byte += 1;
    }
    tables
};

/// Extends `sum` by eight bytes.
#[inline(always)]
pub(super) fn add_word(sum: u16, mut word: [u8; 8]) -> u16 {
    let [high, low] = sum.to_be_bytes();
    word[0] ^= high;
    word[1] ^= low;
    word.iter().zip(TABLES.iter().rev()).fold(0, |sum, (byte, table)| sum ^ table[usize::from(*byte)])
}

/// Extends `sum` by one byte.
#[inline(always)]
pub(super) fn add_byte(sum: u16, byte: u8) -> u16 {
    (sum << 8) ^ TABLES[0][usize::from((sum >> 8) as u8 ^ byte)]
}

pub(super) fn checksum(bytes: &[u8]) -> u16 {
    let (words, rest) = bytes.as_chunks();
    let sum = words.iter().copied().fold(0, add_word);
    rest.iter().copied().fold(sum, add_byte)
}
