//! Hashing of keys: one keyed 64-bit hash per key, and what each of its bits is for.
//!
//! ```text
//! 63        50 49      42 41            16 15             0
//! [ slot (14) ][ tag (8) ][    unused     ][ bucket (16)   ]
//! ```
//!
//! The hash is foldhash, encrypted with AES. Clients see bits of it in SCAN's cursor and order, and foldhash's own output would give
//! its secrets away (`docs/decisions/0006-key-hashes-are-encrypted.md`). The seed is drawn from the operating system at start, or from
//! the run's seed in the simulator. Outside cluster mode the slot comes from the hash too: one hash tag cannot make a hot slot.
//!
//! In cluster mode each [`HashSlot`] has one slot of the keyspace. Their orders differ, so that a node with one range of a cluster's
//! slots still uses all its shards.

use crate::primitives::fold_hash::FoldHash;
use simurgh_processor::word_cipher::WordCipher;
use simurgh_protocol::HashSlot;
use std::sync::Arc;

/// How many slots the keyspace has, as in Redis Cluster.
pub const SLOTS: usize = 16384;

/// Bits of the slot number.
const SLOT_BITS: u32 = 14;

/// Multiplying by this number spreads any range of a cluster's slots evenly: it is odd, and near `SLOTS` divided by the golden ratio.
const SPREAD: usize = 10_125;
/// `SPREAD * GATHER % SLOTS` is 1.
const GATHER: usize = 13_125;

const TAG_SHIFT: u32 = 42;

/// The slot of the keyspace that holds the keys of a cluster's slot.
#[must_use]
#[inline]
pub fn slot_for(slot: HashSlot) -> usize {
    slot.index().wrapping_mul(SPREAD) % SLOTS
}

/// Undoes [`slot_for`].
#[must_use]
pub fn cluster_slot_at(slot: usize) -> HashSlot {
    HashSlot::wrapping(slot.wrapping_mul(GATHER))
}

/// A key with its hash, computed once per request.
#[derive(Clone, Copy, Debug)]
pub struct Key<'a> {
    /// The key's bytes.
    pub bytes: &'a [u8],
    /// Its keyed hash.
    pub hash: u64,
}

impl Key<'_> {
    /// The slot that the key belongs to.
    #[must_use]
    pub fn slot(&self) -> usize {
        slot_of(self.hash)
    }
}

/// The slot that a hash picks.
#[must_use]
pub fn slot_of(hash: u64) -> usize {
    (hash >> (64 - SLOT_BITS)) as usize
}

/// The eight bits that a bucket keeps to tell its entries apart without touching them.
#[must_use]
pub fn tag_of(hash: u64) -> u8 {
    (hash >> TAG_SHIFT) as u8
}

/// A hash with the bits that a table uses.
pub(crate) fn hash_with(tag: u8, low_bits: u16) -> u64 {
    u64::from(tag) << TAG_SHIFT | u64::from(low_bits)
}

/// A hash's slot, its tag, and its lowest ten bits. They lead to the key, and now and then to a few others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BucketKey(u32);

impl BucketKey {
    pub const MIN: Self = Self(0);
    /// How many values the low bits have.
    pub const LOW_VALUES: usize = 1 << Self::LOW_BITS;
    const LOW_BITS: u32 = 10;

    pub fn of(hash: u64) -> Self {
        Self(((hash >> TAG_SHIFT) as u32) << Self::LOW_BITS | (hash as usize % Self::LOW_VALUES) as u32)
    }

    /// The hash, with zeros for the bits that are not kept.
    pub fn partial_hash(self) -> u64 {
        u64::from(self.0 >> Self::LOW_BITS) << TAG_SHIFT | (self.0 as usize % Self::LOW_VALUES) as u64
    }
}

/// The process's keyed hash function.
#[derive(Clone)]
pub struct KeyHasher(Arc<Secrets>);

struct Secrets {
    fold: FoldHash,
    cipher: WordCipher,
    is_for_cluster: bool,
}

impl std::fmt::Debug for KeyHasher {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("KeyHasher(..)")
    }
}

impl KeyHasher {
    /// A hash function that cannot be predicted without `seed`.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self::for_mode(seed, false)
    }

    /// The same. If it `is_for_cluster`, a key's slot follows from its [`HashSlot`].
    #[must_use]
    pub fn for_mode(seed: u64, is_for_cluster: bool) -> Self {
        let cipher = WordCipher::new(seed);
        // No key's hash is made from this block: its upper half is not zero.
        let derived = cipher.encrypt_block(u128::MAX);
        let fold = FoldHash::new(derived as u64, (derived >> 64) as u64);
        Self(Arc::new(Secrets { fold, cipher, is_for_cluster }))
    }

    /// Whether a key's slot follows from its [`HashSlot`].
    #[must_use]
    #[inline]
    pub fn is_for_cluster(&self) -> bool {
        self.0.is_for_cluster
    }

    /// The secret hash of any bytes, such as a member of a set.
    #[must_use]
    #[inline]
    pub fn hash(&self, bytes: &[u8]) -> u64 {
        self.0.cipher.encrypt(self.0.fold.of(bytes))
    }

    /// A key with its hash.
    #[must_use]
    #[inline]
    pub fn key<'a>(&self, bytes: &'a [u8]) -> Key<'a> {
        if self.is_for_cluster() { self.cluster_key(bytes) } else { Key { bytes, hash: self.hash(bytes) } }
    }

    /// [`KeyHasher::key`] for a caller that knows the mode, and so saves the test.
    #[must_use]
    #[inline(always)]
    pub fn key_in_mode<'a, const IS_FOR_CLUSTER: bool>(&self, bytes: &'a [u8]) -> Key<'a> {
        debug_assert_eq!(IS_FOR_CLUSTER, self.is_for_cluster());
        let hash = self.hash(bytes);
        if !IS_FOR_CLUSTER {
            return Key { bytes, hash };
        }
        let slot = slot_for(HashSlot::of_key(bytes)) as u64;
        Key { bytes, hash: slot << (64 - SLOT_BITS) | hash & (u64::MAX >> SLOT_BITS) }
    }

    #[inline(never)]
    fn cluster_key<'a>(&self, bytes: &'a [u8]) -> Key<'a> {
        self.key_in_mode::<true>(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_of_cluster_slots_spreads_over_all_shards() {
        assert!(HashSlot::all().all(|slot| cluster_slot_at(slot_for(slot)) == slot));
        let mut shards = [0; 64];
        HashSlot::all().take(640).for_each(|slot| shards[slot_for(slot) * 64 / SLOTS] += 1);
        assert!(shards.iter().all(|count| (5..=15).contains(count)), "{shards:?}");
    }

    /// C22: a million keys that collide in the hash most used without a key (times 31 plus the next byte) spread over slots and
    /// buckets like any others, and elsewhere under another seed.
    #[test]
    fn c22_keys_that_collide_for_an_unkeyed_hash_spread_like_others() {
        const KEYS: usize = 1 << 20;
        let (hasher, other) = (KeyHasher::new(1), KeyHasher::new(2));
        let (mut slots, mut buckets, mut same) = (vec![0u32; SLOTS], vec![0u32; SLOTS], 0);
        let mut unkeyed = std::collections::BTreeSet::new();
        for number in 0..KEYS {
            let key: Vec<u8> = (0..20).flat_map(|bit| if number >> bit & 1 == 0 { *b"Aa" } else { *b"BB" }).collect();
            if number < 1000 {
                unkeyed.insert(key.iter().fold(0u32, |sum, byte| sum.wrapping_mul(31).wrapping_add(u32::from(*byte))));
            }
            let key = hasher.key(&key);
            slots[key.slot()] += 1;
            buckets[key.hash as usize % SLOTS] += 1;
            same += usize::from(slot_of(other.hash(key.bytes)) == key.slot());
        }
        assert_eq!(unkeyed.len(), 1, "they do collide");
        // 64 a place on average, deviating by 8: twice as many is out of reach, and so is none.
        for counts in [&slots, &buckets] {
            assert!(counts.iter().all(|count| (16..128).contains(count)), "{:?}", counts.iter().max());
        }
        assert!((16..128).contains(&same), "{same} keys keep their slot under another seed");
    }
}
