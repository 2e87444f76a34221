//! The options that a seed draws for its timeline. Each seed gets another mix of faults and clients, so
//! no fault always hides another. [`TimelineOptions::without`] removes parts for shrinking.

mod course;
mod faults;
mod lasting;
mod mix;
mod search;

use std::collections::BTreeMap;
use std::fmt;

use simurgh_kernel::net::faults::Faults as NetworkFaults;

use crate::chance::Chances;
use crate::disk::DiskFaults;
use crate::features::Feature;
use crate::random::SeededRandom;
pub use crate::scenario::{Flaw, Scenario, ToyMistake};
use crate::swarm::plan::SwarmPlan;
use crate::trouble::Trouble;
use crate::{focus, workload};
pub use course::Course;
use faults::{draw_faults, draw_network};
pub use lasting::{LastingChoice, LastingFault};

/// When the server must have an effect on the disk before it answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DurabilityMode {
    /// Synced: survives power loss.
    Always,
    /// Handed to the kernel: survives a killed process.
    Write,
    /// Synced every second, not waited for.
    EverySecond,
    /// Never synced.
    No,
    /// Written a moment after the reply, and synced every second.
    Deferred,
}

impl DurabilityMode {
    /// What a mode is drawn from; `always` promises most and comes twice.
    const DRAWN: [Self; 5] = [Self::Always, Self::Always, Self::Write, Self::EverySecond, Self::No];

    /// `deferred` takes half of the draws of `no`. It is drawn from a copy, so that the other choices of a seed do not depend on it.
    pub fn draw(random: &mut SeededRandom) -> Self {
        let mode = *random.pick(&Self::DRAWN);
        if mode == Self::No && SeededRandom::of(random.clone().below(u64::MAX), "deferred").chance(2) {
            Self::Deferred
        } else {
            mode
        }
    }

    /// The word of `appendfsync`.
    pub fn word(self) -> &'static str {
        match self {
            DurabilityMode::Always => "always",
            DurabilityMode::Write => "write",
            DurabilityMode::EverySecond => "everysec",
            DurabilityMode::No => "no",
            DurabilityMode::Deferred => "deferred",
        }
    }
}

/// How a life of the server ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Crash {
    /// kill -9.
    Kill,
    /// The machine's power goes.
    Power,
    /// An orderly stop.
    Shutdown,
    /// A kill while idle, followed by damage to the files.
    Rot,
    /// A kill, followed by an empty disk.
    Wipe,
}

impl Crash {
    /// The crashes that every node must survive.
    pub const USUAL: [Self; 3] = [Self::Kill, Self::Power, Self::Shutdown];
}

/// Everything that was drawn.
#[derive(Debug, Clone)]
pub struct TimelineOptions {
    /// The seed it was drawn from.
    pub seed: u64,
    /// The server under test.
    pub scenario: Scenario,
    /// The durability mode.
    pub mode: DurabilityMode,
    /// What happens to the nodes.
    pub course: Course,
    /// The features that are added to the course.
    pub added: Vec<Feature>,
    /// The number of nodes.
    pub nodes: usize,
    /// The number of groups that they form.
    pub groups: usize,
    /// How many steps the director takes, besides the lives of a single node.
    pub steps: usize,
    /// The fault that stays after those steps.
    pub lasting: Option<LastingFault>,
    /// The swarm's clients, commands and directives.
    pub swarm: SwarmPlan,
    /// Whether some of the server's constants are drawn small.
    pub has_knobs: bool,
    /// Preemption, the time of commands, and rare outcomes.
    pub chances: Chances,
    /// Whether the scenario's mistake is made. Without it the same timeline must pass.
    pub is_planted: bool,
    /// The disk answers at once unless it stalls, so that cores write the log themselves.
    pub is_disk_quick: bool,
    /// A call of the disk stops its thread. Otherwise the thread's other tasks go on, which gives more orders of events.
    pub is_disk_blocking: bool,
    /// The database that the workloads share.
    pub database: u64,
    /// How many clients run each workload, by its name.
    pub clients: BTreeMap<&'static str, u64>,
    /// How each life but the last ends.
    pub crashes: Vec<Crash>,
    /// The longest life, in milliseconds.
    pub life_ms_max: u64,
    /// How many cores serve connections.
    pub threads: u64,
    /// How many shards there are; 0 lets the node choose.
    pub shards: u64,
    /// The disk's other faults, until they are healed.
    pub faults: DiskFaults,
    /// The network's faults, until they are healed.
    pub network: NetworkFaults,
    /// Cuts, pauses and clocks.
    pub trouble: Trouble,
    /// Shards that are busy.
    pub busy: Busy,
    /// After how many operations all clients together stop.
    pub operations_max: u64,
}

/// How busy shards are beyond what clients do.
#[derive(Debug, Clone, Copy)]
pub struct Busy {
    /// The longest time that shards are held, in microseconds; 0 for never.
    pub hold_us_max: u64,
    /// The longest time between two such holds, in microseconds.
    pub pause_us_max: u64,
}

impl TimelineOptions {
    /// Draws a timeline's options.
    pub fn draw(seed: u64, scenario: Scenario) -> Self {
        Self::draw_with(seed, scenario, LastingChoice::Share)
    }

    /// As [`TimelineOptions::draw`], with any choice of lasting faults.
    pub fn draw_with(seed: u64, scenario: Scenario, lasting: LastingChoice) -> Self {
        let has_story = |parts| scenario == Scenario::Node && focus::regressions().any(|story| story == (seed, parts));
        let (scenario, lasting) = match ["mixed", "mixed lasting", "search alone", "search lasting"].map(has_story) {
            [true, ..] => (Scenario::Mixed, lasting),
            [_, true, ..] => (Scenario::Mixed, LastingChoice::All),
            [.., true, _] => (Scenario::Search(None), lasting),
            [.., true] => (Scenario::Search(None), LastingChoice::All),
            [false, false, false, false] => (scenario, lasting),
        };
        let mut options = Self::draw_ordinary(seed, scenario);
        options.aim(lasting);
        options = options.fit_course();
        focus::narrow_swarm(&mut options);
        options.mix();
        options.fit_slow_engine();
        options
    }

    fn draw_ordinary(seed: u64, scenario: Scenario) -> Self {
        let mut random = SeededRandom::of(seed, "options");
        let mode = DurabilityMode::draw(&mut random);
        let is_node = scenario.is_node();
        let life_ms_max = *random.pick(&[200, 1000, 3000, 10_000]);
        let faults = draw_faults(&mut random, seed, is_node, mode);
        let mut options = Self {
            seed,
            scenario,
            mode,
            added: Vec::new(),
            course: if is_node { Course::draw(seed) } else { Course::Faults },
            nodes: 1,
            groups: 1,
            steps: 0,
            lasting: None,
            swarm: SwarmPlan::default(),
            has_knobs: is_node && !SeededRandom::of(seed, "knobs").chance(3),
            chances: Chances::default(),
            is_planted: true,
            is_disk_quick: is_node && SeededRandom::of(seed, "quick disk").chance(5),
            is_disk_blocking: is_node && SeededRandom::of(seed, "blocking disk").chance(4),
            database: if is_node { *SeededRandom::of(seed, "database").pick(&[0, 0, 1, 7]) } else { 0 },
            clients: workload::draw(seed, is_node),
            crashes: Vec::new(),
            life_ms_max,
            faults,
            network: draw_network(seed, is_node),
            trouble: if is_node { Trouble::draw(seed) } else { Trouble::default() },
            threads: *random.pick(&[1, 1, 2, 3]),
            shards: *random.pick(&[0, 1, 5, 5, 5]),
            busy: Busy {
                hold_us_max: *random.pick(&[0, 100, 5000, 5000, 5000]),
                pause_us_max: *random.pick(&[200, 2000, 20_000]),
            },
            operations_max: u64::MAX,
        };
        options.crashes = options.draw_crashes();
        if options.is_ordinary() || scenario.is_mixed() {
            options.chances = Chances::draw(seed);
        }
        options
    }

    /// Whether it gets all that new timelines get. A planted mistake and a regression seed get only what their stories name.
    pub fn is_ordinary(&self) -> bool {
        self.scenario.is_sound() && !focus::has_story(self.seed)
    }

    /// Damage can be distinguished from a torn write only if the disk let the node write its seals.
    pub fn may_rot(&self) -> bool {
        let DiskFaults { stall_ms_max, short_one_in, .. } = self.faults;
        !matches!(self.mode, DurabilityMode::No | DurabilityMode::Deferred)
            && self.faults == DiskFaults { stall_ms_max, short_one_in, ..DiskFaults::default() }
    }

    fn draw_crashes(&self) -> Vec<Crash> {
        let mut random = SeededRandom::of(self.seed, "ends of lives");
        // The toy knows no order to end.
        let kinds: &[&[Crash]] =
            &[&[Crash::Kill], &[Crash::Power], &[Crash::Kill, Crash::Power], &[Crash::Shutdown], &Crash::USUAL];
        let kinds = kinds[random.index(if self.scenario.is_node() { 5 } else { 3 })];
        let count = *random.pick(&[0, 1, 1, 2, 2, 3, 4]);
        let mut crashes: Vec<Crash> = (0..count).map(|_| *random.pick(kinds)).collect();
        if self.scenario.is_node() && random.chance(40) {
            crashes.insert(random.index(crashes.len() + 1), Crash::Wipe);
        }
        if self.scenario.is_node() && self.may_rot() && random.chance(3) {
            crashes.insert(random.index(crashes.len() + 1), Crash::Rot);
        }
        crashes
    }

    /// Whether the mode's promise covers every crash of this timeline, so that nothing that was acknowledged may be lost. A
    /// disk that fails may end the server like a kill.
    pub fn nothing_may_be_lost(&self) -> bool {
        let has = |crash| self.crashes.contains(&crash);
        !has(Crash::Wipe)
            && match self.mode {
                DurabilityMode::Always => !(has(Crash::Power) && self.faults.sync_lies_one_in > 0),
                DurabilityMode::Write => !has(Crash::Power),
                DurabilityMode::EverySecond | DurabilityMode::No if self.scenario.is_node() => {
                    !has(Crash::Power) && !self.faults.may_hold_up()
                }
                // In these modes the toy answers before it writes, as a node does in `deferred`.
                DurabilityMode::EverySecond | DurabilityMode::No | DurabilityMode::Deferred => {
                    self.crashes.is_empty() && !self.faults.may_end_the_server()
                }
            }
    }

    /// How late something may be that the server would do at once if nothing went wrong, in nanoseconds.
    pub fn slack_ns(&self) -> u64 {
        let stalls_ms = if self.faults.stall_one_in > 0 { 3 * self.faults.stall_ms_max } else { 0 };
        1_000_000 * (stalls_ms + self.trouble.lasts_ms_max()) + self.travel_ns()
    }

    /// How much longer requests and replies are on their way than on a network that is only far, in nanoseconds.
    pub fn travel_ns(&self) -> u64 {
        if self.network.bandwidth > 0 { 1_000_000_000 } else { 0 }
    }

    /// How long a client that waits may be passed over: it may have to come back for shards that are busy. Scripts keep theirs while
    /// they think, and SAVE while it writes.
    pub fn grace_ns(&self) -> u64 {
        let has = |name| self.clients.get(name).is_some_and(|count| *count > 0);
        let thinks_ms = if has("teller") || has("append") || has("shelver") { 220 } else { 0 };
        let saves_ns = if has("rewriter") { self.disk_ns() } else { 0 };
        (80 + thinks_ms) * 1_000_000 + saves_ns
    }

    /// How long the log may take for a step on a disk that stalls, in nanoseconds. Going on in a new file is several steps.
    pub fn disk_ns(&self) -> u64 {
        let rewrites = self.clients.get("rewriter").is_some_and(|count| *count > 0);
        let steps = if rewrites { 15 } else { 3 };
        if self.faults.stall_one_in > 0 { steps * 1_000_000 * self.faults.stall_ms_max } else { 0 }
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
            "focus" if self.lasting.is_some() || self.has_groups() => {}
            "focus" => {
                let is_planted = self.is_planted;
                *self = Self { is_planted, ..Self::draw_ordinary(self.seed, self.scenario).fit_course() };
            }
            "mix" => self.added.clear(),
            "lasting" => self.lasting = None,
            "mistake" => self.is_planted = false,
            "knobs" => self.has_knobs = false,
            "preemption" => self.chances.preemption_one_in = 0,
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
            name => {
                let found = self.clients.get_mut(name).ok_or_else(|| anyhow::anyhow!("nothing is called {part:?}"))?;
                *found = 0;
            }
        }
        Ok(())
    }

    /// Words for the parts that this timeline may be tried without, the largest first.
    pub fn parts(&self) -> Vec<String> {
        let workloads = self.clients.iter().filter(|(_, count)| **count > 0).map(|(name, _)| (*name).to_owned());
        let faults = [
            "cuts",
            "pauses",
            "clock",
            "resets",
            "silences",
            "hangs",
            "bandwidth",
            "small-windows",
            "short-transfers",
            "failed-syncs",
            "lying-syncs",
            "failed-transfers",
            "stalls",
            "short-calls",
            "full-disk",
            "quick-disk",
            "blocking-disk",
            "busy-shards",
            "cores",
            "shards",
            "company",
            "knobs",
            "preemption",
            "command-time",
            "rare-outcomes",
        ];
        let crashes = (0..self.crashes.len()).map(|count| format!("crashes-beyond-{count}"));
        let operations = [100, 300, 1000, 3000].map(|count| format!("operations-beyond-{count}"));
        let steps = (0..self.steps).map(|count| format!("steps-beyond-{count}"));
        let may_lose_nodes = self.groups == 1 && self.lasting.is_none();
        // The steps of a group count on a majority that outlives one node.
        let nodes_min = if self.has_groups() { 3 } else { 1 };
        let nodes = (nodes_min..self.nodes).filter(|_| may_lose_nodes).map(|count| format!("nodes-beyond-{count}"));
        let swarm = if self.course == Course::Swarm { self.swarm.parts() } else { Vec::new() };
        let added = self.added.iter().map(|feature| format!("added:{feature}"));
        let parts = added.chain(workloads).chain(steps).chain(nodes).chain(swarm).chain(faults.map(str::to_owned));
        parts.chain(crashes).chain(operations).collect()
    }
}

impl fmt::Display for TimelineOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "seed {} scenario {} course {:?} added {:?} nodes {} steps {} knobs {} database {} quick disk {} blocking disk {} appendfsync {} clients {:?} crashes {:?} life_ms_max {} threads {} shards {} {:?} {:?} {:?} {:?}",
            self.seed,
            self.scenario,
            self.course,
            self.added,
            self.nodes,
            self.steps,
            self.has_knobs,
            self.database,
            self.is_disk_quick,
            self.is_disk_blocking,
            self.mode.word(),
            self.clients,
            self.crashes,
            self.life_ms_max,
            self.threads,
            self.shards,
            self.faults,
            self.network,
            self.trouble,
            self.busy
        )?;
        if let Some(fault) = self.lasting {
            write!(f, " lasting {fault}")?;
        }
        if self.course == Course::Swarm { write!(f, " {:?}", self.swarm) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_cover_every_mode_with_every_promise() {
        let mut seen = std::collections::BTreeSet::new();
        for seed in 0..300 {
            let options = TimelineOptions::draw(seed, Scenario::Toy);
            seen.insert((options.mode.word(), options.nothing_may_be_lost()));
        }
        let expected = [
            ("always", true),
            ("deferred", false),
            ("deferred", true),
            ("everysec", false),
            ("everysec", true),
            ("no", false),
            ("no", true),
            ("write", false),
            ("write", true),
        ];
        assert!(seen.iter().eq(&expected), "{seen:?}");
    }

    #[test]
    fn every_part_can_be_taken_away() {
        for seed in 0..50 {
            let mut options = TimelineOptions::draw(seed, Scenario::Node);
            for part in options.parts() {
                options.without(&part).unwrap();
            }
            assert!(options.crashes.is_empty() && options.clients.values().all(|count| *count == 0));
            assert_eq!(options.slack_ns(), 0);
            assert!(options.without("nothing").is_err());
        }
    }
}
