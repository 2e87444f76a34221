//! The scenarios. Each is a preset of what a seed draws, and some plant a mistake in the server.

use std::fmt;
use std::str::FromStr;

use simurgh_kernel::sim_hooks::Leak;
use simurgh_protocol::mistakes::{
    EngineMistake, GroupMistake, MigrationMistake, NodeMistake, ReplicationMistake, SearchMistake,
};

/// What `--scenario` names. [`crate::options::presets`] says what each one fixes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scenario {
    /// Nothing is fixed.
    Mixed,
    /// Mostly one to three nodes, whose timelines are the cheapest.
    Node,
    /// The swarm.
    Swarm,
    /// A node with one planted mistake, which the judges must find.
    Mutant(NodeMistake),
    /// A node that makes a mistake with its files, which the judges must find.
    Flawed(Flaw),
    /// A node that the real world gets into, which comparing two runs of a seed must show.
    Leaking(Leak),
    /// Several nodes that replicate, with or without a planted mistake.
    Replication(Option<ReplicationMistake>),
    /// Nodes that elect their primary, with or without a planted mistake.
    Group(Option<GroupMistake>),
    /// A group with a planted excess, which a judge of cost must find.
    Excessive(Excess),
    /// Groups that move slots, with or without a planted mistake.
    Cluster(Option<MigrationMistake>),
    /// A cluster whose operator sends any command to any node.
    Mishaps,
    /// Nodes with a storage engine, with or without a planted mistake.
    Engine(Option<EngineMistake>),
    /// The workloads of search and of time series, with or without a planted mistake.
    Search(Option<SearchMistake>),
    /// Whole nodes under the workload that `--workload` names.
    Custom,
}

crate::named_enum! {
    /// A mistake that a node makes with its files.
    Flaw, "flaw" {
        /// The manifest is renamed before its contents are synced.
        UnsyncedManifest = "unsynced-manifest",
        /// A rewrite's base is renamed before its contents are synced.
        UnsyncedBase = "unsynced-base",
        /// Directories are never synced.
        ForgottenRename = "forgotten-rename",
        /// Replaced files are deleted before the new manifest is in place.
        EarlyTidying = "early-tidying",
    }
}

crate::named_enum! {
    /// A cost beyond its bound, which the simulator itself causes.
    Excess, "excess" {
        /// The primary's tasks grow.
        Tasks = "tasks",
        /// Its sockets grow.
        Sockets = "sockets",
        /// Its folder grows.
        Files = "files",
        /// It takes writes beyond the limit that it was given.
        Memory = "memory",
        /// An asynchronous write is undone without a failover.
        LostWrite = "lost-write",
        /// It takes asynchronous writes long after another node's election.
        DeposedPrimary = "deposed-primary",
    }
}

impl Excess {
    /// A part of the finding of the judge that it tests.
    pub fn finding(self) -> &'static str {
        match self {
            Self::Tasks => "the tasks of node",
            Self::Sockets => "the sockets of node",
            Self::Files => "the bytes on disk of node",
            Self::Memory => "bytes with maxmemory",
            Self::LostWrite => "an asynchronous write is lost",
            Self::DeposedPrimary => "after it was deposed",
        }
    }
}

impl Scenario {
    /// The scenarios without a mistake.
    const SOUND: [Self; 9] = [
        Self::Mixed,
        Self::Node,
        Self::Swarm,
        Self::Replication(None),
        Self::Group(None),
        Self::Cluster(None),
        Self::Mishaps,
        Self::Engine(None),
        Self::Search(None),
    ];

    /// The scenarios that `mutants` tries for this one.
    pub fn mistakes(self) -> Vec<Self> {
        fn each<M: Copy>(all: &[(M, &str)], scenario: fn(M) -> Scenario) -> Vec<Scenario> {
            all.iter().map(|(mistake, _)| scenario(*mistake)).collect()
        }
        match self {
            Self::Mixed => Self::SOUND[1..8].iter().flat_map(|scenario| scenario.mistakes()).collect(),
            Self::Node => {
                let flawed = Flaw::ALL.iter().copied().map(Self::Flawed).collect();
                [each(NodeMistake::ALL, Self::Mutant), flawed, Self::Search(None).mistakes()].concat()
            }
            Self::Group(None) => {
                let excessive = Excess::ALL.iter().copied().map(Self::Excessive).collect();
                [each(GroupMistake::ALL, |it| Self::Group(Some(it))), excessive].concat()
            }
            Self::Replication(None) => each(ReplicationMistake::ALL, |it| Self::Replication(Some(it))),
            Self::Cluster(None) => each(MigrationMistake::ALL, |it| Self::Cluster(Some(it))),
            Self::Engine(None) => each(EngineMistake::ALL, |it| Self::Engine(Some(it))),
            Self::Search(None) => each(SearchMistake::ALL, |it| Self::Search(Some(it))),
            Self::Swarm | Self::Mishaps | Self::Custom => Vec::new(),
            _ => vec![self],
        }
    }

    /// Every scenario that the real world gets into.
    pub fn leaking() -> impl Iterator<Item = Self> {
        Leak::ALL.iter().map(|(leak, _)| Self::Leaking(*leak))
    }

    /// Every scenario.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::SOUND.into_iter().chain([Self::Custom]).chain(Self::Mixed.mistakes()).chain(Self::leaking())
    }

    /// Whether the simulator's own workloads run, with no mistake planted.
    pub fn is_sound(self) -> bool {
        Self::SOUND.contains(&self)
    }
}

impl FromStr for Scenario {
    type Err = anyhow::Error;

    fn from_str(word: &str) -> anyhow::Result<Self> {
        Self::all().find(|scenario| scenario.to_string() == word).ok_or_else(|| anyhow::anyhow!("no scenario {word:?}"))
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node => f.write_str("node"),
            Self::Replication(None) => f.write_str("replication"),
            Self::Replication(Some(mistake)) => write!(f, "replication-{}", mistake.name()),
            Self::Group(None) => f.write_str("group"),
            Self::Group(Some(mistake)) => write!(f, "group-{}", mistake.name()),
            Self::Cluster(None) => f.write_str("cluster"),
            Self::Cluster(Some(mistake)) => write!(f, "cluster-{}", mistake.name()),
            Self::Engine(None) => f.write_str("engine"),
            Self::Engine(Some(mistake)) => write!(f, "engine-{}", mistake.name()),
            Self::Search(None) => f.write_str("search"),
            Self::Search(Some(mistake)) => write!(f, "search-{}", mistake.name()),
            Self::Swarm => f.write_str("swarm"),
            Self::Custom => f.write_str("workload"),
            Self::Mutant(mistake) => write!(f, "mutant-{}", mistake.name()),
            Self::Flawed(flaw) => write!(f, "flawed-{flaw}"),
            Self::Excessive(excess) => write!(f, "excess-{excess}"),
            Self::Mixed => f.write_str("mixed"),
            Self::Mishaps => f.write_str("mishaps"),
            Self::Leaking(leak) => write!(f, "leak-{}", Leak::ALL[*leak as usize].1),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_read_back_as_written_and_none_has_the_name_of_another() {
        for scenario in Scenario::all() {
            assert_eq!(scenario.to_string().parse::<Scenario>().unwrap(), scenario);
        }
        assert!("mutant-none".parse::<Scenario>().is_err());
    }
}
