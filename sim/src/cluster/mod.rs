//! The course of a cluster: two to four groups that move slots while they meet the faults of [`crate::group`], whose nodes,
//! steps and invariants it uses too.
//!
//! | file | subject |
//! | --- | --- |
//! | `tags` | the hash tags whose keys are judged, and the state that the director and the judges share |
//! | `clients` | clients that follow `MOVED` and `ASK` |
//! | `moves` | migrations, and the faults that are aimed at their steps |
//! | `invariants` | I13 and I16 |
//! | `mishaps` | another course on the same nodes: an operator's commands, wrong ones too |
//! | `ending` | what must hold once all faults have ended |

mod clients;
mod ending;
mod flush;
mod invariants;
mod mishaps;
mod moves;
mod tags;

use std::sync::Arc;

use simurgh_kernel::sim_hooks;

use crate::director::direct;
use crate::group::{Invariants, SimGroup};
use crate::world::SimWorld;
use invariants::SlotInvariants;
pub use mishaps::run_mishaps;
use moves::ClusterSteps;
pub(crate) use tags::SimCluster;

/// Runs the steps until they end or something is found, then tells the workloads to end.
pub async fn run(world: SimWorld) {
    let cluster = watch(SimGroup::draw(&world));
    direct(world, ClusterSteps::new(cluster)).await;
}

/// Judges the invariants of the groups and of their slots from now on.
pub(crate) fn watch(nodes: Arc<SimGroup>) -> Arc<SimCluster> {
    let cluster = SimCluster::new(nodes);
    let mut of_groups = Invariants::new(cluster.nodes.clone());
    let mut of_slots = SlotInvariants::new(cluster.clone());
    let nodes = cluster.nodes.clone();
    sim_hooks::add_judge(move |fact| {
        of_groups.judge(fact);
        if !nodes.is_copy_current() {
            of_slots.judge(fact);
        }
    });
    cluster
}
