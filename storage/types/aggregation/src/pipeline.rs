//! A pipeline, and one run of it.

use std::mem;

use crate::budget::Budget;
use crate::error::Result;
use crate::rows::{Layout, Rows};
use crate::steps::{Origin, Step, Window};
use crate::value::{Text, Value};
use simurgh_protocol::meter::{Meter, Work};

/// Moving this many values counts as one unit of work.
const COLUMNS_PER_UNIT: usize = 8;

/// One value that the caller gives for each row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// A given property, a field of the schema, or whatever LOAD names: also `__key`, a JSON path or any field of a hash.
    /// The name has no `@`. Give a NUMERIC field as a number, and [`Value::Missing`] for what the document lacks.
    Property(Text),
    /// For `LOAD *`: a [`Value::Map`] of a hash's fields, or of `$` and a JSON document's text.
    AllFields,
    /// A [`Value::Array`] of the query's terms that the document has.
    MatchedTerms,
}

/// Steps whose names are resolved.
#[derive(Debug, Clone)]
pub struct Pipeline {
    pub(crate) inputs: Vec<Input>,
    pub(crate) input_columns: Vec<usize>,
    pub(crate) steps: Vec<Step>,
    /// The columns of the widest row.
    pub(crate) width: usize,
    /// The columns of the finished rows.
    pub(crate) layout: Layout,
}

impl Pipeline {
    pub(crate) fn empty() -> Self {
        Self { inputs: Vec::new(), input_columns: Vec::new(), steps: Vec::new(), width: 0, layout: Layout::default() }
    }

    /// The values of each row that [`Run::push`] takes, in their order.
    #[must_use]
    pub fn inputs(&self) -> &[Input] {
        &self.inputs
    }

    /// How many rows can change the result, if a LIMIT comes before any FILTER, GROUPBY or SORTBY.
    #[must_use]
    pub fn input_rows_max(&self) -> Option<usize> {
        let first = self.steps.iter().find(|step| !matches!(step, Step::Apply(..)))?;
        // `LIMIT 0 0` asks for the number of all rows.
        if let Step::Limit(window) = first { (window.count > 0).then(|| window.end()) } else { None }
    }

    /// The number of steps before the first that depends on other rows.
    fn head(&self) -> usize {
        self.steps.iter().take_while(|step| step.is_stateless()).count()
    }

    /// Whether a FILTER comes before any LIMIT, GROUPBY or SORTBY.
    #[must_use]
    pub fn filters_first(&self) -> bool {
        self.steps[..self.head()].iter().any(|step| matches!(step, Step::Filter(_)))
    }

    /// Whether each row is finished as it comes, so that the first ones are known before the last is read.
    #[must_use]
    pub fn is_streaming(&self) -> bool {
        self.steps.iter().all(|step| step.is_stateless() || matches!(step, Step::Limit(window) if window.count > 0))
    }

    /// Whether a [part](Self::start_part) may take its rows in any order, if they have only texts and numbers.
    #[must_use]
    pub fn groups_any_order(&self) -> bool {
        matches!(self.steps.first(), Some(Step::Group(grouping)) if grouping.takes_any_order())
    }

    /// No rows yet, with the columns of its result.
    #[must_use]
    pub fn no_rows(&self) -> Rows {
        let offset = |step: &Step| if let Step::Limit(window) = step { window.offset } else { 0 };
        Rows::new(self.layout.clone(), self.is_streaming().then(|| self.steps.iter().map(offset).sum()))
    }

    /// Begins a run that keeps at most about `memory_limit` bytes. Of its results, `seed` changes only RANDOM_SAMPLE.
    #[must_use]
    pub fn start(&self, seed: u64, memory_limit: usize) -> Run {
        let mut steps = self.steps.clone();
        for step in &mut steps {
            if let Step::Group(grouping) = step {
                grouping.set_seed(seed);
            }
        }
        Run {
            input_columns: self.input_columns.clone(),
            head: self.head(),
            is_limited: matches!(steps.get(self.head()), Some(Step::Limit(window)) if window.count > 0),
            has_moved_rows: false,
            miscount: None,
            steps,
            row: vec![Value::Missing; self.width],
            memory: Meter::new(memory_limit),
            rows: self.no_rows(),
        }
    }
}

/// A pipeline that is taking rows. After an error it must be dropped.
#[derive(Debug, Clone)]
pub struct Run {
    input_columns: Vec<usize>,
    pub(crate) steps: Vec<Step>,
    /// So many of them treat each row by itself, before the first that does not.
    pub(crate) head: usize,
    /// That step is a LIMIT, and not `LIMIT 0 0`.
    is_limited: bool,
    /// The row that is on its way.
    pub(crate) row: Vec<Value>,
    pub(crate) memory: Meter,
    pub(crate) rows: Rows,
    has_moved_rows: bool,
    /// Set if the total may be wrong. It has the last row that counts, unless all do.
    pub(crate) miscount: Option<Option<Origin>>,
}

impl Run {
    /// Takes one row: a value for each of [`Pipeline::inputs`]. It leaves them missing, so one buffer serves all rows.
    pub fn push(&mut self, inputs: &mut [Value], work: Work<'_>) -> Result<()> {
        self.fill_row(inputs);
        self.rows.total += usize::from(self.is_counting());
        feed(&mut self.steps, &mut self.row, &mut self.rows, &mut Budget { memory: &mut self.memory, work })
    }

    #[inline]
    pub(crate) fn fill_row(&mut self, inputs: &mut [Value]) {
        self.row.iter_mut().for_each(|value| *value = Value::Missing);
        for (value, &column) in inputs.iter_mut().zip(&self.input_columns) {
            mem::swap(&mut self.row[column], value);
        }
    }

    /// Whether the next row adds to the total.
    #[inline]
    pub(crate) fn is_counting(&self) -> bool {
        self.rows.is_empty() && !self.has_moved_rows && !self.is_satisfied()
    }

    /// What is left of a LIMIT that comes before any GROUPBY or SORTBY.
    #[inline]
    pub(crate) fn window(&self) -> Option<Window> {
        if let Some(Step::Limit(window)) = self.steps.get(self.head) { Some(*window) } else { None }
    }

    /// Whether a LIMIT is used up, so that further rows change nothing.
    #[must_use]
    #[inline]
    pub fn is_satisfied(&self) -> bool {
        self.is_limited && self.window().is_some_and(|window| window.count == 0)
    }

    /// How many rows a LIMIT has yet to skip.
    #[must_use]
    pub fn rows_to_skip(&self) -> usize {
        self.window().map_or(0, |window| window.offset)
    }

    /// For a [streaming](Pipeline::is_streaming) pipeline: moves the finished rows to the end of `rows`.
    pub fn move_rows(&mut self, rows: &mut Rows) {
        self.has_moved_rows |= !self.rows.is_empty();
        rows.append(&mut self.rows);
    }

    /// Gives such a run a new limit of memory, once its rows are moved.
    pub fn set_memory_limit(&mut self, memory_limit: usize) {
        self.memory = Meter::new(memory_limit);
    }

    /// The bytes that it keeps now.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.memory.used()
    }

    /// Ends the input, and passes the sorted rows and the groups through the remaining steps.
    pub fn finish(mut self, work: Work<'_>) -> Result<Rows> {
        let mut budget = Budget { memory: &mut self.memory, work };
        while !self.steps.is_empty() {
            let step = self.steps.remove(0);
            if let Step::Group(grouping) = &step {
                self.rows.total = grouping.len();
            }
            // No later step has seen a row if this one holds them back. So all bytes so far are its own.
            let held = budget.memory.used();
            let mut receive =
                |row: &mut [Value], budget: &mut Budget<'_>| feed(&mut self.steps, row, &mut self.rows, budget);
            match step {
                Step::Sort(sorter) => sorter.drain(&mut budget, &mut receive)?,
                Step::Group(grouping) => grouping.drain(self.row.len(), &mut budget, &mut receive)?,
                Step::Apply(..) | Step::Filter(_) | Step::Limit(_) => continue,
            }
            budget.release(held);
        }
        Ok(self.rows)
    }
}

/// Passes `row` on until a step drops or keeps it.
pub(crate) fn feed(steps: &mut [Step], row: &mut [Value], rows: &mut Rows, budget: &mut Budget<'_>) -> Result<()> {
    if pass(steps, row, budget)? { rows.add(row, budget) } else { Ok(()) }
}

/// Returns whether `row` has come out of the last step.
#[inline]
pub(crate) fn pass(steps: &mut [Step], row: &mut [Value], budget: &mut Budget<'_>) -> Result<bool> {
    budget.spend(1 + row.len() / COLUMNS_PER_UNIT)?;
    let mut computed_bytes = 0;
    for step in steps {
        let passes = match step {
            Step::Apply(formula, column) => {
                row[*column] = formula.evaluate(row, budget)?;
                computed_bytes += row[*column].heap_bytes();
                budget.check(computed_bytes)?;
                true
            }
            Step::Filter(formula) => formula.evaluate(row, budget)?.is_true(),
            Step::Limit(window) => window.admit(),
            Step::Sort(sorter) => sorter.add(row, budget).map(|()| false)?,
            Step::Group(grouping) => grouping.add(row, &[], budget).map(|()| false)?,
        };
        if !passes {
            return Ok(false);
        }
    }
    Ok(true)
}
