//! The language of `FILTER`: an expression over the top-level fields of an element's JSON attributes.
//!
//! An expression is compiled to postfix steps, so neither parsing nor running it recurses.

mod attributes;
mod parse;
#[cfg(test)]
mod tests;
mod value;

pub use parse::FilterError;

use simurgh_protocol::meter::Meter;
use value::{Operator, Value};

/// The work that every run may do, in bytes looked at. It takes about a second.
const WORK_FREE: usize = 1 << 28;
/// Each element adds this much, and this many times its attributes. So a usual filter passes any number of elements.
const WORK_PER_ELEMENT: usize = 4096;
const WORK_PER_BYTE: usize = 32;
/// What one step counts as.
const STEP_WORK: usize = 8;

#[derive(Debug)]
enum Step<'a> {
    Constant(Value<'a>),
    Field(&'a [u8]),
    Not,
    Apply(Operator),
}

/// A compiled expression.
#[derive(Debug)]
pub struct Filter<'a> {
    steps: Vec<Step<'a>>,
}

impl Filter<'_> {
    /// About how many bytes it looks at for attributes of this length.
    pub(crate) fn work(&self, attribute_bytes: usize) -> usize {
        let of_step = |step: &Step<'_>| match step {
            Step::Constant(value) => value.work(),
            Step::Field(_) => attribute_bytes,
            Step::Not | Step::Apply(_) => 0,
        };
        self.steps.iter().map(|step| STEP_WORK + of_step(step)).sum()
    }
}

/// A run has used up its work, and has refused all elements since.
#[derive(Debug, PartialEq, Eq)]
pub struct TooMuchWork;

/// Applies a filter to the elements of one search.
pub struct FilterRun<'a> {
    filter: &'a Filter<'a>,
    stack: Vec<Value<'a>>,
    /// `None` once it is used up.
    meter: Option<Meter>,
}

impl<'a> FilterRun<'a> {
    /// Begins a run.
    #[must_use]
    pub fn new(filter: &'a Filter<'a>) -> Self {
        Self { filter, stack: Vec::new(), meter: Some(Meter::new(WORK_FREE)) }
    }

    /// Whether an element passes. It does not if it has no attributes, or if any field of the expression is missing or unreadable.
    pub fn accepts(&mut self, attributes: Option<&'a [u8]>) -> bool {
        let Some(attributes) = attributes else { return false };
        let earned = WORK_PER_ELEMENT + WORK_PER_BYTE * attributes.len();
        let Some(meter) = &mut self.meter else { return false };
        meter.raise(earned);
        self.stack.clear();
        self.evaluate(attributes).is_some_and(|result| result.is_true())
    }

    /// Ends the run. After an error its answers were wrong.
    pub fn finish(self) -> Result<(), TooMuchWork> {
        self.meter.map(drop).ok_or(TooMuchWork)
    }

    fn evaluate(&mut self, attributes: &'a [u8]) -> Option<Value<'a>> {
        for step in &self.filter.steps {
            let value = match step {
                Step::Constant(value) => value.borrowed(),
                Step::Field(name) => {
                    self.spend(attributes.len())?;
                    attributes::field(attributes, name)?
                }
                Step::Not => Value::from(!self.stack.pop()?.is_true()),
                Step::Apply(operator) => {
                    let (right, left) = (self.stack.pop()?, self.stack.pop()?);
                    self.spend(operator.work(&left, &right))?;
                    operator.apply(&left, &right)
                }
            };
            self.spend(STEP_WORK)?;
            self.stack.push(value);
        }
        self.stack.pop()
    }

    fn spend(&mut self, work: usize) -> Option<()> {
        if self.meter.as_mut()?.take(work).is_err() {
            self.meter = None;
        }
        self.meter.map(drop)
    }
}
