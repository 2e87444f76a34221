//! A hash in pages: a record for each field, in the order of the fields' hashes. Each branch knows its soonest expiry.

use super::table::FieldTable;
use super::{Hash, HashRow, HashShape, expiry_after, packed};
use crate::entry::Expiry;
use crate::packed::listpack::Item;
use crate::packed::packed_or::PackedOr;
use crate::paged::{PageRecord, PageSource, PageTree, Place, TreeKind, hashed};
use std::sync::Arc;

impl Hash {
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

    /// `None` unless it is a table or an outgrown listpack.
    pub(crate) fn to_pages(&self, source: &Arc<dyn PageSource>) -> Option<PageTree> {
        let mut tree = PageTree::new(TreeKind::Map, source);
        let table = match self.shape() {
            HashShape::Table(table) => table,
            HashShape::Packed(list, stride) if list.is_outgrown() => {
                &FieldTable::of(packed::rows(list, stride), tree.hasher())
            }
            HashShape::Packed(..) | HashShape::Paged(_) => return None,
        };
        tree.push_named(table.fields().map(|it| PageRecord {
            key: it.field(),
            value: it.value(),
            expires_at: it.expires_at(),
        }));
        Some(tree)
    }
}

pub(crate) fn row_of(record: PageRecord<'_>) -> HashRow<'_> {
    HashRow {
        field: Item::Bytes(hashed::name_in(&record)),
        value: Item::Bytes(record.value),
        expires_at: record.expires_at,
    }
}

pub(super) fn rows(tree: &PageTree) -> impl Iterator<Item = HashRow<'_>> {
    tree.records(0..tree.len()).map(row_of)
}

pub(super) fn set(tree: &mut PageTree, field: &[u8], value: &[u8], expiry: Expiry) -> bool {
    let is_kept = matches!(expiry, Expiry::Keep) && tree.soonest().is_some();
    let before = is_kept.then(|| tree.get_named(field)?.expires_at).flatten();
    tree.insert_named(field, value, expiry_after(expiry, before))
}

pub(super) fn set_expiry(tree: &mut PageTree, field: &[u8], expires_at: Option<i64>) {
    if let Some(value) = tree.get_named(field).map(|record| record.value.to_vec()) {
        tree.insert_named(field, &value, expires_at);
    }
}

/// The field that expires first, if it has expired. No command names it, so its page is read here.
pub(super) fn due(tree: &PageTree, now_ms: i64) -> Option<Vec<u8>> {
    let at = tree.soonest().filter(|at| *at <= now_ms && tree.load(|| _ = tree.leaf(Place::Soonest)))?;
    let record = tree.leaf(Place::Soonest)?.leaf.records().iter().find(|record| record.expires_at == Some(at))?;
    Some(hashed::name_in(&record).to_vec())
}
