//! Values in memory: entries, and the representations of each data type.

#![allow(missing_docs, reason = "items are public only for the layers above")]

pub mod access;
#[cfg(any(test, debug_assertions))]
pub mod blob;
pub mod codec;
pub mod collection;
mod collection_word;
pub mod elements;
pub mod entry;
pub mod extension;
pub mod handover;
pub mod hash;
pub mod leaves;
pub mod list;
pub mod packed;
pub mod paged;
pub mod paged_string;
pub mod plugin;
pub mod primitives;
pub mod relocation;
pub mod set;
pub mod shrinking;
pub mod sorted_set;
pub mod stream;
pub mod string;
pub mod tables;
pub mod turnover;
