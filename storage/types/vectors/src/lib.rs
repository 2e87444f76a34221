//! Vector sets: named vectors with attributes, and a graph that finds the nearest ones.
//!
//! The same commands give the same set, link for link, on every processor and also after a save and a load. So a replica and a
//! replay need only the commands. [`graph`] knows nothing of vector sets, and serves any kind of distance.
//! [`field`] builds the index of a VECTOR field of `FT.CREATE` on it.
#![forbid(unsafe_code)]

pub mod commands;
pub mod distance;
pub mod effort;
pub mod field;
pub mod filter;
pub mod graph;

mod codes;
mod contents;
mod projection;
mod query;
mod radix;
mod rows;
mod set;
mod stored;
#[cfg(test)]
mod tests;

pub use codes::Quantization;
pub use query::{Query, Similar};
pub use set::{Shape, VectorSet};

use simurgh_extension::ExtensionType;

/// The types of this family.
pub static TYPES: &[&ExtensionType] = &[&stored::TYPE];
