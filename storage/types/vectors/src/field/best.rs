//! The order of distances, and the best hits of a search.

use std::collections::BinaryHeap;

const SIGN: u64 = 1 << 63;

/// A document that a query has found.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Hit {
    /// Its number.
    pub document: u32,
    /// The distance of its nearest vector. A NaN has no sign.
    pub distance: f64,
}

/// A number that orders distances: from minus infinity to infinity, and then all NaNs as one.
#[must_use]
#[inline]
pub fn rank_of(distance: f64) -> u64 {
    // The sum turns minus zero into zero.
    let bits = (distance + 0.0).to_bits();
    if distance.is_nan() {
        u64::MAX
    } else if bits & SIGN == 0 {
        bits | SIGN
    } else {
        !bits
    }
}

pub fn distance_of(rank: u64) -> f64 {
    if rank == u64::MAX { f64::NAN } else { f64::from_bits(if rank & SIGN == 0 { !rank } else { rank ^ SIGN }) }
}

/// The `count` documents with the lowest ranks, and all that tie with the last of them.
pub struct Best {
    heap: BinaryHeap<(u64, u32)>,
    /// Further documents with the rank `bound`.
    ties: Vec<u32>,
    count: usize,
    /// The highest rank that is admitted.
    bound: u64,
}

impl Best {
    /// `count` is at least 1.
    pub fn new(count: usize, bound: u64) -> Self {
        Self { heap: BinaryHeap::with_capacity(count.min(256)), ties: Vec::new(), count, bound }
    }

    #[inline]
    pub fn is_full(&self) -> bool {
        self.heap.len() == self.count
    }

    #[inline]
    pub fn admits(&self, rank: u64) -> bool {
        rank <= self.bound
    }

    /// Whether it admits the rank, and not just as a tie.
    #[inline]
    pub fn is_improved_by(&self, rank: u64) -> bool {
        rank < self.bound || (rank == self.bound && !self.is_full())
    }

    /// Adds a document that it [admits](Best::admits).
    pub fn add(&mut self, rank: u64, document: u32) {
        if !self.is_full() {
            self.heap.push((rank, document));
        } else if let Some(mut last) = self.heap.peek_mut() {
            let (_, displaced) = std::mem::replace(&mut *last, (rank, document));
            self.ties.push(displaced);
        }
        if let Some((last, _)) = self.heap.peek().filter(|(last, _)| self.is_full() && *last < self.bound) {
            self.bound = *last;
            self.ties.clear();
        }
    }

    /// The first `count` and their ties, by distance and then by number. `count` is at least 1.
    pub fn into_hits(self, count: usize) -> Vec<Hit> {
        let mut all = self.heap.into_vec();
        all.extend(self.ties.iter().map(|document| (self.bound, *document)));
        all.sort_unstable();
        let last = all.get(count - 1).map_or(u64::MAX, |(rank, _)| *rank);
        let kept = all.into_iter().take_while(|(rank, _)| *rank <= last);
        kept.map(|(rank, document)| Hit { document, distance: distance_of(rank) }).collect()
    }
}
