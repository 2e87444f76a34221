//! What the stock's client has changed and seen.
//!
//! | | rule |
//! | --- | --- |
//! | S1 | An item in one state is always the same, wherever it has been copied to |
//! | S2 | Unless a loss is permitted, an item is in no state that was replaced before the look began |

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use simurgh_kernel::time;

use super::items::Item;

/// A change, which leads to the state with its number.
#[derive(Debug)]
struct Change {
    item: usize,
    invoked_ns: u64,
    /// `None` without a reply. It may then still run at any later time.
    answered_ns: Option<u64>,
    /// The item behind it, as it was first seen.
    shown: Option<String>,
}

/// A look that has not found the last acknowledged change.
#[derive(Debug)]
struct Loss {
    /// From the sending of that change to the end of the look.
    from_ns: u64,
    to_ns: u64,
    what: String,
}

#[derive(Debug, Default)]
struct Records {
    changes: Vec<Change>,
    losses: Vec<Loss>,
}

/// Records what the client does and sees.
#[derive(Debug, Clone, Default)]
pub struct StockRecorder(Arc<Mutex<Records>>);

impl StockRecorder {
    fn records(&self) -> MutexGuard<'_, Records> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn has_item(&self, item: usize) -> bool {
        self.records().changes.iter().any(|change| change.item == item)
    }

    /// Returns the number of the new state.
    pub(super) fn begin_change(&self, item: usize) -> usize {
        let mut records = self.records();
        records.changes.push(Change { item, invoked_ns: time::monotonic_ns(), answered_ns: None, shown: None });
        records.changes.len() - 1
    }

    pub(super) fn end_change(&self, state: usize, shown: String) {
        let change = &mut self.records().changes[state];
        (change.answered_ns, change.shown) = (Some(time::monotonic_ns()), Some(shown));
    }

    /// Takes a look at an item. The error breaks S1.
    pub(super) fn see(
        &self,
        (index, item): (usize, &Item),
        state: Option<usize>,
        shown: &str,
        invoked_ns: u64,
    ) -> Result<(), String> {
        let (Records { changes, losses }, key) = (&mut *self.records(), &item.key);
        let is_settled =
            |change: &Change| change.item == index && change.answered_ns.is_some_and(|ns| ns <= invoked_ns);
        let is_before = |last| state.is_none_or(|state| state < last && changes[state].answered_ns.is_some());
        if let Some(last) = changes.iter().rposition(is_settled).filter(|last| is_before(*last)) {
            let what = format!("S2: `{key}` is in state {state:?}, although {last} was acknowledged");
            losses.push(Loss { from_ns: changes[last].invoked_ns, to_ns: time::monotonic_ns(), what });
        }
        let Some(state) = state else { return Ok(()) };
        let change = changes.get_mut(state).filter(|change| change.item == index);
        let change = change.ok_or_else(|| format!("S1: `{key}` is in state {state}, which nobody has given it"))?;
        let first = change.shown.get_or_insert_with(|| shown.to_owned());
        if !first.starts_with(shown) {
            return Err(format!("S1: `{key}` in state {state} was {first}, and is {shown}"));
        }
        Ok(())
    }

    /// The first breach of S2 that lies inside a period without permitted loss.
    pub fn judge(&self, is_inside: &dyn Fn(u64, u64) -> bool) -> Option<String> {
        self.records()
            .losses
            .iter()
            .find(|loss| is_inside(loss.from_ns, loss.to_ns) && is_inside(loss.to_ns, loss.to_ns))
            .map(|loss| loss.what.clone())
    }
}
