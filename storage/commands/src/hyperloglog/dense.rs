//! The dense representation: registers of six bits, four in three bytes, the lowest bits first.

use super::estimate::VALUES;
use super::{REGISTERS, Registers};
use simurgh_processor::wide::with_best_instructions;

/// The length of all registers.
pub const BYTES: usize = REGISTERS * 6 / 8;

/// Spreads four registers over four bytes.
fn unpack([a, b, c]: [u8; 3]) -> [u8; 4] {
    [a & 63, (a >> 6 | b << 2) & 63, (b >> 4 | c << 4) & 63, c >> 2]
}

fn pack([a, b, c, d]: [u8; 4]) -> [u8; 3] {
    [a | b << 6, b >> 2 | c << 4, c >> 4 | d << 2]
}

/// Raises each register of `bytes` to that of `other`, without unpacking them.
pub fn merge(bytes: &mut [u8], other: &[u8]) {
    with_best_instructions(
        #[inline(always)]
        move || merge_words(bytes, other),
    );
}

/// Six bytes hold eight registers. Six of these lie within a 16-bit word, and the other two within a word at an odd offset.
#[inline(always)]
fn merge_words(bytes: &mut [u8], other: &[u8]) {
    const EVEN: [Masks; 2] = [repeated([63, 63 << 2, 63 << 4]), repeated([63 << 6, 63 << 8, 63 << 10])];
    const ODD: [Masks; 1] = [repeated([63 << 4, 63 << 6, 0])];
    raise_masked(bytes, other, &EVEN);
    raise_masked(&mut bytes[1..], &other[1..], &ODD);
}

/// The bits of one register in each of a block's words.
type Masks = [u16; BLOCK_WORDS];
/// A multiple of the layout's period and of a vector's length.
const BLOCK_WORDS: usize = 384;

const fn repeated(period: [u16; 3]) -> Masks {
    let (mut masks, mut index) = ([0; BLOCK_WORDS], 0);
    while index < BLOCK_WORDS {
        masks[index] = period[index % 3];
        index += 1;
    }
    masks
}

#[inline(always)]
fn raise_masked<const N: usize>(bytes: &mut [u8], other: &[u8], masks: &[Masks; N]) {
    let blocks = bytes.as_chunks_mut().0.chunks_mut(BLOCK_WORDS).zip(other.as_chunks().0.chunks(BLOCK_WORDS));
    for (own, other) in blocks {
        for index in 0..own.len().min(other.len()).min(BLOCK_WORDS) {
            let (word, other) = (u16::from_le_bytes(own[index]), u16::from_le_bytes(other[index]));
            let rise =
                masks.iter().fold(0, |rise, mask| rise | (other & mask[index]).saturating_sub(word & mask[index]));
            own[index] = word.wrapping_add(rise).to_le_bytes();
        }
    }
}

/// How many registers have each value.
pub fn histogram(bytes: &[u8]) -> [u32; VALUES] {
    // Counting pairs of registers halves the increments. No count exceeds the number of registers, which fits 16 bits.
    let mut pairs = [0_u16; VALUES * VALUES];
    for &[a, b, c, d, e, f] in bytes.as_chunks().0 {
        let packed = u64::from_le_bytes([a, b, c, d, e, f, 0, 0]);
        for shift in [0, 12, 24, 36] {
            let count = &mut pairs[(packed >> shift) as usize & 0xfff];
            *count = count.wrapping_add(1);
        }
    }
    let (mut low, mut high) = ([0_u16; VALUES], [0_u16; VALUES]);
    for (high, row) in high.iter_mut().zip(pairs.as_chunks::<VALUES>().0) {
        *high = row.iter().copied().fold(0, u16::wrapping_add);
        low.iter_mut().zip(row).for_each(|(low, count)| *low = low.wrapping_add(*count));
    }
    std::array::from_fn(|value| u32::from(low[value]) + u32::from(high[value]))
}

/// All registers; `bytes` is as long as they are.
pub fn registers(bytes: &[u8]) -> Box<Registers> {
    let mut registers = Box::new([0; REGISTERS]);
    let (packed, _) = bytes.as_chunks::<3>();
    let (spread, _) = registers.as_chunks_mut::<4>();
    spread.iter_mut().zip(packed).for_each(|(four, packed)| *four = unpack(*packed));
    registers
}

/// All registers, packed.
pub fn bytes(registers: &Registers) -> Vec<u8> {
    registers.as_chunks::<4>().0.iter().flat_map(|four| pack(*four)).collect()
}

/// Raises a register to `value`; whether it was lower.
pub fn raise(bytes: &mut [u8], index: usize, value: u8) -> bool {
    let packed = &mut bytes.as_chunks_mut::<3>().0[index / 4];
    let mut four = unpack(*packed);
    let register = &mut four[index % 4];
    if *register >= value {
        return false;
    }
    *register = value;
    *packed = pack(four);
    true
}
