//! Compresses bytes to 64 bits under a secret. The function is part of the engines' format, so it must never change.
//!
//! It is the fast variant of Orson Peters's foldhash 0.2 on a little-endian 64-bit processor. That crate may change its values with
//! any version or platform.

/// Digits of pi, which spread the seed.
const SPREADER: u64 = 0xbe54_66cf_34e9_0c6c;
/// A product with zero forgets its other factor, so each secret has these bits.
const SET_BITS: u64 = 1 << 63 | 1 << 31 | 1;

/// The secrets of one hash function.
pub(crate) struct FoldHash {
    start: u64,
    secrets: [u64; 6],
}

/// Both halves of the product, so that each bit of the factors reaches each bit of the result.
#[inline(always)]
fn fold(one: u64, other: u64) -> u64 {
    let product = u128::from(one).wrapping_mul(other.into());
    product as u64 ^ (product >> 64) as u64
}

#[inline(always)]
fn word_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(*bytes[at..].first_chunk().expect("the caller has checked the length"))
}

impl FoldHash {
    pub fn new(start: u64, mut seed: u64) -> Self {
        let next_secret = |_| {
            seed = (0..3).fold(seed, |seed, _| fold(seed, SPREADER));
            seed | SET_BITS
        };
        Self { start, secrets: std::array::from_fn(next_secret) }
    }

    #[inline(always)]
    pub fn of(&self, bytes: &[u8]) -> u64 {
        let start = self.start.rotate_right(bytes.len() as u32);
        let (front, back) = if bytes.len() > 16 {
            return self.of_long(bytes, start);
        } else if let (Some(front), Some(back)) = (bytes.first_chunk(), bytes.last_chunk()) {
            (u64::from_le_bytes(*front), u64::from_le_bytes(*back))
        } else if let (Some(front), Some(back)) = (bytes.first_chunk(), bytes.last_chunk()) {
            (u32::from_le_bytes(*front).into(), u32::from_le_bytes(*back).into())
        } else if let (Some(first), Some(last)) = (bytes.first(), bytes.last()) {
            ((*first).into(), u16::from_le_bytes([bytes[bytes.len() / 2], *last]).into())
        } else {
            (0, 0)
        };
        fold(start ^ front, self.secrets[1] ^ back)
    }

    /// Two lanes take the last 128 bytes from both ends.
    #[inline(never)]
    fn of_long(&self, mut bytes: &[u8], start: u64) -> u64 {
        let mut lanes = [start, start.wrapping_add(self.secrets[1])];
        if bytes.len() > 128 {
            lanes = self.take_blocks(&mut bytes, start);
        }
        for step in 0..(bytes.len() / 32 + 1).min(4) {
            let (front, back) = (&bytes[step * 16..][..16], &bytes[bytes.len() - 16 - step * 16..][..16]);
            lanes = [0, 1]
                .map(|lane| fold(lanes[lane] ^ word_at(front, lane * 8), self.secrets[0] ^ word_at(back, lane * 8)));
        }
        lanes[0] ^ lanes[1]
    }

    /// Takes all but the last 128 bytes or fewer: in six lanes, and then in four. Returns two lanes.
    #[cold]
    fn take_blocks(&self, bytes: &mut &[u8], start: u64) -> [u64; 2] {
        let mut lanes = self.secrets.map(|secret| start.wrapping_add(secret));
        lanes[0] = start;
        for (count, left_max) in [(6, 256), (4, 128)] {
            if bytes.len() <= left_max {
                continue;
            }
            while bytes.len() > left_max {
                for (index, lane) in lanes[..count].iter_mut().enumerate() {
                    *lane =
                        fold(*lane ^ word_at(bytes, index * 8), self.secrets[0] ^ word_at(bytes, (count + index) * 8));
                }
                *bytes = &bytes[count * 16..];
            }
            lanes[0] ^= lanes[count - 2];
            lanes[1] ^= lanes[count - 1];
        }
        [lanes[0], lanes[1]]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::hash::Hasher;

    #[test]
    fn every_length_has_the_value_that_format_6_got_from_foldhash() {
        let bytes: Vec<u8> = (0..1000_u64).map(|at| fold(at + 1, SPREADER) as u8).collect();
        for length in 0..bytes.len() {
            let (start, seed) = (fold(length as u64, SPREADER), length as u64);
            let shared = foldhash::SharedSeed::from_u64(seed);
            let mut theirs = foldhash::fast::FoldHasher::with_seed(start, &shared);
            theirs.write(&bytes[..length]);
            assert_eq!(FoldHash::new(start, seed).of(&bytes[..length]), theirs.finish(), "{length} bytes");
        }
    }
}
