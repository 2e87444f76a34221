//! The series that pass a filter at one moment. They are selected with all shards held, and computed with none.

use super::with_series;
use crate::context::Context;
use crate::effort::long_steps;
use crate::family::Adapter;
use simurgh_keyspace::cold::{ColdSeries, Need};
use simurgh_protocol::{CommandError, HashSlot, SlotSet};
use simurgh_series::links::open_sample;
use simurgh_series::{Capture, LabelQuery, Labels, Part};
use std::sync::Arc;

/// The error for a user who may not read one of the matches.
pub const NOT_READABLE: CommandError = CommandError::Text(
    "NOPERM TSDB: current user doesn't have read permission to one or more keys that match the specified filter",
);

const LABELS_DAMAGED: CommandError = CommandError::Text(
    "IOERR the storage engine's list of labels is damaged. Stop the server and run `simurgh convert --skip-damaged`",
);

#[derive(Debug)]
enum Selected {
    Resident(Capture),
    /// With its labels, if the query lists those.
    Cold(ColdSeries, Labels),
}

/// The matches of a query.
#[derive(Debug)]
pub struct Selection {
    matches: Vec<(Arc<[u8]>, Selected)>,
    is_cold: bool,
    /// The time that their expiries are compared with.
    now_ms: i64,
    steps: usize,
}

impl Selection {
    /// Selects from `slots`, or from all slots that are not hidden. It fails unless the user `may_read` every match.
    pub fn take(
        cx: &mut Context<'_>,
        query: &LabelQuery,
        slots: Option<&SlotSet>,
        may_read: &dyn Fn(&[u8]) -> bool,
    ) -> Result<Self, CommandError> {
        let (database, mut keys, mut lacks_labels) = (cx.database, Vec::new(), false);
        cx.each_shard(|shard| {
            lacks_labels |= shard.database(database).lacks_labels();
            let matches = shard.database(database).labels.keys_matching(query.filter());
            keys.extend(matches.into_iter().filter(|key| !shard.hidden.has_key(key)));
        });
        if lacks_labels {
            return Err(LABELS_DAMAGED);
        }
        keys.retain(|key| slots.is_none_or(|slots| slots.contains(HashSlot::of_key(key))));
        keys.retain(|key| !query.lists_labels() || may_read(key));
        let mut selection = Self { matches: Vec::new(), is_cold: false, now_ms: cx.expiry_clock(), steps: 0 };
        // Looking at an expired source must not remove it, because nothing would record that.
        let keeps_expired = std::mem::replace(&mut cx.effects.keeps_expired, true);
        let outcome = keys.iter().try_for_each(|key| match selection.add(cx, query, key)? {
            true if !may_read(key) => Err(NOT_READABLE),
            _ => Ok(()),
        });
        cx.effects.keeps_expired = keeps_expired;
        outcome.map(|()| selection)
    }

    /// Returns false for a series that is known to have expired.
    fn add(&mut self, cx: &mut Context<'_>, query: &LabelQuery, name: &Arc<[u8]>) -> Result<bool, CommandError> {
        let (key, number, mut open) = (cx.key(name), cx.database, None);
        if query.shows_open_buckets() {
            // Only the series itself names its source.
            cx.load(&key, Need::Head)?;
            open = open_sample(&mut Adapter::without_key(cx), name)?;
        }
        let database = cx.shard_of(&key).database(number);
        let Some(entry) = database.get_plain(&key) else {
            if let Some(series) = database.cold.as_ref().and_then(|cold| cold.series(name.clone(), key.hash)) {
                let labels = database.labels.get(name).filter(|_| query.lists_labels()).cloned().unwrap_or_default();
                self.matches.push((name.clone(), Selected::Cold(series, labels)));
                self.is_cold = true;
            }
            return Ok(true);
        };
        let is_alive = entry.expires_at().is_none_or(|at| at > self.now_ms);
        if is_alive && let Some(capture) = with_series(entry, |series| query.capture(name.clone(), series, open)) {
            self.steps = self.steps.saturating_add(query.steps(&capture));
            self.is_cold |= capture.has_pages();
            self.matches.push((name.clone(), Selected::Resident(capture)));
        }
        Ok(is_alive)
    }

    /// Whether [`Selection::compute`] reads from the disk.
    #[must_use]
    pub fn is_cold(&self) -> bool {
        self.is_cold
    }

    /// Whether [`Selection::compute`] would delay the other clients of its core.
    #[must_use]
    pub fn is_long(&self) -> bool {
        self.is_cold() || self.steps >= long_steps()
    }

    /// The estimate of that work, without the cold series.
    #[must_use]
    pub fn steps(&self) -> usize {
        self.steps
    }

    /// Runs the query that has made the selection, into an empty part. Only one cold series is in memory at a time.
    pub fn compute(mut self, query: &LabelQuery, mut part: Part) -> Result<Part, CommandError> {
        self.matches.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        for (key, selected) in self.matches {
            let capture = match selected {
                Selected::Resident(capture) => Some(capture),
                Selected::Cold(series, labels) if query.needs_only_index() => {
                    series.is_alive(self.now_ms)?.then(|| Capture::of_index(key, labels))
                }
                Selected::Cold(series, _) => series.read(self.now_ms, |series| query.capture(key, series, None))?,
            };
            capture.iter().try_for_each(|capture| part.add(query, capture))?;
        }
        Ok(part)
    }
}
