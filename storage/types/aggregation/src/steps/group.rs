//! GROUPBY: rows with equal keys become one row of reduced values.

use serde::{Deserialize, Serialize};

use super::distinct::Distinct;
use super::reducer::{Dice, Reducer, Reduction, State};
use super::{Origin, Receiver};
use crate::budget::{BYTES_PER_UNIT, Budget};
use crate::error::{Result, misfit};
use crate::value::{Value, bytes_of};

/// What one part knows of a group.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Group {
    /// Its first row.
    origin: Origin,
    key: Vec<Value>,
    states: Vec<State>,
}

/// Gathers rows into groups. They come out in the order of their first rows: the keys, then the reducers' results.
#[derive(Debug, Clone, Default)]
pub(crate) struct Grouping {
    columns: Vec<usize>,
    reducers: Vec<Reducer>,
    keys: Distinct,
    /// The first row of each group.
    origins: Vec<Origin>,
    /// For each group, one state of each reducer.
    states: Vec<State>,
    dice: Dice,
    /// The key of the current row.
    key: Vec<Value>,
    /// Which element of each column's array is in `key`.
    choices: Vec<usize>,
}

impl Grouping {
    pub(crate) fn new(columns: Vec<usize>, reducers: Vec<Reducer>) -> Self {
        let key = vec![Value::Null; columns.len()];
        let choices = vec![0; columns.len()];
        Self { columns, reducers, key, choices, ..Self::default() }
    }

    pub(crate) fn set_seed(&mut self, seed: u64) {
        self.dice = Dice::new(seed);
    }

    pub(crate) fn takes_any_order(&self) -> bool {
        !self
            .reducers
            .iter()
            .any(|it| matches!(it.reduction, Reduction::List | Reduction::First | Reduction::Sample(_)))
    }

    /// The number of groups.
    pub(crate) fn len(&self) -> usize {
        self.keys.len()
    }

    /// A row with arrays in its key joins the group of each combination of their elements.
    pub(crate) fn add(&mut self, row: &[Value], origin: &[u8], budget: &mut Budget<'_>) -> Result<()> {
        let reducing: usize = self.reducers.iter().map(|reducer| reducer.work(row)).sum();
        // The usual key of one value needs no copy.
        if let [column] = self.columns[..]
            && let key @ (Value::Text(_) | Value::Number(_)) = &row[column]
        {
            budget.spend(1 + reducing + key.bytes() / BYTES_PER_UNIT)?;
            let group = self.keys.insert(std::slice::from_ref(key), self.dice.seed(), budget)?;
            return self.add_to_group(group, (row, origin), budget);
        }
        loop {
            for ((part, &column), &choice) in self.key.iter_mut().zip(&self.columns).zip(&self.choices) {
                *part = key_part(&row[column], choice);
            }
            budget.spend(1 + reducing + bytes_of(&self.key) / BYTES_PER_UNIT)?;
            let group = self.keys.insert(&self.key, self.dice.seed(), budget)?;
            self.add_to_group(group, (row, origin), budget)?;
            if !self.next_combination(row) {
                return Ok(());
            }
        }
    }

    #[inline]
    fn add_to_group(&mut self, group: usize, (row, origin): (&[Value], &[u8]), budget: &mut Budget<'_>) -> Result<()> {
        let first_state = self.open(group, origin, budget)?;
        for (reducer, state) in self.reducers.iter().zip(&mut self.states[first_state..]) {
            reducer.add(state, (row, origin), &mut self.dice, budget)?;
        }
        Ok(())
    }

    /// Returns where the states of a group begin, and starts them if it is new.
    #[inline]
    fn open(&mut self, group: usize, origin: &[u8], budget: &mut Budget<'_>) -> Result<usize> {
        if group == self.origins.len() {
            self.origins.push(Origin::new(origin));
            budget.keep(self.origins[group].bytes() + self.reducers.iter().map(Reducer::state_bytes).sum::<usize>())?;
            self.states.extend(self.reducers.iter().map(Reducer::start));
        } else if self.origins[group].follows(origin) {
            // It is no longer than the old one, whose bytes are counted.
            self.origins[group] = Origin::new(origin);
        }
        Ok(group * self.reducers.len())
    }

    /// Its groups, for [`Self::merge`] on another node.
    pub(crate) fn into_groups(self) -> Vec<Group> {
        let mut keys = self.keys.into_values().into_iter();
        let mut states = self.states.into_iter();
        let group = |origin| Group {
            origin,
            key: keys.by_ref().take(self.columns.len()).collect(),
            states: states.by_ref().take(self.reducers.len()).collect(),
        };
        self.origins.into_iter().map(group).collect()
    }

    /// Takes the groups of all parts at once.
    pub(crate) fn merge(&mut self, mut groups: Vec<Group>, budget: &mut Budget<'_>) -> Result<()> {
        budget.spend(groups.len())?;
        // One row may begin several groups, which keep their order.
        groups.sort_by(|a, b| a.origin.cmp(&b.origin));
        for Group { origin, key, states } in groups {
            if key.len() != self.columns.len() || states.len() != self.reducers.len() {
                return Err(misfit());
            }
            budget.spend(1 + states.len() + bytes_of(&key) / BYTES_PER_UNIT)?;
            let group = self.keys.insert(&key, self.dice.seed(), budget)?;
            let first_state = self.open(group, &origin.0, budget)?;
            for ((reducer, state), other) in self.reducers.iter().zip(&mut self.states[first_state..]).zip(states) {
                reducer.merge(state, other, self.dice.seed(), budget)?;
            }
        }
        Ok(())
    }

    /// After the last combination it returns false, and all choices are zero again.
    fn next_combination(&mut self, row: &[Value]) -> bool {
        for (choice, &column) in self.choices.iter_mut().zip(&self.columns).rev() {
            if matches!(&row[column], Value::Array(elements) if *choice + 1 < elements.len()) {
                *choice += 1;
                return true;
            }
            *choice = 0;
        }
        false
    }

    /// Hands over each group as a row of `width` columns.
    pub(crate) fn drain(self, width: usize, budget: &mut Budget<'_>, receive: Receiver<'_>) -> Result<()> {
        let count = self.len();
        let mut keys = self.keys.into_values().into_iter();
        let mut results = self.states.into_iter().map(State::finish);
        let mut row = Vec::with_capacity(width);
        for _ in 0..count {
            row.clear();
            row.extend(keys.by_ref().take(self.columns.len()));
            row.extend(results.by_ref().take(self.reducers.len()));
            row.resize(width, Value::Missing);
            receive(&mut row, budget)?;
        }
        Ok(())
    }
}

fn key_part(value: &Value, choice: usize) -> Value {
    let part = if let Value::Array(elements) = value { elements.get(choice) } else { Some(value) };
    part.filter(|part| !matches!(part.plain(), Value::Missing | Value::Null)).cloned().unwrap_or(Value::Null)
}
