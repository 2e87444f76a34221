//! Moves the allocations of a value out of sparsely used pages. That changes no content.
//!
//! An allocation is moved by making a copy and freeing the original: the allocator puts the copy into a fuller page. Collections in
//! pages, the types of extensions, the groups of streams and the nodes of trees stay where they are.

use crate::collection::Collection;

/// The largest allocation that shares its pages with others.
const SHARED_BYTES_MAX: usize = 14 << 10;

/// One step of a defragmentation.
pub struct Relocation {
    /// Whether the allocation with this address lies in a page that should be emptied.
    is_sparse: fn(*const u8) -> bool,
    /// Allocations that were moved.
    pub hits: u64,
    /// Allocations that were looked at and left.
    pub misses: u64,
}

/// Where the relocation of a large collection goes on. It begins at 0.
pub type RelocationCursor = u128;

impl Relocation {
    /// Nothing is moved yet.
    #[must_use]
    pub fn new(is_sparse: fn(*const u8) -> bool) -> Self {
        Self { is_sparse, hits: 0, misses: 0 }
    }

    /// Whether the allocation of about `length` bytes around `address` is to be moved. It is counted either way.
    pub(crate) fn wants_at(&mut self, address: *const u8, length: usize) -> bool {
        let is_wanted = (1..=SHARED_BYTES_MAX).contains(&length) && (self.is_sparse)(address);
        *(if is_wanted { &mut self.hits } else { &mut self.misses }) += 1;
        is_wanted
    }

    /// The same for the allocation that holds these bytes.
    pub(crate) fn wants(&mut self, bytes: &[u8]) -> bool {
        self.wants_at(bytes.as_ptr(), bytes.len())
    }

    /// Moves a value that is one allocation, with `bytes` in it.
    pub(crate) fn renew<T: Clone>(&mut self, value: &mut T, bytes: impl FnOnce(&T) -> &[u8]) {
        if self.wants(bytes(value)) {
            *value = value.clone();
        }
    }
}

impl Collection {
    /// Moves a few dozen allocations at most. Returns where to go on, if there are more.
    pub fn relocate(&mut self, cursor: RelocationCursor, relocation: &mut Relocation) -> Option<RelocationCursor> {
        let position = cursor as u64;
        let next = match self {
            Self::List(list) => list.relocate(position, relocation),
            Self::Hash(hash) => hash.relocate(position, relocation),
            Self::Set(set) => set.relocate(position, relocation),
            Self::SortedSet(set) => set.relocate(position, relocation),
            Self::Stream(stream) => return stream.entries.relocate(cursor, relocation),
            Self::Extension(_) => 0,
        };
        (next != 0).then_some(next.into())
    }
}
