//! What a seed draws for a workload, and the parts that `--without` and `shrink` remove.

use anyhow::bail;
use simurgh_kernel::net::faults::Faults as NetworkFaults;

use super::lua::{Declared, Role};
use super::topology::Topology;
use crate::disk::DiskFaults;
use crate::options::{Scenario, TimelineOptions};
use crate::random::SeededRandom;
use crate::trouble::Trouble;

/// Connections that are reset, fall silent or hang, at any time between the first fault and the last.
const FLAKY_NETWORK: &str = "flaky-network";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultKind {
    Kill,
    PowerLoss,
    Stop,
    Pause,
    Cut,
    ClockStep,
    DiskError,
    Outage,
    Failover,
    Switchover,
    LostDisk,
    Migration,
}

/// Each kind with its name and its weight in the draw.
const KINDS: [(FaultKind, &str, usize); 12] = [
    (FaultKind::Kill, "kills", 2),
    (FaultKind::PowerLoss, "power-losses", 2),
    (FaultKind::Stop, "stops", 1),
    (FaultKind::Pause, "pauses", 2),
    (FaultKind::Cut, "cuts", 3),
    (FaultKind::ClockStep, "clock", 1),
    (FaultKind::DiskError, "disk-errors", 1),
    (FaultKind::Outage, "outages", 1),
    (FaultKind::Failover, "failovers", 6),
    (FaultKind::Switchover, "switchovers", 1),
    (FaultKind::LostDisk, "lost-disks", 1),
    (FaultKind::Migration, "migrations", 6),
];

impl FaultKind {
    fn fits(self, topology: Topology) -> bool {
        match self {
            Self::Failover | Self::Switchover => topology.copies() > 1,
            Self::LostDisk => topology.elects() && topology.copies() > 1 && topology.nodes() > 2,
            Self::Migration => topology.groups() > 1,
            _ => true,
        }
    }
}

/// A fault keeps its number, and so its random choices, when others are removed.
#[derive(Debug, Clone, Copy)]
pub struct PlannedFault {
    pub number: u64,
    pub kind: FaultKind,
    pub name: &'static str,
}

#[derive(Debug, Clone)]
pub struct CustomPlan {
    pub seed: u64,
    pub topology: Topology,
    pub roles: Vec<Role>,
    pub faults: Vec<PlannedFault>,
    is_network_flaky: bool,
}

impl CustomPlan {
    pub fn draw(seed: u64, topology: Topology, declared: Declared, without: &[String]) -> anyhow::Result<Self> {
        let without = [without, &declared.without].concat();
        let is_wanted = |name: &str| without.iter().all(|part| part != name);
        let kinds = KINDS.into_iter().filter(|(kind, name, _)| kind.fits(topology) && is_wanted(name));
        let kinds: Vec<_> = kinds.flat_map(|(kind, name, weight)| vec![(kind, name); weight]).collect();
        let mut random = SeededRandom::of(seed, "faults of a workload");
        let count = if kinds.is_empty() { 0 } else { declared.faults.unwrap_or(random.between(2, 5)) };
        let faults = (1..=count).map(|number| {
            let (kind, name) = *random.pick(&kinds);
            PlannedFault { number, kind, name }
        });
        let is_network_flaky = is_wanted(FLAKY_NETWORK);
        let mut plan = Self { seed, topology, roles: declared.roles, faults: faults.collect(), is_network_flaky };
        without.iter().try_for_each(|part| plan.remove(part))?;
        Ok(plan)
    }

    /// Removes a numbered part. A kind of fault is accepted too, and was left out of the draw.
    pub fn remove(&mut self, part: &str) -> anyhow::Result<()> {
        let numbered = |prefix: &str| part.strip_prefix(prefix)?.parse::<u64>().ok().filter(|number| *number > 0);
        if let Some(number) = numbered("fault-") {
            self.faults.retain(|fault| fault.number != number);
        } else if let Some(most) = numbered("clients-beyond-") {
            self.roles.iter_mut().for_each(|role| role.count = role.count.min(most));
        } else if !fault_names().contains(&part) {
            bail!("no fault is called {part:?}; there are: {}", fault_names().join(", "));
        }
        Ok(())
    }

    /// The parts to try without. Later faults come first, because their removal changes nothing before them.
    pub fn parts(&self) -> Vec<String> {
        let faults = self.faults.iter().rev().map(|fault| format!("fault-{}", fault.number));
        let counts = [1, 2, 4, 8].into_iter().filter(|most| self.roles.iter().any(|role| role.count > *most));
        let clients = counts.map(|most| format!("clients-beyond-{most}"));
        faults.chain(self.is_network_flaky.then(|| FLAKY_NETWORK.to_owned())).chain(clients).collect()
    }

    /// The options of a world in which only the planned faults happen.
    pub fn options(&self) -> TimelineOptions {
        let mut options = TimelineOptions::draw(self.seed, Scenario::Custom);
        options.is_disk_blocking = false;
        options.nodes = self.topology.nodes();
        options.groups = self.topology.groups();
        options.faults = DiskFaults::default();
        options.trouble = Trouble::default();
        options.busy.hold_us_max = 0;
        // Tiny windows are for the server's own buffers. Here they would only make a large value time out.
        options.network.window_bytes = calm_network().window_bytes;
        if !self.is_network_flaky {
            options.network = NetworkFaults { latency_ns: options.network.latency_ns, ..calm_network() };
        }
        options
    }
}

/// The names of all faults that a workload can go without.
pub fn fault_names() -> Vec<&'static str> {
    KINDS.iter().map(|(_, name, _)| *name).chain([FLAKY_NETWORK]).collect()
}

/// The network of `sim.setup` and `sim.finally`.
pub fn calm_network() -> NetworkFaults {
    NetworkFaults { latency_ns: 1_000_000..2_000_000, short_one_in: 0, ..NetworkFaults::default() }
}
