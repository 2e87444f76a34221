//! The vectors of a set in their stored precision, and the cosine distance between them.

use crate::distance::{differing_bits, dot_bytes, dot_floats, prefetch};
use crate::graph::{NodeId, Space, Target};
use crate::rows::Rows;

/// The most components of a vector.
pub const DIMENSION_MAX: usize = 65_536;
/// The distance between opposite vectors.
const DISTANCE_MAX: f32 = 2.0;
/// A row begins with the range and the norm.
const HEAD: usize = 8;

/// How precisely vectors are kept. The numbers are those of the stored form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantization {
    /// Four bytes for a component: `NOQUANT`.
    Floats = 0,
    /// One byte for a component: `Q8`.
    Bytes = 1,
    /// The sign of a component: `BIN`.
    Bits = 2,
}

impl Quantization {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Floats => "f32",
            Self::Bytes => "int8",
            Self::Bits => "bin",
        }
    }

    pub(crate) fn code_bytes(self, dimension: usize) -> usize {
        match self {
            Self::Floats => 4 * dimension,
            Self::Bytes => dimension,
            Self::Bits => 8 * dimension.div_ceil(64),
        }
    }
}

/// One vector, scaled to length 1 and quantized.
#[derive(Clone, Copy)]
pub struct Code<'a>(&'a [u8]);

impl<'a> Code<'a> {
    /// The largest magnitude among the scaled components.
    #[inline]
    pub fn range(self) -> f32 {
        f32::from_le_bytes(self.0.as_chunks().0[0])
    }

    /// The length of the vector as it was given.
    pub fn norm(self) -> f32 {
        f32::from_le_bytes(self.0.as_chunks().0[1])
    }

    #[inline]
    pub fn components(self) -> &'a [u8] {
        &self.0[HEAD..]
    }

    /// Whether both have the same distance to every vector.
    pub fn has_direction_of(self, other: Code<'_>) -> bool {
        self.range().to_bits() == other.range().to_bits() && self.components() == other.components()
    }
}

/// A [`Code`] that is not in a set.
pub struct OwnedCode(Vec<u8>);

impl OwnedCode {
    pub fn from_parts(range: f32, norm: f32, components: &[u8]) -> Self {
        Self([&range.to_le_bytes(), &norm.to_le_bytes(), components].concat())
    }

    pub fn code(&self) -> Code<'_> {
        Code(&self.0)
    }
}

/// The length of a vector, or 1 for a vector of zeros. Summed in groups of four, it has the bits that Redis stores.
pub fn norm_of(vector: &[f32]) -> f32 {
    let (groups, rest) = vector.as_chunks::<4>();
    let groups = groups.iter().map(|group| group.iter().map(|x| x * x).sum());
    let squares: f32 = groups.chain(rest.iter().map(|x| x * x)).sum();
    if squares == 0.0 { 1.0 } else { squares.sqrt() }
}

/// The vectors of a set, by their nodes.
#[derive(Clone, Debug)]
pub struct Codes {
    pub quantization: Quantization,
    pub dimension: usize,
    rows: Rows<u8>,
}

impl Codes {
    pub fn new(quantization: Quantization, dimension: usize) -> Self {
        Self { quantization, dimension, rows: Rows::new(HEAD + quantization.code_bytes(dimension)) }
    }

    pub fn bytes(&self) -> usize {
        self.rows.bytes()
    }

    pub fn duplicate(&self) -> Self {
        Self { rows: self.rows.duplicate(|byte| *byte), ..*self }
    }

    #[inline]
    pub fn get(&self, node: NodeId) -> Code<'_> {
        Code(self.rows.row(node))
    }

    pub fn set(&mut self, node: NodeId, code: Code<'_>) {
        self.rows.row_mut(node).copy_from_slice(code.0);
    }

    pub fn push(&mut self, code: Code<'_>) {
        self.rows.push(code.0);
    }

    pub fn swap_remove(&mut self, node: NodeId) {
        self.rows.swap_remove(node);
    }

    pub fn encode(&self, vector: &[f32]) -> OwnedCode {
        assert_eq!(vector.len(), self.dimension);
        let norm = norm_of(vector);
        let unit: Vec<f32> = vector.iter().map(|x| x / norm).collect();
        let range = unit.iter().fold(0.0_f32, |range, x| range.max(x.abs()));
        let scale = if range == 0.0 { 0.0 } else { 127.0 / range };
        let signs = |word: &[f32]| word.iter().rev().fold(0_u64, |bits, x| bits << 1 | u64::from(*x > 0.0));
        let (range, components): (f32, Vec<u8>) = match self.quantization {
            Quantization::Floats => (0.0, unit.iter().flat_map(|x| x.to_le_bytes()).collect()),
            Quantization::Bytes => (range, unit.iter().map(|x| (x * scale).round() as i8 as u8).collect()),
            Quantization::Bits => (0.0, unit.chunks(64).flat_map(|word| signs(word).to_le_bytes()).collect()),
        };
        OwnedCode::from_parts(range, norm, &components)
    }

    /// The vector as far as its code tells it. Of a binary one only the signs are left.
    pub fn decode(&self, code: Code<'_>) -> Vec<f32> {
        let (bytes, range, norm) = (code.components(), code.range(), code.norm());
        let sign = |at: usize| if bytes[at / 8] >> (at % 8) & 1 == 1 { 1.0 } else { -1.0 };
        match self.quantization {
            Quantization::Floats => bytes.as_chunks().0.iter().map(|x| f32::from_le_bytes(*x) * norm).collect(),
            Quantization::Bytes => bytes.iter().map(|x| f32::from(*x as i8) * range / 127.0 * norm).collect(),
            Quantization::Bits => (0..self.dimension).map(sign).collect(),
        }
    }

    /// From 0 for the same direction to 2 for the opposite one, also if a vector holds NaN.
    #[inline]
    pub fn distance(&self, a: Code<'_>, b: Code<'_>) -> f32 {
        let (x, y) = (a.components(), b.components());
        let distance = match self.quantization {
            Quantization::Floats => 1.0 - dot_floats(x, y),
            Quantization::Bytes => 1.0 - dot_bytes(x, y) as f32 * ((a.range() / 127.0) * (b.range() / 127.0)),
            Quantization::Bits => differing_bits(x, y) as f32 * 2.0 / self.dimension as f32,
        };
        if distance.is_nan() { DISTANCE_MAX } else { distance.clamp(0.0, DISTANCE_MAX) }
    }
}

impl Space for Codes {
    fn between(&self, a: NodeId, b: NodeId) -> f32 {
        self.distance(self.get(a), self.get(b))
    }

    fn are_twins(&self, a: NodeId, b: NodeId) -> bool {
        self.get(a).components() == self.get(b).components()
    }
}

/// A vector whose neighbours are sought.
pub struct CodeTarget<'a> {
    pub codes: &'a Codes,
    pub code: Code<'a>,
}

impl Target for CodeTarget<'_> {
    #[inline]
    fn distance(&self, node: NodeId) -> f32 {
        self.codes.distance(self.code, self.codes.get(node))
    }

    #[inline]
    fn prefetch(&self, node: NodeId) {
        prefetch(self.codes.get(node).0);
    }
}
