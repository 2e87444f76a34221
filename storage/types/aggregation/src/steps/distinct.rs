//! Sets of values: an exact one that keeps their order, and an estimate of a set's size.

use std::hash::{BuildHasher, Hasher};

use foldhash::quality::FixedState;
use hashbrown::HashTable;
use serde::{Deserialize, Serialize};

use super::Origin;
use crate::budget::Budget;
use crate::error::{Result, misfit};
use crate::value::{Value, bytes_of};

/// A hash and a number, in a table that may be half empty.
const ENTRY_BYTES: usize = 2 * size_of::<(u64, usize)>();

/// The estimate's standard error is one over the root of this: 3%.
const SMALLEST_KEPT: usize = 1024;

fn hash_of(tuple: &[Value], seed: u64) -> u64 {
    let mut hasher = FixedState::with_seed(seed).build_hasher();
    tuple.iter().for_each(|value| value.feed(&mut hasher));
    hasher.finish()
}

#[inline]
fn are_equal(left: &Value, right: &Value) -> bool {
    if let (Value::Text(left), Value::Text(right)) = (left, right) { left == right } else { left.order(right).is_eq() }
}

/// Tuples of one length, numbered in the order of their first arrival. One from another node has only its values.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Distinct {
    #[serde(skip)]
    numbers: HashTable<(u64, usize)>,
    values: Vec<Value>,
}

impl Distinct {
    pub(super) fn len(&self) -> usize {
        self.numbers.len()
    }

    /// Returns the tuple's number. `seed` must always be the same, and does not show in any result.
    pub(super) fn insert(&mut self, tuple: &[Value], seed: u64, budget: &mut Budget<'_>) -> Result<usize> {
        let hash = hash_of(tuple, seed);
        let is_equal = |&(other_hash, number): &(u64, usize)| {
            let other = &self.values[number * tuple.len()..];
            other_hash == hash && tuple.iter().zip(other).all(|(value, other)| are_equal(value, other))
        };
        if let Some(&(_, number)) = self.numbers.find(hash, is_equal) {
            return Ok(number);
        }
        budget.keep(ENTRY_BYTES + bytes_of(tuple))?;
        let number = self.len();
        self.numbers.insert_unique(hash, (hash, number), |entry| entry.0);
        self.values.extend_from_slice(tuple);
        Ok(number)
    }

    /// All tuples, one after the other.
    pub(super) fn into_values(self) -> Vec<Value> {
        self.values
    }
}

/// Distinct values in the order of their first rows.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Listing {
    set: Distinct,
    /// One for each value.
    origins: Vec<Origin>,
}

impl Listing {
    /// Returns the value's number. Rows come in their order.
    pub(super) fn add(&mut self, value: &Value, origin: &[u8], seed: u64, budget: &mut Budget<'_>) -> Result<usize> {
        let number = self.set.insert(std::slice::from_ref(value), seed, budget)?;
        if number == self.origins.len() {
            self.origins.push(Origin::new(origin));
            budget.keep(self.origins[number].bytes())?;
        }
        Ok(number)
    }

    pub(super) fn merge(&mut self, other: Self, seed: u64, budget: &mut Budget<'_>) -> Result<()> {
        if other.origins.len() != other.set.values.len() {
            return Err(misfit());
        }
        for (origin, value) in other.origins.into_iter().zip(other.set.values) {
            budget.spend(1)?;
            let number = self.add(&value, &origin.0, seed, budget)?;
            // Equal values may differ in what a reply shows.
            if origin < self.origins[number] {
                self.origins[number] = origin;
                self.set.values[number] = value;
            }
        }
        Ok(())
    }

    pub(super) fn finish(self) -> Value {
        in_order(self.origins.into_iter().zip(self.set.values).collect())
    }
}

/// An array of these values in the order of their rows.
pub(super) fn in_order(mut values: Vec<(Origin, Value)>) -> Value {
    values.sort_by(|a, b| a.0.cmp(&b.0));
    Value::Array(values.into_iter().map(|(_, value)| value).collect())
}

/// Estimates the number of distinct values from the smallest hashes. It is exact for a set that is smaller than those.
///
/// The hashes travel between nodes, so another hash function needs another version of their messages.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Estimate {
    smallest: Vec<u64>,
}

impl Estimate {
    pub(super) fn insert(&mut self, value: &Value, budget: &mut Budget<'_>) -> Result<()> {
        self.insert_hash(hash_of(std::slice::from_ref(value), 0), budget)
    }

    pub(super) fn merge(&mut self, other: Self, budget: &mut Budget<'_>) -> Result<()> {
        budget.spend(other.smallest.len())?;
        other.smallest.into_iter().try_for_each(|hash| self.insert_hash(hash, budget))
    }

    fn insert_hash(&mut self, hash: u64, budget: &mut Budget<'_>) -> Result<()> {
        let is_full = self.smallest.len() == SMALLEST_KEPT;
        if is_full && hash >= self.smallest[SMALLEST_KEPT - 1] {
            return Ok(());
        }
        if let Err(position) = self.smallest.binary_search(&hash) {
            if is_full {
                self.smallest.pop();
            } else {
                budget.keep(size_of::<u64>())?;
            }
            self.smallest.insert(position, hash);
        }
        Ok(())
    }

    pub(super) fn count(&self) -> f64 {
        match self.smallest.get(SMALLEST_KEPT - 1) {
            Some(&largest) => ((SMALLEST_KEPT - 1) as f64 * (u64::MAX as f64 / largest as f64)).round(),
            None => self.smallest.len() as f64,
        }
    }
}
