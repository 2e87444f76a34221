//! The index of a field: its parameters, and the changes of its documents.

use super::format::{Format, ParameterError, Vector};
use super::layout::Layout;
use super::linking::Distances;
use super::row_table::Row;
use super::store::{Owner, Place, Store};
use crate::graph::{Graph, require};
use std::borrow::Cow;
use std::sync::Weak;
use xxhash_rust::xxh3::xxh3_128_with_seed;

/// The largest `M`.
pub const M_MAX: usize = 4096;
/// The largest `EF_CONSTRUCTION`. It bounds the work of linking one vector.
pub const EF_CONSTRUCTION_MAX: usize = 65_536;
/// A graph with fewer links falls apart, so a smaller `M` is raised to this.
const M_MIN: usize = 4;

/// The parameters of a graph. The default ones are Redis's.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Hnsw {
    /// `M`: the links of a node in an upper layer, from 1 to [`M_MAX`]. The bottom layer has twice as many.
    pub m: usize,
    /// `EF_CONSTRUCTION`: among how many near nodes links are chosen, from 1 to [`EF_CONSTRUCTION_MAX`].
    pub ef_construction: usize,
    /// `EF_RUNTIME`: how many near documents a search keeps in view, at least 1.
    pub ef_runtime: usize,
    /// `EPSILON`: by what share of its radius a search looks beyond it, at least 0.
    pub epsilon: f64,
}

impl Default for Hnsw {
    fn default() -> Self {
        Self { m: 16, ef_construction: 200, ef_runtime: 10, epsilon: 0.01 }
    }
}

impl Hnsw {
    fn check(&self) -> Result<(), ParameterError> {
        require((1..=M_MAX).contains(&self.m), "M")
            .and(require((1..=EF_CONSTRUCTION_MAX).contains(&self.ef_construction), "EF_CONSTRUCTION"))
            .and(require(self.ef_runtime > 0, "EF_RUNTIME"))
            .and(require(self.epsilon >= 0.0, "EPSILON"))
            .map_err(ParameterError)
    }
}

/// How a field is searched.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Algorithm {
    /// `FLAT`: all vectors are compared.
    Flat,
    /// `HNSW`: a graph leads to the nearest ones.
    Hnsw(Hnsw),
}

/// The vectors of one field, by document.
///
/// A clone takes constant time, and later changes leave it alone. Dropping the last copy of a large index frees many allocations.
#[derive(Clone, Debug)]
pub struct FieldIndex {
    pub(super) layout: Layout,
    pub(super) algorithm: Algorithm,
    pub(super) store: Store,
    /// It stays empty under FLAT.
    pub(super) graph: Graph,
    /// Set while the graph is a part of a hint, and so unfit for searches. It tells whether the [`super::Adoption`] still exists.
    pub(super) adoption: Option<Weak<()>>,
}

impl FieldIndex {
    /// Makes an empty index.
    pub fn new(format: Format, algorithm: Algorithm) -> Result<Self, ParameterError> {
        let m = match algorithm {
            Algorithm::Flat => M_MIN,
            Algorithm::Hnsw(hnsw) => hnsw.check().map(|()| hnsw.m.max(M_MIN))?,
        };
        let layout = Layout::new(format, algorithm != Algorithm::Flat);
        let store = Store::new(layout.part_bytes());
        Ok(Self { layout, algorithm, store, graph: Graph::new(m), adoption: None })
    }

    /// What reads its vectors and queries.
    #[must_use]
    pub fn format(&self) -> Format {
        self.layout.format
    }

    /// What it was made with.
    #[must_use]
    pub fn algorithm(&self) -> Algorithm {
        self.algorithm
    }

    /// The number of documents.
    #[must_use]
    pub fn documents(&self) -> usize {
        self.store.documents() as usize
    }

    /// The number of the documents' vectors.
    #[must_use]
    pub fn vectors(&self) -> usize {
        (self.store.len() - self.store.removed().len()) as usize
    }

    /// The number of vectors that wait to be linked. Under FLAT it is 0.
    #[must_use]
    pub fn pending(&self) -> usize {
        if self.algorithm == Algorithm::Flat { 0 } else { (self.store.first_degenerate() - self.linked()) as usize }
    }

    /// Whether a document has a vector.
    #[must_use]
    pub fn contains(&self, document: u32) -> bool {
        !self.store.places(document).is_empty()
    }

    /// The memory beside this struct, in size classes. O(1).
    ///
    /// A removed vector counts as freed at once, with its share of its page and of the graph.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let kept_nodes = self.linked().saturating_sub(self.store.removed().len());
        let graph = self.graph.bytes() as u128 * u128::from(kept_nodes) / u128::from(self.linked().max(1));
        self.store.bytes() + graph as usize
    }

    /// A hash of a document's vectors in their order. It is the same on every machine, whatever is linked.
    #[must_use]
    pub fn digest(&self, document: u32) -> Option<u128> {
        let rows = self.store.places(document).iter().map(|place| self.vector_bytes(*place));
        self.contains(document).then(|| rows.fold(0, |hash, row| xxh3_128_with_seed(&row, hash as u64)))
    }

    /// Sets the vectors of a document. One that it already has at the same position keeps its node, and the others are pending.
    ///
    /// `level_seed` decides how high their nodes rise. It should differ between documents, as a hash of the key does.
    pub fn insert(&mut self, document: u32, vectors: &[Vector], level_seed: u64) {
        self.replace(document, document, vectors, level_seed);
    }

    /// Removes the document `old` and [inserts](Self::insert) `new`, which takes over the nodes of unchanged vectors.
    pub fn replace(&mut self, old: u32, new: u32, vectors: &[Vector], level_seed: u64) {
        if old != new {
            self.remove(new);
        }
        let old_places = self.store.disown(old);
        if !vectors.is_empty() {
            self.store.open(new, vectors.len());
        }
        let mut added = Vec::new();
        for (vector, ordinal) in vectors.iter().zip(0..) {
            let (row, level) = (self.layout.row_of(vector), self.level_for(level_seed, ordinal));
            let owner = Owner { document: new, ordinal, level, is_alone: vectors.len() == 1 };
            match old_places.get(ordinal as usize).filter(|place| self.store.row(**place) == row.row()) {
                Some(place) => self.store.own(*place, Some(owner)),
                None => added.push((row, owner)),
            }
        }
        self.free_unlinked(old_places);
        for (row, owner) in added {
            self.store.add(row.row(), owner, self.is_degenerate(row.row()));
        }
    }

    /// Gives a document another number, and removes the document that had it. Returns false and changes nothing if `old` is unknown.
    pub fn renumber(&mut self, old: u32, new: u32) -> bool {
        if old == new || !self.contains(old) {
            return self.contains(old);
        }
        self.remove(new);
        let places = self.store.places(old).to_vec();
        self.store.open(new, places.len());
        let owners: Vec<_> = places.iter().map(|place| self.store.owner(*place)).collect();
        self.store.disown(old);
        for (place, owner) in places.into_iter().zip(owners) {
            self.store.own(place, owner.map(|owner| Owner { document: new, ..owner }));
        }
        true
    }

    /// Removes a document. Returns whether it had a vector.
    pub fn remove(&mut self, document: u32) -> bool {
        let places = self.store.disown(document);
        let existed = !places.is_empty();
        self.free_unlinked(places);
        existed
    }

    /// Checks that each vector is pending, linked or degenerate, that links are mutual, and that the bytes equal a recount.
    ///
    /// The error names the first fault. It takes as long as comparing each vector with its neighbours.
    pub fn audit(&self) -> Result<(), &'static str> {
        self.store.audit()?;
        require(self.linked() <= self.store.first_degenerate(), "a node has no vector")?;
        for place in 0..self.store.len() {
            let is_among_degenerate = place >= self.store.first_degenerate();
            require(self.is_degenerate(self.store.row(place)) == is_among_degenerate, "a vector is in the wrong part")?;
        }
        self.graph.audit(&Distances::new(self.layout, &self.store))
    }

    /// The number of nodes, the removed ones included.
    pub(super) fn linked(&self) -> u32 {
        self.graph.links().len()
    }

    pub(super) fn vector_bytes(&self, place: Place) -> Cow<'_, [u8]> {
        self.layout.vector_bytes(self.store.row(place))
    }

    fn is_degenerate(&self, row: Row<'_>) -> bool {
        self.algorithm != Algorithm::Flat && !self.layout.between(row, row).is_finite()
    }

    fn level_for(&self, seed: u64, ordinal: u32) -> u8 {
        self.graph.level_for([seed, ordinal.into()].map(u64::to_le_bytes).as_flattened()) as u8
    }

    /// Frees those of the places that are removed and need no mending. The last goes first, because freeing moves later places.
    fn free_unlinked(&mut self, mut places: Vec<Place>) {
        places.retain(|place| *place >= self.linked() && self.store.owner(*place).is_none());
        places.sort_unstable();
        places.into_iter().rev().for_each(|place| self.store.free(place));
    }
}
