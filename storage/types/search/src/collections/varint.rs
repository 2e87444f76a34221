//! Numbers in seven bits a byte. Only the index's own bytes are read, so they are trusted.

pub(crate) fn write(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

#[inline(always)]
pub(crate) fn read(input: &mut &[u8]) -> u64 {
    let (mut number, mut shift) = (0, 0);
    while let Some((&byte, rest)) = input.split_first() {
        *input = rest;
        number |= u64::from(byte & 0x7f).wrapping_shl(shift);
        if byte < 0x80 {
            break;
        }
        shift += 7;
    }
    number
}

/// Writes ascending numbers as their differences.
pub(crate) fn write_ascending(out: &mut Vec<u8>, numbers: impl Iterator<Item = u32>) {
    let mut previous = 0;
    for number in numbers {
        write(out, u64::from(number - previous));
        previous = number;
    }
}

pub(crate) fn read_ascending(mut input: &[u8]) -> impl Iterator<Item = u32> {
    let mut number = 0;
    std::iter::from_fn(move || {
        (!input.is_empty()).then(|| {
            number += read(&mut input) as u32;
            number
        })
    })
}
