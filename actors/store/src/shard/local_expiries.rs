//! When the keys expire that clients have written on a replica. The primary sends no DEL for them.

use simurgh_kernel::lock::Lock;
use std::collections::BTreeMap;
use std::ops::Deref;

/// A key that a client has written on a replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LocalKey {
    pub database: usize,
    pub name: Box<[u8]>,
}

/// The times of all shards. A key's entry changes while its shard is held.
#[derive(Debug, Default)]
pub struct LocalExpiries(Lock<BTreeMap<LocalKey, i64>>);

impl LocalExpiries {
    /// Holds their lock until it is dropped.
    pub fn all(&self) -> impl Deref<Target = BTreeMap<LocalKey, i64>> {
        self.0.lock()
    }

    /// `None` if the key is gone, or no longer expires.
    pub fn note(&self, key: LocalKey, at_ms: Option<i64>) {
        match at_ms {
            Some(at_ms) => self.0.lock().insert(key, at_ms),
            None => self.0.lock().remove(&key),
        };
    }

    /// Takes the times over from the node that this one replaces.
    pub fn take_from(&self, former: &Self) {
        let expiries = std::mem::take(&mut *former.0.lock());
        *self.0.lock() = expiries;
    }

    pub(crate) fn clear(&self) {
        self.0.lock().clear();
    }
}
