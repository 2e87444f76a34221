//! The course of two to five nodes: a primary, replicas and chains. Each node has its own disk, clock and settings.
//!
//! | file | subject |
//! | --- | --- |
//! | `member` | one node's settings: start, crash, ask |
//! | `clients` | a writer, and an observer for each node |
//! | `history` | the judges of what those clients saw |
//! | `lasting` | a fault that stays on a replica |
//! | `steps` | the faults and changes of role, one after the other, each with its own judge |

mod clients;
mod history;
mod lasting;
mod member;
mod steps;

use std::time::Duration;

use simurgh_kernel::{core, time};

use crate::director::direct;
use crate::world::{Finding, SimWorld};
use steps::ReplicationGroup;

/// No timeline without a finding lasts this long.
const PATIENCE: Duration = Duration::from_secs(200);

/// Runs the steps until they end or something is found, then tells the workloads to end.
pub async fn run(world: SimWorld) {
    let group = ReplicationGroup::new(&world);
    core::spawn(direct(world.clone(), group));
    let ended = time::timeout(PATIENCE, async {
        while !world.is_stopping() {
            time::sleep(Duration::from_millis(100)).await;
        }
    });
    if ended.await.is_err() {
        world.find(Finding::Stuck, "the steps did not end".into());
    }
}
