//! A tree as the engine has it: pages under their numbers, and a root in the key's head.
//!
//! ```text
//! root:  the value's id, the next page number, the height, the annex, [the sides], the children as in a branch
//! annex: 0, its length and its bytes; or 1, its length and its page. The first byte is 2 more if there are sides
//! sides: their number, then for each its length and its root
//! ```
//!
//! The *annex* is whatever a value has beside its elements: the counters and groups of a stream, the length of a string, the
//! leftovers of a sorted set, or the rules and the last chunk of a series. A *side* is a further tree of the value.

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
const HAS_ANNEX_PAGE: u8 = 1;
const HAS_SIDES: u8 = 2;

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
    pub sides: Vec<Self>,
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
    pub fn store(&self, cuts: Cuts, annex: Vec<u8>, sides: &[&Self]) -> PageWrites {
        let sides = Vec::from_iter(sides.iter().map(|side| side.store(cuts, Vec::new(), &[])));
        let mut ledger = lock(&self.pager.ledger);
        assert_eq!(*ledger.space.get_or_insert(cuts.space), cuts.space, "a tree that changes its space is copied");
        let (durable_below, next_number) = (ledger.durable_below(cuts), ledger.next_number);
        let beside_bytes = annex.len() as u64 + sides.iter().map(|side| side.stored_bytes).sum::<u64>();
        let (value, stored_bytes) = (self.pager.id, self.stored_bytes() + beside_bytes);
        let writes = PageWrites { value, stored_bytes, ..PageWrites::default() };
        let mut storing = Storing { durable_below, next_number, piece_bytes: self.pager.sizes.piece_bytes, writes };
        let is_inline = annex.len() <= INLINE_ANNEX_BYTES_MAX.min(storing.piece_bytes);
        let parts = if is_inline { 0 } else { HAS_ANNEX_PAGE } | if sides.is_empty() { 0 } else { HAS_SIDES };
        let mut rest = vec![if self.is_empty() { 0 } else { self.height }, parts];
        write_length(&mut rest, annex.len() as u64);
        if is_inline {
            rest.extend_from_slice(&annex);
        } else {
            let page = storing.number(annex.len());
            page.write(&mut rest);
            storing.write(page, annex.into());
        }
        if !sides.is_empty() {
            write_length(&mut rest, sides.len() as u64);
        }
        for side in &sides {
            write_length(&mut rest, side.root.len() as u64);
            rest.extend_from_slice(&side.root);
        }
        storing.writes.sides = sides;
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
    pub sides: Vec<Self>,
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
        Self::decode_with(bytes, HAS_ANNEX_PAGE | HAS_SIDES)
    }

    fn decode_with(bytes: &[u8], allowed_parts: u8) -> Result<Self, RdbFault> {
        let cursor = &mut Cursor::new(bytes);
        let read_size = |cursor: &mut Cursor<'_>| usize::try_from(read_length(cursor)?).map_err(|_| RdbFault::TooLong);
        let (value, next_number, [height, parts]) = (read_length(cursor)?, read_length(cursor)?, cursor.array()?);
        if height > HEIGHT_MAX || parts & !allowed_parts != 0 {
            return Err(RdbFault::Packed);
        }
        let annex_bytes = read_size(cursor)?;
        let annex_page = (parts & HAS_ANNEX_PAGE != 0).then(|| PageRef::read(cursor)).transpose()?;
        let inline_annex = cursor.take(if annex_page.is_some() { 0 } else { annex_bytes })?.to_vec();
        let mut sides = Vec::new();
        for _ in 0..if parts & HAS_SIDES == 0 { 0 } else { read_length(cursor)? } {
            let length = read_size(cursor)?;
            sides.push(Self::decode_with(cursor.take(length)?, 0)?);
        }
        let children = Child::read_all(cursor)?;
        if height > 0 && children.is_empty() {
            return Err(RdbFault::Packed);
        }
        Ok(Self { value, next_number, height, inline_annex, annex_page, sides, children })
    }

    /// The pages that it and its sides name.
    pub fn all_subtrees(&self, space: u64) -> impl Iterator<Item = (PageHome, StoredSubtree)> {
        let roots = std::iter::once(self).chain(&self.sides);
        roots.flat_map(move |root| root.subtrees().map(move |subtree| (root.home(space), subtree)))
    }

    /// The pages that it names itself.
    pub(super) fn subtrees(&self) -> impl Iterator<Item = StoredSubtree> {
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
