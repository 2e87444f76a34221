//! Hints: a saved graph, which spares a rebuilt index most of its linking.
//!
//! A hint holds no vectors, and belongs to no position of the log. Numbers are little-endian:
//!
//! | part | contents, with their bytes |
//! | --- | --- |
//! | head | `SGVH`, version (2), type (1), metric (1), dimension (4), M (4), count of nodes (4) |
//! | each node | length of the name (4), name, ordinal (4), XXH3 of the vector (8), count of layers (1), the layers from the bottom |
//! | a layer | count of links (2), the positions of their nodes in the hint (4 each) |
//! | end | XXH3 of all that is before it (8) |
//!
//! The ordinal is the vector's position in its document, or all ones for a node without a document.

mod adoption;
mod record;
mod write;

pub use adoption::Adoption;
pub use write::HintWriter;

/// Why a hint is of no use. The index then links its vectors as it would without one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HintError {
    /// It is cut short, malformed, or does not match its checksum.
    #[error("the hint is damaged")]
    Damaged,
    /// Another release has written it.
    #[error("the hint has an unknown version")]
    Version,
    /// It was written for another type, metric, dimension or M, or the index is FLAT.
    #[error("the hint is for another kind of index")]
    OtherIndex,
    /// The index has linked vectors of its own, or another adoption has begun.
    #[error("the index already has a graph")]
    TooLate,
}
