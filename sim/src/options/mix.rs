//! The features that a timeline gets besides those of its course. Each has its own random stream, so none depends on another.

use simurgh_protocol::config::ConfigKey;

use super::{Course, TimelineOptions};
use crate::features::Feature;
use crate::random::SeededRandom;
use crate::story::scene::Event;
use crate::swarm::directives;

/// Each feature that can be added, and the courses that take it. Any other course has it anyway, or has the reason here.
const ADDED: [(Feature, &[Course]); 13] = {
    use Course::{Cluster, Faults, Group, Mishaps, Operator, Replication, Stories, Swarm};
    [
        // The operator starts from other servers' folders, and switches the append-only file off.
        (Feature::Engine, &[Faults, Stories, Swarm, Replication, Group, Cluster, Mishaps]),
        // On a single node, the exact workloads allow a refusal only for a failing disk.
        (Feature::FailingEngine, &[Swarm, Replication, Group, Cluster]),
        (Feature::MemoryLimit, &[Replication, Group, Cluster]),
        (Feature::Directives, &[Faults, Stories, Operator, Replication, Group, Cluster]),
        // A mishap loses a disk only while it knows that another node has the keys.
        (Feature::Ambushes, &[Faults, Swarm, Replication, Group, Cluster]),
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
        for (feature, courses) in ADDED {
            if courses.contains(&self.course) && SeededRandom::of(self.seed, &format!("added {feature}")).chance(2) {
                self.added.push(feature);
            }
        }
        if self.scene.is_some_and(|scene| scene.event == Event::Checkpoint) && !self.adds(Feature::Engine) {
            self.added.push(Feature::Engine);
        } else if self.scene.is_some_and(|scene| scene.event == Event::Shrinking) {
            self.added.retain(|feature| *feature != Feature::Engine);
        }
    }

    /// Whether a key with an expiry may be evicted. A swarm's engine has a limit too, and so has a group behind a lasting fault.
    pub fn may_evict(&self) -> bool {
        let has_small_engine = self.course == Course::Swarm && self.adds(Feature::Engine);
        self.adds(Feature::MemoryLimit) || has_small_engine || self.has_groups() && self.lasting.is_some()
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
    use crate::options::Scenario;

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
}
