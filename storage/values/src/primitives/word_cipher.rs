//! AES-128 of one 64-bit word, which hides the state of the key hash (`key_hash.rs`).
//!
//! The `aes` crate is the reference and runs everywhere. Its dispatch costs more than the ten rounds, and this runs for every key of
//! every request, so x86-64 uses the instructions directly. Both give the same result: a simulator seed is one run on any machine.
#![allow(unsafe_code)]

use aes::Aes128Enc;
use aes::cipher::{BlockCipherEncrypt, KeyInit};

/// AES-128 under one key.
pub(crate) struct WordCipher {
    #[cfg(target_arch = "x86_64")]
    round_keys: Option<x86::RoundKeys>,
    portable: Aes128Enc,
}

impl WordCipher {
    /// The cipher whose key is this word, padded with zeros.
    pub fn new(key: u64) -> Self {
        Self {
            #[cfg(target_arch = "x86_64")]
            // SAFETY: `expand` needs the AES instructions, which were just detected.
            round_keys: is_x86_feature_detected!("aes").then(|| unsafe { x86::expand(key) }),
            portable: Aes128Enc::new(&u128::from(key).to_le_bytes().into()),
        }
    }

    /// Encrypts the word, padded with zeros, and returns the first half of the block.
    #[inline]
    pub fn encrypt(&self, word: u64) -> u64 {
        #[cfg(target_arch = "x86_64")]
        if let Some(keys) = &self.round_keys {
            // SAFETY: `encrypt` needs the AES instructions, and `new` makes round keys only where it detects them.
            return unsafe { x86::encrypt(keys, word) };
        }
        self.encrypt_block(word.into()) as u64
    }

    /// Encrypts a whole block.
    #[cfg_attr(target_arch = "x86_64", cold, inline(never))]
    pub fn encrypt_block(&self, block: u128) -> u128 {
        let mut block = block.to_le_bytes().into();
        self.portable.encrypt_block(&mut block);
        u128::from_le_bytes(block.into())
    }
}

#[cfg(target_arch = "x86_64")]
mod x86 {
    use std::arch::x86_64::{
        __m128i, _mm_aesenc_si128, _mm_aesenclast_si128, _mm_aeskeygenassist_si128, _mm_cvtsi64_si128,
        _mm_cvtsi128_si64, _mm_set1_epi32, _mm_shuffle_epi32, _mm_slli_si128, _mm_xor_si128,
    };

    pub type RoundKeys = [__m128i; 11];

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

    #[target_feature(enable = "aes")]
    pub fn encrypt([first, middle @ .., last]: &RoundKeys, word: u64) -> u64 {
        let mut state = _mm_xor_si128(_mm_cvtsi64_si128(word as i64), *first);
        for key in middle {
            state = _mm_aesenc_si128(state, *key);
        }
        _mm_cvtsi128_si64(_mm_aesenclast_si128(state, *last)) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn every_processor_gives_what_the_aes_crate_gives(key: u64, word: u64) {
            let cipher = WordCipher::new(key);
            assert_eq!(cipher.encrypt(word), cipher.encrypt_block(word.into()) as u64);
        }
    }
}
