//! A user's own workload: a Lua file with clients and invariants, on a chosen topology and configuration.
//! `docs/applications/testing-your-application.md` is its guide.
//!
//! The nodes and their faults are those of [`crate::group`]. Its clients and judges stay out, because they would write
//! into the user's data and assume their own settings.
//!
//! | file | subject |
//! | --- | --- |
//! | `arguments`, `topology`, `configuration`, `files` | what the user gives |
//! | `lua` | the Lua state, what a workload can call, and its limits |
//! | `plan` | what a seed draws, and the parts that can be removed |
//! | `nodes`, `faults` | the nodes and their roles; what happens to them |
//! | `clients`, `connection` | the tasks around the user's functions, and their client library |
//! | `timeline`, `report` | one timeline, and what it prints |
//! | `campaign` | many seeds, and shrinking |

mod arguments;
mod campaign;
mod clients;
mod configuration;
mod connection;
mod faults;
mod files;
mod lua;
mod nodes;
mod plan;
mod report;
mod timeline;
mod topology;

use anyhow::bail;

use crate::arguments::{SimArguments, SimTask};
use crate::campaign::CampaignPlan;
use crate::scenario::Scenario;
use crate::twice;
pub use arguments::CustomArguments;
use configuration::Configuration;
use plan::CustomPlan;
use report::{Failure, FailureKind};
use topology::Topology;

/// Does the task with the user's workload, and returns the exit code.
pub fn run(custom: &CustomArguments, arguments: &SimArguments, campaign: CampaignPlan) -> u8 {
    do_task(custom, arguments, campaign).unwrap_or_else(|error| {
        eprintln!("{}", Failure { kind: FailureKind::Mistake, text: format!("{error:#}") });
        FailureKind::Mistake.code()
    })
}

fn do_task(custom: &CustomArguments, arguments: &SimArguments, campaign: CampaignPlan) -> anyhow::Result<u8> {
    if !matches!(arguments.scenario, Scenario::Mixed | Scenario::Custom) {
        bail!("--scenario does not go with --workload: choose the nodes with --topology");
    }
    if arguments.trace && !matches!(arguments.task, SimTask::Replay(_)) {
        bail!("--trace needs `replay SEED`");
    }
    let seed = match &arguments.task {
        SimTask::Run(seeds) | SimTask::CheckReplay(seeds) => seeds.start,
        SimTask::Replay(seed) | SimTask::Shrink(seed) => *seed,
        _ => bail!("--workload goes with run, replay, shrink and check-replay"),
    };
    let topology = Topology::named(&custom.topology)?;
    let configuration = Configuration::read(custom.config.as_deref(), topology)?;
    configuration.notes.iter().for_each(|note| eprintln!("{note}"));
    let declared = lua::load(&custom.workload, seed)?;
    let plan = CustomPlan::draw(seed, topology, declared, &campaign.without)?;
    let campaign = CampaignPlan { scenario: Scenario::Custom, passed_on: custom.for_any_folder()?, ..campaign };
    match &arguments.task {
        SimTask::Run(seeds) => campaign::run(seeds.clone(), custom, &campaign),
        SimTask::Shrink(_) => campaign::shrink(&plan, custom, campaign),
        SimTask::CheckReplay(seeds) => Ok(twice::check(seeds, &campaign)?.code()),
        _ => timeline::replay(plan, configuration, arguments, custom.line("replay", seed, &campaign.without)),
    }
}
