//! The parts of a timeline that have names: `--with` adds them, and `--without` and `shrink` remove them.

use anyhow::Context;
use simurgh_kernel::net::faults::Faults as NetworkFaults;

use super::{Busy, Course, Crash, DurabilityMode, TimelineOptions};
use crate::features::Feature;
use crate::trouble::TroubleKind;
use crate::workload;

/// The faults that `shrink` tries to remove, the gravest first.
const FAULTS: &str = "cuts pauses clock resets silences hangs bandwidth small-windows short-transfers
    failed-syncs lying-syncs failed-transfers stalls short-calls full-disk quick-disk blocking-disk
    busy-shards cores shards company knobs preemption command-time rare-outcomes";

fn workload_called(name: &str) -> anyhow::Result<&'static workload::Workload> {
    workload::ALL
        .iter()
        .find(|it| it.name == name)
        .with_context(|| format!("no part of this course is called {name:?}"))
}

impl TimelineOptions {
    /// Adds a part, once the course is fixed.
    pub(super) fn with(&mut self, part: &str) -> anyhow::Result<()> {
        match part.split_once(':').unwrap_or((part, "")) {
            ("branch", place) => self.branch = Some(place.parse()?),
            ("added", name) => self.added.push(name.parse()?),
            ("alone", _) if self.course == Course::Swarm => self.nodes = 1,
            ("chain", _) if self.course == Course::Swarm => self.nodes = 3,
            ("knobs", _) => self.has_knobs = true,
            ("always", _) => self.mode = DurabilityMode::Always,
            ("kills", _) => self.crashes.extend([Crash::Kill; 4]),
            ("power", _) => self.crashes.extend([Crash::Power; 4]),
            ("stops", _) => self.crashes.extend([Crash::Shutdown; 4]),
            ("rot", _) => self.crashes.extend([Crash::Rot; 4]),
            ("failed-syncs", _) => self.faults.sync_fails_one_in = 60,
            ("lying-syncs", _) => self.faults.sync_lies_one_in = 20,
            ("failed-transfers", _) => self.faults.write_fails_one_in = 100,
            ("full-disk", _) => self.faults.capacity = 20_000,
            ("stalls", _) => (self.faults.stall_one_in, self.faults.stall_ms_max) = (6, 20),
            ("resets", _) => self.network.reset_one_in = 200,
            ("small-windows", _) => self.network.window_bytes = 150..301,
            ("clock", _) => self.trouble.kinds.push(TroubleKind::Step),
            ("shards", _) => self.shards = 5,
            ("busy-shards", _) => (self.shards, self.busy) = (5, Busy { hold_us_max: 5000, pause_us_max: 200 }),
            _ if self.swarm.with(part) => {}
            _ => {
                let workload = workload_called(part)?;
                self.clients.insert(workload.name, workload.counts.iter().copied().max().unwrap_or(1));
            }
        }
        Ok(())
    }

    /// Removes a part: a workload's name, or one of the words that [`TimelineOptions::parts`] gives.
    pub fn without(&mut self, part: &str) -> anyhow::Result<()> {
        let calm = NetworkFaults::default();
        let numbered = |prefix: &str| part.strip_prefix(prefix).and_then(|number| number.parse::<u64>().ok());
        if let Some(count) = numbered("crashes-beyond-") {
            self.crashes.truncate(usize::try_from(count).unwrap_or(usize::MAX));
            return Ok(());
        }
        if let Some(count) = numbered("operations-beyond-") {
            self.operations_max = count;
            return Ok(());
        }
        if let Some(count) = numbered("steps-beyond-") {
            self.steps = self.steps.min(usize::try_from(count).unwrap_or(usize::MAX));
            return Ok(());
        }
        if let Some(count) = numbered("nodes-beyond-").filter(|count| *count > 0) {
            let needs_three = self.lasting.is_some() || self.has_groups();
            anyhow::ensure!(!needs_three || count >= 3, "a group and a lasting fault need three nodes");
            self.nodes = self.nodes.min(usize::try_from(count).unwrap_or(usize::MAX));
            return Ok(());
        }
        if let Some(name) = part.strip_prefix("added:") {
            let feature: Feature = name.parse()?;
            self.added.retain(|added| *added != feature);
            return Ok(());
        }
        if self.swarm.without(part) {
            return Ok(());
        }
        match part {
            "mix" => self.added.clear(),
            "lasting" => self.lasting = None,
            "mistake" => self.is_planted = false,
            "knobs" => self.has_knobs = false,
            "preemption" => (self.chances.preemption_one_in, self.chances.handover_one_in) = (0, 0),
            "command-time" => self.chances.step_ns = 0,
            "rare-outcomes" => self.chances.rare_outcomes_max = 0,
            "quick-disk" => self.is_disk_quick = false,
            "blocking-disk" => self.is_disk_blocking = false,
            "company" => self.clients.values_mut().for_each(|count| *count = 1.min(*count)),
            "failed-syncs" => self.faults.sync_fails_one_in = 0,
            "lying-syncs" => self.faults.sync_lies_one_in = 0,
            "failed-transfers" => (self.faults.read_fails_one_in, self.faults.write_fails_one_in) = (0, 0),
            "stalls" => self.faults.stall_one_in = 0,
            "short-calls" => self.faults.short_one_in = 0,
            "full-disk" => self.faults.capacity = usize::MAX,
            "busy-shards" => self.busy.hold_us_max = 0,
            "cores" => self.threads = 1,
            "shards" => self.shards = 1,
            "resets" => self.network.reset_one_in = 0,
            "silences" => self.network.silence_one_in = 0,
            "hangs" => self.network.hang_one_in = 0,
            "short-transfers" => self.network.short_one_in = 0,
            "small-windows" => self.network.window_bytes = calm.window_bytes,
            "bandwidth" => self.network.bandwidth = 0,
            "clock" => self.trouble.calm_clock(),
            "cuts" => self.trouble.calm_network(),
            "pauses" => self.trouble.calm_process(),
            name => _ = self.clients.insert(workload_called(name)?.name, 0),
        }
        Ok(())
    }

    /// Words for the parts that this timeline may be tried without, the largest first.
    pub fn parts(&self) -> Vec<String> {
        let workloads = self.clients.iter().filter(|(_, count)| **count > 0).map(|(name, _)| (*name).to_owned());
        let crashes = (0..self.crashes.len()).map(|count| format!("crashes-beyond-{count}"));
        let operations = [100, 300, 1000, 3000].map(|count| format!("operations-beyond-{count}"));
        let steps = (0..self.steps).map(|count| format!("steps-beyond-{count}"));
        let may_lose_nodes = self.groups == 1 && self.lasting.is_none() && self.scene.is_none();
        // The steps of a group count on a majority that outlives one node.
        let nodes_min = if self.has_groups() { 3 } else { 1 };
        let nodes = (nodes_min..self.nodes).filter(|_| may_lose_nodes).map(|count| format!("nodes-beyond-{count}"));
        let swarm = if self.course == Course::Swarm { self.swarm.parts() } else { Vec::new() };
        let added = self.added.iter().map(|feature| format!("added:{feature}"));
        let parts = added
            .chain(workloads)
            .chain(steps)
            .chain(nodes)
            .chain(swarm)
            .chain(FAULTS.split_whitespace().map(str::to_owned));
        parts.chain(crashes).chain(operations).filter(|part| self.has_part(part)).collect()
    }

    fn has_part(&self, part: &str) -> bool {
        let mut smaller = self.clone();
        smaller.without(part).is_ok() && format!("{smaller:?}") != format!("{self:?}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::Scenario;

    #[test]
    fn every_part_can_be_taken_away() {
        for seed in 0..20 {
            let mut options = TimelineOptions::draw(seed, Scenario::Mixed);
            for part in options.parts() {
                options.without(&part).unwrap();
            }
            assert!(options.crashes.is_empty() && options.clients.values().all(|count| *count == 0));
            assert_eq!(options.slack_ns(), 0);
            assert!(options.without("nothing").is_err() && options.with("nothing").is_err());
        }
    }

    #[test]
    fn every_scenario_gets_the_workloads_that_it_names() {
        for scenario in Scenario::all() {
            let options = TimelineOptions::draw(1, scenario);
            let mut parts = super::super::presets::parts_of(scenario).split(' ');
            assert!(parts.all(|part| options.clients.get(part) != Some(&0)), "{scenario}");
        }
    }
}
