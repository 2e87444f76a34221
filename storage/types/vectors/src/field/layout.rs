//! How an index keeps its vectors in rows, and the exact and estimated distances between rows.
//!
//! A walk through a graph mostly waits for memory. So a graph of long `FLOAT32` vectors keeps them [split](super::split), and finds
//! its way by their upper halves. Any other vector is the front of its row, and always gets its exact distance.

use super::format::{ElementType, Format, Metric, Vector};
use super::row_table::{OwnedRow, Row};
use super::split;
use crate::distance::prefetch;
use simurgh_processor::prefetch::prefetch_up_to;
use std::borrow::Cow;

/// Splitting a shorter vector saves no time.
const SPLIT_DIMENSION_MIN: usize = 256;
/// Vectors that are nearer to each other than this many times the largest error get their exact distance.
const ERRORS_APART_MIN: f32 = 16.0;
/// The excess covers the rounding of the lengths and of both sums, even at the largest dimension.
const ERROR_MARGIN: f32 = 1.5;
/// Under IP the error follows the longer vector, and would hide the differences between much shorter ones.
const LENGTH_RATIO_MAX: f32 = 2.0;
/// The processor finds the rest of a longer front by itself.
const PREFETCHED_FRONT_BYTES: usize = 1024;
/// A request for more fronts would stall the core, when it could compute an estimate.
const PREFETCHED_FRONTS: usize = 2;

/// A query with its length.
#[derive(Clone, Copy)]
pub struct Probe<'a> {
    floats: &'a [u8],
    length: f32,
}

/// What the front of a row tells about its distance.
#[derive(Clone, Copy, Debug)]
pub struct Estimate {
    pub likely: f64,
    /// The exact distance is not below this.
    pub least: f64,
}

#[derive(Clone, Copy, Debug)]
pub struct Layout {
    pub format: Format,
    is_split: bool,
}

impl Layout {
    pub fn new(format: Format, has_graph: bool) -> Self {
        let fits = format.dimension() >= SPLIT_DIMENSION_MIN && format.dimension().is_multiple_of(split::BLOCK);
        Self { format, is_split: has_graph && fits && format.element() == ElementType::Float32 }
    }

    /// The same rows, with the distances of [`Format::for_links`].
    pub fn for_links(self) -> Self {
        Self { format: self.format.for_links(), ..self }
    }

    pub fn distance_steps(&self) -> usize {
        self.format.distance_steps()
    }

    /// The bytes of a row's front and of its back.
    pub fn part_bytes(&self) -> (usize, usize) {
        let bytes = self.format.row_bytes();
        if self.is_split { (split::LENGTH_BYTES + bytes / 2, bytes / 2) } else { (bytes, 0) }
    }

    pub fn row_of(&self, vector: &Vector) -> OwnedRow {
        let bytes = self.format.row_of(vector);
        if self.is_split { split::split(bytes) } else { Row { front: bytes, back: &[] }.copied() }
    }

    /// The bytes of the [`Vector`] that a row was made of. Digests and hints use these, so they do not depend on the layout.
    pub fn vector_bytes<'a>(&self, row: Row<'a>) -> Cow<'a, [u8]> {
        if self.is_split { split::join(row).into() } else { row.front.into() }
    }

    /// The exact distance from a query. It has the same bits in any layout.
    #[inline]
    pub fn distance(&self, query: &Vector, row: Row<'_>) -> f64 {
        let query = self.format.row_of(query);
        match self.format.metric() {
            _ if !self.is_split => self.format.between(query, row.front),
            Metric::L2 => split::squares_from_floats(query, row).into(),
            Metric::InnerProduct | Metric::Cosine => (1.0 - split::dot_from_floats(query, row)).into(),
        }
    }

    /// The same between two rows.
    pub fn between(&self, a: Row<'_>, b: Row<'_>) -> f64 {
        match self.format.metric() {
            _ if !self.is_split => self.format.between(a.front, b.front),
            Metric::L2 => split::squares(a, b).into(),
            Metric::InnerProduct | Metric::Cosine => (1.0 - split::dot(a, b)).into(),
        }
    }

    /// About the distance between two rows, by their fronts. It has the same bits in both directions. It is `None` if its error
    /// could matter.
    #[inline]
    pub fn estimate_between(&self, a: &[u8], b: &[u8]) -> Option<f64> {
        if !self.is_split {
            return Some(self.format.between(a, b));
        }
        Some(self.estimate_of(split::rough_squares(a, b), split::length(a), split::length(b))?.likely)
    }

    /// The squared length of a row with this front.
    #[inline]
    pub fn squared_length(&self, front: &[u8]) -> f64 {
        if self.is_split { f64::from(split::length(front)).powi(2) } else { self.format.dot(front, front) }
    }

    /// What [`Self::estimate`] needs of a query. It is `None` if the rows are not split.
    pub fn probe<'a>(&self, query: &'a Vector) -> Option<Probe<'a>> {
        let floats = self.format.row_of(query);
        self.is_split.then(|| Probe { floats, length: split::length_of_floats(floats) })
    }

    /// About the distance from a query to a row with this front. It is `None` if its error could matter.
    #[inline]
    pub fn estimate(&self, probe: Probe<'_>, front: &[u8]) -> Option<Estimate> {
        self.estimate_of(split::rough_squares_from_floats(probe.floats, front), probe.length, split::length(front))
    }

    /// `a` and `b` are the lengths. All metrics follow from the squared differences, whose error shrinks as vectors come nearer.
    /// That of a dot product does not.
    #[inline]
    fn estimate_of(&self, squares: f32, a: f32, b: f32) -> Option<Estimate> {
        let (metric, error) = (self.format.metric(), split::ERROR_MAX * (a + b));
        let distance = |squares: f32| match metric {
            Metric::L2 => squares,
            Metric::InnerProduct | Metric::Cosine => 1.0 - (a * a + b * b - squares) / 2.0,
        };
        let is_lopsided = metric != Metric::L2 && a.max(b) > LENGTH_RATIO_MAX * a.min(b);
        let (apart_min, least) = (ERRORS_APART_MIN * error, squares.sqrt() - ERROR_MARGIN * error);
        (squares > apart_min * apart_min && !is_lopsided)
            .then(|| Estimate { likely: distance(squares).into(), least: distance(least * least).into() })
    }

    /// How many rows a walk requests before it needs the first.
    pub fn prefetched_ahead(&self) -> usize {
        if self.is_split { PREFETCHED_FRONTS } else { usize::MAX }
    }

    /// Begins to load the front of a row.
    #[inline]
    pub fn prefetch_front(&self, front: &[u8]) {
        if self.is_split { prefetch_up_to(front, PREFETCHED_FRONT_BYTES) } else { prefetch(front) }
    }
}
