//! The director of a group: three to seven nodes that elect their primary. No fault permits a loss, so the workloads' judges see
//! one history from the first write to the last.
//!
//! | file | subject |
//! | --- | --- |
//! | `nodes` | the nodes' settings; each is started again when it ends |
//! | `steps` | faults and operators' orders, which overlap |
//! | `clients`, `journal` | clients that stay with one node whatever its role, and the judge of what they are told |
//! | `invariants`, `copies` | the judges of what nodes testify after each step |
//! | `lasting` | a fault that stays, and the judges of service meanwhile |
//! | `ending` | what must hold once all faults have ended |
//! | `cost` | the trips and syncs of a write and of a read |
//! | `resources` | memory at its limit; tasks, sockets and files at rest |

mod clients;
mod copies;
mod cost;
mod ending;
mod invariants;
mod journal;
mod lasting;
mod nodes;
mod resources;
mod steps;

use simurgh_kernel::{core, rehearsal};

use crate::world::SimWorld;
pub(crate) use clients::{DATABASE, start_swarm};
pub(crate) use ending::compare_copies;
pub(crate) use invariants::Invariants;
pub(crate) use journal::Journal;
pub(crate) use lasting::{OPEN_FAULTS, OpenFault};
pub(crate) use nodes::{SimGroup, try_ask};
pub(crate) use steps::{GroupDirector, OUTAGE_MS_MAX};

/// A command that no node knows. A primary is told to send it, so its members log an error.
pub const SPOILED_COMMAND: &str = "spoiled-command";

/// Counting the cost of requests takes several seconds of a timeline.
const COST_COUNTED_ONE_IN: u64 = 10;

/// Runs the steps until they end or something is found, then tells the workloads to end.
pub async fn run(world: SimWorld) {
    let group = SimGroup::draw(&world);
    let mut invariants = Invariants::new(group.clone());
    rehearsal::set_judge(move |fact| invariants.judge(fact));
    world.set_resting(true);
    for node in 0..world.nodes.len() {
        core::spawn(group.clone().keep_running(node));
    }
    clients::start(&group);
    GroupDirector::new(group.clone()).run().await;
    if let Some(fault) = world.options.lasting
        && !world.is_stopping()
    {
        lasting::run(&group, fault).await;
    }
    if world.findings().is_empty() {
        ending::judge(&group).await;
    }
    if world.findings().is_empty() && world.options.seed.is_multiple_of(COST_COUNTED_ONE_IN) {
        cost::judge(&group).await;
    }
    if world.findings().is_empty() && world.options.lasting.is_some() {
        resources::judge(&group).await;
    }
    world.stop();
}
