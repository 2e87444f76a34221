//! The faults that stay while the nodes must serve.

use super::{Course, TimelineOptions};
use crate::features::Feature;
use crate::random::SeededRandom;

crate::named_enum! {
    /// What the nodes must serve through. The first kinds strike any minority of a group.
    LastingFault, "lasting fault" {
        /// The node stays down.
        Dead = "dead",
        /// Its process is stopped.
        Frozen = "frozen",
        /// It is killed soon after each start.
        Restarting = "restarting",
        /// No file can grow.
        FullDisk = "full-disk",
        /// Each sync is slow.
        SlowDisk = "slow-disk",
        /// No call of the disk returns.
        HangingDisk = "hanging-disk",
        /// It hears no other node.
        Deaf = "deaf",
        /// No other node hears it.
        Mute = "mute",
        /// Only its connections on the group port are cut.
        CutBus = "cut-bus",
        /// Only its replication links are cut.
        CutLinks = "cut-links",
        /// The primary has room for its log, but not for a snapshot.
        NoSnapshotRoom = "no-snapshot-room",
        /// The primary runs an endless script that has written, and an operator orders a failover.
        WritingScript = "writing-script",
        /// The primary gets SIGTERM, and its last snapshot takes long.
        SlowStop = "slow-stop",
        /// The primary dies while a member runs an endless script that only reads.
        ReadingScript = "reading-script",
        /// The primary dies, and the syncs of the others are slow.
        SlowSurvivors = "slow-survivors",
        /// The primary dies while a replaced node copies its data.
        UnfinishedCopy = "unfinished-copy",
        /// The primary dies while a member lacks more than a backlog holds.
        LaggingMember = "lagging-member",
        /// The disks of all members are full. No write can commit, and the nodes must say so.
        FullMajority = "full-majority",
        /// Any set of the group's disks is full. Writes must go on if enough disks are left.
        FullDisks = "full-disks",
        /// Any set of the links between the group's nodes is cut.
        BrokenLinks = "broken-links",
        /// A command keeps all shards for seconds: first on the primary, then on the members.
        LongCommand = "long-command",
        /// All nodes get SIGTERM under load, and start again.
        StopOfAll = "stop-of-all",
        /// An operator moves the primary under load.
        Switchover = "switchover",
    }
}

impl LastingFault {
    /// Whether the course can have this fault.
    pub fn fits(self, course: Course) -> bool {
        match course {
            Course::Group | Course::Cluster => true,
            // Nothing replaces a primary here, so only a replica is struck.
            Course::Replication => self <= Self::CutLinks && self != Self::CutBus,
            Course::Faults | Course::Operator | Course::Mishaps | Course::Swarm | Course::Stories => false,
        }
    }

    /// Whether the fault is made for a group of three nodes that all have data.
    pub fn needs_three_copies(self) -> bool {
        matches!(
            self,
            Self::ReadingScript
                | Self::SlowSurvivors
                | Self::UnfinishedCopy
                | Self::LaggingMember
                | Self::FullMajority
                | Self::LongCommand
        )
    }
}

impl TimelineOptions {
    /// The lasting fault takes the place of most steps.
    pub(super) fn fit_lasting(&mut self, fault: LastingFault) {
        let one_in = if self.scenario.is_sound() { 2 } else { 4 };
        self.steps = usize::from(SeededRandom::of(self.seed, "step before the lasting fault").chance(one_in));
        self.nodes = if fault.needs_three_copies() { 3 } else { self.nodes.min(5) };
        if self.course == Course::Cluster {
            let may_have_pairs = matches!(fault, LastingFault::FullDisks | LastingFault::BrokenLinks);
            self.groups = 2 + usize::from(may_have_pairs && SeededRandom::of(self.seed, "pairs").chance(2));
            self.nodes = 6;
        }
        self.is_disk_blocking = true;
        // A connection that has fallen silent before would be a second fault, between two sound nodes.
        self.network.silence_one_in = 0;
        self.network.hang_one_in = 0;
    }

    /// With knobs, writes wait for a checkpoint after a few keys. Its syncs alone would exceed the bounds of a slow disk.
    pub(super) fn fit_slow_engine(&mut self) {
        let is_slow = matches!(self.lasting, Some(LastingFault::SlowDisk | LastingFault::SlowSurvivors));
        self.has_knobs &= !(self.adds(Feature::Engine) && is_slow);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::Scenario;

    #[test]
    fn the_ordinary_mix_draws_every_fault() {
        let drawn: Vec<_> = (0..8000).filter_map(|seed| TimelineOptions::draw(seed, Scenario::Mixed).lasting).collect();
        for fault in LastingFault::ALL {
            assert!(drawn.contains(fault), "{fault}");
        }
    }
}
