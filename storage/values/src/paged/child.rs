//! A child: what a branch knows of a page below it, and that page if it is in memory.
//!
//! ```text
//! a stored branch: for each child its key, page number, pieces, elements, bytes, leaves, and 0 or 1 with the soonest expiry
//! ```

use super::leaf::{Leaf, RecordPage};
use super::{PageHome, TreeKind};
use crate::codec::cursor::{Cursor, RdbFault};
use crate::codec::length::{read_length, write_length};
use crate::packed::listpack::Listpack;
use crate::stream::{StreamId, node};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

/// Keeps the sums over a damaged branch from overflowing.
const SUMMED_MAX: u64 = 1 << 56;

/// The records of a page in the engine: `pieces` of them, with the numbers from `number` on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageRef {
    pub number: u64,
    pub pieces: u32,
}

impl PageRef {
    #[must_use]
    pub fn numbers(self) -> std::ops::Range<u64> {
        self.number..self.number.saturating_add(self.pieces.into())
    }

    pub(super) fn write(self, out: &mut Vec<u8>) {
        write_length(out, self.number);
        write_length(out, self.pieces.into());
    }

    pub(super) fn read(cursor: &mut Cursor<'_>) -> Result<Self, RdbFault> {
        Ok(Self {
            number: read_length(cursor)?,
            pieces: read_length(cursor)?.try_into().map_err(|_| RdbFault::TooLong)?,
        })
    }
}

/// What lies below a child.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Summary {
    pub count: usize,
    pub bytes: u64,
    /// Only those with elements count.
    pub leaves: u64,
    pub soonest: Option<i64>,
}

impl Summary {
    pub fn of(children: &[Child]) -> Self {
        children.iter().map(|child| child.summary).fold(Self::default(), |sum, more| Self {
            count: sum.count + more.count,
            bytes: sum.bytes + more.bytes,
            leaves: sum.leaves + more.leaves,
            soonest: sum.soonest.into_iter().chain(more.soonest).min(),
        })
    }
}

/// The memory of some children, and how many of them lack their pages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Weight {
    pub bytes: usize,
    pub missing: usize,
}

impl std::iter::Sum for Weight {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |sum, more| Self {
            bytes: sum.bytes + more.bytes,
            missing: sum.missing + more.missing,
        })
    }
}

#[derive(Debug)]
pub(super) enum Page {
    /// A checkpoint or a snapshot may share it.
    Leaf(Arc<Leaf>),
    Branch(Vec<Child>),
}

impl Page {
    pub fn summary(&self) -> Summary {
        match self {
            Self::Leaf(leaf) => leaf.summary(),
            Self::Branch(children) => Summary::of(children),
        }
    }
}

#[derive(Debug)]
pub(super) struct Child {
    /// No key below it is lower, unless it is the first child.
    pub key: Box<[u8]>,
    pub summary: Summary,
    /// Set by the checkpoint that takes the page, and cleared by a change.
    pub stored: OnceLock<PageRef>,
    pub page: OnceLock<Page>,
    /// It was used since the last look for pages to drop.
    pub is_used: AtomicBool,
}

impl Child {
    pub fn new(key: Box<[u8]>, page: Page) -> Self {
        Self { key, summary: page.summary(), stored: OnceLock::new(), page: page.into(), is_used: true.into() }
    }

    pub fn on_disk(key: Box<[u8]>, summary: Summary, stored: PageRef) -> Self {
        Self { key, summary, stored: stored.into(), page: OnceLock::new(), is_used: false.into() }
    }

    /// Its own weight, without that of any children.
    pub fn weight(&self) -> Weight {
        let leaf_bytes = if let Some(Page::Leaf(leaf)) = self.page.get() { leaf.memory() } else { 0 };
        Weight { bytes: size_of::<Self>() + self.key.len() + leaf_bytes, missing: self.page.get().is_none().into() }
    }

    pub fn weight_of_all(children: &[Self]) -> Weight {
        let below = |child: &Self| match child.page.get() {
            Some(Page::Branch(children)) => Self::weight_of_all(children),
            Some(Page::Leaf(_)) | None => Weight::default(),
        };
        children.iter().flat_map(|child| [child.weight(), below(child)]).sum()
    }

    /// Writes the children that have elements. All of those must have been given their numbers.
    pub fn write_all(children: &[Self], out: &mut Vec<u8>) {
        for Self { key, summary, stored, .. } in children.iter().filter(|child| child.summary.count > 0) {
            write_length(out, key.len() as u64);
            out.extend_from_slice(key);
            stored.get().expect("a branch is stored after its children").write(out);
            [summary.count as u64, summary.bytes, summary.leaves].into_iter().for_each(|it| write_length(out, it));
            out.push(summary.soonest.is_some().into());
            summary.soonest.into_iter().for_each(|at| out.extend_from_slice(&at.to_le_bytes()));
        }
    }

    pub fn read_all(cursor: &mut Cursor<'_>) -> Result<Vec<Self>, RdbFault> {
        let (mut children, mut sum) = (Vec::new(), 0);
        while cursor.remaining() > 0 {
            let key_length = usize::try_from(read_length(cursor)?).map_err(|_| RdbFault::TooLong)?;
            let (key, stored) = (cursor.take(key_length)?, PageRef::read(cursor)?);
            let (count, bytes, leaves) = (read_length(cursor)?, read_length(cursor)?, read_length(cursor)?);
            sum = bytes.max(count).saturating_add(sum);
            if leaves == 0 || count < leaves || sum > SUMMED_MAX {
                return Err(RdbFault::Packed);
            }
            let soonest = (cursor.byte()? != 0).then(|| cursor.array().map(i64::from_le_bytes)).transpose()?;
            children.push(Self::on_disk(key.into(), Summary { count: count as usize, bytes, leaves, soonest }, stored));
        }
        children.shrink_to_fit();
        Ok(children)
    }
}

/// A page that is to be read, with all that is needed to check it.
#[derive(Clone, Debug)]
pub struct WantedPage {
    pub home: PageHome,
    pub page: PageRef,
    /// The bytes of the leaves that are wanted below it, or its own.
    pub wanted_bytes: u64,
    pub(super) kind: TreeKind,
    /// The levels of pages below it.
    pub(super) height: u8,
    pub(super) key: Box<[u8]>,
    pub(super) summary: Summary,
}

/// A page that no tree has taken yet.
#[derive(Debug)]
pub struct LoadedPage {
    pub(super) value: u64,
    pub(super) number: u64,
    pub(super) page: Page,
}

impl WantedPage {
    /// The bytes that reading it brings into memory, about.
    #[must_use]
    pub fn own_bytes(&self) -> u64 {
        if self.height == 0 { self.summary.bytes } else { 0 }
    }

    /// Returns `None` unless the bytes are the page that the branch above it describes.
    #[must_use]
    pub fn decode(&self, bytes: Vec<u8>) -> Option<LoadedPage> {
        let page = match (self.height, self.kind) {
            (1.., _) => Page::Branch(Child::read_all(&mut Cursor::new(&bytes)).ok()?),
            (0, TreeKind::Sequence | TreeKind::Map | TreeKind::Ranking) => {
                Page::Leaf(Arc::new(Leaf::Records(RecordPage::decode(bytes)?)))
            }
            (0, TreeKind::Chunks) => Page::Leaf(Arc::new(Leaf::Chunk(bytes.into()))),
            (0, TreeKind::Nodes) => {
                let node = Listpack::from_bytes(&bytes).ok()?;
                node::check(StreamId::from_bytes((*self.key).try_into().ok()?), &node).ok()?;
                Page::Leaf(Arc::new(Leaf::Node(node)))
            }
        };
        (page.summary() == self.summary).then_some(LoadedPage {
            value: self.home.value,
            number: self.page.number,
            page,
        })
    }
}
