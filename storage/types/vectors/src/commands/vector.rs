//! A vector among the arguments: `FP32 blob` or `VALUES count value ...`.

use super::{Outcome, integer_in};
use crate::codes::{DIMENSION_MAX, norm_of};
use simurgh_protocol::number::parse_f64;
use simurgh_protocol::{Args, CommandError};

pub(super) const INVALID: &str = "ERR invalid vector specification";

/// Where a vector stands. Its numbers are read only on demand, so an estimate of the request's work stays cheap.
#[derive(Clone, Copy)]
pub(crate) struct VectorArgument {
    start: usize,
    pub dimension: usize,
    /// The argument after it.
    pub end: usize,
}

impl VectorArgument {
    pub fn at(args: &Args<'_>, start: usize) -> Outcome<Self> {
        let word = args.get(start + 1).ok_or(CommandError::Text(INVALID))?;
        let (dimension, end) = if args.is(start, "FP32") && word.len().is_multiple_of(4) {
            (word.len() / 4, start + 2)
        } else if args.is(start, "VALUES") {
            let dimension = integer_in(word, 1..=DIMENSION_MAX, INVALID)?;
            (dimension, start + 2 + dimension)
        } else {
            return Err(CommandError::Text(INVALID));
        };
        let is_valid = (1..=DIMENSION_MAX).contains(&dimension) && end <= args.len();
        is_valid.then_some(Self { start, dimension, end }).ok_or(CommandError::Text(INVALID))
    }

    pub fn read(self, args: &Args<'_>) -> Outcome<Vec<f32>> {
        if args.is(self.start, "FP32") {
            return Ok(args.at(self.start + 1).as_chunks().0.iter().map(|x| f32::from_le_bytes(*x)).collect());
        }
        let numbers = (self.start + 2..self.end).map(|at| parse_f64(args.at(at)).map(|number| number as f32));
        numbers.collect::<Option<_>>().ok_or(CommandError::Text(INVALID))
    }
}

/// A vector without a finite length has no direction, and would be stored as NaN.
pub(super) fn check_finite(vector: &[f32]) -> Outcome {
    let error = CommandError::Text("ERR invalid vector specification: its length is not a finite 32-bit float");
    if norm_of(vector).is_finite() { Ok(()) } else { Err(error) }
}

pub(super) fn wrong_dimension(given: usize, stored: usize) -> CommandError {
    CommandError::Owned(format!("ERR Vector dimension mismatch - got {given} but set has {stored}"))
}

pub(super) fn wrong_input(given: usize, expected: usize) -> CommandError {
    CommandError::Owned(format!(
        "ERR Input dimension mismatch for projection - got {given} but projection expects {expected}"
    ))
}
