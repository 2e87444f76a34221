//! One timeline of a workload: the setup, the clients under faults, and the last checks.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use simurgh_kernel::simulation::{self, Machine, Task};
use simurgh_kernel::time;

use super::clients::{self, Phase};
use super::configuration::Configuration;
use super::faults::CustomDirector;
use super::lua::{Role, RoleKind};
use super::nodes::CustomNodes;
use super::plan::{CustomPlan, calm_network};
use super::report::{self, Failure, FailureKind};
use crate::arguments::SimArguments;
use crate::disk::Platter;
use crate::recording;
use crate::runner::{Errors, PictureFile, fail_on_panic};
use crate::timeline::CLIENTS;
use crate::trace::Trace;
use crate::world::{Finding, SimWorld};

/// The operator has a machine of its own, so that no cut holds back an order until it is wrong.
const OPERATOR: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 2, 1));

/// Runs the timeline in this process, prints what happened, and returns the exit code.
pub fn replay(
    plan: CustomPlan,
    configuration: Configuration,
    arguments: &SimArguments,
    title: String,
) -> anyhow::Result<u8> {
    let file = arguments.html.clone().map(|path| PictureFile { path, title: title.clone() });
    recording::begin(false);
    fail_on_panic(file.clone());
    if arguments.trace {
        Errors::default().catch(true);
    }
    let trace = Trace::new(arguments.trace);
    let failure = simulation::run(plan.seed, calm_network(), || until_failure(plan, configuration, trace.clone()));
    let findings = failure.iter().map(Failure::to_string).collect();
    let mut picture = recording::picture(title, findings).context("nothing was recorded")?;
    report::simplify(&mut picture);
    report::print(failure.as_ref(), &picture);
    println!("hash {:032x} of {} events", trace.hash(), trace.count());
    if let Some(file) = file {
        file.save(&picture)?;
    }
    Ok(failure.map_or(0, |failure| failure.kind.code()))
}

async fn until_failure(plan: CustomPlan, configuration: Configuration, trace: Trace) -> Option<Failure> {
    let world = SimWorld::new(plan.options(), trace);
    let directing = Machine::new("operator", OPERATOR).spawn(direct(world.clone(), plan, configuration));
    while !directing.is_finished() && world.findings().is_empty() {
        time::sleep(Duration::from_millis(5)).await;
    }
    report::first_failure(&world)
}

async fn direct(world: SimWorld, plan: CustomPlan, configuration: Configuration) {
    // A workload may send any command.
    world.allow_outdated_logs();
    if let Err(failure) = try_settings(&world, &configuration).await {
        return report::fail(&world, failure);
    }
    let nodes = CustomNodes::start(&world, plan.topology, &configuration);
    let clients = ClientMachine { nodes: nodes.clone(), machine: Machine::new("clients", CLIENTS), roles: plan.roles };
    nodes.until_level().await;
    if clients.of_kind(RoleKind::Setup).next().is_some() {
        clients.run_once(RoleKind::Setup).await;
        nodes.persist().await;
    }
    let tasks = clients.start_clients();
    CustomDirector::new(nodes.clone()).run(&plan.faults).await;
    world.stop();
    for mut task in tasks {
        task.output().await;
    }
    if !report::has_counted(&format!("{}ok", report::CALLS)) {
        return world.find(Finding::Stuck, "no call of a client has succeeded, so nothing was tested".to_owned());
    }
    nodes.until_level().await;
    clients.run_once(RoleKind::Always).await;
    clients.run_once(RoleKind::Finally).await;
}

/// Starts a node on a spare disk, because some directives are refused only by a start.
async fn try_settings(world: &SimWorld, configuration: &Configuration) -> Result<(), Failure> {
    let node = &world.nodes[0];
    let spare = Platter::new(world.options.seed, world.options.faults.clone());
    let mut stand_in = node.clone();
    stand_in.index = world.nodes.len();
    stand_in.platter = spare;
    let started = node.serving(&mut world.start(&stand_in, configuration.of_node(0))).await;
    node.end_process();
    let Err(Some(Err(error))) = started else { return Ok(()) };
    Err(Failure { kind: FailureKind::Mistake, text: format!("a node does not start with this configuration: {error}") })
}

/// The user's functions, and the machine that runs them.
struct ClientMachine {
    nodes: Arc<CustomNodes>,
    machine: Machine,
    roles: Vec<Role>,
}

impl ClientMachine {
    fn of_kind(&self, kind: RoleKind) -> impl Iterator<Item = &Role> {
        self.roles.iter().filter(move |role| role.kind == kind)
    }

    fn spawn(&self, role: &Role, index: u64, phase: Phase) -> Task<()> {
        self.machine.spawn(clients::run(self.nodes.clone(), role.clone(), index, phase))
    }

    async fn run_once(&self, kind: RoleKind) {
        for role in self.of_kind(kind) {
            self.spawn(role, role.first, Phase::Calm).output().await;
        }
    }

    fn start_clients(&self) -> Vec<Task<()>> {
        let mut tasks = Vec::new();
        for role in self.of_kind(RoleKind::Clients).chain(self.of_kind(RoleKind::Always)) {
            tasks.extend((role.first..role.first + role.count).map(|index| self.spawn(role, index, Phase::Faults)));
        }
        tasks
    }
}
