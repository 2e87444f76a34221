//! The shrunk forms of values. The keyspace decides what shrinks, and handlers see only plain values.
//!
//! | file | holds |
//! | --- | --- |
//! | `table` | a codebook with its number, which shrunk values name |
//! | `shape` | the types whose values can be one run of bytes |
//! | `node` | the shrunk nodes of lists and streams |
//! | `../entry/shrunk.rs` | a shrunk key with its value |

mod node;
mod shape;
mod table;

pub(crate) use node::Expansion;
pub use node::{InnerNode, NodeCursor, NodeReviser, NodeShrinker, ShrunkNode};
pub use shape::Shape;
pub(crate) use table::with_scratch;
pub use table::{Saving, Table};

/// A longer value stays plain. Reading any part of a value expands all of it, while its shard is held.
pub const TEXT_BYTES_MAX: usize = u16::MAX as usize;
