//! Large sets and sorted sets, whose members lie packed in the leaves of a counted B+ tree.
//!
//! A set has its leaves in the order of the members' hashes (`hashed.rs`). A sorted set has them in the order of the scores
//! (`ranked.rs`), and an index tells which leaf a hash leads to (`index.rs`). A change touches one leaf and perhaps its neighbour,
//! so no command waits for a collection to grow or shrink.

mod columns;
mod handover;
mod hash_order;
mod hashed;
mod index;
mod leaf;
mod long_member;
mod member;
mod ranked;
mod shelf;
mod sought;
#[cfg(test)]
mod tests;
mod tree;
mod uuid;

pub use hashed::{HashedIter, HashedMembers};
pub use long_member::LongMember;
pub use member::Member;
pub use ranked::RankedMembers;
