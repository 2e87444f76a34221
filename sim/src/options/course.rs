//! The courses of timelines, and the options that each of them needs.

use simurgh_kernel::net::faults::Faults as NetworkFaults;
use simurgh_protocol::config::GroupDurability;

use super::{Crash, LastingFault, Scenario, TimelineOptions};
use crate::disk::DiskFaults;
use crate::features::Feature;
use crate::random::SeededRandom;
use crate::story::scene::{Scene, Topology};
use crate::swarm::plan::SwarmPlan;
use crate::trouble::Trouble;

/// The share of the timelines with several nodes that get a lasting fault.
const LASTING_ONE_IN: u64 = 8;

crate::named_enum! {
    /// A topology, with the kind of steps that the director takes on it.
    Course, "course" {
        /// One node meets every class of faults.
        Faults = "faults",
        /// [`crate::operator`] changes the persistence settings of one node between its lives.
        Operator = "operator",
        /// Two to five nodes replicate and fail over.
        Replication = "replication",
        /// Three to seven nodes elect their primary.
        Group = "group",
        /// Two to four groups move slots.
        Cluster = "cluster",
        /// The operator of such a cluster sends any command to any node.
        Mishaps = "mishaps",
        /// [`crate::story`] tells short stories in one scene after the other.
        Stories = "scenes",
        /// [`crate::swarm`] runs any command with any directive, on one to three nodes.
        Swarm = "swarm",
    }
}

impl Course {
    pub(super) fn draw(seed: u64, weights: &[(Self, usize)]) -> Self {
        let lots: Vec<Self> = weights.iter().flat_map(|(course, weight)| vec![*course; *weight]).collect();
        *SeededRandom::of(seed, "course").pick(&lots)
    }
}

impl TimelineOptions {
    /// Takes the name of a course and that of a lasting fault out of `parts`, and obeys them.
    pub(super) fn choose_course(&mut self, parts: &mut Vec<&str>) -> anyhow::Result<()> {
        parts.retain(|part| part.parse().map(|course| self.course = course).is_err());
        let mut random = SeededRandom::of(self.seed, "lasting fault");
        let fitting: Vec<_> = LastingFault::ALL.iter().filter(|fault| fault.fits(self.course)).copied().collect();
        let drawn = *random.pick(if fitting.is_empty() { LastingFault::ALL } else { &fitting });
        let has_share = self.scenario.is_sound() && !fitting.is_empty() && random.chance(LASTING_ONE_IN);
        self.lasting = has_share.then_some(drawn);
        for part in parts.extract_if(.., |part| part.split('=').next() == Some("lasting")) {
            self.lasting = Some(part.strip_prefix("lasting=").map_or(Ok(drawn), str::parse)?);
        }
        if self.lasting.is_some_and(|fault| !fault.fits(self.course)) {
            self.course = Course::Group;
        }
        Ok(())
    }

    /// Draws the nodes of the course, and keeps only the faults that its steps do not make themselves.
    pub(super) fn fit_course(&mut self) {
        match self.course {
            Course::Faults => {}
            Course::Operator => self.fit_operator(),
            Course::Replication => self.fit_replication(),
            Course::Group => self.fit_group(),
            Course::Cluster | Course::Mishaps => self.fit_cluster(),
            Course::Stories => self.fit_stories(),
            Course::Swarm => self.fit_swarm(),
        }
        if let Some(fault) = self.lasting {
            self.fit_lasting(fault);
        }
    }

    /// The operator needs many lives, and a connection that ends only with the server.
    fn fit_operator(&mut self) {
        let mut random = SeededRandom::of(self.seed, "ends of the operator's lives");
        self.crashes = (0..random.between(4, 12)).map(|_| *random.pick(&Crash::USUAL)).collect();
        self.network = NetworkFaults { latency_ns: 1_000_000..2_000_000, ..NetworkFaults::default() };
        self.trouble = Trouble::default();
        self.faults.sync_lies_one_in = 0;
        self.faults.stall_ms_max = self.faults.stall_ms_max.min(100);
    }

    fn fit_replication(&mut self) {
        let mut random = SeededRandom::of(self.seed, "group");
        (self.nodes, self.steps) = (2 + random.index(4), 3 + random.index(10));
        self.network = NetworkFaults { reset_one_in: *random.pick(&[0, 40, 200]), ..NetworkFaults::default() };
        (self.faults, self.trouble, self.is_disk_quick) = (DiskFaults::default(), Trouble::default(), false);
        self.crashes.clear();
        self.busy.hold_us_max = 0;
    }

    /// Whether the nodes elect their primaries.
    pub fn has_groups(&self) -> bool {
        matches!(self.course, Course::Group | Course::Cluster | Course::Mishaps)
            || self.scene.is_some_and(|scene| scene.topology >= Topology::Group)
    }

    /// Whether the nodes have `group-durability async`.
    pub fn has_async_group(&self) -> bool {
        let one_in = if self.scenario.is_sound() || matches!(self.scenario, Scenario::Excessive(_)) { 2 } else { 6 };
        self.has_groups()
            && !self.has_replicated_group()
            && SeededRandom::of(self.seed, "asynchronous group").chance(one_in)
    }

    /// Whether the nodes have `group-durability replicated`. Stories judge by disks, so they leave it out.
    pub fn has_replicated_group(&self) -> bool {
        let is_drawn = self.scenario.is_sound() && SeededRandom::of(self.seed, "replicated group").chance(2);
        let is_asked = self.added.contains(&Feature::Replicated);
        self.has_groups() && self.scene.is_none() && (is_asked || is_drawn)
    }

    /// What the nodes of a group have.
    pub fn group_durability(&self) -> GroupDurability {
        match (self.has_replicated_group(), self.has_async_group()) {
            (true, _) => GroupDurability::Replicated,
            (false, true) => GroupDurability::Async,
            (false, false) => GroupDurability::Quorum,
        }
    }

    /// Whether the clients that are judged ask for a quorum themselves. With `replicated`, all machines may then lose their caches at once.
    pub fn asks_for_quorum(&self) -> bool {
        let is_drawn = self.scenario.is_sound() && SeededRandom::of(self.seed, "clients with a quorum").chance(3);
        self.has_async_group() || (self.has_replicated_group() && is_drawn)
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
        let groups = *random.pick(&[2, 2, 2, 3, 3, 4]);
        // Three nodes are the least that can vote, and more than six are dear.
        let size = (*random.pick(&[1, 2, 2, 3])).clamp(3_usize.div_ceil(groups), 6 / groups);
        (self.groups, self.nodes) = (groups, groups * size);
        if self.course == Course::Mishaps {
            // A member that the leader does not hear may be dropped just when its primary loses its disk.
            self.network.silence_one_in = 0;
            self.steps = 5 + random.index(10);
        }
    }

    /// The scene's fault is the only one. Disks and links may be slow, so that its moment falls into more steps.
    fn fit_stories(&mut self) {
        let mut random = SeededRandom::of(self.seed, "stage");
        let scene = Scene::of(self.seed);
        (self.groups, self.nodes) = match scene.topology {
            Topology::Node => (1, 1),
            Topology::Replicas => (1, 2 + random.index(2)),
            Topology::Group => (1, 3),
            Topology::Cluster => (2, 4),
        };
        (self.scene, self.steps) = (Some(scene), Scene::ROUNDS);
        self.crashes.clear();
        self.faults = DiskFaults {
            short_one_in: self.faults.short_one_in,
            stall_one_in: *random.pick(&[0, 0, 6]),
            stall_ms_max: 10,
            ..DiskFaults::default()
        };
        self.network = NetworkFaults {
            latency_ns: 100_000..*random.pick(&[200_000, 2_000_000]),
            window_bytes: 2048..*random.pick(&[4097, 65_536]),
            short_one_in: self.network.short_one_in.max(8) * u64::from(random.chance(4)),
            ..NetworkFaults::default()
        };
        (self.trouble, self.busy.hold_us_max) = (Trouble::default(), *random.pick(&[0, 0, 0, 2000]));
        self.busy.pause_us_max = 20_000;
    }

    /// A swarm is short, so its faults are short too. Its disks are slow at worst, so every promise holds without exception.
    fn fit_swarm(&mut self) {
        let mut random = SeededRandom::of(self.seed, "size of the swarm");
        (self.nodes, self.steps) = (*random.pick(&[1, 1, 1, 2, 3, 3]), 2 + random.index(7));
        self.swarm = SwarmPlan::draw(self.seed, self.nodes);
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
