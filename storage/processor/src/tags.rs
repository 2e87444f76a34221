//! Compares all tags of a hash table's bucket at once.
#![allow(unsafe_code)]

/// The bytes of `word` that equal `byte`, one bit each.
#[cfg(target_arch = "x86_64")]
#[inline(always)]
pub fn equal_bytes(word: u64, byte: u8) -> u8 {
    use std::arch::x86_64::{_mm_cmpeq_epi8, _mm_cvtsi64_si128, _mm_movemask_epi8, _mm_set1_epi8};
    // SAFETY: these need SSE2, which every x86-64 processor has.
    unsafe { _mm_movemask_epi8(_mm_cmpeq_epi8(_mm_cvtsi64_si128(word as i64), _mm_set1_epi8(byte as i8))) as u8 }
}

/// The bytes of `word` that equal `byte`, one bit each.
#[cfg(target_arch = "aarch64")]
#[inline(always)]
pub fn equal_bytes(word: u64, byte: u8) -> u8 {
    use std::arch::aarch64::{vaddv_u8, vand_u8, vceq_u8, vcreate_u8, vdup_n_u8};
    /// Each byte has the bit that stands for it in the result.
    const BITS: u64 = 0x8040_2010_0804_0201;
    // SAFETY: these need NEON, which every arm64 processor has.
    unsafe { vaddv_u8(vand_u8(vceq_u8(vcreate_u8(word), vdup_n_u8(byte)), vcreate_u8(BITS))) }
}

/// The bytes of `word` that may equal `byte`, one bit each. This is Mycroft's test for zero bytes: above the first equal byte
/// it may report too many, which the comparison of hash and key corrects.
#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
#[inline(always)]
pub fn equal_bytes(word: u64, byte: u8) -> u8 {
    const LOW: u64 = 0x0101_0101_0101_0101;
    /// Gathers the low bits of eight bytes into the highest byte.
    const GATHER: u64 = 0x0102_0408_1020_4080;
    let differences = word ^ (LOW * u64::from(byte));
    let zeros = ((differences.wrapping_sub(LOW) & !differences) >> 7) & LOW;
    (zeros.wrapping_mul(GATHER) >> 56) as u8
}

#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
#[test]
fn exactly_the_equal_bytes_are_reported() {
    for equal in 0..=u8::MAX {
        for byte in [0, 1, 0x7f, 0x80, 0xff] {
            let word = std::array::from_fn(|index| byte ^ (!equal >> index & 1));
            assert_eq!(equal_bytes(u64::from_le_bytes(word), byte), equal);
        }
    }
}
