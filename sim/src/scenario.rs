//! The scenarios. Each is a preset of what a seed draws, and some plant a mistake in the server.

use std::fmt;
use std::str::FromStr;

use simurgh_kernel::sim_hooks::Leak;
use simurgh_protocol::mistakes::Mistake;

/// What `--scenario` names. [`crate::options::presets`] says what each one fixes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scenario {
    /// Nothing is fixed.
    Mixed,
    /// Short stories, one scene after the other.
    Stories,
    /// The swarm.
    Swarm,
    /// Several nodes that replicate.
    Replication,
    /// Nodes that elect their primary.
    Group,
    /// Groups that move slots.
    Cluster,
    /// A cluster whose operator sends any command to any node.
    Mishaps,
    /// Nodes with a storage engine.
    Engine,
    /// The workloads of search and of time series.
    Search,
    /// Nodes with one planted mistake, which its judge must find.
    Mutant(Mistake),
    /// A group with a planted excess, which a judge of cost must find.
    Excessive(Excess),
    /// A node that the real world gets into, which comparing two runs of a seed must show.
    Leaking(Leak),
    /// Whole nodes under the workload that `--workload` names.
    Custom,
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
        Self::Stories,
        Self::Swarm,
        Self::Replication,
        Self::Group,
        Self::Cluster,
        Self::Mishaps,
        Self::Engine,
        Self::Search,
    ];

    /// Every scenario with a planted mistake or excess.
    pub fn planted() -> impl Iterator<Item = Self> {
        let mutants = Mistake::ALL.iter().map(|(mistake, _)| Self::Mutant(*mistake));
        mutants.chain(Excess::ALL.iter().copied().map(Self::Excessive))
    }

    /// Every scenario that the real world gets into.
    pub fn leaking() -> impl Iterator<Item = Self> {
        Leak::ALL.iter().map(|(leak, _)| Self::Leaking(*leak))
    }

    /// Every scenario.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::SOUND.into_iter().chain([Self::Custom]).chain(Self::planted()).chain(Self::leaking())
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
            Self::Stories => f.write_str("stories"),
            Self::Replication => f.write_str("replication"),
            Self::Group => f.write_str("group"),
            Self::Cluster => f.write_str("cluster"),
            Self::Engine => f.write_str("engine"),
            Self::Search => f.write_str("search"),
            Self::Swarm => f.write_str("swarm"),
            Self::Custom => f.write_str("workload"),
            Self::Mutant(mistake) => write!(f, "mutant-{}", mistake.name()),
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
