//! Building blocks that know nothing about values: key hashing, random numbers, size classes, prefetching.

pub(crate) mod key_hash;
pub(crate) mod prefetch;
pub(crate) mod random;
pub mod size_class;
pub(crate) mod word_cipher;
