//! Readers and writers of the file formats: RDB, the append-only file, and the records of a storage engine.

#![allow(missing_docs, reason = "items are public only for the layers above")]

pub mod aof;
pub mod engine;
#[cfg(test)]
mod fixture;
pub mod lineage;
pub mod rdb;
