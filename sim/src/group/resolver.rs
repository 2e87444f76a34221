//! The faults of the name server, in timelines whose nodes list each other by name.

use std::time::Duration;

use simurgh_kernel::net::names::{self, NameFault};
use simurgh_kernel::time;

use super::steps::OUTAGE_MS_MAX;
use crate::features::Feature;
use crate::options::LastingFault;
use crate::random::SeededRandom;
use crate::world::{SimNode, SimWorld};

/// The node's entry in `group-peers`.
pub fn listed_address(world: &SimWorld, node: &SimNode) -> String {
    if world.options.adds(Feature::Names) {
        Feature::Names.note();
        return format!("{}:{}", names::name_of(node.address.ip()), node.address.port());
    }
    node.address.to_string()
}

fn impair(world: &SimWorld, fault: NameFault, lasts_ms: u64) {
    world.trace.note("name server", format_args!("is {fault:?} for {lasts_ms} ms"));
    names::impair(fault, time::monotonic_in(lasts_ms.cast_signed()));
}

fn slow_or_down(random: &mut SeededRandom) -> NameFault {
    let lasts = Duration::from_millis(*random.pick(&[1, 1200, 5000]));
    if random.chance(2) { NameFault::Slow(lasts) } else { NameFault::Down(lasts) }
}

/// Adds a fault to most steps.
pub fn disturb(world: &SimWorld, step: usize) {
    let mut random = SeededRandom::of(world.options.seed, &format!("names of step {step}"));
    if !world.options.adds(Feature::Names) || random.chance(4) {
        return;
    }
    let [moved, heir] = [(); 2].map(|()| random.pick(&world.nodes[..]).address.ip());
    let fault = if random.chance(2) { NameFault::Stale(moved, heir) } else { slow_or_down(&mut random) };
    impair(world, fault, random.below(2 * OUTAGE_MS_MAX));
}

/// Nodes that keep running need no name server, so its failure adds nothing to the cost of a fault.
pub fn fail_during(world: &SimWorld, fault: LastingFault, lasts_ms: u64) {
    use LastingFault::{LaggingMember, Restarting, SlowStop, StopOfAll, UnfinishedCopy};
    let starts_a_node = matches!(fault, Restarting | SlowStop | UnfinishedCopy | LaggingMember | StopOfAll);
    if world.options.adds(Feature::Names) && !starts_a_node {
        impair(world, slow_or_down(&mut SeededRandom::of(world.options.seed, "lasting fault of names")), lasts_ms);
    }
}
