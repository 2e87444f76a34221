//! The queries of a field: a walk through the graph, and an exact scan of what the graph does not cover.

use super::best::{Best, Hit, distance_of, rank_of};
use super::format::{Metric, Vector};
use super::index::{Algorithm, FieldIndex, Hnsw};
use super::layout::{Estimate, Probe};
use super::row_table::Row;
use super::store::{Owner, Place};
use crate::distance::prefetch;
use crate::graph::{NodeId, Seen};
use simurgh_protocol::meter::Work;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::Range;

/// A walk meets several times as many nodes as it is wide. A graph below that size is scanned.
const SCANNED_PER_WIDTH: usize = 4;
/// A graph of up to this many nodes is always scanned, because its exact answer costs little more.
const SCANNED_NODES: usize = 128;
/// A search for a radius keeps at least this many nodes in view, so that it finds its way to the radius.
const RADIUS_WIDTH_MIN: usize = 32;
/// A search for the nearest keeps up to this many different distances in view, however many documents share each.
const DISTINCT_WIDTH_MAX: usize = 32;
/// Under IP the best cluster is often no neighbour of the second best. So the last upper layer is searched with so many nodes in view.
const INNER_PRODUCT_DESCENT_WIDTH: usize = 6;
/// Under IP the best of a dense cluster lie at its edge, far from one another. So a walk keeps this many more documents in view.
const INNER_PRODUCT_EXTRA_WIDTH: usize = 32;
/// A guide remembers about two to the power of this many distances.
const REMEMBERED_BITS: u32 = 6;
/// A node that is reached by a link is seldom in the cache, and passes through two heaps.
const LINKED_NODE_STEPS: usize = 2;
/// After a walk by estimates, this many documents and half as many again as are wanted get their exact distances.
const RANKED_AGAIN_MIN: usize = 4;
/// A scan of fronts requests this many ahead, because the processor loses their track at each page.
const SCANNED_AHEAD: u32 = 3;
/// Work is reported in portions of about this many steps.
const REPORTED_STEPS: usize = 1024;

/// Says whether a document may be a hit. It may be asked about one document several times.
pub type Filter<'a> = &'a dyn Fn(u32) -> bool;

/// The caller's [`Work`] has stopped a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the search was stopped")]
pub struct Stopped;

impl FieldIndex {
    /// The `k` nearest documents that pass the filter, and those found that tie with the last. The nearest comes first.
    ///
    /// There are fewer only if fewer pass. `ef` overrides `EF_RUNTIME`, and `Some(usize::MAX)` makes the search exact.
    pub fn nearest(
        &self,
        query: &Vector,
        k: usize,
        ef: Option<usize>,
        filter: Filter<'_>,
        work: Work<'_>,
    ) -> Result<Vec<Hit>, Stopped> {
        if k == 0 {
            return Ok(Vec::new());
        }
        let mut search = Search::new(self, query, filter, work);
        let extra = if self.format().metric() == Metric::InnerProduct { INNER_PRODUCT_EXTRA_WIDTH } else { 0 };
        let width = self.hnsw().map(|hnsw| ef.unwrap_or(hnsw.ef_runtime).max(k).saturating_add(extra));
        if let Some(width) = width.filter(|width| self.is_worth_a_walk(*width)) {
            let mut found = Found::new(width, u64::MAX);
            // A walk that ends with room left has run out of links, and may have missed documents.
            if search.walk(&mut found, Guide::new(width.min(DISTINCT_WIDTH_MAX), 0))? && found.best.is_full() {
                let found = search.rank_exactly(found, k)?;
                return search.finish(found, self.linked(), k);
            }
        }
        search.finish(Found::new(k, u64::MAX), 0, k)
    }

    /// The documents within `radius` that pass the filter, the nearest first. A distance of NaN is within no radius.
    ///
    /// `epsilon` overrides `EPSILON`.
    pub fn within(
        &self,
        query: &Vector,
        radius: f64,
        epsilon: Option<f64>,
        filter: Filter<'_>,
        work: Work<'_>,
    ) -> Result<Vec<Hit>, Stopped> {
        if radius.is_nan() {
            return Ok(Vec::new());
        }
        let mut search = Search { radius: Some(radius), ..Search::new(self, query, filter, work) };
        let nothing_found = || Found::new(usize::MAX, rank_of(radius));
        let width = |hnsw: &Hnsw| hnsw.ef_runtime.max(RADIUS_WIDTH_MIN);
        if let Some(hnsw) = self.hnsw().filter(|hnsw| self.is_worth_a_walk(width(hnsw))) {
            let reach = radius.max(radius + radius.abs() * epsilon.unwrap_or(hnsw.epsilon));
            let guide = Guide::new(width(&hnsw), rank_of(reach));
            let mut found = nothing_found();
            if search.walk(&mut found, guide)? {
                return search.finish(found, self.linked(), usize::MAX);
            }
        }
        search.finish(nothing_found(), 0, usize::MAX)
    }

    /// The distance to the nearest vector of a document. Each of its vectors takes [`super::Format::distance_steps`].
    #[must_use]
    pub fn distance_to(&self, document: u32, query: &Vector) -> Option<f64> {
        self.store.places(document).iter().map(|place| self.rank(query, *place)).min().map(distance_of)
    }

    #[inline]
    fn rank(&self, query: &Vector, place: Place) -> u64 {
        rank_of(self.layout.distance(query, self.store.row(place)))
    }

    fn hnsw(&self) -> Option<Hnsw> {
        if let Algorithm::Hnsw(hnsw) = self.algorithm { Some(hnsw) } else { None }
    }

    fn is_worth_a_walk(&self, width: usize) -> bool {
        self.adoption.is_none() && self.linked() as usize > width.saturating_mul(SCANNED_PER_WIDTH).max(SCANNED_NODES)
    }
}

/// The hits so far.
struct Found {
    best: Best,
    /// The documents with several vectors that have been ranked, by the place of their first vector.
    ranked: Option<Seen>,
}

impl Found {
    fn new(count: usize, bound: u64) -> Self {
        Self { best: Best::new(count, bound), ranked: None }
    }
}

/// What leads a search, whatever the filter says. Copies of one vector count once, or they would end the walk at the first of them.
struct Guide {
    /// The nearest nodes so far.
    beam: Best,
    /// The ranks that it has taken lately, by their hashes.
    taken: [u64; 1 << REMEMBERED_BITS],
    /// The links of all nodes up to this rank are followed.
    reach: u64,
}

impl Guide {
    fn new(width: usize, reach: u64) -> Self {
        Self { beam: Best::new(width, u64::MAX), taken: [0; _], reach }
    }

    /// Returns whether the node's links are worth following.
    #[inline]
    fn meet(&mut self, rank: u64, node: NodeId) -> bool {
        let hash = (rank.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - REMEMBERED_BITS)) as usize;
        let is_nearer = self.beam.is_improved_by(rank) && std::mem::replace(&mut self.taken[hash], rank) != rank;
        if is_nearer {
            self.beam.add(rank, node);
        }
        is_nearer || rank <= self.reach
    }

    fn admits(&self, rank: u64) -> bool {
        self.beam.admits(rank) || rank <= self.reach
    }
}

struct Search<'a> {
    index: &'a FieldIndex,
    query: &'a Vector,
    filter: Filter<'a>,
    work: Work<'a>,
    /// Set if the rows have estimates.
    probe: Option<Probe<'a>>,
    /// In a search for a radius, every node that may lie within it gets its exact distance at once.
    radius: Option<f64>,
    /// The last node of the walk had no estimate, and so the next may have none.
    needs_backs: bool,
    distance_steps: usize,
    unreported_steps: usize,
}

impl<'a> Search<'a> {
    fn new(index: &'a FieldIndex, query: &'a Vector, filter: Filter<'a>, work: Work<'a>) -> Self {
        // It also checks that the query has the index's format.
        let probe = index.layout.probe(query);
        let distance_steps = index.format().distance_steps();
        Self {
            index,
            query,
            filter,
            work,
            probe,
            radius: None,
            needs_backs: false,
            distance_steps,
            unreported_steps: 0,
        }
    }

    #[inline]
    fn spend(&mut self, steps: usize) -> Result<(), Stopped> {
        self.unreported_steps += steps;
        if self.unreported_steps < REPORTED_STEPS { Ok(()) } else { self.report() }
    }

    fn report(&mut self) -> Result<(), Stopped> {
        if (self.work)(std::mem::take(&mut self.unreported_steps)) { Ok(()) } else { Err(Stopped) }
    }

    #[inline]
    fn measure(&mut self, place: Place) -> Result<u64, Stopped> {
        self.spend(self.distance_steps)?;
        Ok(self.index.rank(self.query, place))
    }

    #[inline]
    fn estimate(&self, front: &[u8]) -> Option<Estimate> {
        self.index.layout.estimate(self.probe?, front)
    }

    /// The rank by which a walk chooses its way.
    #[inline]
    fn walked_rank(&mut self, node: NodeId, front: &[u8]) -> u64 {
        rank_of(match self.probe {
            Some(_) => self.walked_distance(node, front),
            None => self.index.format().between(&self.query.0, front),
        })
    }

    fn walked_distance(&mut self, node: NodeId, front: &[u8]) -> f64 {
        let estimate = self.estimate(front);
        self.needs_backs = estimate.is_none();
        match estimate.filter(|estimate| self.radius.is_none_or(|radius| estimate.least > radius)) {
            Some(estimate) => estimate.likely,
            None => self.index.layout.distance(self.query, Row { front, back: self.index.store.back(node) }),
        }
    }

    /// Begins to load what a walk reads of a node.
    #[inline]
    fn request(&self, node: NodeId, front: &[u8]) {
        self.index.layout.prefetch_front(front);
        if self.needs_backs {
            prefetch(self.index.store.back(node));
        }
    }

    #[inline]
    fn request_front(&self, place: Place) {
        self.index.layout.prefetch_front(self.index.store.front(place));
    }

    /// Keeps the best `count` documents of a walk, by their exact distances.
    fn rank_exactly(&mut self, found: Found, count: usize) -> Result<Found, Stopped> {
        if self.probe.is_none() {
            return Ok(found);
        }
        let (index, mut best) = (self.index, Best::new(count, u64::MAX));
        let hits = found.best.into_hits(count + count / 2 + RANKED_AGAIN_MIN);
        let places = |hit: &Hit| index.store.places(hit.document);
        hits.iter().for_each(|hit| prefetch(index.store.back(places(hit)[0])));
        for hit in &hits {
            let rank = places(hit).iter().try_fold(u64::MAX, |rank, place| Ok(rank.min(self.measure(*place)?)))?;
            if best.admits(rank) {
                best.add(rank, hit.document);
            }
        }
        Ok(Found { best, ranked: found.ranked })
    }

    /// The owner of a vector, if it may be a hit.
    #[inline]
    fn candidate(&self, place: Place) -> Option<Owner> {
        self.index.store.owner(place).filter(|owner| (self.filter)(owner.document))
    }

    /// Adds a document for an admitted vector. One with several vectors is added once, with the best of them all.
    fn add(&mut self, found: &mut Found, owner: Owner, mut rank: u64) -> Result<(), Stopped> {
        if !owner.is_alone {
            let store = &self.index.store;
            let places = store.places(owner.document);
            if !found.ranked.get_or_insert_with(|| Seen::new(store.len())).insert(places[0]) {
                return Ok(());
            }
            for place in places {
                rank = rank.min(self.measure(*place)?);
            }
        }
        found.best.add(rank, owner.document);
        Ok(())
    }

    /// Scans the places from `start` on, and returns the first `count` hits with their ties.
    fn finish(mut self, mut found: Found, start: Place, count: usize) -> Result<Vec<Hit>, Stopped> {
        let store = &self.index.store;
        self.scan(&mut found, start..store.first_degenerate())?;
        // Only a dot product can put a degenerate vector before a finite distance.
        if self.index.format().metric() == Metric::InnerProduct || found.best.admits(rank_of(f64::INFINITY)) {
            self.scan(&mut found, store.first_degenerate()..store.len())?;
        }
        self.report()?;
        Ok(found.best.into_hits(count))
    }

    /// Whether the front of a vector proves that it is no hit.
    #[inline]
    fn is_ruled_out(&self, found: &Found, place: Place) -> bool {
        if self.probe.is_none() {
            return false;
        }
        let store = &self.index.store;
        self.request_front((place + SCANNED_AHEAD).min(store.len() - 1));
        self.estimate(store.front(place)).is_some_and(|it| !found.best.admits(rank_of(it.least)))
    }

    fn scan(&mut self, found: &mut Found, places: Range<Place>) -> Result<(), Stopped> {
        for place in places {
            let Some(owner) = self.candidate(place) else {
                self.spend(1)?;
                continue;
            };
            if self.is_ruled_out(found, place) {
                self.spend(self.distance_steps)?;
                continue;
            }
            let rank = self.measure(place)?;
            if found.best.admits(rank) {
                self.add(found, owner, rank)?;
            }
        }
        Ok(())
    }

    /// Walks through the upper layers, and returns the node at which the search of the bottom one begins.
    fn descend(&mut self) -> Result<NodeId, Stopped> {
        let (graph, store) = (&self.index.graph, &self.index.store);
        let entry = graph.entry().expect("an empty graph is not worth a walk");
        let mut nearest = (self.walked_rank(entry, store.front(entry)), entry);
        for layer in (1..=graph.top_level()).rev() {
            let is_wide = layer == 1 && self.index.format().metric() == Metric::InnerProduct;
            nearest = self.search_upper(layer, nearest, if is_wide { INNER_PRODUCT_DESCENT_WIDTH } else { 1 })?;
        }
        Ok(nearest.1)
    }

    /// The best node that a walk with `width` nodes in view finds in an upper layer, with its rank.
    fn search_upper(&mut self, layer: usize, start: (u64, NodeId), width: usize) -> Result<(u64, NodeId), Stopped> {
        // The best come first, each with whether its links have been followed.
        let (index, mut beam) = (self.index, vec![(start, false)]);
        while let Some(((_, node), is_followed)) = beam.iter_mut().find(|(_, is_followed)| !is_followed) {
            *is_followed = true;
            let links = index.graph.links().of(*node, layer);
            self.spend(links.len() * self.distance_steps)?;
            links.iter().for_each(|link| self.request_front(link.node));
            for link in links {
                let met = (self.walked_rank(link.node, index.store.front(link.node)), link.node);
                if let Err(place) = beam.binary_search_by_key(&met, |(known, _)| *known)
                    && place < width
                {
                    beam.truncate(width - 1);
                    beam.insert(place, (met, false));
                }
            }
        }
        Ok(beam[0].0)
    }

    /// Follows links for as long as they may lead to better hits. Returns false if it has given up, because it has met so many nodes
    /// that a scan is quicker.
    fn walk(&mut self, found: &mut Found, mut guide: Guide) -> Result<bool, Stopped> {
        let mut walk = Walk::new(self.index, self.descend()?);
        while walk.met <= self.index.linked() as usize / 2 {
            self.spend(walk.fresh.len() * (self.distance_steps + LINKED_NODE_STEPS))?;
            for (at, (node, front)) in walk.fresh.iter().enumerate() {
                if let Some((later, front)) = walk.fresh[at..].get(walk.ahead) {
                    self.request(*later, front);
                }
                let rank = self.walked_rank(*node, front);
                let is_guided = guide.meet(rank, *node);
                if is_guided || found.best.is_improved_by(rank) {
                    walk.frontier.push(Reverse((rank, *node)));
                }
                if found.best.admits(rank)
                    && let Some(owner) = self.candidate(*node)
                {
                    self.add(found, owner, rank)?;
                }
            }
            let is_promising = |rank| found.best.admits(rank) || guide.admits(rank);
            match walk.frontier.pop() {
                Some(Reverse((rank, node))) if is_promising(rank) => walk.expand(node, self),
                Some(_) | None => return Ok(true),
            }
        }
        Ok(false)
    }
}

/// The state of a walk through the bottom layer.
struct Walk<'a> {
    index: &'a FieldIndex,
    seen: Seen,
    met: usize,
    /// How many rows are requested before the first is needed.
    ahead: usize,
    /// The nodes whose links have yet to be followed, with their ranks.
    frontier: BinaryHeap<Reverse<(u64, NodeId)>>,
    /// The nodes that the last step has seen for the first time, with the fronts of their rows.
    fresh: Vec<(NodeId, &'a [u8])>,
}

impl<'a> Walk<'a> {
    fn new(index: &'a FieldIndex, start: NodeId) -> Self {
        let mut seen = Seen::new(index.linked());
        seen.insert(start);
        let fresh = vec![(start, index.store.front(start))];
        let ahead = index.layout.prefetched_ahead();
        Self { index, seen, met: 1, ahead, frontier: BinaryHeap::with_capacity(256), fresh }
    }

    /// Follows the links of a node.
    fn expand(&mut self, node: NodeId, search: &Search<'_>) {
        let links = self.index.graph.links();
        self.fresh.clear();
        for link in links.of(node, 0) {
            if self.seen.insert(link.node) {
                let front = self.index.store.front(link.node);
                if self.fresh.len() < self.ahead {
                    search.request(link.node, front);
                }
                self.fresh.push((link.node, front));
            }
        }
        self.met += self.fresh.len();
        if let Some(Reverse((_, next))) = self.frontier.peek() {
            prefetch(links.of(*next, 0));
        }
    }
}
