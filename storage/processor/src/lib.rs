//! Special instructions of x86-64 and arm64 behind safe functions, so that the crates of data types and commands need no `unsafe` code.
//! Each function gives the same result on every processor.

pub mod bits;
pub mod prefetch;
pub mod tags;
pub mod wide;
pub mod word_cipher;
