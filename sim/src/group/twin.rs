//! A second installation: copies of the nodes' folders run on other machines, with the same secret and a `group-peers` of their own.
//!
//! I18: neither installation ever names a machine of the other as one of its nodes. The other judges see only the original.

use std::sync::Arc;
use std::time::Duration;

use simurgh_cluster::group::GroupView;
use simurgh_kernel::net::names;
use simurgh_kernel::{core, time};
use simurgh_protocol::config::{ConfigKey, ConfigValues};

use super::nodes::SimGroup;
use super::resolver::listed_address;
use super::steps::OUTAGE_MS_MAX;
use crate::audit::files_of;
use crate::disk::{DiskFaults, Platter};
use crate::features::Feature;
use crate::random::SeededRandom;
use crate::settings;
use crate::world::SimNode;

/// The index of the first copy's machine.
const FIRST: usize = 50;

fn copy_of(group: &SimGroup, node: &SimNode) -> SimNode {
    let platter = Platter::new(group.world.options.seed, DiskFaults::default());
    platter.set_quick(true);
    files_of(&node.platter).iter().for_each(|(path, bytes)| platter.put(path, bytes));
    SimNode::new(FIRST + node.index, platter)
}

/// Starts the copies at one of the first steps, if the timeline has that feature.
pub fn visit(group: &Arc<SimGroup>, step: usize) {
    let world = &group.world;
    let mut random = SeededRandom::of(world.options.seed, "twin");
    if !world.options.adds(Feature::Twin) || step != random.index(world.options.steps.min(3)) {
        return;
    }
    let copies: Vec<SimNode> = world.nodes.iter().map(|node| copy_of(group, node)).collect();
    let peers: Vec<String> = copies.iter().map(|copy| listed_address(world, copy)).collect();
    world.trace.note("twin", "starts from copies of all folders");
    Feature::Twin.note();
    for (node, copy) in copies.into_iter().enumerate() {
        let mut values = group.state().nodes[node].settings.clone();
        settings::set(&mut values, ConfigKey::GroupPeers, &peers.join(" "));
        core::spawn(run(group.clone(), copy, values, SeededRandom::of(random.bits(), "lives")));
    }
}

/// The copies start at different times, so they are often no majority. A second life begins with the map that the first has saved.
async fn run(group: Arc<SimGroup>, copy: SimNode, values: ConfigValues, mut random: SeededRandom) {
    for _ in 0..2 {
        time::sleep(Duration::from_millis(random.between(20, OUTAGE_MS_MAX / 2))).await;
        let _process = group.world.start(&copy, values.clone());
        time::sleep(Duration::from_millis(random.below(2 * OUTAGE_MS_MAX))).await;
        copy.platter.kill();
        copy.end_process();
    }
}

/// Judges the view of a node, which may be a copy.
pub fn judge(group: &SimGroup, view: &GroupView, is_copy: bool) -> Result<(), String> {
    let is_foreign = |host: &str| {
        let is_original = |address| group.world.nodes.iter().any(|node| node.address.ip() == address);
        names::address_of(host).is_some_and(|address| is_original(address) == is_copy)
    };
    match view.nodes.iter().find(|node| group.world.options.adds(Feature::Twin) && is_foreign(&node.entry.address.host))
    {
        Some(node) => {
            Err(format!("I18: {} has a node of the other installation: {}", view.own_name, node.entry.address))
        }
        None => Ok(()),
    }
}
