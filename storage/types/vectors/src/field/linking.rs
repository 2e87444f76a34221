//! The slow part of changes, done in steps: linking pending vectors, and mending the graph after removals.

use super::format::Metric;
use super::index::{Algorithm, FieldIndex, Hnsw};
use super::layout::Layout;
use super::store::{Place, Store};
use crate::distance::prefetch;
use crate::graph::{Graph, NodeId, Space, Target};
use std::cell::Cell;

/// Replacing the list of one neighbour.
pub const RELINK_STEPS: usize = 16;

/// Shorter vectors count as this long, so that all distances stay finite.
const SQUARED_LENGTH_MIN: f64 = 1e-18;

/// The distances by which links are chosen. It counts the work that they take.
///
/// By IP itself all nodes would want links to the few longest vectors, which have no room for them. By L2 those would be far from
/// each other, although a walk must pass between them. So links follow L2 between the *inverted* vectors x / |x|², where the
/// longest are the closest (Zhou and others, "Möbius Transformation for Fast Inner Product Search on Graph", NeurIPS 2019).
pub struct Distances<'a> {
    layout: Layout,
    is_inverted: bool,
    store: &'a Store,
    count: Cell<usize>,
    /// The last distance had no estimate, and so the next may have none.
    needs_backs: Cell<bool>,
}

impl<'a> Distances<'a> {
    pub fn new(layout: Layout, store: &'a Store) -> Self {
        let is_inverted = layout.format.metric() == Metric::InnerProduct;
        Self { layout: layout.for_links(), is_inverted, store, count: Cell::new(0), needs_backs: Cell::new(false) }
    }

    /// Each distance comes with about two steps in heaps and lists.
    pub fn steps(&self) -> usize {
        self.count.get() * (2 + self.layout.distance_steps())
    }

    /// What the squared distances of a vector are divided by.
    #[inline]
    fn scale(&self, front: &[u8]) -> f64 {
        if self.is_inverted { self.layout.squared_length(front).max(SQUARED_LENGTH_MIN) } else { 1.0 }
    }

    #[inline]
    fn measure(&self, a: NodeId, (a_front, a_scale): (&[u8], f64), b: NodeId) -> f32 {
        self.count.set(self.count.get() + 1);
        let exact = || self.layout.between(self.store.row(a), self.store.row(b));
        let b_front = self.store.front(b);
        let estimate = self.layout.estimate_between(a_front, b_front);
        self.needs_backs.set(estimate.is_none());
        let distance = estimate.unwrap_or_else(exact);
        let distance = if self.is_inverted { distance / (a_scale * self.scale(b_front)) } else { distance } as f32;
        // Rounding can take a cosine above 1.
        if distance.is_nan() { f32::INFINITY } else { distance.max(0.0) }
    }
}

impl Space for Distances<'_> {
    fn between(&self, a: NodeId, b: NodeId) -> f32 {
        let front = self.store.front(a);
        self.measure(a, (front, self.scale(front)), b)
    }

    fn are_twins(&self, a: NodeId, b: NodeId) -> bool {
        self.store.row(a) == self.store.row(b)
    }
}

/// A vector that is being linked.
struct Newcomer<'a> {
    distances: &'a Distances<'a>,
    node: NodeId,
    front: &'a [u8],
    scale: f64,
}

impl Target for Newcomer<'_> {
    fn distance(&self, node: NodeId) -> f32 {
        self.distances.measure(self.node, (self.front, self.scale), node)
    }

    fn prefetch(&self, node: NodeId) {
        self.distances.layout.prefetch_front(self.distances.store.front(node));
        if self.distances.needs_backs.get() {
            prefetch(self.distances.store.back(node));
        }
    }

    fn prefetched_ahead(&self) -> usize {
        self.distances.layout.prefetched_ahead()
    }
}

impl FieldIndex {
    /// Whether [`Self::link_some`] has work. While an [`super::Adoption`] runs it has none.
    #[must_use]
    pub fn needs_linking(&self) -> bool {
        match &self.adoption {
            Some(adoption) => adoption.strong_count() == 0,
            None => self.pending() > 0 || self.store.removed().len() > 0,
        }
    }

    /// Mends after removals, then links pending vectors, until `budget` steps are spent. Returns whether work is left.
    ///
    /// It handles whole vectors, and at least one. With the default parameters, linking 384 floats takes about 10,000 steps.
    pub fn link_some(&mut self, budget: usize) -> bool {
        let Algorithm::Hnsw(hnsw) = self.algorithm else { return false };
        let mut spent = 0;
        while spent < budget.max(1) && self.needs_linking() {
            spent += self.graph.links().capacity(0) * RELINK_STEPS;
            if self.adoption.take().is_some() {
                // Half of a hint is no graph to build on.
                self.graph = Graph::new(self.graph.links().m());
            } else if let Some(place) = self.store.removed().first() {
                spent += self.mend(place);
            } else {
                spent += self.link_next(hnsw);
            }
        }
        self.needs_linking()
    }

    /// Frees a removed vector, and returns the steps.
    fn mend(&mut self, place: Place) -> usize {
        if place >= self.linked() {
            self.store.free(place);
            return 0;
        }
        let distances = Distances::new(self.layout, &self.store);
        self.graph.remove(&distances, place);
        let steps = distances.steps();
        self.store.copy(self.linked(), place);
        self.store.free(self.linked());
        steps
    }

    /// Links the first pending vector, which already has the place of the next node. Returns the steps.
    fn link_next(&mut self, hnsw: Hnsw) -> usize {
        let level = self.store.owner(self.linked()).expect("removed vectors are freed first").level;
        let distances = Distances::new(self.layout, &self.store);
        let front = self.store.front(self.linked());
        let newcomer = Newcomer { distances: &distances, node: self.linked(), front, scale: distances.scale(front) };
        let width = hnsw.ef_construction.max(self.graph.links().m());
        self.graph.insert(&distances, &newcomer, level.into(), width);
        distances.steps()
    }
}
