//! The course of a group: three to seven nodes that elect their primary. No fault permits a loss, so the workloads' judges see
//! one history from the first write to the last.
//!
//! | file | subject |
//! | --- | --- |
//! | `nodes` | the nodes' settings; each is started again when it ends |
//! | `steps` | faults and operators' orders, which overlap |
//! | `secret` | a change of `group-secret` during the steps |
//! | `resolver`, `twin` | faults of the name server; a second installation from copies of the folders |
//! | `orders`, `procedures` | an operator's commands: those for any moment, and those that rebuild a group |
//! | `clients`, `journal` | clients that stay with one node whatever its role, and the judge of what they are told |
//! | `invariants`, `copies` | the judges of what nodes report after each step |
//! | `lasting` | a fault that stays, and the judges of service meanwhile |
//! | `progress` | the judge of how soon writes commit again |
//! | `ending` | what must hold once all faults have ended |
//! | `cost` | the trips and syncs of a write and of a read |
//! | `resources` | memory at its limit; tasks, sockets and files at rest |
//! | `excess` | planted costs, which test those judges |

mod clients;
mod copies;
mod cost;
mod ending;
mod excess;
mod invariants;
mod journal;
pub(crate) mod lasting;
mod nodes;
pub(crate) mod orders;
pub(crate) mod procedures;
pub(crate) mod progress;
mod resolver;
pub(crate) mod resources;
mod secret;
mod steps;
mod twin;

use simurgh_kernel::{core, sim_hooks};

use crate::director::{Steps, direct, drills};
use crate::options::{LastingFault, Scenario};
use crate::world::SimWorld;
pub(crate) use clients::DATABASE;
pub(crate) use ending::compare_copies;
pub(crate) use invariants::Invariants;
pub(crate) use journal::Journal;
pub(crate) use nodes::{SimGroup, name_of};
pub(crate) use steps::{GroupSteps, OUTAGE_MS_MAX};

/// A command that no node knows. A primary is told to send it, so its members log an error.
pub const SPOILED_COMMAND: &str = "spoiled-command";

/// Counting the cost of requests takes several seconds of a timeline.
const COST_COUNTED_ONE_IN: u64 = 10;

/// Runs the steps until they end or something is found, then tells the workloads to end.
pub async fn run(world: SimWorld) {
    let group = SimGroup::draw(&world);
    let mut invariants = Invariants::new(group.clone());
    sim_hooks::add_judge(move |fact| invariants.judge(fact));
    direct(world, GroupSteps::new(group)).await;
}

impl Steps for GroupSteps {
    async fn begin(&mut self) {
        self.group.start_all();
        clients::start(&self.group);
        self.skew_clocks();
        core::spawn(Self::new(self.group.clone()).meet_ambushes());
        // Faults also meet a group that is forming.
        if !self.random.chance(6) {
            self.group.until_whole().await;
        }
    }

    async fn take_step(&mut self, number: usize) {
        self.begin_step(number);
        self.work(60).await;
        self.step().await;
        self.work(40).await;
        self.aftermath().await;
    }

    async fn end_faults(&mut self) {
        self.heal();
        progress::judge(&self.group).await;
    }

    async fn endure(&mut self, fault: LastingFault) {
        let options = &self.group.world.options;
        if let Scenario::Excessive(excess) = options.scenario
            && options.is_planted
        {
            core::spawn(excess::plant(self.group.clone(), excess));
        }
        lasting::run(&self.group, fault).await;
    }

    async fn finish(&mut self) {
        let group = &self.group;
        let world = &group.world;
        ending::judge(group).await;
        drills::demand(world, |random| ending::change_roles(group, random)).await;
        ending::judge(group).await;
        procedures::follow(group).await;
        ending::judge(group).await;
        if world.findings().is_empty() && world.options.seed.is_multiple_of(COST_COUNTED_ONE_IN) {
            cost::judge(group).await;
        }
        if world.findings().is_empty() && world.options.lasting.is_some() {
            resources::judge(group).await;
        }
    }
}
