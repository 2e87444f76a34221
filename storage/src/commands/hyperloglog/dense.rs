//! The dense representation: registers of six bits, four in three bytes, the lowest bits first.

use super::estimate::VALUES;
use super::{REGISTERS, Registers};
use crate::primitives::simd::vectorised;

/// The length of all registers.
pub const BYTES: usize = REGISTERS * 6 / 8;

/// Spreads four registers over four bytes. It works on bytes alone, so that loops over it are vectorised.
#[inline(always)]
fn unpack([a, b, c]: [u8; 3]) -> [u8; 4] {
    [a & 63, (a >> 6 | b << 2) & 63, (b >> 4 | c << 4) & 63, c >> 2]
}

#[inline(always)]
fn pack([a, b, c, d]: [u8; 4]) -> [u8; 3] {
    [a | b << 6, b >> 2 | c << 4, c >> 4 | d << 2]
}

/// Raises each register of `bytes` to that of `other`.
pub fn merge(bytes: &mut [u8], other: &[u8]) {
    vectorised(
        #[inline(always)]
        || {
            for (own, other) in bytes.as_chunks_mut().0.iter_mut().zip(other.as_chunks().0) {
                let (a, b) = (unpack(*own), unpack(*other));
                *own = pack([a[0].max(b[0]), a[1].max(b[1]), a[2].max(b[2]), a[3].max(b[3])]);
            }
        },
    );
}

/// How many registers have each value.
pub fn histogram(bytes: &[u8]) -> [u32; VALUES] {
    // Neighbours often have equal values. With one counter for a value, each increment would wait for the one before.
    let mut counts = [[0_u32; 4]; VALUES];
    for packed in bytes.as_chunks().0 {
        for (lane, value) in unpack(*packed).into_iter().enumerate() {
            let count = &mut counts[usize::from(value)][lane];
            *count = count.wrapping_add(1);
        }
    }
    counts.map(|lanes| lanes.iter().sum())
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
