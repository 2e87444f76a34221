//! Hash tables, used by the keyspace and by large hashes.

pub mod dict;
pub mod element;
pub mod field;
pub mod slot_table;
pub(crate) mod tagged_block;
