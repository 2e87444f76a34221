//! The features that a timeline gets besides those of its course. Each has its own random stream, so none depends on another.

use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::mistakes::{EngineMistake, GroupMistake};

use super::{Course, Scenario, TimelineOptions};
use crate::features::Feature;
use crate::random::SeededRandom;
use crate::swarm::directives;
use crate::workload;

/// Each feature that can be added, and the courses that take it. Any other course has it anyway, or has the reason here.
const ADDED: [(Feature, &[Course]); 13] = {
    use Course::{Cluster, Faults, Group, Operator, Replication, Swarm};
    [
        // The operator starts from other servers' folders, and switches the append-only file off.
        (Feature::Engine, &[Faults, Swarm, Replication, Group, Cluster]),
        // On a single node, the exact workloads allow a refusal only for a failing disk.
        (Feature::FailingEngine, &[Swarm, Replication, Group, Cluster]),
        (Feature::MemoryLimit, &[Replication, Group, Cluster]),
        (Feature::Directives, &[Faults, Operator, Replication, Group, Cluster]),
        // The swarm erases and evicts any key, and the operator changes what is promised.
        (Feature::Workloads, &[Replication, Group, Cluster]),
        (Feature::Administration, &[Faults, Replication, Group, Cluster]),
        (Feature::Orders, &[Group, Cluster]),
        (Feature::Procedure, &[Group, Cluster]),
        (Feature::Names, &[Group, Cluster]),
        (Feature::Twin, &[Group, Cluster]),
        (Feature::AimedFaults, &[Faults, Replication, Group, Cluster]),
        (Feature::BusyShards, &[Replication, Group, Cluster]),
        (Feature::FailingDisk, &[Swarm]),
    ]
};

impl TimelineOptions {
    /// Whether the feature was added to the course.
    pub fn adds(&self, feature: Feature) -> bool {
        self.added.contains(&feature)
    }

    pub(super) fn mix(&mut self) {
        if self.scenario == Scenario::Engine(Some(EngineMistake::ExecWithoutKeys)) {
            // Reads fail only on the lone node of a swarm.
            self.nodes = 1;
            self.added.push(Feature::FailingEngine);
        }
        match self.scenario {
            Scenario::Group(Some(GroupMistake::NamesForgotten)) => self.added.push(Feature::Names),
            Scenario::Group(Some(GroupMistake::CopyDialsOriginal)) => self.added.push(Feature::Twin),
            _ => {}
        }
        if !self.scenario.is_mixed() {
            return;
        }
        for (feature, courses) in ADDED {
            if courses.contains(&self.course) && SeededRandom::of(self.seed, &format!("added {feature}")).chance(2) {
                self.added.push(feature);
            }
        }
        if self.course == Course::Faults {
            self.clients.insert("detours", SeededRandom::of(self.seed, "detours").below(2));
        }
        // Most features act during the steps.
        if self.lasting.is_some() {
            self.steps = 1;
        }
    }

    /// How many clients run this workload.
    pub fn clients_of(&self, workload: &workload::Workload) -> u64 {
        // These judges hold across failovers. A counter must lose nothing, and keys of several slots need one node.
        let added: &[&str] = match self.course {
            _ if !self.adds(Feature::Workloads) => &[],
            Course::Replication => &["bank", "mirror"],
            _ if self.has_cluster_mode() => &["counter", "swap"],
            _ => &["bank", "mirror", "counter", "swap", "echo"],
        };
        if added.contains(&workload.name) {
            return (workload.draw)(&mut SeededRandom::of(self.seed, workload.group)).min(2);
        }
        self.clients.get(workload.name).copied().unwrap_or(0)
    }

    /// The directives that nodes get besides those of the course.
    pub fn added_directives(&self) -> Vec<ConfigKey> {
        let is_drawn = |key: &ConfigKey| SeededRandom::of(self.seed, &format!("added {}", key.row().name)).chance(3);
        if self.adds(Feature::Directives) { directives::neutral().filter(is_drawn).collect() } else { Vec::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_course_gets_each_of_its_features_with_and_without_each_other() {
        let drawn: Vec<_> = (0..1000).map(|seed| TimelineOptions::draw(seed, Scenario::Mixed)).collect();
        for (feature, courses) in ADDED {
            for course in courses {
                let having = || drawn.iter().filter(|options| options.course == *course && options.adds(feature));
                for (other, _) in ADDED.iter().filter(|(other, takers)| *other != feature && takers.contains(course)) {
                    assert!(having().any(|options| options.adds(*other)), "{course:?} {feature} {other}");
                    assert!(having().any(|options| !options.adds(*other)), "{course:?} {feature} {other}");
                }
            }
        }
    }

    #[test]
    fn a_regression_seed_gets_only_what_it_names() {
        for (seed, _) in crate::focus::regressions()
            .filter(|(_, parts)| !parts.starts_with("mixed") && !parts.starts_with("search "))
        {
            assert!(TimelineOptions::draw(seed, Scenario::Node).added.is_empty(), "{seed}");
        }
    }
}
