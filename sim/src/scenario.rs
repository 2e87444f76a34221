//! The server under test: a whole node, the toy server, or one of them with a mistake planted in it.

use std::fmt;
use std::str::FromStr;

use simurgh_kernel::rehearsal;
use simurgh_protocol::mistakes::{EngineMistake, GroupMistake, MigrationMistake, NodeMistake, ReplicationMistake};

/// The kind of server under test.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scenario {
    /// Whole nodes, under the ordinary mix of directors.
    Node,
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
    /// Groups that move slots, with or without a planted mistake.
    Cluster(Option<MigrationMistake>),
    /// Nodes with a storage engine, with or without a planted mistake.
    Engine(Option<EngineMistake>),
    /// Whole nodes under the workload that `--workload` names.
    Custom,
}

/// A mistake that a node makes with its files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flaw {
    /// The manifest is renamed before its contents are synced.
    UnsyncedManifest,
    /// A rewrite's base is renamed before its contents are synced.
    UnsyncedBase,
    /// Directories are never synced.
    ForgottenRename,
    /// Replaced files are deleted before the new manifest is in place.
    EarlyTidying,
}

/// Every flaw, with the word that names it.
pub const FLAWS: [(Flaw, &str); 4] = [
    (Flaw::UnsyncedManifest, "unsynced-manifest"),
    (Flaw::UnsyncedBase, "unsynced-base"),
    (Flaw::ForgottenRename, "forgotten-rename"),
    (Flaw::EarlyTidying, "early-tidying"),
];

/// A mistake planted in the toy server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ToyMistake {
    /// Answers before the sync.
    EarlyReply,
    /// Never syncs the directory of a new log.
    ForgottenDirectory,
    /// Writes each command of a transaction as a record of its own.
    SplitTransaction,
    /// Replays records after a damaged one.
    TrustingReplay,
    /// Answers reads with data that is not safe yet.
    PhantomRead,
    /// Goes on after a failed sync.
    RetriedSync,
    /// Answers a blocked client before its pop is safe.
    HastyServing,
    /// Does not log the pop of a blocked client.
    UnloggedServing,
    /// Serves the newest waiter first.
    Overtaking,
    /// Forgets at a restart when fields expire.
    ImmortalFields,
    /// Serves only one waiter when several items arrive.
    ForgottenWaiter,
}

/// Every mistake of the toy, with the word that names it.
pub const MISTAKES: [(ToyMistake, &str); 11] = [
    (ToyMistake::EarlyReply, "early-reply"),
    (ToyMistake::ForgottenDirectory, "forgotten-directory"),
    (ToyMistake::SplitTransaction, "split-transaction"),
    (ToyMistake::TrustingReplay, "trusting-replay"),
    (ToyMistake::PhantomRead, "phantom-read"),
    (ToyMistake::RetriedSync, "retried-sync"),
    (ToyMistake::HastyServing, "hasty-serving"),
    (ToyMistake::UnloggedServing, "unlogged-serving"),
    (ToyMistake::Overtaking, "overtaking"),
    (ToyMistake::ImmortalFields, "immortal-fields"),
    (ToyMistake::ForgottenWaiter, "forgotten-waiter"),
];

impl Scenario {
    /// Every scenario with a mistake in replication.
    pub fn with_replication_mistakes() -> impl Iterator<Item = Self> {
        ReplicationMistake::ALL.iter().map(|(mistake, _)| Self::Replication(Some(*mistake)))
    }

    /// Every scenario with a mistake in a group.
    pub fn with_group_mistakes() -> impl Iterator<Item = Self> {
        GroupMistake::ALL.iter().map(|(mistake, _)| Self::Group(Some(*mistake)))
    }

    /// Every scenario with a mistake in the migration of slots.
    pub fn with_migration_mistakes() -> impl Iterator<Item = Self> {
        MigrationMistake::ALL.iter().map(|(mistake, _)| Self::Cluster(Some(*mistake)))
    }

    /// Every scenario with a mistake in checkpoints or cold keys.
    pub fn with_engine_mistakes() -> impl Iterator<Item = Self> {
        EngineMistake::ALL.iter().map(|(mistake, _)| Self::Engine(Some(*mistake)))
    }

    /// Every scenario with a planted mistake.
    pub fn with_mistakes() -> impl Iterator<Item = Self> {
        let mutants = NodeMistake::ALL.iter().map(|(mistake, _)| Self::Mutant(*mistake));
        let flawed = FLAWS.iter().map(|(flaw, _)| Self::Flawed(*flaw));
        mutants.chain(flawed).chain(MISTAKES.iter().map(|(mistake, _)| Self::Canary(*mistake)))
    }

    /// Every scenario that the real world gets into.
    pub fn leaking() -> impl Iterator<Item = Self> {
        rehearsal::Leak::ALL.iter().map(|(leak, _)| Self::Leaking(*leak))
    }

    /// Whether a whole node runs.
    pub fn is_node(self) -> bool {
        match self {
            Self::Node
            | Self::Swarm
            | Self::Custom
            | Self::Mutant(_)
            | Self::Flawed(_)
            | Self::Leaking(_)
            | Self::Replication(_)
            | Self::Group(_)
            | Self::Cluster(_)
            | Self::Engine(_) => true,
            Self::Toy | Self::Canary(_) => false,
        }
    }
}

impl FromStr for Scenario {
    type Err = anyhow::Error;

    fn from_str(word: &str) -> anyhow::Result<Self> {
        let known =
            [Self::Node, Self::Swarm, Self::Toy, Self::Replication(None), Self::Group(None), Self::Cluster(None)]
                .into_iter()
                .chain(Self::with_replication_mistakes())
                .chain(Self::with_group_mistakes())
                .chain(Self::with_migration_mistakes())
                .chain([Self::Engine(None), Self::Custom])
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
            Self::Swarm => f.write_str("swarm"),
            Self::Custom => f.write_str("workload"),
            Self::Toy => f.write_str("toy"),
            Self::Mutant(mistake) => write!(f, "mutant-{}", mistake.name()),
            Self::Flawed(flaw) => {
                let named = FLAWS.iter().find(|(known, _)| known == flaw);
                write!(f, "flawed-{}", named.map_or("", |(_, name)| name))
            }
            Self::Leaking(leak) => {
                let named = rehearsal::Leak::ALL.iter().find(|(known, _)| known == leak);
                write!(f, "leak-{}", named.map_or("", |(_, name)| name))
            }
            Self::Canary(mistake) => {
                let named = MISTAKES.iter().find(|(known, _)| known == mistake);
                write!(f, "canary-{}", named.map_or("", |(_, name)| name))
            }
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
