//! The orders of hits, and the choice of the first ones. Every order ends with the key, so all nodes agree.

use super::part::Hit;
use crate::budget::{Budget, Stop};
use crate::collections::Key;
use crate::request::{Aggregate, Search};
use simurgh_aggregation::Value;
use simurgh_protocol::meter::Meter;
use simurgh_vectors::field::rank_of;
use std::cmp::Ordering;

#[derive(Clone, Copy, Debug)]
pub(super) enum Order {
    Score,
    Sorted { is_descending: bool },
    Distance,
    Key,
}

/// What orders a hit, before it is worth a copy.
#[derive(Clone, Copy)]
pub(super) struct Rank<'a> {
    pub key: &'a Key,
    pub score: f64,
    pub distance: f64,
    pub sort_key: &'a Value,
}

impl Hit {
    #[inline]
    pub fn rank(&self) -> Rank<'_> {
        Rank { key: &self.key, score: self.score, distance: self.distance, sort_key: &self.sort_key }
    }
}

impl Order {
    pub fn of_search(search: &Search) -> Self {
        search.sort_by.as_ref().map_or(Self::Score, |sort_by| Self::Sorted { is_descending: sort_by.is_descending })
    }

    /// The order in which rows enter the pipeline.
    pub fn of_aggregate(aggregate: &Aggregate) -> Self {
        if aggregate.selection.query.nearest.is_some() { Self::Distance } else { Self::Key }
    }

    #[inline]
    pub fn compare(self, a: Rank<'_>, b: Rank<'_>) -> Ordering {
        let first = match self {
            Self::Score => rank_of(b.score).cmp(&rank_of(a.score)),
            Self::Sorted { is_descending } => a.sort_key.sort_order(b.sort_key, is_descending),
            Self::Distance => rank_of(a.distance).cmp(&rank_of(b.distance)),
            Self::Key => Ordering::Equal,
        };
        first.then_with(|| a.key.cmp(b.key))
    }
}

/// A sort cannot be interrupted, so its steps are spent before it.
pub(super) fn spend_for_sort(count: usize, budget: &mut Budget<'_>) -> Result<(), Stop> {
    budget.spend(count * count.max(1).ilog2() as usize / 4)
}

/// Keeps the first hits of an order. It holds at most twice as many, and then drops the worse half.
pub(super) struct Best {
    order: Order,
    count: usize,
    hits: Vec<Hit>,
    /// Whether the hit at `count - 1` is better than all that were dropped.
    has_bar: bool,
    memory: Meter,
}

impl Best {
    pub fn new(order: Order, count: usize, memory: Meter) -> Self {
        Self { order, count, hits: Vec::new(), has_bar: false, memory }
    }

    #[inline]
    pub fn wants(&self, rank: Rank<'_>) -> bool {
        self.count > 0 && (!self.has_bar || self.order.compare(rank, self.hits[self.count - 1].rank()).is_lt())
    }

    /// Whether a hit with this text as its sort key is surely not wanted. That is quicker to tell than [`Self::wants`].
    #[inline]
    pub fn excludes_text(&self, text: &[u8]) -> bool {
        let (Order::Sorted { is_descending }, true) = (self.order, self.has_bar) else { return false };
        let Some(bar) = self.hits[self.count - 1].sort_key.as_text() else { return false };
        // Most texts differ early, where a loop is quicker than a call.
        text.iter().zip(bar).find(|(a, b)| a != b).is_some_and(|(a, b)| (a < b) == is_descending)
    }

    /// A hit with a lower score is not wanted.
    #[inline]
    pub fn least_score(&self) -> f64 {
        if self.has_bar && matches!(self.order, Order::Score) {
            self.hits[self.count - 1].score
        } else {
            f64::NEG_INFINITY
        }
    }

    pub fn add(&mut self, hit: Hit) -> Result<(), Stop> {
        self.memory.take(hit.bytes())?;
        self.hits.push(hit);
        if self.hits.len() / 2 >= self.count {
            self.cut();
        }
        Ok(())
    }

    fn cut(&mut self) {
        if let Some(last) = self.count.checked_sub(1) {
            self.hits.select_nth_unstable_by(last, |a, b| self.order.compare(a.rank(), b.rank()));
            self.has_bar = true;
        }
        self.hits.drain(self.count..).for_each(|hit| self.memory.give_back(hit.bytes()));
    }

    pub fn into_sorted(mut self, budget: &mut Budget<'_>) -> Result<Vec<Hit>, Stop> {
        if self.hits.len() > self.count {
            self.cut();
        }
        spend_for_sort(self.hits.len(), budget)?;
        self.hits.sort_unstable_by(|a, b| self.order.compare(a.rank(), b.rank()));
        Ok(self.hits)
    }
}
