//! A batch of puts and deletes, and the limits on its keys and values.

use crate::error::{Error, Result};
use bytes::Bytes;

/// The longest key; LMDB allows little more. A key has at least one byte.
pub const KEY_BYTES_MAX: usize = 500;

/// The longest value: Redis's longest string, and 1 MiB for what is stored with it. A value may be empty.
pub const VALUE_BYTES_MAX: usize = 513 << 20;

/// Returns true if a record can have this key.
pub(crate) fn is_valid_key(key: &[u8]) -> bool {
    (1..=KEY_BYTES_MAX).contains(&key.len())
}

/// A put or a delete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The key of the record.
    pub key: Bytes,
    /// The new value, or `None` to delete the record if there is one.
    pub value: Option<Bytes>,
}

/// Changes that are stored together. They are in key order and within the limits, and no key occurs twice.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Batch {
    changes: Vec<Change>,
}

impl Batch {
    /// The changes, in key order.
    pub fn changes(&self) -> &[Change] {
        &self.changes
    }

    /// The bytes of its keys and values.
    pub fn bytes(&self) -> u64 {
        self.changes.iter().map(|change| (change.key.len() + change.value.as_ref().map_or(0, Bytes::len)) as u64).sum()
    }

    /// Returns true if the batch has no change.
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }
}

/// Collects changes in any order. Of several changes to one key, the last counts.
#[derive(Clone, Debug, Default)]
pub struct BatchBuilder {
    changes: Vec<Change>,
}

impl BatchBuilder {
    /// A builder with room for this many changes.
    pub fn with_capacity(changes: usize) -> Self {
        Self { changes: Vec::with_capacity(changes) }
    }

    /// Sets the value of a key.
    pub fn put(&mut self, key: impl Into<Bytes>, value: impl Into<Bytes>) {
        self.changes.push(Change { key: key.into(), value: Some(value.into()) });
    }

    /// Deletes a key.
    pub fn delete(&mut self, key: impl Into<Bytes>) {
        self.changes.push(Change { key: key.into(), value: None });
    }

    /// Sorts the changes, which takes a while for many. Returns [`Error::BeyondLimits`] for a bad key or value.
    pub fn finish(mut self) -> Result<Batch> {
        self.changes.iter().try_for_each(check_limits)?;
        // The sort is stable and `dedup_by` keeps the first of equals, so the latest change must come first.
        self.changes.reverse();
        self.changes.sort_by(|left, right| left.key.cmp(&right.key));
        self.changes.dedup_by(|left, right| left.key == right.key);
        Ok(Batch { changes: self.changes })
    }
}

fn check_limits(change: &Change) -> Result<()> {
    let key_bytes = change.key.len();
    let value_bytes = change.value.as_ref().map_or(0, Bytes::len);
    if is_valid_key(&change.key) && value_bytes <= VALUE_BYTES_MAX {
        return Ok(());
    }
    Err(Error::BeyondLimits { key_bytes, value_bytes })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_sorted_and_the_last_for_a_key_counts() {
        let mut batch = BatchBuilder::default();
        batch.put("b", "1");
        batch.delete("a");
        batch.delete("b");
        batch.put("a", "2");
        let expected = [Change { key: "a".into(), value: Some("2".into()) }, Change { key: "b".into(), value: None }];
        assert_eq!(batch.finish().unwrap().changes(), expected);
    }

    #[test]
    fn keys_and_values_beyond_the_limits_are_refused() {
        for (key_bytes, value_bytes) in [(0, 0), (KEY_BYTES_MAX + 1, 0), (1, VALUE_BYTES_MAX + 1)] {
            let mut batch = BatchBuilder::default();
            batch.put(vec![0; key_bytes], vec![0; value_bytes]);
            assert_eq!(batch.finish().err(), Some(Error::BeyondLimits { key_bytes, value_bytes }));
        }
    }
}
