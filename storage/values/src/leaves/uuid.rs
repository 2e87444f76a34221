//! UUIDs as sixteen bytes. Only the usual spelling counts as one, so that the bytes give back the very text.

pub(super) const BYTES: usize = 16;
const TEXT_BYTES: usize = 36;
const HYPHENS: [usize; 4] = [8, 13, 18, 23];
/// Where the two digits of each byte begin.
const PAIRS: [usize; BYTES] = [0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34];
const DIGITS: &[u8; 16] = b"0123456789abcdef";
const NO_DIGIT: u8 = 0xff;

/// The value of each character.
const VALUES: [u8; 256] = {
    let mut values = [NO_DIGIT; 256];
    let mut value = 0;
    while value < DIGITS.len() {
        values[DIGITS[value] as usize] = value as u8;
        value += 1;
    }
    values
};

#[inline]
pub(super) fn parse(text: &[u8]) -> Option<[u8; BYTES]> {
    let text: &[u8; TEXT_BYTES] = text.try_into().ok()?;
    if HYPHENS.iter().any(|at| text[*at] != b'-') {
        return None;
    }
    let mut all_bits = 0;
    let binary = PAIRS.map(|at| {
        let high = VALUES[usize::from(text[at])];
        let low = VALUES[usize::from(text[at + 1])];
        all_bits |= high | low;
        high << 4 | low
    });
    (all_bits != NO_DIGIT).then_some(binary)
}

pub(super) fn format(binary: &[u8; BYTES]) -> [u8; TEXT_BYTES] {
    let mut text = [b'-'; TEXT_BYTES];
    for (at, byte) in PAIRS.into_iter().zip(binary) {
        text[at] = DIGITS[usize::from(byte >> 4)];
        text[at + 1] = DIGITS[usize::from(byte & 0xf)];
    }
    text
}
