//! The catalog: the definitions of indexes that all groups share. The map stores its bytes, and never reads them.

use super::{ClusterMap, GroupRecord, Refusal};
use crate::group::names::GroupId;
use bytes::Bytes;
use std::collections::BTreeSet;

/// The most bytes of a catalog. The state file has a copy for each of the last entries that changed it.
pub const CATALOG_BYTES_MAX: usize = 1 << 20;
/// The refusal of a change that rests on an earlier catalog. Its node has the newer catalog by then, and may try again.
pub const CATALOG_CONFLICT: &str = "another change of the indexes came first, so this one was not made. Try again";

/// The definitions that all groups have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SharedCatalog {
    /// Empty if there are none.
    pub bytes: Bytes,
    /// The index of the entry that has last changed the bytes, or 0. Ids of different clusters cannot be compared.
    pub id: u64,
    /// The groups that have flushed their keys since then.
    pub flushed: BTreeSet<GroupId>,
}

impl SharedCatalog {
    /// The catalog that the entry at `index` has made.
    pub(in crate::group) fn at(index: u64, bytes: Bytes) -> Self {
        Self { bytes, id: index, flushed: BTreeSet::new() }
    }
}

pub(super) fn check_catalog(bytes: &[u8]) -> Result<(), Refusal> {
    if bytes.len() <= CATALOG_BYTES_MAX {
        Ok(())
    } else {
        Err(format!("the definitions of all indexes must fit into {} KiB", CATALOG_BYTES_MAX >> 10))
    }
}

impl ClusterMap {
    pub(super) fn set_catalog(&mut self, index: u64, bytes: &Bytes, seen: u64) -> Result<(), Refusal> {
        check_catalog(bytes)?;
        if seen != self.catalog.id {
            return Err(CATALOG_CONFLICT.to_owned());
        }
        self.catalog = SharedCatalog::at(index, bytes.clone());
        Ok(())
    }

    /// A flush that came before the last change does not count, because it must not drop a later definition.
    pub(super) fn note_flushed(&mut self, index: u64, own: GroupId, seen: u64) {
        if seen != self.catalog.id || self.catalog.bytes.is_empty() {
            return;
        }
        let flushed = &mut self.catalog.flushed;
        flushed.retain(|group| self.groups.contains_key(group));
        flushed.insert(own);
        let is_done = |(id, group): (&GroupId, &GroupRecord)| group.slots.is_empty() || flushed.contains(id);
        if self.groups.iter().all(is_done) {
            self.catalog = SharedCatalog::at(index, Bytes::new());
        }
    }
}
