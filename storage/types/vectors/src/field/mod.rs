//! The index of one VECTOR field of `FT.CREATE`.
//!
//! ```
//! use simurgh_vectors::field::{Algorithm, ElementType, FieldIndex, Format, Hnsw, Metric};
//!
//! let format = Format::new(ElementType::Float32, Metric::L2, 2)?;
//! let mut index = FieldIndex::new(format, Algorithm::Hnsw(Hnsw::default()))?;
//! index.insert(7, &[format.parse_numbers(&[1.0, 0.0])?], 0x5eed);
//! index.insert(8, &[format.parse_blob(&[0; 8])?], 0xfeed);
//!
//! // A query runs on a clone, which later changes leave alone.
//! let version = index.clone();
//! index.remove(7);
//! while index.link_some(10_000) {}
//!
//! let query = format.parse_numbers(&[3.0, 0.0])?;
//! let hits = version.nearest(&query, 1, None, &|_document| true, &mut |_steps| true)?;
//! assert_eq!((hits[0].document, hits[0].distance), (7, 4.0));
//! assert_eq!(index.distance_to(8, &query), Some(9.0));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! * A new vector is *pending*, and queries compare it exactly until [`FieldIndex::link_some`] makes it a node of the graph. A removed
//!   node still leads searches to others until that function mends its neighbours.
//! * A vector without finite distances, such as one of zeros under COSINE, is *degenerate*. It would mislead searches, so it is never
//!   linked. Queries compare it exactly if it can be among their hits.
//! * A graph of long `FLOAT32` vectors is built and walked by estimates that read half of each vector. Hits get their exact distances.
//! * Work is counted in *steps* of about 30 ns.
//! * A graph is saved by a [`HintWriter`], and comes back through an [`Adoption`].
//!
//! Distances are those of RediSearch: the squared distance for L2, and 1 minus the dot product or the cosine for the others. They are
//! ordered by [`rank_of`], which puts NaN last. Our sums have the same bits on every processor, and may differ from Redis's in the
//! last ones.

mod best;
mod format;
mod halves;
mod hint;
mod index;
mod layout;
mod linking;
mod row_table;
mod search;
mod split;
mod store;
mod sums;
mod table;
#[cfg(test)]
mod tests;

pub use best::{Hit, rank_of};
pub use format::{DIMENSION_MAX, ElementType, Format, Metric, ParameterError, Vector, VectorError};
pub use hint::{Adoption, HintError, HintWriter};
pub use index::{Algorithm, EF_CONSTRUCTION_MAX, FieldIndex, Hnsw, M_MAX};
pub use search::{Filter, Stopped};
