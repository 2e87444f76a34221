//! The courses of timelines, and the options that each of them needs.

use std::collections::BTreeMap;

use simurgh_kernel::net::faults::Faults as NetworkFaults;
use simurgh_protocol::mistakes::MigrationMistake;

use super::{Crash, Scenario, TimelineOptions};
use crate::disk::DiskFaults;
use crate::features::Feature;
use crate::random::SeededRandom;
use crate::swarm::plan::SwarmPlan;
use crate::trouble::Trouble;

/// A topology, with the kind of steps that the director takes on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Course {
    /// One node meets every class of faults, under the workloads.
    Faults,
    /// [`crate::operator`] changes the persistence settings of one node between its lives.
    Operator,
    /// Two to five nodes replicate and fail over.
    Replication,
    /// Three to seven nodes elect their primary.
    Group,
    /// Two to four groups move slots.
    Cluster,
    /// [`crate::swarm`] runs any command with any directive, on one to three nodes.
    Swarm,
}

impl Course {
    /// For [`Scenario::Mixed`], in which each topology is about as likely as any other.
    pub fn draw_evenly(seed: u64) -> Self {
        match SeededRandom::of(seed, "topology").below(16) {
            0 => Self::Operator,
            1 | 2 => Self::Faults,
            3..6 => Self::Swarm,
            6..8 => Self::Replication,
            8..12 => Self::Group,
            _ => Self::Cluster,
        }
    }

    /// The ordinary mix. A swarm's timeline is the shortest and the most varied, so it comes most often.
    pub(super) fn draw(seed: u64) -> Self {
        match SeededRandom::of(seed, "director").below(24) {
            0 => Self::Replication,
            1 | 2 => Self::Operator,
            3..8 => Self::Faults,
            _ => Self::Swarm,
        }
    }
}

impl TimelineOptions {
    /// Keeps only the workloads and faults that the course's judges can account for.
    pub(super) fn fit_course(mut self) -> Self {
        match self.course {
            Course::Faults => {}
            Course::Operator => self.fit_operator(),
            Course::Replication => self.fit_replication(),
            Course::Group => self.fit_group(),
            Course::Cluster => self.fit_cluster(),
            Course::Swarm => self.fit_swarm(),
        }
        if let Some(fault) = self.lasting {
            self.fit_lasting(fault);
        }
        self.draw_search();
        self.draw_series();
        // The operator's judge owns the whole folder, and a mishap may lose any key.
        if self.is_ordinary() && self.course != Course::Operator && !self.has_mishaps() {
            self.clients.insert("stock", 1);
        }
        self
    }

    /// The operator needs many lives, and a connection that ends only with the server.
    fn fit_operator(&mut self) {
        let mut random = SeededRandom::of(self.seed, "ends of the operator's lives");
        self.crashes = (0..random.between(4, 12)).map(|_| *random.pick(&Crash::USUAL)).collect();
        // Only the bank stays, because its rule holds under every setting.
        self.clients = BTreeMap::from([("bank", *random.pick(&[0, 0, 0, 2]))]);
        self.network = NetworkFaults { latency_ns: 1_000_000..2_000_000, ..NetworkFaults::default() };
        self.trouble = Trouble::default();
        self.faults.sync_lies_one_in = 0;
        self.faults.stall_ms_max = self.faults.stall_ms_max.min(100);
    }

    /// The steps of a group bring their own faults. The workloads are those whose judges hold across failovers.
    fn fit_replication(&mut self) {
        let mut random = SeededRandom::of(self.seed, "group");
        (self.nodes, self.steps) = (2 + random.index(4), 8);
        self.clients = ["register", "append"].map(|name| (name, *random.pick(&[0, 2]))).into();
        self.network = NetworkFaults { reset_one_in: *random.pick(&[0, 40, 200]), ..NetworkFaults::default() };
        (self.faults, self.trouble, self.is_disk_quick) = (DiskFaults::default(), Trouble::default(), false);
        self.crashes.clear();
        self.busy.hold_us_max = 0;
    }

    /// Whether the nodes elect their primaries.
    pub fn has_groups(&self) -> bool {
        matches!(self.course, Course::Group | Course::Cluster)
    }

    /// Whether an operator's mishaps take the place of the cluster's own steps.
    pub fn has_mishaps(&self) -> bool {
        use MigrationMistake::{LastCopyErased, UnmovedKeysPurged};
        matches!(self.scenario, Scenario::Mishaps | Scenario::Cluster(Some(LastCopyErased | UnmovedKeysPurged)))
    }

    /// Whether the nodes have `group-durability async`. The clients that are judged then ask for a quorum themselves.
    pub fn has_async_group(&self) -> bool {
        let one_in =
            if matches!(self.scenario, Scenario::Mixed | Scenario::Mishaps | Scenario::Excessive(_)) { 2 } else { 6 };
        self.has_groups() && SeededRandom::of(self.seed, "asynchronous group").chance(one_in)
    }

    /// Whether the nodes of the group have `cluster-enabled yes`.
    pub fn has_cluster_mode(&self) -> bool {
        self.groups > 1 || self.has_groups() && SeededRandom::of(self.seed, "cluster mode").chance(5)
    }

    /// Every pair of nodes talks, so large groups are dear and come seldom. A disk that lies about its syncs counts as lost.
    fn fit_group(&mut self) {
        let mut random = SeededRandom::of(self.seed, "size of the group");
        self.nodes = if random.chance(5) { *random.pick(&[4, 4, 5, 5, 5, 6, 7]) } else { 3 };
        self.steps = 2 + random.index(3);
        self.clients = ["register", "append"].map(|name| (name, *random.pick(&[0, 2]))).into();
        self.faults = DiskFaults { short_one_in: self.faults.short_one_in, ..DiskFaults::default() };
        self.network.window_bytes = self.network.window_bytes.start.max(2048)..self.network.window_bytes.end.max(4097);
        self.trouble = Trouble { drift_ppm: self.trouble.drift_ppm, ..Trouble::default() };
        self.crashes.clear();
        self.busy.hold_us_max = 0;
    }

    /// Small clusters are the cheapest, and have every step of a migration.
    fn fit_cluster(&mut self) {
        self.fit_group();
        let mut random = SeededRandom::of(self.seed, "size of the cluster");
        let (groups, size) = *random.pick(&[(2, 2), (2, 2), (2, 2), (3, 1), (3, 1), (4, 1), (2, 3), (3, 2)]);
        (self.groups, self.nodes) = (groups, groups * size);
        self.clients = BTreeMap::from([("append", *random.pick(&[0, 2, 2]))]);
        if self.has_mishaps() {
            self.clients.clear();
            // A member that the leader does not hear may be dropped just when its primary loses its disk.
            self.network.silence_one_in = 0;
            self.steps = 5 + random.index(10);
            self.added.extend(random.chance(6).then_some(Feature::Engine));
        }
    }

    /// A swarm is short, so its faults are short too. Its disks are slow at worst, so every promise holds without exception.
    fn fit_swarm(&mut self) {
        let mut random = SeededRandom::of(self.seed, "size of the swarm");
        (self.nodes, self.steps) = (*random.pick(&[1, 1, 1, 2, 3, 3]), 2 + random.index(7));
        self.swarm = SwarmPlan::draw(self.seed, self.nodes);
        self.clients.clear();
        self.crashes.clear();
        let DiskFaults { short_one_in, stall_one_in, stall_ms_max, .. } = self.faults;
        let stall_ms_max = stall_ms_max.min(50);
        self.faults = DiskFaults { short_one_in, stall_one_in, stall_ms_max, ..DiskFaults::default() };
        (self.network.silence_one_in, self.network.hang_one_in, self.trouble.drift_ppm) = (0, 0, 0);
        self.network.latency_ns.end = self.network.latency_ns.end.min(4_000_000);
        let window = *random.pick(&[300, 1000, 4096, 65_536]);
        self.network.window_bytes = window / 2..window + 1;
        if random.chance(2) {
            self.busy.hold_us_max = 0;
        }
    }
}
