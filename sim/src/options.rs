//! The options that a seed draws for its timeline. Course, workloads, faults and features are drawn independently, and each seed
//! gets only some, so that no fault always hides another.
//!
//! | file | subject |
//! | --- | --- |
//! | `course`, `faults`, `lasting`, `mix` | what is drawn: the nodes and their steps, faults that pass and that stay, added features |
//! | `parts` | the words that add or remove a part |
//! | `presets` | the parts of each scenario |

mod course;
mod faults;
mod lasting;
mod mix;
mod parts;
pub mod presets;

use std::collections::BTreeMap;

use simurgh_kernel::net::faults::Faults as NetworkFaults;

use crate::chance::Chances;
use crate::disk::DiskFaults;
use crate::features::Feature;
use crate::random::SeededRandom;
pub use crate::scenario::Scenario;
use crate::steering::Branch;
use crate::story::scene::Scene;
use crate::swarm::plan::SwarmPlan;
use crate::trouble::Trouble;
use crate::workload;
pub use course::Course;
use faults::{draw_crashes, draw_faults, draw_network};
pub use lasting::LastingFault;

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
    /// The event, the fault and the topology of the course `scenes`.
    pub scene: Option<Scene>,
    /// The number of nodes.
    pub nodes: usize,
    /// The number of groups that they form.
    pub groups: usize,
    /// How many steps the director takes, besides the lives of a single node.
    pub steps: usize,
    /// The fault that stays after those steps.
    pub lasting: Option<LastingFault>,
    /// Where the timeline leaves that of its seed.
    pub branch: Option<Branch>,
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
        Self::draw_with(seed, scenario, &[]).expect("the parts of a preset exist")
    }

    /// The same, with further parts.
    pub fn draw_with(seed: u64, scenario: Scenario, parts: &[&str]) -> anyhow::Result<Self> {
        let mut options = Self::draw_all(seed, scenario);
        let mut parts = [&presets::parts_of(scenario).split_whitespace().collect::<Vec<_>>(), parts].concat();
        options.choose_course(&mut parts)?;
        options.fit_course();
        options.clients = workload::draw(&options);
        if scenario.is_sound() {
            options.mix();
        } else if scenario != Scenario::Custom {
            options.focus();
        }
        parts.iter().try_for_each(|part| options.with(part))?;
        if !options.may_rot() {
            options.crashes.retain(|crash| *crash != Crash::Rot);
        }
        options.fit_slow_engine();
        workload::fit(&mut options);
        Ok(options)
    }

    fn draw_all(seed: u64, scenario: Scenario) -> Self {
        let mut random = SeededRandom::of(seed, "options");
        let mode = DurabilityMode::draw(&mut random);
        let life_ms_max = *random.pick(&[200, 1000, 3000, 10_000]);
        let faults = draw_faults(&mut random, seed, mode);
        Self {
            seed,
            scenario,
            mode,
            added: Vec::new(),
            course: Course::draw(seed, presets::courses_of(scenario)),
            scene: None,
            nodes: 1,
            groups: 1,
            steps: 0,
            lasting: None,
            branch: None,
            swarm: SwarmPlan::default(),
            has_knobs: !SeededRandom::of(seed, "knobs").chance(3),
            chances: if scenario.is_sound() { Chances::draw(seed) } else { Chances::default() },
            is_planted: true,
            is_disk_quick: SeededRandom::of(seed, "quick disk").chance(5),
            is_disk_blocking: SeededRandom::of(seed, "blocking disk").chance(4),
            database: *SeededRandom::of(seed, "database").pick(&[0, 0, 1, 7]),
            clients: BTreeMap::new(),
            crashes: draw_crashes(seed),
            life_ms_max,
            faults,
            network: draw_network(seed),
            trouble: Trouble::draw(seed),
            threads: *random.pick(&[1, 1, 2, 3]),
            shards: *random.pick(&[0, 1, 5, 5, 5]),
            busy: Busy {
                hold_us_max: *random.pick(&[0, 100, 5000, 5000, 5000]),
                pause_us_max: *random.pick(&[200, 2000, 20_000]),
            },
            operations_max: u64::MAX,
        }
    }

    /// Leaves out what a planted mistake does not need. Its preset then adds what it does need.
    fn focus(&mut self) {
        // A thread that is not blocked gives more orders of events.
        self.is_disk_blocking = self.lasting.is_some();
        self.clients.retain(|name, _| ["register", "append", "commands"].contains(name));
        match self.course {
            Course::Swarm => self.swarm.focus(),
            Course::Faults | Course::Operator => {
                self.clients.clear();
                self.crashes.retain(|_| self.course == Course::Operator);
                self.network = NetworkFaults { latency_ns: self.network.latency_ns.clone(), ..Default::default() };
                (self.faults, self.trouble, self.busy.hold_us_max) = (DiskFaults::default(), Trouble::default(), 0);
                (self.is_disk_quick, self.life_ms_max) = (false, self.life_ms_max.min(1000));
            }
            _ => {}
        }
    }

    /// Whether some client runs this workload.
    pub fn has_workload(&self, name: &str) -> bool {
        self.clients.get(name).is_some_and(|count| *count > 0)
    }

    /// Whether clients change shelves of documents.
    pub fn has_search(&self) -> bool {
        self.has_workload("shelver")
    }

    /// Damage can be distinguished from a torn write only if the disk let the node write its seals.
    pub fn may_rot(&self) -> bool {
        let DiskFaults { stall_ms_max, short_one_in, .. } = self.faults;
        !matches!(self.mode, DurabilityMode::No | DurabilityMode::Deferred)
            && self.faults == DiskFaults { stall_ms_max, short_one_in, ..DiskFaults::default() }
    }

    /// Whether the mode's promise covers every crash of this timeline, so that nothing that was acknowledged may be lost. A
    /// disk that fails may end the server like a kill.
    pub fn nothing_may_be_lost(&self) -> bool {
        let has = |crash| self.crashes.contains(&crash);
        match self.mode {
            _ if self.nodes > 1 => self.has_groups(),
            _ if has(Crash::Wipe) => false,
            DurabilityMode::Always => !(has(Crash::Power) && self.faults.sync_lies_one_in > 0),
            DurabilityMode::Write | DurabilityMode::EverySecond | DurabilityMode::No => !has(Crash::Power),
            DurabilityMode::Deferred => self.crashes.is_empty() && !self.faults.may_end_the_server(),
        }
    }

    /// Whether a write may be refused although a later one of its pipeline runs.
    pub fn may_refuse_writes(&self) -> bool {
        self.nodes > 1 || self.faults.may_hold_up()
    }

    /// How late something may be that the server would do at once if nothing went wrong, in nanoseconds.
    pub fn slack_ns(&self) -> u64 {
        let stalls_ms = if self.faults.stall_one_in > 0 { 3 * self.faults.stall_ms_max } else { 0 };
        // The steps of several nodes cut links, and freeze processes, for many seconds.
        let steps_ms = if self.nodes > 1 && self.steps > 0 { 60_000 } else { 0 };
        1_000_000 * (stalls_ms + steps_ms + self.trouble.lasts_ms_max()) + self.travel_ns()
    }

    /// How much longer requests and replies are on their way than on a network that is only far, in nanoseconds.
    pub fn travel_ns(&self) -> u64 {
        if self.network.bandwidth > 0 { 1_000_000_000 } else { 0 }
    }

    /// How long a client that waits may be passed over: it may have to come back for shards that are busy. Scripts keep theirs while
    /// they think, and SAVE while it writes.
    pub fn grace_ns(&self) -> u64 {
        let has = |name| self.has_workload(name);
        let thinks_ms = if has("teller") || has("append") || has("shelver") { 220 } else { 0 };
        let saves_ns = if has("rewriter") { self.disk_ns() } else { 0 };
        (80 + thinks_ms) * 1_000_000 + saves_ns
    }

    /// How long the log may take for a step on a disk that stalls, in nanoseconds. Going on in a new file is several steps.
    pub fn disk_ns(&self) -> u64 {
        let steps = if self.has_workload("rewriter") { 15 } else { 3 };
        if self.faults.stall_one_in > 0 { steps * 1_000_000 * self.faults.stall_ms_max } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_cover_every_mode_with_every_promise() {
        let mut seen = std::collections::BTreeSet::new();
        for seed in 0..3000 {
            let options = TimelineOptions::draw_with(seed, Scenario::Mixed, &["faults"]).unwrap();
            seen.insert((options.mode.word(), options.nothing_may_be_lost()));
        }
        let expected = [
            ("always", false),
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
}
