//! The timelines that run the workloads of search and of time series.

use simurgh_protocol::mistakes::SearchMistake::{JournalFiresRule, MigrationDropsRule, OpenBucketLost};

use super::{Course, Scenario, TimelineOptions};
use crate::focus;
use crate::random::SeededRandom;

/// The share of the timelines that have search, in the scenarios that are not about it.
const ONE_IN: u64 = 8;

impl Course {
    /// For [`Scenario::Search`]. The swarm has its own queries, and the operator no exact workloads.
    pub fn draw_for_search(seed: u64) -> Self {
        use Course::{Cluster, Faults, Group, Replication};
        *SeededRandom::of(seed, "topology of search").pick(&[
            Faults,
            Faults,
            Replication,
            Group,
            Group,
            Cluster,
            Cluster,
        ])
    }
}

impl TimelineOptions {
    /// Whether clients change shelves of documents.
    pub fn has_search(&self) -> bool {
        self.clients.get("shelver").is_some_and(|count| *count > 0)
    }

    /// Whether the timeline is there to test the judge of time series. Judges that compare copies must not come before it.
    pub fn has_series_mistake(&self) -> bool {
        matches!(self.scenario, Scenario::Search(Some(JournalFiresRule | MigrationDropsRule | OpenBucketLost)))
    }

    pub(super) fn draw_series(&mut self) {
        let fits_course = !matches!(self.course, Course::Swarm | Course::Operator);
        if fits_course && (self.scenario == Scenario::Search(None) || self.has_series_mistake()) {
            // In cluster mode each of the slots that move has a gauge.
            self.clients.extend([("meter", if self.has_cluster_mode() { 3 } else { 1 }), ("inspector", 1)]);
        }
    }

    pub(super) fn draw_search(&mut self) {
        let one_in = match self.scenario {
            _ if matches!(self.course, Course::Swarm | Course::Operator) || self.has_series_mistake() => 0,
            Scenario::Search(_) => 1,
            // A regression seed gets only what its story names.
            _ if focus::regressions().any(|(seed, _)| seed == self.seed) => 0,
            scenario if scenario == Scenario::Mixed || Scenario::PRESETS.contains(&scenario) => ONE_IN,
            _ => 0,
        };
        let mut random = SeededRandom::of(self.seed, "search");
        if random.chance(one_in) {
            // In cluster mode each shelf needs a client of its own.
            let shelvers = if self.has_cluster_mode() { 3 } else { random.between(1, 2) };
            self.clients.extend([("shelver", shelvers), ("searcher", 3)]);
        }
    }
}
