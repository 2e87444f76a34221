//! Collections in pages. With a storage engine, a large collection is a tree of pages, and any page may be on the disk only.
//!
//! ```text
//! root       [ child | child | child ]        in the key's head. A child knows its lowest key and how many elements it has
//! branches   [ child | child ]  ...           pages of up to 64 children
//! leaves     [ record | record | record ]     pages of a few KiB; for a stream, one node
//! ```
//!
//! A stored page never changes. A change gives it a new number at the next checkpoint, and so it does the pages above it. So a
//! page that was read is right for as long as a child names its number, and an old view of the engine has a whole old tree.
//!
//! Each type has a `paged.rs` that keeps its elements in such a tree, behind the methods that its other forms have.
//!
//! | file | subject |
//! | --- | --- |
//! | `leaf`, `child` | the two kinds of page |
//! | `tree`, `leaves` | finds leaves, and notes the pages that are missing |
//! | `change` | changes leaves, and splits and merges pages |
//! | `records` | the tree as an ordered map, or as a sequence |
//! | `chunks` | the tree as the chunks of a time series |
//! | `release`, `pin` | drops pages from memory; keeps those of a request |
//! | `sieve` | finds the pages of a list that have an element, and keeps none |
//! | `sorting` | sorts the elements of a huge collection in a file |
//! | `stored` | a tree as the engine has it |
//! | `walk` | reads all leaves without keeping them |
//! | `reader` | finds elements for a handler, and keeps only the last pages |
//! | `form` | a collection that goes over to pages, or comes from them |
//! | `elements` | the elements of a leaf, as a snapshot writes them |
//! | `hashed` | the keys of elements that lie in the order of their hashes |

mod change;
mod child;
mod chunks;
mod elements;
mod form;
pub(crate) mod hashed;
mod leaf;
mod leaves;
mod pin;
mod reader;
mod records;
mod release;
mod sieve;
mod sorting;
mod stored;
#[cfg(test)]
mod tests;
mod tree;
#[cfg(test)]
mod value_tests;
mod walk;

pub use child::{LoadedPage, PageRef, WantedPage};
pub use elements::{ElementType, write_elements};
pub use leaf::{Leaf, PageRecord};
pub(crate) use leaves::Leaves;
pub use pin::PagePin;
pub use reader::{PageReader, ReadPage, TakeElement};
pub use records::PageRecords;
pub use sieve::{SearchGoal, Sieve, Sifting};
pub use sorting::{MergeError, RunMerge, SortedRecords, UnsortedRecords};
pub use stored::{Cuts, PageWrites, StoredRoot, StoredSubtree};
pub use tree::PageTree;
pub(crate) use tree::Place;
pub use walk::{PageWalk, WalkedLeaf};

use crate::primitives::key_hash::KeyHasher;
use std::sync::Arc;

/// How a tree's elements are found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TreeKind {
    /// By their ranks alone, as in a list.
    Sequence,
    /// By their keys or their ranks.
    Map,
    /// The same for a sorted set. A new score changes three leaves, so those are small.
    Ranking,
    /// Each leaf is a node of a stream, and its key is that node's id.
    Nodes,
    /// Each leaf is a chunk of an extension, and its key is that of the chunk's first element.
    Chunks,
}

impl TreeKind {
    fn is_map(self) -> bool {
        matches!(self, Self::Map | Self::Ranking)
    }

    fn leaf_bytes(self, of_map: usize) -> usize {
        match self {
            Self::Sequence => of_map * 2,
            Self::Ranking => of_map / 4,
            Self::Map | Self::Nodes | Self::Chunks => of_map,
        }
    }
}

/// How large pages get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageSizes {
    /// The bytes of a map's leaf. Those of a sequence have more, and those of a sorted set fewer.
    pub leaf_bytes: usize,
    pub leaf_records: usize,
    pub children: usize,
    /// A longer page is stored in pieces.
    pub piece_bytes: usize,
}

impl PageSizes {
    pub const USUAL: Self = Self { leaf_bytes: 4096, leaf_records: usize::MAX, children: 64, piece_bytes: 64 << 10 };
    /// For tests, in which a few elements must make a deep tree.
    pub const SMALLEST: Self = Self { leaf_records: 2, children: 3, ..Self::USUAL };
}

/// Where the engine has a tree's pages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageHome {
    pub space: u64,
    pub value: u64,
}

/// Reads pages as the engine had them at one moment. Returns `None` if that fails.
pub type PinnedReader = Arc<dyn Fn(&WantedPage) -> Option<LoadedPage> + Send + Sync>;

/// What a tree needs of the storage engine.
pub trait PageSource: Send + Sync {
    /// Reads a page while the shard is held. Returns `None` if that fails.
    fn read(&self, wanted: &WantedPage) -> Option<LoadedPage>;
    /// A reader of the pages that the engine has now.
    fn present_reader(self: Arc<Self>) -> PinnedReader;
    /// The next checkpoint has so many more bytes to write.
    fn note_changed(&self, bytes: u64);
    /// A number that nothing else in the engine has.
    fn new_id(&self) -> u64;
    /// Whether a command that can do with fewer pages should not bring so many bytes into memory.
    fn is_too_large_to_keep(&self, bytes: u64) -> bool;
    /// The most bytes of pages that one command may load.
    fn loaded_bytes_max(&self) -> u64;
    /// A sorted set has leftovers. If it `is_due`, they should be swept.
    fn note_leftovers(&self, is_due: bool);
    fn sizes(&self) -> PageSizes;
    fn hasher(&self) -> &KeyHasher;
}
