//! The memory that cannot become cold: search indexes, and the labels of time series. The cache needs a quarter of `maxmemory` beside it.

use crate::persistence::Store;
use std::sync::atomic::Ordering::Relaxed;

/// What takes most of that memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AlwaysResident {
    Indexes,
    Labels,
}

impl Store {
    /// With a storage engine: what leaves the cache less than a quarter of `max`, if anything does.
    #[inline]
    pub fn cache_filled_by(&self, max: usize) -> Option<AlwaysResident> {
        let (indexes, labels) = (self.memory.index_bytes(), self.engine.as_ref()?.tier.label_bytes.load(Relaxed));
        let most = if indexes >= labels { AlwaysResident::Indexes } else { AlwaysResident::Labels };
        (max > 0 && indexes + labels > max / 4 * 3).then_some(most)
    }
}
