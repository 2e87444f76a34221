//! AES-128 of one 64-bit word, which hides the state of the key hash (`key_hash.rs` in `storage/values`).
//!
//! The `aes` crate is the reference and runs everywhere. Its dispatch costs more than the ten rounds, and this runs for every key of
//! every request, so x86-64 and arm64 use their instructions directly. All give the same result: a simulator seed is one run on any
//! machine.
#![allow(unsafe_code)]

use aes::Aes128Enc;
use aes::cipher::{BlockCipherEncrypt, KeyInit};

/// AES-128 under one key.
pub struct WordCipher {
    #[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
    round_keys: Option<native::RoundKeys>,
    portable: Aes128Enc,
}

impl WordCipher {
    /// The cipher whose key is this word, padded with zeros.
    pub fn new(key: u64) -> Self {
        Self {
            #[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
            // SAFETY: `expand` needs the AES instructions, which were just detected.
            round_keys: native::is_available().then(|| unsafe { native::expand(key) }),
            portable: Aes128Enc::new(&u128::from(key).to_le_bytes().into()),
        }
    }

    /// Encrypts the word, padded with zeros, and returns the first half of the block.
    #[inline]
    pub fn encrypt(&self, word: u64) -> u64 {
        #[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
        if let Some(keys) = &self.round_keys {
            // SAFETY: `encrypt` needs the AES instructions, and `new` makes round keys only where it detects them.
            return unsafe { native::encrypt(keys, word) };
        }
        self.encrypt_block(word.into()) as u64
    }

    /// Encrypts a whole block.
    #[cfg_attr(any(target_arch = "x86_64", target_arch = "aarch64"), cold, inline(never))]
    pub fn encrypt_block(&self, block: u128) -> u128 {
        let mut block = block.to_le_bytes().into();
        self.portable.encrypt_block(&mut block);
        u128::from_le_bytes(block.into())
    }
}

#[cfg(target_arch = "x86_64")]
mod native {
    use std::arch::x86_64::{
        __m128i, _mm_aesenc_si128, _mm_aesenclast_si128, _mm_aeskeygenassist_si128, _mm_cvtsi64_si128,
        _mm_cvtsi128_si64, _mm_set1_epi32, _mm_shuffle_epi32, _mm_slli_si128, _mm_xor_si128,
    };

    pub type RoundKeys = [__m128i; 11];

    pub fn is_available() -> bool {
        is_x86_feature_detected!("aes")
    }

    /// The key schedule of AES-128.
    #[target_feature(enable = "aes")]
    pub fn expand(key: u64) -> RoundKeys {
        let mut keys = [_mm_cvtsi64_si128(key as i64); 11];
        for (round, constant) in [1, 2, 4, 8, 0x10, 0x20, 0x40, 0x80, 0x1b, 0x36].into_iter().enumerate() {
            let mut key = keys[round];
            let substituted = _mm_shuffle_epi32::<0xff>(_mm_aeskeygenassist_si128::<0>(key));
            key = _mm_xor_si128(key, _mm_slli_si128::<4>(key));
            key = _mm_xor_si128(key, _mm_slli_si128::<8>(key));
            keys[round + 1] = _mm_xor_si128(key, _mm_xor_si128(substituted, _mm_set1_epi32(constant)));
        }
        keys
    }

    #[inline]
    #[target_feature(enable = "aes")]
    pub fn encrypt([first, middle @ .., last]: &RoundKeys, word: u64) -> u64 {
        let mut state = _mm_xor_si128(_mm_cvtsi64_si128(word as i64), *first);
        for key in middle {
            state = _mm_aesenc_si128(state, *key);
        }
        _mm_cvtsi128_si64(_mm_aesenclast_si128(state, *last)) as u64
    }
}

#[cfg(target_arch = "aarch64")]
mod native {
    use std::arch::aarch64::{
        uint8x16_t, vaeseq_u8, vaesmcq_u8, vcombine_u8, vcreate_u8, vdupq_n_u8, vdupq_n_u32, veorq_u8, vextq_u8,
        vgetq_lane_u32, vgetq_lane_u64, vreinterpretq_u8_u32, vreinterpretq_u32_u8, vreinterpretq_u64_u8,
    };

    pub type RoundKeys = [uint8x16_t; 11];

    pub fn is_available() -> bool {
        std::arch::is_aarch64_feature_detected!("aes")
    }

    /// The key schedule of AES-128.
    #[target_feature(enable = "aes")]
    pub fn expand(key: u64) -> RoundKeys {
        let (mut keys, zero) = ([padded(key); 11], vdupq_n_u8(0));
        for (round, constant) in [1, 2, 4, 8, 0x10, 0x20, 0x40, 0x80, 0x1b, 0x36].into_iter().enumerate() {
            let mut key = keys[round];
            let substituted = substitute(vgetq_lane_u32::<3>(vreinterpretq_u32_u8(key))).rotate_right(8);
            key = veorq_u8(key, vextq_u8::<12>(zero, key));
            key = veorq_u8(key, vextq_u8::<8>(zero, key));
            keys[round + 1] = veorq_u8(key, vreinterpretq_u8_u32(vdupq_n_u32(substituted ^ constant)));
        }
        keys
    }

    /// The S-box for four bytes. The instruction also shifts the rows, which changes nothing if all columns are equal.
    #[target_feature(enable = "aes")]
    fn substitute(column: u32) -> u32 {
        let block = vaeseq_u8(vreinterpretq_u8_u32(vdupq_n_u32(column)), vdupq_n_u8(0));
        vgetq_lane_u32::<0>(vreinterpretq_u32_u8(block))
    }

    /// arm64 adds the key at the beginning of a round, where x86-64 adds it at the end.
    #[inline]
    #[target_feature(enable = "aes")]
    pub fn encrypt([early @ .., tenth, last]: &RoundKeys, word: u64) -> u64 {
        let mut state = padded(word);
        for key in early {
            state = vaesmcq_u8(vaeseq_u8(state, *key));
        }
        vgetq_lane_u64::<0>(vreinterpretq_u64_u8(veorq_u8(vaeseq_u8(state, *tenth), *last)))
    }

    #[inline]
    #[target_feature(enable = "aes")]
    fn padded(word: u64) -> uint8x16_t {
        vcombine_u8(vcreate_u8(word), vcreate_u8(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The known answer of AES-128 for a key and a block of zeros.
    #[test]
    fn zeros_give_the_published_block() {
        assert_eq!(WordCipher::new(0).encrypt(0).to_le_bytes(), [0x66, 0xe9, 0x4b, 0xd4, 0xef, 0x8a, 0x2c, 0x3b]);
    }

    proptest::proptest! {
        #[test]
        fn every_processor_gives_what_the_aes_crate_gives(key: u64, word: u64) {
            let cipher = WordCipher::new(key);
            assert_eq!(cipher.encrypt(word), cipher.encrypt_block(word.into()) as u64);
        }
    }
}
