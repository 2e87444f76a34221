//! The director of a cluster: two to four groups that move slots while they meet the faults of [`crate::group`], whose nodes,
//! steps and invariants it uses too.
//!
//! | file | subject |
//! | --- | --- |
//! | `tags` | the hash tags whose keys are judged, and the state that the director and the judges share |
//! | `clients` | clients that follow `MOVED` and `ASK` |
//! | `moves` | migrations, and the faults that are aimed at their steps |
//! | `invariants` | I13 and I16 |
//! | `ending` | what must hold once all faults have ended |

mod clients;
mod ending;
mod invariants;
mod moves;
mod tags;

use simurgh_kernel::{core, rehearsal};

use crate::group::{self, Invariants, SimGroup};
use crate::world::SimWorld;
use invariants::SlotInvariants;
use moves::ClusterDirector;
use tags::SimCluster;

/// Runs the steps until they end or something is found, then tells the workloads to end.
pub async fn run(world: SimWorld) {
    let cluster = SimCluster::new(SimGroup::draw(&world));
    let mut of_groups = Invariants::new(cluster.nodes.clone());
    let mut of_slots = SlotInvariants::new(cluster.clone());
    rehearsal::set_judge(move |fact| {
        of_groups.judge(fact);
        of_slots.judge(fact);
    });
    world.set_resting(true);
    for node in 0..world.nodes.len() {
        core::spawn(cluster.nodes.clone().keep_running(node));
    }
    if cluster.nodes.until_whole().await {
        clients::start(&cluster).await;
        group::start_swarm(&cluster.nodes);
        ClusterDirector::new(cluster.clone()).run().await;
    }
    if world.findings().is_empty() {
        ending::judge(&cluster).await;
    }
    world.stop();
}
