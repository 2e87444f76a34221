//! The inner nodes of lists and streams, which shrink one by one. The nodes at the ends stay plain, because most commands use them.

use super::TEXT_BYTES_MAX;
use super::table::{Saving, Table, with_scratch};
use crate::collection::Collection;
use simurgh_extension::size_class;
use std::borrow::Cow;
use std::sync::Arc;

/// The bytes of a node, coded.
#[derive(Debug)]
pub struct ShrunkNode {
    table: Arc<Table>,
    coded: Box<[u8]>,
    length: u16,
}

/// Gives the shrunk form of a node's bytes, or `None` if they should stay plain.
pub type NodeShrinker<'a> = dyn FnMut(&[u8]) -> Option<ShrunkNode> + 'a;

/// An inner node, as it is stored.
#[derive(Clone, Copy, Debug)]
pub enum InnerNode<'a> {
    Plain(&'a [u8]),
    Shrunk(&'a ShrunkNode),
}

impl<'a> InnerNode<'a> {
    /// The number of its plain bytes, and of those that are stored.
    #[must_use]
    pub fn lengths(self) -> (usize, usize) {
        match self {
            Self::Plain(text) => (text.len(), text.len()),
            Self::Shrunk(node) => (node.length.into(), node.coded.len()),
        }
    }

    #[must_use]
    pub fn text(self) -> Cow<'a, [u8]> {
        match self {
            Self::Plain(text) => text.into(),
            Self::Shrunk(node) => node.expand(<[u8]>::to_vec).into(),
        }
    }
}

/// Gives another form of the same bytes, or `None` if the node should stay as it is.
pub type NodeReviser<'a> = dyn FnMut(InnerNode<'_>) -> Option<ShrunkNode> + 'a;

/// Where a walk over the nodes of a collection goes on. It begins at 0.
pub type NodeCursor = u128;

/// What the changes of one command have expanded in a collection. Its kind may have no table for those nodes, as after a rename.
#[derive(Clone, Debug)]
pub(crate) struct Expansion {
    /// What the nodes take more now.
    pub bytes: usize,
    /// The table that the last of them had.
    pub table: Arc<Table>,
}

impl Expansion {
    /// Whether further nodes must shrink again at once. A command may change all nodes of its collection.
    pub fn is_large(&self) -> bool {
        const BYTES_MAX: usize = 256 << 10;
        self.bytes >= BYTES_MAX
    }

    pub fn shrink_again(&self, bytes: &[u8]) -> Option<ShrunkNode> {
        ShrunkNode::new(bytes, self.table.clone(), Saving::Worthwhile)
    }
}

impl ShrunkNode {
    /// Returns `None` if that would not save enough.
    #[must_use]
    pub fn new(bytes: &[u8], table: Arc<Table>, saving: Saving) -> Option<Self> {
        const _: () = assert!(TEXT_BYTES_MAX == u16::MAX as usize);
        let length = u16::try_from(bytes.len()).ok()?;
        let bytes_max = saving.bytes_max(bytes.len()).checked_sub(size_class(size_of::<Self>()))?;
        let coded = with_scratch(|coded| table.encode(bytes, bytes_max, coded).then(|| coded.as_slice().into()))?;
        Some(Self { table, coded, length }.counted())
    }

    /// What expanding this node adds to `earlier`.
    pub(crate) fn expansion(&self, earlier: Option<&Expansion>) -> Expansion {
        let bytes = earlier.map_or(0, |earlier| earlier.bytes) + self.saved_bytes().max(0).cast_unsigned();
        Expansion { bytes, table: self.table.clone() }
    }

    fn counted(self) -> Self {
        self.table.note_made(self.saved_bytes());
        self
    }

    fn saved_bytes(&self) -> isize {
        self.length as isize - self.coded.len() as isize
    }

    pub(crate) fn coded(&self) -> &[u8] {
        &self.coded
    }

    /// Calls `build` for the node's bytes.
    pub(crate) fn expand<R>(&self, build: impl FnOnce(&[u8]) -> R) -> R {
        self.table.with_decoded(&self.coded, self.length.into(), build)
    }
}

impl Clone for ShrunkNode {
    fn clone(&self) -> Self {
        Self { table: self.table.clone(), coded: self.coded.clone(), length: self.length }.counted()
    }
}

impl Drop for ShrunkNode {
    fn drop(&mut self) {
        self.table.note_ended(self.saved_bytes());
    }
}

impl Collection {
    /// Whether it may have inner nodes.
    #[must_use]
    pub fn has_nodes(&self) -> bool {
        match self {
            Self::List(list) => list.is_large(),
            Self::Stream(stream) => stream.entries.node_count() > 1,
            Self::Hash(_) | Self::Set(_) | Self::SortedSet(_) | Self::Extension(_) => false,
        }
    }

    /// Whether new nodes have made others inner ones since [`Collection::shrink_closed_nodes`], or changes have expanded inner ones.
    #[must_use]
    #[inline]
    pub fn has_closed_nodes(&self) -> bool {
        match self {
            Self::List(list) => list.has_closed_nodes(),
            Self::Stream(stream) => stream.entries.has_closed_nodes(),
            Self::Hash(_) | Self::Set(_) | Self::SortedSet(_) | Self::Extension(_) => false,
        }
    }

    /// Leaves the expanded ones out of those nodes, if `may_stay` accepts the bytes that they take more.
    pub fn leave_expanded(&mut self, may_stay: impl FnOnce(usize) -> bool) {
        match self {
            Self::List(list) => list.leave_expanded(may_stay),
            Self::Stream(stream) => stream.entries.leave_expanded(may_stay),
            Self::Hash(_) | Self::Set(_) | Self::SortedSet(_) | Self::Extension(_) => {}
        }
    }

    /// Offers the others to `shrink`.
    pub fn shrink_closed_nodes(&mut self, shrink: &mut NodeShrinker<'_>) {
        match self {
            Self::List(list) => list.shrink_closed_nodes(shrink),
            Self::Stream(stream) => stream.entries.shrink_closed_nodes(shrink),
            Self::Hash(_) | Self::Set(_) | Self::SortedSet(_) | Self::Extension(_) => {}
        }
    }

    /// Offers all inner nodes to `revise`, also the shrunk ones.
    pub fn revise_nodes(&mut self, revise: &mut NodeReviser<'_>) {
        match self {
            Self::List(list) => list.revise_nodes(revise),
            Self::Stream(stream) => stream.entries.revise_nodes(revise),
            Self::Hash(_) | Self::Set(_) | Self::SortedSet(_) | Self::Extension(_) => {}
        }
    }

    /// Offers the inner node at `cursor` to `shrink`, if it is plain. Returns where to go on, unless that was the last.
    pub fn shrink_node(&mut self, cursor: NodeCursor, shrink: &mut NodeShrinker<'_>) -> Option<NodeCursor> {
        match self {
            Self::List(list) => list.shrink_node(cursor as usize, shrink).map(|next| next as NodeCursor),
            Self::Stream(stream) => stream.entries.shrink_node(cursor, shrink),
            Self::Hash(_) | Self::Set(_) | Self::SortedSet(_) | Self::Extension(_) => None,
        }
    }
}
