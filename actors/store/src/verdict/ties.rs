//! The rules that tie one series to another. They end if a move separates the two keys.

use super::{LossKind, Verdict, shown};
use simurgh_protocol::HashSlot;
use simurgh_storage::EntryRef;
use simurgh_storage::series::with_series;
use std::collections::BTreeSet;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tie {
    pub database: u32,
    pub source: Vec<u8>,
    pub destination: Vec<u8>,
}

impl Tie {
    /// Adds the end of this rule to a verdict.
    pub fn lose(&self, reason: &str, verdict: &mut Verdict) {
        let source = shown(&self.source);
        let destination = shown(&self.destination);
        let rule = format!("the rule from '{source}' to '{destination}' in database {}", self.database);
        verdict.add(LossKind::Data, &format!("{rule} ends, because {reason}"));
    }
}

/// The partners that series name. A series may still name one that was deleted.
#[derive(Debug, Default)]
pub struct Ties {
    pub of_sources: BTreeSet<Tie>,
    of_destinations: BTreeSet<Tie>,
}

impl Ties {
    pub fn note(&mut self, database: u32, entry: EntryRef<'_>) {
        let tie = |source: &[u8], destination: &[u8]| Tie {
            database,
            source: source.into(),
            destination: destination.into(),
        };
        with_series(entry, |series| {
            self.of_sources.extend(series.named_destinations().map(|destination| tie(entry.key(), destination)));
            self.of_destinations.extend(series.named_source().map(|source| tie(source, entry.key())));
        });
    }

    pub fn merge(&mut self, other: Self) {
        self.of_sources.extend(other.of_sources);
        self.of_destinations.extend(other.of_destinations);
    }

    /// The rules whose two series name each other.
    pub fn alive(&self) -> impl Iterator<Item = &Tie> {
        self.of_sources.intersection(&self.of_destinations)
    }

    /// Adds the rules that a cluster cannot keep.
    pub fn judge_for_cluster(&self, verdict: &mut Verdict) {
        for tie in self.alive().filter(|tie| HashSlot::of_key(&tie.source) != HashSlot::of_key(&tie.destination)) {
            tie.lose("its keys are in different slots (RENAME them to share a hash tag)", verdict);
        }
    }
}
