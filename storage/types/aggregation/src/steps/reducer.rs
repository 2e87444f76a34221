//! The reducers of GROUPBY.

use super::distinct::{Distinct, Estimate};
use super::sort::SortKey;
use crate::budget::{BYTES_PER_UNIT, Budget};
use crate::error::Result;
use crate::value::Value;

/// What a reducer computes.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Reduction {
    Count,
    CountDistinct,
    CountDistinctish,
    Sum,
    Min,
    Max,
    Average,
    Deviation,
    Quantile(f64),
    List,
    First,
    Sample(usize),
}

/// A reducer with its columns.
#[derive(Debug, Clone)]
pub(crate) struct Reducer {
    pub(crate) reduction: Reduction,
    /// COUNT has none.
    pub(crate) column: Option<usize>,
    /// The order of FIRST_VALUE.
    pub(crate) by: Option<SortKey>,
}

/// What one reducer knows of one group.
#[derive(Debug, Clone)]
pub(super) enum State {
    Count(f64),
    Sum(f64),
    Min(Option<f64>),
    Max(Option<f64>),
    /// As in Redis, it divides by all rows, also those without a number.
    Average {
        sum: f64,
        rows: f64,
    },
    Deviation(Moments),
    Quantile {
        fraction: f64,
        numbers: Vec<f64>,
    },
    CountDistinct(Box<Distinct>),
    CountDistinctish(Estimate),
    List(Box<Distinct>),
    First(First),
    Sample(Sample),
}

/// The caller's seed, and the random numbers that follow from it (SplitMix64).
#[derive(Debug, Clone, Default)]
pub(super) struct Dice {
    seed: u64,
    draws: u64,
}

impl Dice {
    pub(super) fn new(seed: u64) -> Self {
        Self { seed, draws: 0 }
    }

    pub(super) fn seed(&self) -> u64 {
        self.seed
    }

    fn below(&mut self, end: u64) -> u64 {
        self.draws += 1;
        let mut bits = self.seed.wrapping_add(self.draws.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        bits = (bits ^ bits >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        (bits ^ bits >> 31) % end
    }
}

impl Reducer {
    /// The bytes of a new state.
    pub(super) fn state_bytes(&self) -> usize {
        let has_set = matches!(self.reduction, Reduction::CountDistinct | Reduction::List);
        size_of::<State>() + if has_set { size_of::<Distinct>() } else { 0 }
    }

    pub(super) fn start(&self) -> State {
        match self.reduction {
            Reduction::Count => State::Count(0.0),
            Reduction::CountDistinct => State::CountDistinct(Box::default()),
            Reduction::CountDistinctish => State::CountDistinctish(Estimate::default()),
            Reduction::Sum => State::Sum(0.0),
            Reduction::Min => State::Min(None),
            Reduction::Max => State::Max(None),
            Reduction::Average => State::Average { sum: 0.0, rows: 0.0 },
            Reduction::Deviation => State::Deviation(Moments::default()),
            Reduction::Quantile(fraction) => State::Quantile { fraction, numbers: Vec::new() },
            Reduction::List => State::List(Box::default()),
            Reduction::First => State::First(First::default()),
            Reduction::Sample(size) => State::Sample(Sample { size, seen: 0, values: Vec::new() }),
        }
    }

    /// The units of work that [`Reducer::add`] needs for `row`.
    pub(super) fn work(&self, row: &[Value]) -> usize {
        let bytes = |column: Option<usize>| column.map_or(0, |column| row[column].heap_bytes());
        1 + (bytes(self.column) + bytes(self.by.map(|key| key.column))) / BYTES_PER_UNIT
    }

    pub(super) fn add(&self, state: &mut State, row: &[Value], dice: &mut Dice, budget: &mut Budget<'_>) -> Result<()> {
        let value = self.column.map_or(&Value::Missing, |column| &row[column]);
        match state {
            State::Count(rows) => *rows += 1.0,
            State::Sum(sum) => *sum += value.to_number().unwrap_or(0.0),
            State::Min(least) => *least = extreme(*least, value, f64::min),
            State::Max(greatest) => *greatest = extreme(*greatest, value, f64::max),
            State::Average { sum, rows } => {
                *sum += value.to_number().unwrap_or(0.0);
                *rows += 1.0;
            }
            State::Deviation(moments) => value.to_number().into_iter().for_each(|number| moments.add(number)),
            State::Quantile { numbers, .. } => {
                budget.keep(size_of::<f64>())?;
                numbers.extend(value.to_number());
            }
            State::First(first) => first.add(value, self.by.map(|key| (&row[key.column], key.descending)), budget)?,
            _ if value.is_missing() => {}
            State::CountDistinct(set) | State::List(set) => {
                set.insert(std::slice::from_ref(value), dice.seed(), budget)?;
            }
            State::CountDistinctish(estimate) => estimate.insert(value, budget)?,
            State::Sample(sample) => sample.add(value, dice, budget)?,
        }
        Ok(())
    }
}

impl State {
    /// The reducer's result. A group without numbers gives 0.
    pub(super) fn finish(self) -> Value {
        match self {
            Self::Count(number) | Self::Sum(number) => Value::Number(number),
            Self::Min(number) | Self::Max(number) => Value::Number(number.unwrap_or(0.0)),
            Self::Average { sum, rows } => Value::Number(sum / rows),
            Self::Deviation(moments) => Value::Number(moments.deviation()),
            Self::Quantile { fraction, numbers } => Value::Number(quantile(numbers, fraction)),
            Self::CountDistinct(set) => Value::Number(set.len() as f64),
            Self::CountDistinctish(estimate) => Value::Number(estimate.count()),
            Self::List(set) => Value::Array(set.into_values().into()),
            Self::First(First { value: Value::Missing, .. }) => Value::Null,
            Self::First(first) => first.value,
            Self::Sample(sample) => Value::Array(sample.values.into()),
        }
    }
}

fn extreme(so_far: Option<f64>, value: &Value, choose: fn(f64, f64) -> f64) -> Option<f64> {
    value.to_number().map(|number| choose(so_far.unwrap_or(number), number)).or(so_far)
}

/// The smallest number that is at least as large as `fraction` of all.
fn quantile(mut numbers: Vec<f64>, fraction: f64) -> f64 {
    if numbers.is_empty() {
        return 0.0;
    }
    let rank = ((fraction * numbers.len() as f64).ceil() as usize).clamp(1, numbers.len());
    *numbers.select_nth_unstable_by(rank - 1, f64::total_cmp).1
}

/// Welford's running variance, which keeps its precision for large numbers that lie close together.
#[derive(Debug, Clone, Default)]
pub(super) struct Moments {
    count: f64,
    mean: f64,
    squares: f64,
}

impl Moments {
    fn add(&mut self, number: f64) {
        let distance = number - self.mean;
        self.count += 1.0;
        self.mean += distance / self.count;
        self.squares += distance * (number - self.mean);
    }

    fn deviation(&self) -> f64 {
        if self.count < 2.0 { 0.0 } else { (self.squares / (self.count - 1.0)).sqrt() }
    }
}

/// The best value so far, and the value that it is ordered by.
#[derive(Debug, Clone, Default)]
pub(super) struct First {
    value: Value,
    key: Value,
}

impl First {
    /// Without an order, the first row decides. With one, rows without the value do not count, and a missing key is least.
    fn add(&mut self, value: &Value, by: Option<(&Value, bool)>, budget: &mut Budget<'_>) -> Result<()> {
        let is_empty = self.value.is_missing();
        let Some((key, descending)) = by else {
            let value = if value.is_missing() { &Value::Null } else { value };
            return if is_empty { replace(&mut self.value, value, budget) } else { Ok(()) };
        };
        let order = if descending { self.key.order(key) } else { key.order(&self.key) };
        if !value.is_missing() && (is_empty || order.is_lt()) {
            replace(&mut self.value, value, budget)?;
            replace(&mut self.key, key, budget)?;
        }
        Ok(())
    }
}

/// A reservoir, in which each value so far is equally likely.
#[derive(Debug, Clone)]
pub(super) struct Sample {
    size: usize,
    seen: u64,
    values: Vec<Value>,
}

impl Sample {
    fn add(&mut self, value: &Value, dice: &mut Dice, budget: &mut Budget<'_>) -> Result<()> {
        self.seen += 1;
        if self.values.len() < self.size {
            budget.keep(value.bytes())?;
            self.values.push(value.clone());
        } else if let Some(kept) = self.values.get_mut(dice.below(self.seen) as usize) {
            replace(kept, value, budget)?;
        }
        Ok(())
    }
}

fn replace(kept: &mut Value, value: &Value, budget: &mut Budget<'_>) -> Result<()> {
    budget.release(kept.heap_bytes());
    budget.keep(value.heap_bytes())?;
    kept.clone_from(value);
    Ok(())
}
