//! Readers and writers of the file formats: RDB and the append-only file.

pub mod aof;
pub mod rdb;
