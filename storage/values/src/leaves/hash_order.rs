//! The order of hashes, in which a set's members lie and every scan goes.
//!
//! A cursor is the hash to go on with, so no change of the collection makes a scan miss a member. Pages have the same hashes and the
//! same cursors (`paged/hashed.rs`), so a scan also goes on when its collection goes over to them.

use crate::primitives::key_hash::KeyHasher;

/// The bits of a cursor below the hash.
const UNUSED_BITS: u32 = 16;

#[inline]
pub(super) fn hash_of(text: &[u8], hasher: &KeyHasher) -> u32 {
    (hasher.hash(text) >> 32) as u32
}

/// The byte of a hash that a leaf keeps.
#[inline]
pub(super) fn tag_of(hash: u32) -> u8 {
    hash as u8
}

pub(super) fn hash_at(cursor: u64) -> u32 {
    (cursor >> UNUSED_BITS) as u32
}

/// How many of `sorted` to take so as to have `count`, without parting equal hashes.
pub(super) fn cut<T>(sorted: &[(u32, T)], count: usize) -> usize {
    (count.max(1)..sorted.len()).find(|at| sorted[at - 1].0 != sorted[*at].0).unwrap_or(sorted.len())
}

/// Shortens what a scan has still to see of a leaf to about `count`. Returns the next cursor, or 0 at the end.
pub(super) fn scan_step<T>(sorted: &mut Vec<(u32, T)>, count: usize, next_leaf: Option<u32>) -> u64 {
    let taken = cut(sorted, count);
    let next = sorted.get(taken).map(|(hash, _)| *hash).or(next_leaf);
    sorted.truncate(taken);
    next.map_or(0, |hash| u64::from(hash) << UNUSED_BITS)
}
