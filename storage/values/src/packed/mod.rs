//! Compact representations of small collections, byte for byte in Redis's formats.

pub mod block;
pub mod intset;
pub mod listpack;
pub mod packed_or;
