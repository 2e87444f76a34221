//! Building blocks that know nothing about values: key hashing and random numbers.

mod fold_hash;
pub mod key_hash;
pub mod random;
