//! A database's index of the labels of its time series. It has cold series too, and its bytes count as the database's.

use crate::database::Database;
use simurgh_series::{Filter, Labels, Series};
use simurgh_values::collection::{Collection, CollectionKind};
use simurgh_values::entry::EntryRef;
use simurgh_values::primitives::key_hash::{Key, KeyHasher};
use std::sync::Arc;

/// The labels of an entry, if it is a series that has some.
pub(crate) fn labels_of(entry: EntryRef<'_>) -> Option<Labels> {
    Series::of(&*entry.collection()?).map(Series::labels).filter(|labels| !labels.is_empty()).cloned()
}

impl Database {
    /// The keys whose labels pass a filter, cold and expired ones included.
    #[must_use]
    pub fn keys_with_labels(&self, filter: &Filter) -> Vec<Arc<[u8]>> {
        self.labels.as_ref().map_or_else(Vec::new, |index| index.matches(filter))
    }

    /// Follows an edit that has changed the labels of the key's series.
    pub fn relabel(&mut self, key: &Key<'_>) {
        self.set_labels(key.bytes, &self.get(key).and_then(labels_of).unwrap_or_default());
    }

    /// Enters a collection that has come under this key.
    #[inline]
    pub(crate) fn index_labels(&mut self, collection: &Collection, key: &[u8]) {
        if let Some(series) = Series::of(collection) {
            self.set_labels(key, series.labels());
        }
    }

    #[inline]
    pub(crate) fn unindex_labels(&mut self, key: &[u8]) {
        if self.labels.is_some() {
            self.set_labels(key, &Labels::default());
        }
    }

    #[inline(never)]
    pub(crate) fn set_labels(&mut self, key: &[u8], labels: &Labels) {
        if self.labels.is_none() && labels.is_empty() {
            return;
        }
        let index = self.labels.get_or_insert_default();
        let before = index.bytes();
        index.set(key, labels);
        self.bytes = self.bytes + index.bytes() - before;
        self.labels.take_if(|index| index.bytes() == 0);
    }

    /// For the audit: whether the index has the right labels for an entry.
    pub(crate) fn has_indexed(&self, entry: EntryRef<'_>) -> bool {
        self.labels.as_ref().and_then(|index| index.get(entry.key())) == labels_of(entry).as_ref()
    }

    /// For the audit: whether the index agrees with itself, and has no key that is known to be gone.
    pub(crate) fn has_sound_label_index(&self, hasher: &KeyHasher) -> bool {
        let may_exist = |key: Key<'_>| self.get(&key).is_some() || self.may_be_cold(&key);
        self.labels.iter().all(|index| index.is_consistent() && index.iter().all(|(key, _)| may_exist(hasher.key(key))))
    }
}
