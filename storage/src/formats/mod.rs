//! Readers and writers of the file formats: RDB, the append-only file, and the records of a storage engine.

pub mod aof;
pub(crate) mod engine;
#[cfg(test)]
mod fixture;
pub mod rdb;
