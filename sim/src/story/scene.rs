//! A *scene* is an event, a fault and a topology. The seeds go through all pairs of an event and a fault, and then begin again with
//! other topologies. So a new value of either table joins by itself.

use crate::random::SeededRandom;

crate::named_enum! {
    /// The nodes of a scene.
    Topology, "topology" {
        /// One node.
        Node = "node",
        /// A primary with one or two replicas.
        Replicas = "replicas",
        /// Three nodes that elect their primary.
        Group = "group",
        /// Two groups of two.
        Cluster = "cluster",
    }
}

crate::named_enum! {
    /// What happens to the data while the commands run.
    Event, "event" {
        /// Only the log and the stream copy it.
        Quiet = "quiet",
        /// BGREWRITEAOF.
        Rewrite = "rewrite",
        /// BGSAVE.
        Save = "save",
        /// An engine stores the changed keys, and memory drops them.
        Checkpoint = "checkpoint",
        /// A replica cannot continue.
        FullSync = "full-sync",
        /// A replica's link breaks.
        PartialSync = "partial-sync",
        /// A primary is cut off, and must later undo its last writes.
        Undo = "undo",
        /// The keys' slot moves to another group.
        Migration = "migration",
        /// The same, key by key. That promises nothing under faults, so they come after its end.
        KeyByKey = "key-by-key",
        /// A replica takes over by order.
        Switchover = "switchover",
        /// `maxmemory` falls below the data.
        Eviction = "eviction",
        /// Tables are learned, and keys shrink and expand.
        Shrinking = "shrinking",
        /// A database is emptied or swapped.
        Flush = "flush",
        /// Writes and expiry pause.
        Pause = "pause",
    }
}

crate::named_enum! {
    /// What strikes in the middle.
    Fault, "fault" {
        /// kill -9 of the primary.
        Kill = "kill",
        /// The primary's power goes.
        PowerCut = "power-cut",
        /// The primary gets SIGTERM.
        Stop = "stop",
        /// The disk of a node refuses writes and syncs for a moment.
        FailingDisk = "failing-disk",
        /// A replica, or the target of a migration, is killed or loses its power.
        CrashOfCopy = "crash-of-copy",
        /// All nodes lose their power.
        Blackout = "blackout",
        /// The primary stays away until another node has taken its place.
        Failover = "failover",
        /// A node is cut off from the others for a while.
        Cut = "cut",
        /// The links of a node break, and can be made again at once.
        Reset = "reset",
        /// A node gets SIGSTOP for a while.
        Freeze = "freeze",
        /// An operator calls the event off.
        Cancel = "cancel",
    }
}

impl Event {
    /// Whether it can happen to these nodes.
    pub fn fits(self, topology: Topology) -> bool {
        match self {
            Self::FullSync | Self::PartialSync | Self::Switchover => topology >= Topology::Replicas,
            Self::Undo => topology >= Topology::Group,
            Self::Migration | Self::KeyByKey => topology == Topology::Cluster,
            // At a slot's change of owner all its keys are compared.
            Self::Eviction => topology < Topology::Cluster,
            _ => true,
        }
    }
}

impl Fault {
    /// Whether it can strike these nodes.
    pub fn fits(self, topology: Topology) -> bool {
        topology > Topology::Node
            || !matches!(self, Self::CrashOfCopy | Self::Blackout | Self::Failover | Self::Cut | Self::Reset)
    }
}

/// What a timeline of stories is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scene {
    /// The event of its rounds.
    pub event: Event,
    /// Their fault.
    pub fault: Fault,
    /// Its nodes.
    pub topology: Topology,
}

impl Scene {
    /// So many seeds in a row have each pair of an event and a fault.
    pub const COUNT: usize = Event::ALL.len() * Fault::ALL.len();
    /// The rounds of a timeline. Every other one is the scene's, and those between are drawn.
    pub const ROUNDS: usize = 16;

    /// The scene of a seed. Seeds that follow each other differ in both the event and the fault.
    pub fn of(seed: u64) -> Self {
        use Topology::{Cluster, Group, Node, Replicas};
        let number = (seed % Self::COUNT as u64) as usize;
        let event = Event::ALL[number % Event::ALL.len()];
        let fault = Fault::ALL[(number / Event::ALL.len() + number % Event::ALL.len()) % Fault::ALL.len()];
        // A round costs the more, the more nodes there are.
        let mut fitting = vec![Node, Node, Replicas, Replicas, Replicas, Group, Group, Cluster];
        fitting.retain(|topology| event.fits(*topology) && fault.fits(*topology));
        Self { event, fault, topology: *SeededRandom::of(seed, "topology").pick(&fitting) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn any_row_of_seeds_has_each_event_with_each_fault() {
        for first in [0, 1000] {
            let scenes = (first..).take(Scene::COUNT).map(Scene::of);
            assert_eq!(scenes.map(|scene| (scene.event, scene.fault)).collect::<BTreeSet<_>>().len(), Scene::COUNT);
        }
    }
}
