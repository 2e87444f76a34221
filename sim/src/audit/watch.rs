//! Starts the audits, and looks at each node's limits.

use std::time::Duration;

use simurgh_kernel::{core, time};

use super::limits::LimitAudit;
use super::{events, replay, replicas};
use crate::options::Course;
use crate::random::SeededRandom;
use crate::world::{Finding, SimNode, SimWorld};

/// A planted mistake must show to the judge that it tests, so it gets only the audits that its course relies on.
pub fn start(world: &SimWorld) {
    let options = &world.options;
    // Stories are compared with their copies at the end of each round.
    if options.course == Course::Stories {
        return;
    }
    if options.nodes > 1 && !options.swarm.may_diverge() && (options.scenario.is_sound() || !options.has_groups()) {
        core::spawn(replicas::watch(world.clone()));
    }
    for node in world.nodes.iter() {
        // The operator starts servers from other disks on the node's machine. A replica's own changes are in no file.
        if options.scenario.is_sound() && options.course != Course::Operator && !options.swarm.may_diverge() {
            core::spawn(replay::watch(world.clone(), node.clone()));
            core::spawn(events::watch(world.clone(), node.clone()));
        }
        core::spawn(watch_limits(world.clone(), node.clone()));
    }
}

async fn watch_limits(world: SimWorld, node: SimNode) {
    let mut random = SeededRandom::of(world.options.seed, "audit of limits");
    let mut audit = LimitAudit::default();
    while !world.is_stopping() {
        time::sleep(Duration::from_millis(random.between(10, 200))).await;
        if let Some(Err(what)) = node.server().map(|server| audit.judge(&server, time::monotonic_ns())) {
            world.find(Finding::Broken, format!("A3: node {}: {what}", node.index));
        }
    }
}
