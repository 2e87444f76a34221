//! The vectors of a field: how they are read, how they are kept, and how far apart they are.

use super::halves::{narrow_to_brain, narrow_to_half, widen_brain, widen_half};
use super::sums;
use crate::distance::{dot_bytes, dot_floats};

/// The largest `DIM`. Sums over bytes then fit into 32 bits.
pub const DIMENSION_MAX: usize = 32_768;
/// The bytes of a vector that are compared in one step.
const BYTES_PER_STEP: usize = 384;
const NORM_BYTES: usize = size_of::<f32>();

/// `TYPE`. Hints store these numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElementType {
    /// `FLOAT32`
    Float32 = 0,
    /// `FLOAT64`
    Float64 = 1,
    /// `FLOAT16`
    Float16 = 2,
    /// `BFLOAT16`
    BFloat16 = 3,
    /// `INT8`
    Int8 = 4,
    /// `UINT8`
    Uint8 = 5,
}

impl ElementType {
    /// All types.
    pub const ALL: [Self; 6] = [Self::Float32, Self::Float64, Self::Float16, Self::BFloat16, Self::Int8, Self::Uint8];

    /// The type with this name, in any letter case.
    #[must_use]
    pub fn named(name: &[u8]) -> Option<Self> {
        Self::ALL.into_iter().find(|element| name.eq_ignore_ascii_case(element.name().as_bytes()))
    }

    /// Its name in `FT.CREATE`.
    #[must_use]
    pub fn name(self) -> &'static str {
        ["FLOAT32", "FLOAT64", "FLOAT16", "BFLOAT16", "INT8", "UINT8"][self as usize]
    }

    fn bytes(self) -> usize {
        match self {
            Self::Float64 => 8,
            Self::Float32 => 4,
            Self::Float16 | Self::BFloat16 => 2,
            Self::Int8 | Self::Uint8 => 1,
        }
    }

    /// Whether a number can be stored. A float type rounds any number.
    fn holds(self, number: f64) -> bool {
        match self {
            Self::Float32 | Self::Float64 | Self::Float16 | Self::BFloat16 => true,
            Self::Int8 => f64::from(number as i8) == number,
            Self::Uint8 => f64::from(number as u8) == number,
        }
    }

    fn decode(self, blob: &[u8]) -> Vec<f64> {
        let pairs = || blob.as_chunks().0.iter().map(|bytes| u16::from_le_bytes(*bytes));
        match self {
            Self::Float32 => blob.as_chunks().0.iter().map(|bytes| f32::from_le_bytes(*bytes).into()).collect(),
            Self::Float64 => blob.as_chunks().0.iter().map(|bytes| f64::from_le_bytes(*bytes)).collect(),
            Self::Float16 => pairs().map(|bits| widen_half(bits).into()).collect(),
            Self::BFloat16 => pairs().map(|bits| widen_brain(bits).into()).collect(),
            Self::Int8 => blob.iter().map(|byte| (*byte as i8).into()).collect(),
            Self::Uint8 => blob.iter().map(|byte| (*byte).into()).collect(),
        }
    }

    fn encode(self, numbers: &[f64]) -> Vec<u8> {
        let floats = numbers.iter().map(|number| *number as f32);
        match self {
            Self::Float32 => floats.flat_map(f32::to_le_bytes).collect(),
            Self::Float64 => numbers.iter().flat_map(|number| number.to_le_bytes()).collect(),
            Self::Float16 => floats.flat_map(|float| narrow_to_half(float).to_le_bytes()).collect(),
            Self::BFloat16 => floats.flat_map(|float| narrow_to_brain(float).to_le_bytes()).collect(),
            Self::Int8 | Self::Uint8 => floats.map(|float| float as i16 as u8).collect(),
        }
    }
}

/// `DISTANCE_METRIC`. Hints store these numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Metric {
    /// `L2`: the square of the Euclidean distance.
    L2 = 0,
    /// `IP`: 1 minus the dot product, which may be negative.
    InnerProduct = 1,
    /// `COSINE`: 1 minus the cosine. It is NaN for a vector of zeros.
    Cosine = 2,
}

impl Metric {
    /// All metrics.
    pub const ALL: [Self; 3] = [Self::L2, Self::InnerProduct, Self::Cosine];

    /// The metric with this name, in any letter case.
    #[must_use]
    pub fn named(name: &[u8]) -> Option<Self> {
        Self::ALL.into_iter().find(|metric| name.eq_ignore_ascii_case(metric.name().as_bytes()))
    }

    /// Its name in `FT.CREATE`.
    #[must_use]
    pub fn name(self) -> &'static str {
        ["L2", "IP", "COSINE"][self as usize]
    }
}

/// The parameter with this name in `FT.CREATE` is out of range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0} is outside acceptable bounds")]
pub struct ParameterError(pub &'static str);

/// Why a value is no vector of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VectorError {
    /// A blob has the wrong size. The text is the end of Redis's error for a query.
    #[error("vector blob size ({given}) does not match index's expected size ({expected}).")]
    BlobSize {
        /// Its bytes.
        given: usize,
        /// The bytes of a vector.
        expected: usize,
    },
    /// An array has the wrong length.
    #[error("a vector has {given} elements, but the index expects {expected}")]
    Dimension {
        /// Its numbers.
        given: usize,
        /// `DIM`.
        expected: usize,
    },
    /// The number at this position has a fraction or is out of range, and the type is an integer.
    #[error("element {0} of a vector does not fit the type of the index")]
    Element(usize),
}

/// A vector as an index keeps it. It must be given only to indexes of the [`Format`] that made it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vector(pub(super) Vec<u8>);

/// `TYPE`, `DISTANCE_METRIC` and `DIM`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Format {
    element: ElementType,
    metric: Metric,
    dimension: usize,
}

impl Format {
    /// The dimension must be from 1 to [`DIMENSION_MAX`].
    pub fn new(element: ElementType, metric: Metric, dimension: usize) -> Result<Self, ParameterError> {
        let is_valid = (1..=DIMENSION_MAX).contains(&dimension);
        is_valid.then_some(Self { element, metric, dimension }).ok_or(ParameterError("DIM"))
    }

    /// `TYPE`.
    #[must_use]
    pub fn element(&self) -> ElementType {
        self.element
    }

    /// `DISTANCE_METRIC`.
    #[must_use]
    pub fn metric(&self) -> Metric {
        self.metric
    }

    /// `DIM`.
    #[must_use]
    pub fn dimension(&self) -> usize {
        self.dimension
    }

    /// The size that a blob must have.
    #[must_use]
    pub fn blob_bytes(&self) -> usize {
        self.dimension * self.element.bytes()
    }

    /// The steps that one distance takes.
    #[must_use]
    pub fn distance_steps(&self) -> usize {
        1 + self.blob_bytes() / BYTES_PER_STEP
    }

    /// Reads little-endian elements: a field of a hash, or the parameter of a query.
    pub fn parse_blob(&self, blob: &[u8]) -> Result<Vector, VectorError> {
        if blob.len() != self.blob_bytes() {
            return Err(VectorError::BlobSize { given: blob.len(), expected: self.blob_bytes() });
        }
        Ok(self.prepare(blob.to_vec()))
    }

    /// The same for a blob of another type, whose elements are rounded to this format's.
    pub fn parse_blob_of(&self, element: ElementType, blob: &[u8]) -> Result<Vector, VectorError> {
        let expected = self.dimension * element.bytes();
        if blob.len() != expected {
            return Err(VectorError::BlobSize { given: blob.len(), expected });
        }
        if element == self.element { self.parse_blob(blob) } else { self.parse_numbers(&element.decode(blob)) }
    }

    /// Reads the numbers of a JSON array.
    pub fn parse_numbers(&self, numbers: &[f64]) -> Result<Vector, VectorError> {
        if numbers.len() != self.dimension {
            return Err(VectorError::Dimension { given: numbers.len(), expected: self.dimension });
        }
        if let Some(position) = numbers.iter().position(|number| !self.element.holds(*number)) {
            return Err(VectorError::Element(position));
        }
        Ok(self.prepare(self.element.encode(numbers)))
    }

    /// The distance between two vectors of this format.
    #[must_use]
    pub fn distance(&self, a: &Vector, b: &Vector) -> f64 {
        self.between(self.row_of(a), self.row_of(b))
    }

    pub(super) fn row_of<'a>(&self, vector: &'a Vector) -> &'a [u8] {
        assert_eq!(vector.0.len(), self.row_bytes(), "the vector has another format");
        &vector.0
    }

    pub(super) fn row_bytes(&self) -> usize {
        self.blob_bytes() + if self.keeps_norm() { NORM_BYTES } else { 0 }
    }

    /// Integers cannot be scaled to length 1, so their length follows them.
    fn keeps_norm(&self) -> bool {
        self.metric == Metric::Cosine && self.element.bytes() == 1
    }

    /// Under COSINE a vector is scaled to length 1 and rounded to its type again, as in Redis.
    fn prepare(&self, mut blob: Vec<u8>) -> Vector {
        if self.metric != Metric::Cosine {
            return Vector(blob);
        }
        let mut numbers = self.element.decode(&blob);
        let norm = numbers.iter().map(|x| x * x).sum::<f64>().sqrt();
        if self.keeps_norm() {
            blob.extend((norm as f32).to_le_bytes());
            return Vector(blob);
        }
        let norm = if self.element == ElementType::Float64 { norm } else { f64::from(norm as f32) };
        if norm > 0.0 && numbers.iter().all(|x| x.is_finite()) {
            numbers.iter_mut().for_each(|x| *x /= norm);
            return Vector(self.element.encode(&numbers));
        }
        // Processors differ in the NaN that a division gives, and digests must not. These bits are a NaN in every float type.
        blob.fill(0xff);
        Vector(blob)
    }

    /// The format whose distances choose the links of a graph. Under IP they are [scaled](super::linking::Distances) further.
    pub(super) fn for_links(self) -> Self {
        if self.metric == Metric::InnerProduct { Self { metric: Metric::L2, ..self } } else { self }
    }

    #[inline]
    pub(super) fn between(&self, a: &[u8], b: &[u8]) -> f64 {
        if self.metric == Metric::L2 {
            return self.squared_distance(a, b);
        }
        let dot = self.dot(a, b);
        if self.element == ElementType::Float64 { 1.0 - dot } else { f64::from(1.0 - dot as f32) }
    }

    #[inline]
    pub(super) fn dot(&self, a: &[u8], b: &[u8]) -> f64 {
        f64::from(match self.element {
            ElementType::Float32 => dot_floats(a, b),
            ElementType::Float64 => return sums::dot_doubles(a, b),
            ElementType::Float16 => sums::dot_halves(a, b),
            ElementType::BFloat16 => sums::dot_brains(a, b),
            ElementType::Int8 => self.scaled_dot(a, b, dot_bytes),
            ElementType::Uint8 => self.scaled_dot(a, b, sums::dot_unsigned),
        })
    }

    fn squared_distance(&self, a: &[u8], b: &[u8]) -> f64 {
        f64::from(match self.element {
            ElementType::Float32 => sums::squares_floats(a, b),
            ElementType::Float64 => return sums::squares_doubles(a, b),
            ElementType::Float16 => sums::squares_halves(a, b),
            ElementType::BFloat16 => sums::squares_brains(a, b),
            ElementType::Int8 => sums::squares_signed(a, b) as f32,
            ElementType::Uint8 => sums::squares_unsigned(a, b) as f32,
        })
    }

    /// The dot product of integers, divided by their lengths if the rows have them.
    fn scaled_dot(&self, a: &[u8], b: &[u8], dot: fn(&[u8], &[u8]) -> i32) -> f32 {
        let ((a, a_norm), (b, b_norm)) = (a.split_at(self.dimension), b.split_at(self.dimension));
        let norm = |bytes: &[u8]| bytes.try_into().map_or(1.0, f32::from_le_bytes);
        dot(a, b) as f32 / (norm(a_norm) * norm(b_norm))
    }
}
