//! Hash tables and the counted tree, used by the keyspace and by large collections.

pub mod dict;
pub mod element;
pub mod member;
pub mod ranked;
pub mod scored;
pub mod slot_table;
pub(crate) mod tagged_block;
