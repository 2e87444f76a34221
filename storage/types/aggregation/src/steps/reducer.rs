//! The reducers of GROUPBY. The states that several nodes have of one group merge into the state that one node would have.

use serde::{Deserialize, Serialize};

use super::Origin;
use super::distinct::{Distinct, Estimate, Listing, in_order};
use super::sort::SortKey;
use super::sum::{Moments, Sum};
use crate::budget::{BYTES_PER_UNIT, Budget};
use crate::error::{Result, misfit};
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

/// What one reducer knows of one group. It travels between nodes, and the order of its variants and fields is part of that format.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum State {
    Count(f64),
    /// `None` until there is a number.
    Sum(Option<Sum>),
    Min(Option<f64>),
    Max(Option<f64>),
    /// As in Redis, it divides by all rows, also those without a number.
    Average {
        sum: Option<Sum>,
        rows: f64,
    },
    Deviation(Box<Moments>),
    Quantile {
        fraction: f64,
        numbers: Vec<f64>,
    },
    CountDistinct(Box<Distinct>),
    CountDistinctish(Estimate),
    List(Box<Listing>),
    First(Box<First>),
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

    fn draw(&mut self) -> u64 {
        self.draws += 1;
        let mut bits = self.seed.wrapping_add(self.draws.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        bits = (bits ^ bits >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        bits ^ bits >> 31
    }
}

impl Reducer {
    /// The bytes of a new state.
    pub(super) fn state_bytes(&self) -> usize {
        let boxed = match self.reduction {
            Reduction::CountDistinct => size_of::<Distinct>(),
            Reduction::List => size_of::<Listing>(),
            Reduction::Deviation => size_of::<Moments>(),
            Reduction::First => size_of::<First>(),
            Reduction::Count
            | Reduction::CountDistinctish
            | Reduction::Sum
            | Reduction::Min
            | Reduction::Max
            | Reduction::Average
            | Reduction::Quantile(_)
            | Reduction::Sample(_) => 0,
        };
        size_of::<State>() + boxed
    }

    pub(super) fn start(&self) -> State {
        match self.reduction {
            Reduction::Count => State::Count(0.0),
            Reduction::CountDistinct => State::CountDistinct(Box::default()),
            Reduction::CountDistinctish => State::CountDistinctish(Estimate::default()),
            Reduction::Sum => State::Sum(None),
            Reduction::Min => State::Min(None),
            Reduction::Max => State::Max(None),
            Reduction::Average => State::Average { sum: None, rows: 0.0 },
            Reduction::Deviation => State::Deviation(Box::default()),
            Reduction::Quantile(fraction) => State::Quantile { fraction, numbers: Vec::new() },
            Reduction::List => State::List(Box::default()),
            Reduction::First => State::First(Box::default()),
            Reduction::Sample(size) => State::Sample(Sample { size, bar: 0, drawn: Vec::new() }),
        }
    }

    /// The units of work that [`Reducer::add`] needs for `row`.
    pub(super) fn work(&self, row: &[Value]) -> usize {
        let bytes = |column: Option<usize>| column.map_or(0, |column| row[column].heap_bytes());
        1 + (bytes(self.column) + bytes(self.by.map(|key| key.column))) / BYTES_PER_UNIT
    }

    pub(super) fn add(
        &self,
        state: &mut State,
        (row, origin): (&[Value], &[u8]),
        dice: &mut Dice,
        budget: &mut Budget<'_>,
    ) -> Result<()> {
        let value = self.column.map_or(&Value::Missing, |column| &row[column]);
        match state {
            State::Count(rows) => *rows += 1.0,
            State::Sum(sum) => add_number(sum, value, budget)?,
            State::Min(least) => *least = extreme(*least, value.to_number(), f64::min),
            State::Max(greatest) => *greatest = extreme(*greatest, value.to_number(), f64::max),
            State::Average { sum, rows } => {
                add_number(sum, value, budget)?;
                *rows += 1.0;
            }
            State::Deviation(moments) => value.to_number().map_or(Ok(()), |number| moments.add(number, budget))?,
            State::Quantile { numbers, .. } => {
                budget.keep(size_of::<f64>())?;
                numbers.extend(value.to_number());
            }
            State::First(first) => {
                first.add(value, origin, self.by.map(|key| (&row[key.column], key.descending)), budget)?;
            }
            _ if value.is_missing() => {}
            State::CountDistinct(set) => _ = set.insert(std::slice::from_ref(value), dice.seed(), budget)?,
            State::List(listing) => _ = listing.add(value, origin, dice.seed(), budget)?,
            State::CountDistinctish(estimate) => estimate.insert(value, budget)?,
            State::Sample(sample) => sample.add(dice.draw(), origin, value, budget)?,
        }
        Ok(())
    }

    /// Adds another part's state of the same group. The parts come in the order of their first rows in it.
    pub(super) fn merge(&self, state: &mut State, other: State, seed: u64, budget: &mut Budget<'_>) -> Result<()> {
        match (state, other) {
            (State::Count(rows), State::Count(more)) => *rows += more,
            (State::Sum(sum), State::Sum(other)) => merge_sums(sum, other, budget)?,
            (State::Min(least), State::Min(other)) => *least = extreme(*least, other, f64::min),
            (State::Max(greatest), State::Max(other)) => *greatest = extreme(*greatest, other, f64::max),
            (State::Average { sum, rows }, State::Average { sum: other, rows: more }) => {
                merge_sums(sum, other, budget)?;
                *rows += more;
            }
            (State::Deviation(moments), State::Deviation(other)) => moments.merge(*other, budget)?,
            (State::Quantile { numbers, .. }, State::Quantile { numbers: more, .. }) => {
                budget.keep(size_of_val(&more[..]))?;
                numbers.extend(more);
            }
            (State::CountDistinct(set), State::CountDistinct(other)) => {
                for value in other.into_values() {
                    budget.spend(1)?;
                    set.insert(&[value], seed, budget)?;
                }
            }
            (State::CountDistinctish(estimate), State::CountDistinctish(other)) => estimate.merge(other, budget)?,
            (State::List(listing), State::List(other)) => listing.merge(*other, seed, budget)?,
            (State::First(first), State::First(other)) => {
                let origin = other.origin.as_ref().map_or(&[][..], |origin| &origin.0);
                first.add(&other.value, origin, self.by.map(|key| (&other.key, key.descending)), budget)?;
            }
            (State::Sample(sample), State::Sample(other)) => {
                other.drawn.iter().try_for_each(|(lot, origin, value)| sample.add(*lot, &origin.0, value, budget))?;
            }
            _ => return Err(misfit()),
        }
        Ok(())
    }
}

impl State {
    /// The reducer's result. A group without numbers has the sum NaN, and infinite extremes.
    pub(super) fn finish(self) -> Value {
        match self {
            Self::Count(rows) => Value::Number(rows),
            Self::Sum(sum) => Value::Number(sum.map_or(f64::NAN, |sum| sum.rounded())),
            // The sum makes one of both zeros, which would otherwise depend on their order.
            Self::Min(number) => Value::Number(number.unwrap_or(f64::INFINITY) + 0.0),
            Self::Max(number) => Value::Number(number.unwrap_or(f64::NEG_INFINITY) + 0.0),
            Self::Average { sum, rows } => Value::Number(sum.map_or(f64::NAN, |sum| sum.rounded() / rows)),
            Self::Deviation(moments) => Value::Number(moments.deviation()),
            Self::Quantile { fraction, numbers } => Value::Number(quantile(numbers, fraction)),
            Self::CountDistinct(set) => Value::Number(set.len() as f64),
            Self::CountDistinctish(estimate) => Value::Number(estimate.count()),
            Self::List(listing) => listing.finish(),
            Self::First(first) if first.value.is_missing() => Value::Null,
            Self::First(first) => first.value,
            Self::Sample(sample) => {
                in_order(sample.drawn.into_iter().map(|(_, origin, value)| (origin, value)).collect())
            }
        }
    }
}

fn add_number(sum: &mut Option<Sum>, value: &Value, budget: &mut Budget<'_>) -> Result<()> {
    value.to_number().map_or(Ok(()), |number| sum.get_or_insert_default().add(number, budget))
}

fn merge_sums(sum: &mut Option<Sum>, other: Option<Sum>, budget: &mut Budget<'_>) -> Result<()> {
    other.map_or(Ok(()), |other| sum.get_or_insert_default().merge(other, budget))
}

fn extreme(so_far: Option<f64>, number: Option<f64>, choose: fn(f64, f64) -> f64) -> Option<f64> {
    number.map(|number| choose(so_far.unwrap_or(number), number)).or(so_far)
}

/// The smallest number that is at least as large as `fraction` of all.
fn quantile(mut numbers: Vec<f64>, fraction: f64) -> f64 {
    if numbers.is_empty() {
        return f64::NAN;
    }
    let rank = ((fraction * numbers.len() as f64).ceil() as usize).clamp(1, numbers.len());
    *numbers.select_nth_unstable_by(rank - 1, f64::total_cmp).1
}

/// The best value so far, the value that it is ordered by, and its row.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct First {
    value: Value,
    key: Value,
    origin: Option<Origin>,
}

impl First {
    /// Without an order, the first row decides. With one, rows without the value do not count, and a missing key is least.
    fn add(&mut self, value: &Value, origin: &[u8], by: Option<(&Value, bool)>, budget: &mut Budget<'_>) -> Result<()> {
        let is_empty = self.value.is_missing();
        let Some((key, descending)) = by else {
            let value = if value.is_missing() { &Value::Null } else { value };
            return if is_empty { replace(&mut self.value, value, budget) } else { Ok(()) };
        };
        let order = if descending { self.key.order(key) } else { key.order(&self.key) };
        let order = order.then_with(|| Some(Origin::new(origin)).cmp(&self.origin));
        if !value.is_missing() && (is_empty || order.is_lt()) {
            replace(&mut self.value, value, budget)?;
            replace(&mut self.key, key, budget)?;
            budget.release(self.origin.as_ref().map_or(0, Origin::bytes));
            budget.keep(self.origin.insert(Origin::new(origin)).bytes())?;
        }
        Ok(())
    }
}

/// The values that have drawn the lowest lots. So each is equally likely, in whichever part it is.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Sample {
    size: usize,
    /// The highest kept lot, once it is full.
    bar: u64,
    drawn: Vec<(u64, Origin, Value)>,
}

impl Sample {
    fn add(&mut self, lot: u64, origin: &[u8], value: &Value, budget: &mut Budget<'_>) -> Result<()> {
        let bytes = |(_, origin, value): &(u64, Origin, Value)| size_of::<u64>() + origin.bytes() + value.bytes();
        if self.drawn.len() == self.size {
            let Some(last) = (lot < self.bar).then(|| self.drawn.iter().position(|it| it.0 == self.bar)).flatten()
            else {
                return Ok(());
            };
            budget.spend(self.size / 8)?;
            budget.release(bytes(&self.drawn.remove(last)));
        }
        let new = (lot, Origin::new(origin), value.clone());
        budget.keep(bytes(&new))?;
        self.drawn.push(new);
        if self.drawn.len() == self.size {
            self.bar = self.drawn.iter().map(|it| it.0).max().unwrap_or(0);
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
