//! The steps that rows pass through. They know properties only as column numbers.

mod distinct;
mod group;
mod reducer;
mod sort;
mod sum;

pub(crate) use group::{Group, Grouping};
pub(crate) use reducer::{Reducer, Reduction};
pub(crate) use sort::{SortKey, Sorter};

use crate::budget::Budget;
use crate::error::Result;
use crate::expression::{Allowance, Expression};
use crate::value::{Text, Value};
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;

/// Takes the rows that a step has held back.
pub(crate) type Receiver<'a> = &'a mut dyn FnMut(&mut [Value], &mut Budget<'_>) -> Result<()>;

/// The key of a row's document. It says where the row stands among those of other parts: shorter keys first, then by bytes.
///
/// It is empty in a run that takes all rows itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Origin(pub(crate) Text);

impl Origin {
    pub(crate) fn new(key: &[u8]) -> Self {
        Self(key.into())
    }

    #[inline]
    pub(crate) fn follows(&self, key: &[u8]) -> bool {
        (self.0.len(), &self.0[..]) > (key.len(), key)
    }

    pub(crate) fn bytes(&self) -> usize {
        size_of::<Self>() + self.0.heap_bytes()
    }
}

impl Ord for Origin {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.len().cmp(&other.0.len()).then_with(|| self.0.cmp(&other.0))
    }
}

impl PartialOrd for Origin {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// A step with its state.
#[derive(Debug, Clone)]
pub(crate) enum Step {
    /// Computes a column.
    Apply(Formula, usize),
    Filter(Formula),
    Limit(Window),
    Sort(Sorter),
    Group(Grouping),
}

impl Step {
    /// Whether it treats each row by itself.
    pub(crate) fn is_stateless(&self) -> bool {
        matches!(self, Self::Apply(..) | Self::Filter(_))
    }
}

/// An expression whose properties are columns.
#[derive(Debug, Clone)]
pub(crate) struct Formula {
    pub(crate) expression: Expression,
    /// For each property of the expression. Only the matched terms can be without a column.
    pub(crate) columns: Vec<Option<usize>>,
}

impl Formula {
    pub(crate) fn evaluate(&self, row: &[Value], budget: &mut Budget<'_>) -> Result<Value> {
        let lookup = |position: usize| self.columns[position].map_or(Value::Missing, |column| row[column].clone());
        let mut allowance = Allowance::default();
        let value = self.expression.evaluate_within(&lookup, &mut allowance)?;
        budget.spend(allowance.work())?;
        Ok(value)
    }
}

/// The rows that LIMIT has yet to skip, and then to pass.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Window {
    pub(crate) offset: usize,
    pub(crate) count: usize,
}

impl Window {
    /// The number of the row after the last one that passes.
    pub(crate) fn end(self) -> usize {
        self.offset.saturating_add(self.count)
    }

    /// Whether the next row passes.
    pub(crate) fn admit(&mut self) -> bool {
        let passes = self.offset == 0 && self.count > 0;
        self.offset = self.offset.saturating_sub(1);
        self.count -= usize::from(passes);
        passes
    }
}
