//! A collection that goes over to pages, or comes from them.

use super::{ElementType, PageSource, PageTree};
use crate::collection::{Collection, CollectionKind};
use crate::hash::Hash;
use crate::list::List;
use crate::paged_string::PagedString;
use crate::set::Set;
use crate::sorted_set::SortedSet;
use crate::stream::Stream;
use std::any::Any;
use std::sync::Arc;

impl Collection {
    /// Its pages, if that is its form.
    #[must_use]
    #[inline]
    pub fn pages(&self) -> Option<&PageTree> {
        match self {
            Self::List(list) => list.pages(),
            Self::Hash(hash) => hash.pages(),
            Self::Set(set) => set.pages(),
            Self::SortedSet(set) => set.pages(),
            Self::Stream(stream) => stream.entries.pages(),
            Self::Extension(value) => (value.get().chunk_tree()? as &dyn Any).downcast_ref(),
        }
    }

    /// The same, to load or drop some.
    pub fn pages_mut(&mut self) -> Option<&mut PageTree> {
        match self {
            Self::List(list) => list.pages_mut(),
            Self::Hash(hash) => hash.pages_mut(),
            Self::Set(set) => set.pages_mut(),
            Self::SortedSet(set) => set.0.pages_mut(),
            Self::Stream(stream) => stream.entries.pages_mut(),
            Self::Extension(value) => (value.get_mut().chunk_tree_mut()? as &mut dyn Any).downcast_mut(),
        }
    }

    /// The trees that are stored beside its pages, and are whole in memory: the pending entries of a stream's groups.
    #[must_use]
    pub fn side_trees(&self) -> Vec<&PageTree> {
        let groups = Stream::of(self).into_iter().flat_map(|stream| stream.groups.iter());
        groups.filter_map(|(_, group)| group.pending().pages()).collect()
    }

    /// Whether it could go over to pages. A collection keeps its form while OBJECT ENCODING shows that it is packed.
    #[must_use]
    pub fn may_be_paged(&self) -> bool {
        match self {
            Self::Hash(_) | Self::Set(_) | Self::SortedSet(_) => {
                self.pages().is_none() && matches!(self.encoding_name(), "hashtable" | "skiplist")
            }
            Self::List(_) | Self::Stream(_) => self.is_stepwise(0),
            Self::Extension(_) => false,
        }
    }

    /// The same elements in pages, if it [may be paged](Self::may_be_paged).
    #[must_use]
    pub fn to_pages(&self, source: &Arc<dyn PageSource>) -> Option<Self> {
        Some(match self {
            Self::List(list) => Self::List(List::of_pages(list.to_pages(source))),
            Self::Hash(hash) => Self::Hash(Hash::of_pages(hash.to_pages(source)?)),
            Self::Set(set) => Self::Set(Set::of_pages(set.to_pages(source)?)),
            Self::SortedSet(set) => Self::SortedSet(SortedSet::of_pages(set.to_pages(source)?)),
            Self::Stream(stream) => {
                let (groups, producers) = (stream.groups.clone(), stream.producers.clone());
                Self::Stream(Box::new(Stream { entries: stream.entries.to_pages(source), groups, producers }))
            }
            Self::Extension(_) => return None,
        })
    }

    /// What a string or a sorted set in pages has beside its tree. The annex of a stream or a series has the form of a file, so it is
    /// not made here.
    #[must_use]
    pub fn annex(&self) -> Vec<u8> {
        let of_set = || SortedSet::of(self).map(SortedSet::annex);
        PagedString::of(self).map(PagedString::annex).or_else(of_set).unwrap_or_default()
    }

    /// The collection that a tree holds. `None` for a malformed annex, and for a stream or a series.
    #[must_use]
    pub fn of_pages(element_type: ElementType, tree: PageTree, annex: &[u8]) -> Option<Self> {
        match element_type {
            ElementType::String => PagedString::of_stored(tree, annex).map(Self::from),
            ElementType::List => Some(Self::List(List::of_pages(tree))),
            ElementType::Hash => Some(Self::Hash(Hash::of_pages(tree))),
            ElementType::Set => Some(Self::Set(Set::of_pages(tree))),
            ElementType::SortedSet => SortedSet::of_stored(tree, annex).map(Self::SortedSet),
            ElementType::Stream | ElementType::Series => None,
        }
    }
}
