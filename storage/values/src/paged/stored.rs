//! A tree as the engine has it: pages under their numbers, and a root in the key's head.
//!
//! ```text
//! root: the value's id, the next page number, the height, the annex, the children as in a branch
//! annex: 0, its length and its bytes; or 1, its length and its page
//! ```
//!
//! The *annex* is whatever a value has beside its elements: the counters and groups of a stream, the length of a string, or
//! the leftovers of a sorted set.

use super::child::{Child, Page, PageRef};
use super::leaf::Leaf;
use super::tree::{PageTree, Pager, lock};
use super::{PageHome, PageSource, TreeKind};
use crate::codec::cursor::{Cursor, RdbFault};
use crate::codec::length::{read_length, write_length};
use bytes::Bytes;
use std::sync::Arc;

/// A longer annex is a page, because listing keys reads their heads.
const INLINE_ANNEX_BYTES_MAX: usize = 512;
/// With the fewest children in each branch, this many levels hold any number of elements.
const HEIGHT_MAX: u8 = 64;

/// The checkpoints of a space, counted from the start of the process.
#[derive(Clone, Copy, Debug, Default)]
pub struct Cuts {
    pub space: u64,
    /// The last that has begun.
    pub begun: u64,
    /// The last that shards can read.
    pub stored: u64,
}

/// Which pages of a tree the engine has.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Ledger {
    pub space: Option<u64>,
    next_number: u64,
    /// The cut that has last taken the tree. It has all pages below `next_number`.
    taken_by: u64,
    pub known_durable_below: u64,
}

impl Ledger {
    /// The engine has the pages with lower numbers. After a checkpoint that has failed, the next takes the tree again.
    pub fn durable_below(&mut self, cuts: Cuts) -> u64 {
        if self.space == Some(cuts.space) && self.taken_by <= cuts.stored {
            self.known_durable_below = self.next_number;
        }
        self.known_durable_below
    }
}

impl Child {
    pub fn is_below(&self, number: u64) -> bool {
        self.stored.get().is_some_and(|page| page.number < number)
    }
}

/// What a checkpoint writes for a tree.
#[derive(Debug, Default)]
pub struct PageWrites {
    pub value: u64,
    pub root: Vec<u8>,
    /// The bytes of all leaves and of the annex.
    pub stored_bytes: u64,
    /// The new records, by their numbers.
    pub pieces: Vec<(u64, Bytes)>,
    /// The old pages that the root or a new page names. All else of the old tree is dead.
    pub kept: Vec<u64>,
}

struct SharedLeaf(Arc<Leaf>);

impl AsRef<[u8]> for SharedLeaf {
    fn as_ref(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

struct Storing {
    durable_below: u64,
    next_number: u64,
    piece_bytes: usize,
    writes: PageWrites,
}

impl Storing {
    fn number(&mut self, length: usize) -> PageRef {
        let page = PageRef { number: self.next_number, pieces: length.div_ceil(self.piece_bytes) as u32 };
        self.next_number = page.numbers().end;
        page
    }

    fn write(&mut self, page: PageRef, mut bytes: Bytes) {
        let pieces = page.numbers().map(|number| (number, bytes.split_to(bytes.len().min(self.piece_bytes))));
        self.writes.pieces.extend(pieces);
    }

    /// Writes the pages below a branch that the engine lacks, and appends the branch to `out`.
    fn store(&mut self, children: &[Child], out: &mut Vec<u8>) {
        for child in children.iter().filter(|child| child.summary.count > 0) {
            let bytes = match child.page.get().filter(|_| !child.is_below(self.durable_below)) {
                Some(Page::Leaf(leaf)) => Bytes::from_owner(SharedLeaf(leaf.clone())),
                Some(Page::Branch(below)) => {
                    let mut branch = Vec::new();
                    self.store(below, &mut branch);
                    branch.into()
                }
                None => {
                    self.writes.kept.extend(child.stored.get().map(|page| page.number));
                    continue;
                }
            };
            let page = *child.stored.get_or_init(|| self.number(bytes.len()));
            self.write(page, bytes);
        }
        Child::write_all(children, out);
    }
}

impl PageTree {
    /// Gives the changed pages their numbers, for the checkpoint that has last begun.
    pub fn store(&self, cuts: Cuts, annex: Vec<u8>) -> PageWrites {
        let mut ledger = lock(&self.pager.ledger);
        assert_eq!(*ledger.space.get_or_insert(cuts.space), cuts.space, "a tree that changes its space is copied");
        let (durable_below, next_number) = (ledger.durable_below(cuts), ledger.next_number);
        let (value, stored_bytes) = (self.pager.id, self.stored_bytes() + annex.len() as u64);
        let writes = PageWrites { value, stored_bytes, ..PageWrites::default() };
        let mut storing = Storing { durable_below, next_number, piece_bytes: self.pager.sizes.piece_bytes, writes };
        let is_inline = annex.len() <= INLINE_ANNEX_BYTES_MAX.min(storing.piece_bytes);
        let mut rest = vec![if self.is_empty() { 0 } else { self.height }, u8::from(!is_inline)];
        write_length(&mut rest, annex.len() as u64);
        if is_inline {
            rest.extend_from_slice(&annex);
        } else {
            let page = storing.number(annex.len());
            page.write(&mut rest);
            storing.write(page, annex.into());
        }
        storing.store(&self.root, &mut rest);
        (ledger.next_number, ledger.taken_by) = (storing.next_number, cuts.begun);
        [value, storing.next_number].into_iter().for_each(|number| write_length(&mut storing.writes.root, number));
        storing.writes.root.append(&mut rest);
        storing.writes
    }
}

impl Pager {
    fn copy(&self, children: &[Child], height: u8) -> Vec<Child> {
        let copy = |child: &Child| {
            let page = match self.open(child, height).expect("nothing is copied within a plan") {
                Page::Leaf(leaf) => Page::Leaf(leaf.clone()),
                Page::Branch(below) => Page::Branch(self.copy(below, height - 1)),
            };
            Child::new(child.key.clone(), page)
        };
        children.iter().map(copy).collect()
    }
}

/// Another value with the same elements, of which the engine has nothing. All pages must be in memory.
impl Clone for PageTree {
    fn clone(&self) -> Self {
        if self.leftovers.is_some() {
            return crate::sorted_set::leftovers::copy_members(self, &self.pager.source);
        }
        let (source, root) = (&self.pager.source, self.pager.copy(&self.root, self.height));
        source.note_changed(self.stored_bytes());
        Self::of_root(self.pager.kind, source, source.new_id(), Ledger::default(), (root, self.height))
    }
}

/// A root that was read from a head.
#[derive(Debug)]
pub struct StoredRoot {
    pub value: u64,
    next_number: u64,
    height: u8,
    /// Empty if the annex is a page.
    pub inline_annex: Vec<u8>,
    pub annex_page: Option<PageRef>,
    pub annex_bytes: u64,
    children: Vec<Child>,
}

/// A stored page with all that lies below it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredSubtree {
    pub page: PageRef,
    /// 0 for a leaf.
    pub height: u8,
}

fn subtrees_of(children: &[Child], height: u8) -> impl Iterator<Item = StoredSubtree> {
    children.iter().filter_map(move |child| Some(StoredSubtree { page: *child.stored.get()?, height }))
}

impl StoredSubtree {
    /// Those that the `bytes` of this branch name.
    #[must_use]
    pub fn children(&self, bytes: &[u8]) -> Option<Vec<Self>> {
        Some(subtrees_of(&Child::read_all(&mut Cursor::new(bytes)).ok()?, self.height.checked_sub(1)?).collect())
    }
}

impl StoredRoot {
    pub fn decode(bytes: &[u8]) -> Result<Self, RdbFault> {
        let cursor = &mut Cursor::new(bytes);
        let (value, next_number, [height, has_page]) = (read_length(cursor)?, read_length(cursor)?, cursor.array()?);
        let (annex_bytes, annex_page) =
            (read_length(cursor)?, (has_page != 0).then(|| PageRef::read(cursor)).transpose()?);
        let inline_bytes = if annex_page.is_some() { Ok(0) } else { usize::try_from(annex_bytes) };
        let inline_annex = cursor.take(inline_bytes.map_err(|_| RdbFault::TooLong)?)?.to_vec();
        let children = Child::read_all(cursor)?;
        if height > HEIGHT_MAX || (height > 0 && children.is_empty()) {
            return Err(RdbFault::Packed);
        }
        Ok(Self { value, next_number, height, inline_annex, annex_page, annex_bytes, children })
    }

    /// The pages that it names.
    pub fn subtrees(&self) -> impl Iterator<Item = StoredSubtree> {
        subtrees_of(&self.children, self.height).chain(self.annex_page.map(|page| StoredSubtree { page, height: 0 }))
    }

    #[must_use]
    pub fn home(&self, space: u64) -> PageHome {
        PageHome { space, value: self.value }
    }

    /// A tree with no page in memory.
    #[must_use]
    pub fn into_tree(self, kind: TreeKind, space: u64, source: &Arc<dyn PageSource>) -> PageTree {
        let next_number = self.next_number;
        let ledger = Ledger { space: Some(space), next_number, taken_by: 0, known_durable_below: next_number };
        PageTree::of_root(kind, source, self.value, ledger, (self.children, self.height))
    }
}
