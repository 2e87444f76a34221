//! A database's index of the labels of its time series. It has cold series too, and its bytes count as the database's.

use simurgh_series::{Filter, LabelIndex, Labels, Series};
use simurgh_values::collection::{Collection, CollectionKind};
use simurgh_values::entry::EntryRef;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// The labels of an entry, if it is a series that has some.
pub(crate) fn labels_of(entry: EntryRef<'_>) -> Option<Labels> {
    Series::of(&*entry.collection()?).map(Series::labels).filter(|labels| !labels.is_empty()).cloned()
}

/// Has no index while no series has labels. Each change adjusts `bytes`, the database's count of memory.
#[derive(Default)]
pub struct SeriesLabels {
    index: Option<Box<LabelIndex>>,
    /// With a storage engine, the bytes of all databases' labels, which cannot become cold.
    account: Option<Arc<AtomicUsize>>,
}

impl Drop for SeriesLabels {
    fn drop(&mut self) {
        self.count_in(None);
    }
}

impl SeriesLabels {
    /// Moves its bytes to another account.
    pub(crate) fn count_in(&mut self, account: Option<Arc<AtomicUsize>>) {
        self.account.iter().for_each(|old| _ = old.fetch_sub(self.bytes(), Relaxed));
        account.iter().for_each(|new| _ = new.fetch_add(self.bytes(), Relaxed));
        self.account = account;
    }

    /// The keys whose labels pass a filter, cold and expired ones included.
    #[must_use]
    pub fn keys_matching(&self, filter: &Filter) -> Vec<Arc<[u8]>> {
        self.index.as_ref().map_or_else(Vec::new, |index| index.matches(filter))
    }

    /// The labels of a key, which may be cold.
    #[must_use]
    pub fn get(&self, key: &[u8]) -> Option<&Labels> {
        self.index.as_ref()?.get(key)
    }

    /// Enters a collection that has come under this key.
    #[inline]
    pub(crate) fn insert(&mut self, collection: &Collection, key: &[u8], bytes: &mut usize) {
        if let Some(series) = Series::of(collection) {
            self.set(key, series.labels(), bytes);
        }
    }

    #[inline]
    pub(crate) fn remove(&mut self, key: &[u8], bytes: &mut usize) {
        if self.index.is_some() {
            self.set(key, &Labels::default(), bytes);
        }
    }

    #[inline(never)]
    pub(crate) fn set(&mut self, key: &[u8], labels: &Labels, bytes: &mut usize) {
        if self.index.is_none() && labels.is_empty() {
            return;
        }
        let index = self.index.get_or_insert_default();
        let before = index.bytes();
        index.set(key, labels);
        *bytes = *bytes + index.bytes() - before;
        // The addition wraps to subtract.
        self.account.iter().for_each(|sum| _ = sum.fetch_add(index.bytes().wrapping_sub(before), Relaxed));
        self.index.take_if(|index| index.bytes() == 0);
    }

    /// For the audit: whether the index has the right labels for an entry.
    pub(crate) fn has_indexed(&self, entry: EntryRef<'_>) -> bool {
        self.index.as_ref().and_then(|index| index.get(entry.key())) == labels_of(entry).as_ref()
    }

    /// For the audit: whether the index agrees with itself, and has no key that is known to be gone.
    pub(crate) fn is_sound(&self, may_exist: impl Fn(&[u8]) -> bool) -> bool {
        self.index.iter().all(|index| index.is_consistent() && index.iter().all(|(key, _)| may_exist(key)))
    }

    pub(crate) fn bytes(&self) -> usize {
        self.index.as_ref().map_or(0, |index| index.bytes())
    }
}
