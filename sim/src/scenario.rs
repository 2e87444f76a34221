//! The server under test: a whole node, the toy server, or one of them with a mistake planted in it.

use std::fmt;
use std::str::FromStr;

use simurgh_kernel::rehearsal;
use simurgh_protocol::mistakes::{
    EngineMistake, GroupMistake, MigrationMistake, NodeMistake, ReplicationMistake, SearchMistake,
};

/// The kind of server under test.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scenario {
    /// Whole nodes, under the ordinary mix of courses.
    Node,
    /// Whole nodes in any topology, each timeline with added features.
    Mixed,
    /// Whole nodes, under the swarm alone.
    Swarm,
    /// A node with one planted mistake, which the judges must find.
    Mutant(NodeMistake),
    /// A node that makes a mistake with its files, which the judges must find.
    Flawed(Flaw),
    /// A node that the real world gets into, which comparing two runs of a seed must show.
    Leaking(rehearsal::Leak),
    /// A small server inside the simulator, without mistakes: the judges must pass it.
    Toy,
    /// The toy, with one planted mistake that the judges must find.
    Canary(ToyMistake),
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
    /// The workload of search, with a planted mistake or in any topology with added features.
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
    /// A mistake planted in the toy server.
    ToyMistake, "mistake of the toy" {
        /// Answers before the sync.
        EarlyReply = "early-reply",
        /// Never syncs the directory of a new log.
        ForgottenDirectory = "forgotten-directory",
        /// Writes each command of a transaction as a record of its own.
        SplitTransaction = "split-transaction",
        /// Replays records after a damaged one.
        TrustingReplay = "trusting-replay",
        /// Answers reads with data that is not safe yet.
        PhantomRead = "phantom-read",
        /// Goes on after a failed sync.
        RetriedSync = "retried-sync",
        /// Answers a blocked client before its pop is safe.
        HastyServing = "hasty-serving",
        /// Does not log the pop of a blocked client.
        UnloggedServing = "unlogged-serving",
        /// Serves the newest waiter first.
        Overtaking = "overtaking",
        /// Forgets at a restart when fields expire.
        ImmortalFields = "immortal-fields",
        /// Serves only one waiter when several items arrive.
        ForgottenWaiter = "forgotten-waiter",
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
    /// The scenarios that fix a part of what [`Scenario::Mixed`] draws.
    pub const PRESETS: [Self; 6] =
        [Self::Node, Self::Swarm, Self::Replication(None), Self::Group(None), Self::Cluster(None), Self::Engine(None)];

    /// Every scenario with a mistake in replication.
    pub fn with_replication_mistakes() -> impl Iterator<Item = Self> {
        ReplicationMistake::ALL.iter().map(|(mistake, _)| Self::Replication(Some(*mistake)))
    }

    /// Every scenario with a mistake in a group.
    pub fn with_group_mistakes() -> impl Iterator<Item = Self> {
        let mistakes = GroupMistake::ALL.iter().map(|(mistake, _)| Self::Group(Some(*mistake)));
        mistakes.chain(Excess::ALL.iter().map(|excess| Self::Excessive(*excess)))
    }

    /// Every scenario with a mistake in the migration of slots.
    pub fn with_migration_mistakes() -> impl Iterator<Item = Self> {
        MigrationMistake::ALL.iter().map(|(mistake, _)| Self::Cluster(Some(*mistake)))
    }

    /// Every scenario with a mistake in checkpoints or cold keys.
    pub fn with_engine_mistakes() -> impl Iterator<Item = Self> {
        EngineMistake::ALL.iter().map(|(mistake, _)| Self::Engine(Some(*mistake)))
    }

    /// Every scenario with a mistake in search.
    pub fn with_search_mistakes() -> impl Iterator<Item = Self> {
        SearchMistake::ALL.iter().map(|(mistake, _)| Self::Search(Some(*mistake)))
    }

    /// Every scenario with a planted mistake that the gate must find.
    pub fn with_mistakes() -> impl Iterator<Item = Self> {
        let mutants = NodeMistake::ALL.iter().map(|(mistake, _)| Self::Mutant(*mistake));
        let flawed = Flaw::ALL.iter().map(|flaw| Self::Flawed(*flaw));
        let canaries = ToyMistake::ALL.iter().map(|mistake| Self::Canary(*mistake));
        mutants.chain(flawed).chain(canaries).chain(Self::with_search_mistakes())
    }

    /// Every scenario that the real world gets into.
    pub fn leaking() -> impl Iterator<Item = Self> {
        rehearsal::Leak::ALL.iter().map(|(leak, _)| Self::Leaking(*leak))
    }

    /// Whether whole nodes run under the simulator's own workloads, with no mistake planted.
    pub fn is_sound(self) -> bool {
        Self::PRESETS.contains(&self) || self.is_mixed() || self == Self::Mishaps
    }

    /// Whether its timelines get added features.
    pub fn is_mixed(self) -> bool {
        matches!(self, Self::Mixed | Self::Search(None))
    }

    /// Whether a whole node runs.
    pub fn is_node(self) -> bool {
        !matches!(self, Self::Toy | Self::Canary(_))
    }
}

impl FromStr for Scenario {
    type Err = anyhow::Error;

    fn from_str(word: &str) -> anyhow::Result<Self> {
        let known = Self::PRESETS
            .into_iter()
            .chain(Self::with_replication_mistakes())
            .chain(Self::with_group_mistakes())
            .chain(Self::with_migration_mistakes())
            .chain([Self::Mixed, Self::Mishaps, Self::Search(None), Self::Toy, Self::Custom])
            .chain(Self::with_engine_mistakes())
            .chain(Self::with_mistakes())
            .chain(Self::leaking());
        known
            .into_iter()
            .find(|scenario| scenario.to_string() == word)
            .ok_or_else(|| anyhow::anyhow!("no scenario {word:?}"))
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
            Self::Toy => f.write_str("toy"),
            Self::Mutant(mistake) => write!(f, "mutant-{}", mistake.name()),
            Self::Flawed(flaw) => write!(f, "flawed-{flaw}"),
            Self::Excessive(excess) => write!(f, "excess-{excess}"),
            Self::Mixed => f.write_str("mixed"),
            Self::Mishaps => f.write_str("mishaps"),
            Self::Leaking(leak) => {
                let named = rehearsal::Leak::ALL.iter().find(|(known, _)| known == leak);
                write!(f, "leak-{}", named.map_or("", |(_, name)| name))
            }
            Self::Canary(mistake) => write!(f, "canary-{mistake}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_read_back_as_written_and_none_has_the_name_of_another() {
        let leaking = Scenario::leaking();
        let all: Vec<Scenario> =
            Scenario::with_mistakes().chain(leaking).chain([Scenario::Node, Scenario::Toy]).collect();
        for scenario in &all {
            assert_eq!(scenario.to_string().parse::<Scenario>().unwrap(), *scenario);
        }
        assert!("canary-none".parse::<Scenario>().is_err());
    }
}
