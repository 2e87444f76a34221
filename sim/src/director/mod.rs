//! The director of every timeline. The course supplies the nodes, its kind of steps and its judges. The director adds the drawn
//! features to each step, and keeps one order: steps, healing, a lasting fault, the verdict.
//!
//! | file | subject |
//! | --- | --- |
//! | `drills` | what must work once all faults have ended |
//! | `settings` | the directives that are added to a node's own |
//! | `visitors` | administrators, writers that fill the memory, and busy shards |

pub mod drills;
pub mod settings;
mod visitors;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use simurgh_kernel::core;

use crate::features::Feature;
use crate::options::{Course, LastingFault};
use crate::steering::moments;
use crate::tally;
use crate::world::SimWorld;
use visitors::Visitors;

/// How long the first step waits for the stock, so that its fault meets data of each kind.
const STOCKING_MS: u64 = 500;

/// The nodes of a [`Course`], and what can happen to them.
pub(crate) trait Steps {
    /// Starts the nodes, and the clients of the course.
    async fn begin(&mut self);

    /// Makes a fault or a change. `number` counts from 0.
    async fn take_step(&mut self, number: usize);

    /// Ends the faults of the steps.
    async fn end_faults(&mut self);

    /// Keeps the fault in place, and judges the service meanwhile.
    async fn endure(&mut self, fault: LastingFault) {
        unreachable!("the lasting fault {fault} is drawn only for a course that it fits");
    }

    /// Judges the healed nodes.
    async fn finish(&mut self);
}

/// Runs the course until it ends or something is found, then tells the workloads to end.
pub(crate) async fn direct(world: SimWorld, mut steps: impl Steps) {
    let mut visitors = Visitors::new(&world);
    steps.begin().await;
    if world.options.steps > 0 && world.options.has_workload("stock") {
        drills::within(STOCKING_MS, || tally::tally().reached.contains_key(tally::STOCKED)).await;
    }
    // On a single node, each life is a step.
    for number in 0..world.options.steps + world.options.crashes.len() {
        if !world.findings().is_empty() {
            break;
        }
        visitors.arrive();
        moments::set_open(true);
        steps.take_step(number).await;
    }
    moments::set_open(false);
    world.end_steps();
    steps.end_faults().await;
    visitors.leave().await;
    if let Some(fault) = world.options.lasting.filter(|_| !world.is_stopping()) {
        Feature::Lasting.note();
        let is_over = Arc::new(AtomicBool::new(false));
        core::spawn(visitors.stay_quietly(is_over.clone()));
        steps.endure(fault).await;
        is_over.store(true, Relaxed);
    }
    if world.findings().is_empty() {
        steps.finish().await;
    }
    world.stop();
}

/// Notes the features that hold for the whole timeline, once it has ended.
pub fn note_features(world: &SimWorld) {
    let options = &world.options;
    let topology = match (options.groups, options.nodes) {
        (2.., _) => Feature::Cluster,
        _ if options.has_groups() => Feature::Group,
        (_, 2..) => Feature::Replicas,
        _ => Feature::Node,
    };
    topology.note();
    Feature::Async.note_if(options.has_async_group());
    Feature::Quorum.note_if(options.has_groups() && !options.has_async_group() && !options.has_replicated_group());
    Feature::Replicated.note_if(options.has_replicated_group());
    Feature::Commands.note_if(options.has_workload("commands") || options.course == Course::Swarm);
    Feature::Administration.note_if(options.swarm.has_administrator);
    Feature::Directives.note_if(!options.swarm.directives.is_empty());
    Feature::MemoryLimit.note_if(options.swarm.has(simurgh_protocol::config::ConfigKey::MaxMemory));
    Feature::BusyShards.note_if(options.busy.hold_us_max > 0);
    Feature::FailingDisk.note_if(world.nodes.iter().any(|node| node.platter.injected() > 0));
    Feature::BlockingDisk.note_if(options.is_disk_blocking);
    Feature::Knobs.note_if(options.has_knobs);
}
