//! Readers and writers of the file formats: RDB, the append-only file, and the records of a storage engine.
#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "items are public only for the layers above")]

pub mod aof;
pub mod engine;
#[cfg(test)]
mod fixture;
pub mod lineage;
pub mod rdb;
