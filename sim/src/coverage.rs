//! Counts the timelines in which each class of faults struck during an operation, and those that reached each point.

use std::collections::BTreeMap;

use crate::options::Scenario;
use crate::tally::{CLASSES, TimelineTally, marks_of};

/// In a run with fewer timelines, it is luck whether the rarest marks come.
const ALL_MARKS_FROM: u64 = 10_000;

/// Each timeline counts once for a class or a point.
#[derive(Debug, Default)]
pub struct Coverage {
    /// The sum of all tallies.
    pub sum: TimelineTally,
    timelines: u64,
    by_name: BTreeMap<String, u64>,
}

impl Coverage {
    /// Adds a timeline. A crashed process has no tally.
    pub fn note(&mut self, tally: Option<&TimelineTally>) {
        self.timelines += 1;
        let Some(tally) = tally else { return };
        self.sum.add(tally);
        for name in tally.fired.keys().chain(tally.reached.keys()) {
            *self.by_name.entry(name.clone()).or_default() += 1;
        }
    }

    /// How many timelines a class struck, or how many reached a point.
    pub fn count(&self, name: &str) -> u64 {
        self.by_name.get(name).copied().unwrap_or(0)
    }

    /// The marks of the scenario that no timeline has reached.
    pub fn missing_marks(&self, scenario: Scenario) -> Vec<&'static str> {
        marks_of(scenario).into_iter().filter(|mark| self.count(mark) == 0).collect()
    }

    /// Whether a mark never came although the campaign was long enough for all.
    pub fn fails_on_marks(&self, scenario: Scenario) -> bool {
        self.timelines >= ALL_MARKS_FROM && !self.missing_marks(scenario).is_empty()
    }

    /// In how many timelines each class struck.
    pub fn classes(&self) -> String {
        CLASSES.map(|(class, _)| format!("{class} {}", self.count(class))).join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeline_counts_once_however_often_a_fault_struck() {
        let mut coverage = Coverage::default();
        let struck = TimelineTally { fired: [("P1".to_owned(), 3)].into(), operations: 10, ..TimelineTally::default() };
        [Some(&struck), Some(&struck), None].into_iter().for_each(|tally| coverage.note(tally));
        assert_eq!((coverage.timelines, coverage.sum.operations), (3, 20));
        assert_eq!((coverage.count("P1"), coverage.count("T3")), (2, 0));
    }

    #[test]
    fn a_long_campaign_fails_until_each_mark_has_come() {
        let scenario = Scenario::Mixed;
        let mut coverage = Coverage::default();
        assert!(!coverage.fails_on_marks(scenario));
        (0..ALL_MARKS_FROM).for_each(|_| coverage.note(None));
        for mark in marks_of(scenario) {
            assert!(coverage.fails_on_marks(scenario));
            assert_eq!(coverage.missing_marks(scenario)[0], mark);
            coverage.note(Some(&TimelineTally { reached: [(mark.to_owned(), 1)].into(), ..TimelineTally::default() }));
        }
        assert!(!coverage.fails_on_marks(scenario));
    }
}
