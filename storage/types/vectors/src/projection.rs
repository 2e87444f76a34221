//! The matrix by which `REDUCE` maps vectors to fewer dimensions.

use crate::distance::dot_floats;
use crate::rows::Rows;

/// A matrix of little-endian `f32`, with one row for each output.
#[derive(Clone, Debug)]
pub struct Projection {
    pub inputs: usize,
    pub rows: Rows<u8>,
}

impl Projection {
    /// A matrix that has no rows yet.
    pub fn empty(inputs: usize) -> Self {
        Self { inputs, rows: Rows::new(4 * inputs) }
    }

    /// The first rows of a Hadamard matrix. Redis uses the same, so a replica of either server gets the same vectors.
    pub fn hadamard(inputs: usize, outputs: usize) -> Self {
        let size = 1.0 / (inputs as f32).sqrt();
        let entries = [size.to_le_bytes(), (-size).to_le_bytes()];
        let mut projection = Self::empty(inputs);
        for row in 0..outputs {
            let row: Vec<_> = (0..inputs).map(|column| entries[(row & column).count_ones() as usize % 2]).collect();
            projection.rows.push(row.as_flattened());
        }
        projection
    }

    pub fn apply(&self, vector: &[f32]) -> Vec<f32> {
        let vector: Vec<_> = vector.iter().map(|x| x.to_le_bytes()).collect();
        (0..self.rows.len()).map(|row| dot_floats(self.rows.row(row), vector.as_flattened())).collect()
    }

    pub fn duplicate(&self) -> Self {
        Self { inputs: self.inputs, rows: self.rows.duplicate(|byte| *byte) }
    }
}
