//! Values in memory: entries, and the representations of each data type.

pub mod access;
#[cfg(test)]
pub(crate) mod blob;
pub(crate) mod collection;
pub(crate) mod collection_word;
pub(crate) mod entry;
pub(crate) mod extension;
pub(crate) mod handover;
pub mod hash;
pub mod list;
pub mod packed;
pub mod plugin;
pub mod set;
pub mod sorted_set;
pub mod stream;
pub(crate) mod string;
pub mod tables;
