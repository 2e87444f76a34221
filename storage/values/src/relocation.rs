//! Moves the allocations of a value out of sparsely used pages. That changes no content.
//!
//! An allocation is moved by making a copy and freeing the original: the allocator puts the copy into a fuller page. Collections in
//! pages, the types of extensions, the groups of streams and the nodes of trees stay where they are.

use crate::collection::Collection;

/// The largest allocation that shares its pages with others.
const SHARED_BYTES_MAX: usize = 14 << 10;
/// No page is smaller.
const PAGE_BYTES: usize = 4096;
/// So many dense pages are remembered. Asking the allocator costs several misses of the cache, and a page has many allocations.
const DENSE_PAGES: usize = 1 << 14;

/// A walk of a defragmentation.
pub struct Relocation {
    /// Whether the allocation with this address lies in a page that should be emptied.
    is_sparse: fn(*const u8) -> bool,
    /// The numbers of pages that were not sparse, each at its number modulo the length.
    dense_pages: Vec<usize>,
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
        Self { is_sparse, dense_pages: vec![0; DENSE_PAGES], hits: 0, misses: 0 }
    }

    /// Whether the allocation of about `length` bytes around `address` is to be moved. It is counted either way.
    pub(crate) fn wants_at(&mut self, address: *const u8, length: usize) -> bool {
        let is_wanted = (1..=SHARED_BYTES_MAX).contains(&length) && self.is_in_sparse_page(address);
        *(if is_wanted { &mut self.hits } else { &mut self.misses }) += 1;
        is_wanted
    }

    /// The same for the allocation that holds these bytes.
    pub(crate) fn wants(&mut self, bytes: &[u8]) -> bool {
        self.wants_at(bytes.as_ptr(), bytes.len())
    }

    fn is_in_sparse_page(&mut self, address: *const u8) -> bool {
        let page = address.addr() / PAGE_BYTES;
        let known = &mut self.dense_pages[page % DENSE_PAGES];
        if *known != page && !(self.is_sparse)(address) {
            *known = page;
        }
        *known != page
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

#[test]
fn a_dense_page_is_asked_about_once_and_a_sparse_one_each_time() {
    let at = |page: usize, offset: usize| std::ptr::without_provenance(page * PAGE_BYTES + offset);
    // Only the first byte of a page counts as dense, so a second question would get another answer.
    let mut relocation = Relocation::new(|address| !address.addr().is_multiple_of(PAGE_BYTES));
    let addresses = [at(1, 8), at(1, 16), at(1, 0), at(1, 8), at(2, 8), at(1 + DENSE_PAGES, 8)];
    assert_eq!(addresses.map(|address| relocation.wants_at(address, 8)), [true, true, false, false, true, true]);
}
