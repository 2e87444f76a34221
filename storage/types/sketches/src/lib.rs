//! Bloom and cuckoo filters, count-min, top-k and t-digest, in Redis's stored form.
//!
//! A value depends only on its stored form and on the changes made since. Nothing here reads a clock, draws from an outside
//! generator or calls the system's mathematical library, so replicas and replay reach the same bytes on any machine.
//!
//! Whatever allocates by a number takes a `limit`: the most bytes that the whole value may have afterwards.
#![forbid(unsafe_code)]

pub mod bloom;
pub mod count_min;
pub mod cuckoo;
pub mod tdigest;
pub mod top_k;

mod chunks;
mod logarithm;
mod murmur;
mod stored;
#[cfg(test)]
mod tests;

pub use chunks::{Chunk, ChunkError};

use simurgh_extension::ExtensionType;

/// The types of this family.
pub static TYPES: &[&ExtensionType] = &[&bloom::TYPE, &cuckoo::TYPE, &count_min::TYPE, &top_k::TYPE, &tdigest::TYPE];

/// The value would exceed its limit. Nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooLarge;

/// The product of `factors` as a number of bytes, if it is at most `limit`.
fn size_within(factors: &[u64], limit: usize) -> Result<usize, TooLarge> {
    let product = factors.iter().try_fold(1_u64, |product, factor| product.checked_mul(*factor));
    product.and_then(|size| usize::try_from(size).ok()).filter(|size| *size <= limit).ok_or(TooLarge)
}

/// The memory of a vector's buffer.
fn buffer_bytes<T>(vector: &Vec<T>) -> usize {
    match vector.capacity() {
        0 => 0,
        capacity => simurgh_extension::size_class(capacity * size_of::<T>()),
    }
}
