//! Building blocks that know nothing about values: key hashing, random numbers, prefetching.

mod fold_hash;
pub mod key_hash;
pub mod prefetch;
pub mod random;
pub(crate) mod word_cipher;
