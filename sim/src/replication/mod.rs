//! Timelines with two to five nodes: a primary, replicas and chains. Each node has its own disk, clock and settings.
//!
//! | file | subject |
//! | --- | --- |
//! | `member` | one node's machine: start, crash, ask |
//! | `clients` | a writer, and an observer for each node |
//! | `history` | the judges of what those clients saw |
//! | `steps` | the faults and changes of role, one after the other, each with its own judge |

mod clients;
mod history;
mod member;
mod steps;

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use simurgh_kernel::simulation::Machine;
use simurgh_kernel::time;

use crate::trace::Trace;
use crate::world::Finding;
use history::GroupHistory;
use steps::ReplicationGroup;

/// No timeline without a finding lasts this long.
const PATIENCE: Duration = Duration::from_secs(200);

/// Runs the timeline of a seed and returns what was found.
pub async fn run(seed: u64, trace: Trace) -> Vec<(Finding, String)> {
    let history = GroupHistory::new(trace);
    let group = ReplicationGroup::new(seed, history.clone());
    let steps = Machine::new("clients", IpAddr::V4(Ipv4Addr::new(10, 0, 1, 1))).spawn(group.run());
    let ended = time::timeout(PATIENCE, async {
        while !steps.is_finished() && history.lock().findings.is_empty() {
            time::sleep(Duration::from_millis(100)).await;
        }
    });
    if ended.await.is_err() {
        history.find(Finding::Stuck, "the steps did not end".into());
    }
    history.lock().findings.clone()
}
