//! A stream's node as memory holds it: plain, or shrunk. A reader of a shrunk node gets a copy, and a change expands it.

use super::id::StreamId;
use super::node;
use crate::packed::listpack::Listpack;
use crate::shrinking::{InnerNode, NodeReviser, NodeShrinker, ShrunkNode};
use simurgh_extension::size_class;
use std::ops::Deref;
use std::sync::{Arc, Mutex, PoisonError};

#[derive(Clone, Debug)]
pub(super) enum StoredNode {
    Plain(Listpack),
    Shrunk(Box<ShrunkEntries>),
}

#[derive(Clone, Debug)]
pub(super) struct ShrunkEntries {
    node: ShrunkNode,
    valid: u64,
}

impl StoredNode {
    /// Allocated bytes.
    #[inline]
    pub fn bytes(&self) -> usize {
        match self {
            Self::Plain(list) => list.bytes(),
            Self::Shrunk(shrunk) => size_class(size_of::<ShrunkEntries>()) + size_class(shrunk.node.coded().len()),
        }
    }

    pub fn stored_bytes(&self) -> &[u8] {
        match self {
            Self::Plain(list) => list.as_bytes(),
            Self::Shrunk(shrunk) => shrunk.node.coded(),
        }
    }

    #[inline]
    pub fn open(&self) -> OpenNode<'_> {
        match self {
            Self::Plain(list) => list.into(),
            Self::Shrunk(shrunk) => OpenNode::Copied(Arc::new(shrunk.node.expand(Listpack::from_own_bytes))),
        }
    }

    #[inline]
    pub fn shrunk(&self) -> Option<&ShrunkNode> {
        if let Self::Shrunk(shrunk) = self { Some(&shrunk.node) } else { None }
    }

    /// Makes it plain, to be changed.
    #[inline]
    pub fn expanded(&mut self) -> &mut Listpack {
        if let Self::Shrunk(shrunk) = self {
            *self = Self::Plain(shrunk.node.expand(Listpack::from_own_bytes));
        }
        let Self::Plain(list) = self else { unreachable!("it was expanded just now") };
        list
    }

    pub fn revise(&mut self, revise: &mut NodeReviser<'_>) {
        let Self::Shrunk(shrunk) = self else { return self.shrink(&mut |text| revise(InnerNode::Plain(text))) };
        if let Some(revised) = revise(InnerNode::Shrunk(&shrunk.node)) {
            shrunk.node = revised;
        }
    }

    /// Offers a plain node to `shrink`.
    pub fn shrink(&mut self, shrink: &mut NodeShrinker<'_>) {
        if let Self::Plain(list) = self
            && let Some(shrunk) = shrink(list.as_bytes())
        {
            *self = Self::Shrunk(Box::new(ShrunkEntries { node: shrunk, valid: node::counts(list).valid }));
        }
    }
}

/// The copies of the two shrunk nodes that were decoded last. A consumer that lags reads one node many times, and ranges that overlap
/// cross the same border between two nodes again and again.
#[derive(Debug, Default)]
pub(super) struct LastRead(Mutex<[Option<NodeCopy>; 2]>);

#[derive(Debug)]
struct NodeCopy {
    id: StreamId,
    list: Arc<Listpack>,
}

impl Clone for LastRead {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl LastRead {
    /// A shrunk node is about to change or to go.
    pub fn forget(&mut self) {
        *self = Self::default();
    }

    #[cold]
    fn open(&self, id: StreamId, node: &ShrunkNode) -> Arc<Listpack> {
        let last = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(copy) = last().iter().flatten().find(|copy| copy.id == id) {
            return copy.list.clone();
        }
        let list = Arc::new(node.expand(Listpack::from_own_bytes));
        let mut copies = last();
        copies[1] = copies[0].replace(NodeCopy { id, list: list.clone() });
        list
    }
}

/// A node that has not been read yet.
#[derive(Clone, Copy)]
pub struct NodeView<'a>(Source<'a>);

#[derive(Clone, Copy)]
enum Source<'a> {
    Plain(&'a Listpack),
    Shrunk(StreamId, &'a ShrunkEntries, Option<&'a LastRead>),
}

impl<'a> NodeView<'a> {
    #[inline]
    pub(super) fn of_page(list: &'a Listpack) -> Self {
        Self(Source::Plain(list))
    }

    #[inline]
    pub(super) fn of_stored(id: StreamId, node: &'a StoredNode, last_read: Option<&'a LastRead>) -> Self {
        Self(match node {
            StoredNode::Plain(list) => Source::Plain(list),
            StoredNode::Shrunk(shrunk) => Source::Shrunk(id, shrunk, last_read),
        })
    }

    /// The number of its entries that are not deleted.
    #[must_use]
    pub fn valid(self) -> u64 {
        match self.0 {
            Source::Plain(list) => node::counts(list).valid,
            Source::Shrunk(_, shrunk, _) => shrunk.valid,
        }
    }

    #[must_use]
    #[inline]
    pub fn open(self) -> OpenNode<'a> {
        match self.0 {
            Source::Plain(list) => list.into(),
            Source::Shrunk(id, shrunk, Some(last_read)) => OpenNode::Copied(last_read.open(id, &shrunk.node)),
            Source::Shrunk(_, shrunk, None) => OpenNode::Copied(Arc::new(shrunk.node.expand(Listpack::from_own_bytes))),
        }
    }
}

/// The listpack of a node.
#[derive(Clone)]
pub enum OpenNode<'a> {
    Stored(&'a Listpack),
    Copied(Arc<Listpack>),
}

impl<'a> From<&'a Listpack> for OpenNode<'a> {
    #[inline]
    fn from(list: &'a Listpack) -> Self {
        Self::Stored(list)
    }
}

impl<'a> From<NodeView<'a>> for OpenNode<'a> {
    #[inline]
    fn from(node: NodeView<'a>) -> Self {
        node.open()
    }
}

impl Deref for OpenNode<'_> {
    type Target = Listpack;

    #[inline]
    fn deref(&self) -> &Listpack {
        match self {
            Self::Stored(list) => list,
            Self::Copied(list) => list,
        }
    }
}
