//! Compact representations of small collections, byte for byte in Redis's formats.

pub(crate) mod block;
pub mod intset;
pub mod listpack;
pub(crate) mod packed_or;
