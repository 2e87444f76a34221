//! A set in pages: a record without a value for each member, in the order of the members' hashes.

use super::{Set, SetShape};
use crate::packed::packed_or::PackedOr;
use crate::paged::{PageRecord, PageSource, PageTree, TreeKind, hashed};
use std::sync::Arc;

impl Set {
    pub(crate) fn of_pages(tree: PageTree) -> Self {
        Self(PackedOr::paged(tree))
    }

    /// Its pages, if that is its form.
    #[must_use]
    pub fn pages(&self) -> Option<&PageTree> {
        self.0.pages()
    }

    pub(crate) fn pages_mut(&mut self) -> Option<&mut PageTree> {
        self.0.pages_mut()
    }

    /// `None` if it has pages already.
    pub(crate) fn to_pages(&self, source: &Arc<dyn PageSource>) -> Option<PageTree> {
        if self.pages().is_some() {
            return None;
        }
        let members: Vec<Vec<u8>> = self.iter().map(|member| member.to_vec()).collect();
        let mut tree = PageTree::new(TreeKind::Map, source);
        tree.push_named(members.iter().map(|member| PageRecord::new(member, b"")));
        Some(tree)
    }

    /// One step of a scan, which gives all of a packed set at once, and up to about `count` members of a table. Returns
    /// the next cursor, or 0 at the end.
    pub fn scan(&self, cursor: u64, count: usize, mut with: impl FnMut(&[u8])) -> u64 {
        match self.shape() {
            SetShape::Table(table) => table.scan(cursor, count, with),
            SetShape::Paged(tree) => tree.scan(cursor, |record| with(hashed::name_in(&record))),
            SetShape::Ints(_) | SetShape::Packed(_) => {
                self.iter().for_each(|member| member.with_text(&mut with));
                0
            }
        }
    }
}
