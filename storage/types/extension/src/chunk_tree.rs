//! Lets a value keep chunks of its elements in the pages of a storage engine, where any of them may be on the disk only.

use std::any::Any;
use std::fmt::Debug;
use std::ops::Range;

/// Names a chunk.
#[derive(Clone, Copy, Debug)]
pub enum ChunkPlace {
    /// The last whose key is at most this, or else the first.
    Key(u64),
    /// The one with the element of this rank, or else the last.
    Rank(usize),
}

/// Where a chunk stands among the others.
#[derive(Clone, Debug)]
pub struct ChunkSpan {
    /// The key of its first element.
    pub key: u64,
    /// The ranks of its elements.
    pub ranks: Range<usize>,
}

/// A chunk that is to be stored.
#[derive(Debug)]
pub struct NewChunk {
    /// The key of its first element.
    pub key: u64,
    /// The number of its elements, which is at least 1.
    pub count: u32,
    /// Its elements, in a form that only its value knows.
    pub bytes: Vec<u8>,
}

/// Chunks in the order of their keys.
///
/// A *plan* runs a request's lookups before the request does. There a lookup notes a missing page and gives up, and the page is then
/// brought into memory. Outside a plan a lookup reads a missing page at once and does not keep it.
pub trait ChunkTree: Any + Debug + Send + Sync {
    /// The number of elements in all chunks.
    fn elements(&self) -> usize;

    /// The number of chunks.
    fn chunks(&self) -> usize;

    /// The bytes that it has in memory.
    fn memory(&self) -> usize;

    /// Whether a plan is running.
    fn is_planning(&self) -> bool;

    /// Finds a chunk without reading it. `None` if there is none, or if a page is missing or cannot be read.
    fn locate(&self, place: ChunkPlace) -> Option<ChunkSpan>;

    /// Passes a chunk with its bytes to `with`, unless [`ChunkTree::locate`] would fail or the chunk cannot be read.
    fn read(&self, place: ChunkPlace, with: &mut dyn FnMut(ChunkSpan, &[u8]));

    /// At least the ranks of the chunks from one key to another. This reads nothing.
    fn ranks_near(&self, first: u64, last: u64) -> Range<usize>;

    /// Within a plan, asks for the chunks with these ranks.
    fn touch(&self, ranks: Range<usize>);

    /// Whether so many elements should rather be read one chunk at a time than be kept in memory.
    fn are_too_many(&self, elements: usize) -> bool;

    /// The most bytes that a result from its chunks may have. There is a limit only if those are larger than memory.
    fn result_bytes_max(&self) -> u64;

    /// Puts new chunks in the place of those with these ranks. If a page cannot be read, it changes nothing and returns false.
    fn replace(&mut self, ranks: Range<usize>, chunks: Vec<NewChunk>) -> bool;

    /// A copy that later changes leave alone, for any thread. It shares the chunks with these ranks that are in memory.
    fn share(&self, ranks: Range<usize>) -> Box<dyn ChunkTree>;
}
