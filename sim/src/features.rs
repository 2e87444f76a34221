//! The features that can meet in a timeline, and the table of the pairs that a campaign has brought together.
//!
//! A feature is noted where it takes effect, so one that was drawn for a timeline that ended before does not count.

use std::collections::BTreeMap;
use std::fmt;

use crate::tally::{self, TimelineTally};

/// Tells features from the commands and directives in a tally.
const PREFIX: &str = "feature:";

crate::named_enum! {
    /// Something that a timeline has or lacks.
    Feature, "feature" {
        /// A single node.
        Node = "node",
        /// A primary with replicas.
        Replicas = "replicas",
        /// One group.
        Group = "group",
        /// Several groups.
        Cluster = "cluster",
        /// `group-durability quorum`.
        Quorum = "quorum",
        /// `group-durability async`.
        Async = "async",
        /// `group-durability replicated`.
        Replicated = "replicated",
        /// A node has `appendfsync always`.
        Always = "always",
        /// A node has `appendfsync write`.
        Write = "write",
        /// A node has `appendfsync everysec`.
        EverySecond = "everysec",
        /// A node has `appendfsync no`.
        NoSync = "no",
        /// A node has `appendfsync deferred`.
        Deferred = "deferred",
        /// A node has a storage engine.
        Engine = "engine",
        /// Batches of that engine fail.
        FailingEngine = "failing-engine",
        /// Nodes start with drawn directives.
        Directives = "directives",
        /// Clients write against `maxmemory`.
        MemoryLimit = "maxmemory",
        /// Workloads with exact judges run.
        Workloads = "workloads",
        /// Queries are judged against a scan of their documents.
        Search = "search",
        /// Clients send any data command.
        Commands = "commands",
        /// Clients pause, save, kill, load plug-ins and run slow scripts.
        Administration = "administration",
        /// An operator sends commands of groups and clusters during the faults.
        Orders = "orders",
        /// An operator follows a procedure of the manual.
        Procedure = "procedure",
        /// The nodes list each other by name, and the name server has faults.
        Names = "names",
        /// A second installation runs from copies of the folders.
        Twin = "twin",
        /// Faults and requests are aimed at short moments of the protocols.
        AimedFaults = "aimed-faults",
        /// A fault strikes at a rare moment of a node.
        Ambushes = "ambushes",
        /// Shards stay held while other tasks run.
        BusyShards = "busy-shards",
        /// A call of a disk has failed.
        FailingDisk = "failing-disk",
        /// A call of a disk stops its thread.
        BlockingDisk = "blocking-disk",
        /// A fault stays.
        Lasting = "lasting",
        /// The server's constants are small.
        Knobs = "knobs",
    }
}

impl Feature {
    /// Notes that the feature takes effect in this timeline.
    pub fn note(self) {
        tally::used(&format!("{PREFIX}{self}"));
    }

    /// The same, under a condition.
    pub fn note_if(self, holds: bool) {
        if holds {
            self.note();
        }
    }

    /// Whether the two never act at the same time. `later` is declared after `self`.
    fn excludes(self, later: Self) -> bool {
        use Feature::{Administration, AimedFaults, Ambushes, BusyShards, FailingEngine, MemoryLimit};
        use Feature::{Async, Cluster, Group, Lasting, Node, Orders, Procedure, Quorum, Replicas};
        use Feature::{Names, Replicated, Twin};
        // The bounds of a lasting fault allow for no second cause of refusals or elections.
        let is_second_fault =
            matches!((self, later), (FailingEngine | MemoryLimit | Orders | AimedFaults | Ambushes, Lasting));
        // A procedure begins after healing, while all copies are equal.
        let precedes_procedure = matches!(
            (self, later),
            (FailingEngine | MemoryLimit | Administration | Orders, Procedure)
                | (Procedure, AimedFaults | Ambushes | BusyShards | Lasting)
        );
        let is_impossible = matches!(
            (self, later),
            (_, Replicas | Group | Cluster)
                | (Quorum | Async, Async | Replicated)
                | (Node | Replicas, Quorum | Async | Replicated | Orders | Procedure | Names | Twin)
                | (Node, Lasting)
        );
        is_impossible || is_second_fault || precedes_procedure
    }
}

/// In how many timelines each two features have met.
#[derive(Debug, Default)]
pub struct FeaturePairs(BTreeMap<(Feature, Feature), u64>);

fn pairs_of(features: &[Feature]) -> impl Iterator<Item = (Feature, Feature)> {
    features.iter().enumerate().flat_map(|(index, one)| features[index + 1..].iter().map(|later| (*one, *later)))
}

impl FeaturePairs {
    /// Adds a timeline, and takes its features out of the tally.
    pub fn take_from(&mut self, tally: &mut TimelineTally) {
        let mut features = Feature::ALL.to_vec();
        features.retain(|feature| tally.used.remove(&format!("{PREFIX}{feature}")).is_some());
        for pair in pairs_of(&features) {
            *self.0.entry(pair).or_default() += 1;
        }
    }

    /// The pairs that can meet and have not, as `engine+cluster`.
    pub fn missing(&self) -> Vec<String> {
        let possible = pairs_of(Feature::ALL).filter(|(one, later)| !one.excludes(*later));
        possible.filter(|pair| !self.0.contains_key(pair)).map(|(one, later)| format!("{one}+{later}")).collect()
    }
}

/// A triangle. Each row ends with its feature, which also heads the column below that name.
impl fmt::Display for FeaturePairs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (row, later) in Feature::ALL.iter().enumerate() {
            for one in &Feature::ALL[..row] {
                if one.excludes(*later) {
                    write!(f, "{:<6}", "-")?;
                } else {
                    write!(f, "{:<6}", self.0.get(&(*one, *later)).unwrap_or(&0))?;
                }
            }
            writeln!(f, "{later}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally_without(absent: &[Feature]) -> TimelineTally {
        let features = Feature::ALL.iter().filter(|feature| !absent.contains(feature));
        TimelineTally { used: features.map(|one| (format!("{PREFIX}{one}"), 1)).collect(), ..TimelineTally::default() }
    }

    #[test]
    fn two_features_that_came_only_apart_are_missing() {
        let mut pairs = FeaturePairs::default();
        pairs.take_from(&mut tally_without(&[Feature::Engine, Feature::Node]));
        pairs.take_from(&mut tally_without(&[Feature::Cluster]));
        assert_eq!(pairs.missing(), ["cluster+engine"]);
        pairs.take_from(&mut tally_without(&[Feature::Node]));
        assert!(pairs.missing().is_empty());
    }
}
