//! The course of a cluster whose operator sends any command to any node, while nodes stop, lose their disks or come back from copies.
//!
//! K1: some node has each acknowledged key, unless a command has accepted its loss. K2: an operator who then does what the nodes
//! advise gets one whole cluster, whose primaries have all those keys.
//!
//! | file | subject |
//! | --- | --- |
//! | `ledger` | the keys that must be kept |
//! | `commands` | what the operator sends |
//! | `accidents` | what happens to the nodes |
//! | `moving_in` | a start from folders as Redis leaves them |
//! | `repair` | the operator who follows the advice |

mod accidents;
mod commands;
mod ledger;
mod moving_in;
mod repair;

use std::sync::Arc;
use std::time::Duration;

use simurgh_cluster::group::{GroupState, GroupView};
use simurgh_kernel::{sim_hooks, time};
use simurgh_protocol::config::ConfigKey;

use crate::director::{Steps, direct};
use crate::group::{GroupSteps, Invariants, OUTAGE_MS_MAX, SimGroup};
use crate::random::SeededRandom;
use crate::settings;
use crate::world::SimWorld;
use ledger::Ledger;

struct Mishaps {
    nodes: Arc<SimGroup>,
    faults: GroupSteps,
    random: SeededRandom,
    ledger: Ledger,
    /// The nodes have `appendonly no`.
    is_cache: bool,
    /// A node has been cut off since the cluster was last calm.
    was_parted: bool,
}

/// Runs the steps until they end or something is found.
pub async fn run_mishaps(world: SimWorld) {
    let nodes = SimGroup::draw(&world);
    let mut random = SeededRandom::of(world.options.seed, "mishaps");
    let is_cache = world.options.has_async_group() && random.chance(3);
    for node in nodes.state().nodes.iter_mut().filter(|_| is_cache) {
        settings::set(&mut node.settings, ConfigKey::AppendOnly, "no");
    }
    let stop_options = *random.pick(&["default", "default", "safe", "now failover"]);
    for node in &mut nodes.state().nodes {
        settings::set(&mut node.settings, ConfigKey::ShutdownOnSigterm, stop_options);
    }
    // Terms and epochs begin anew at any step, so the judges of testimony only keep the nodes' views.
    nodes.state().is_rebuilt = true;
    let mut views = Invariants::new(nodes.clone());
    sim_hooks::add_judge(move |fact| views.judge(fact));
    let (faults, ledger) = (GroupSteps::new(nodes.clone()), Ledger::new(nodes.clone()));
    direct(world, Mishaps { nodes, faults, random, ledger, is_cache, was_parted: false }).await;
}

impl Mishaps {
    fn count(&self) -> usize {
        self.nodes.world.nodes.len()
    }

    fn any_node(&mut self) -> usize {
        self.random.index(self.count())
    }

    /// `None` while the node is down.
    fn view(&self, node: usize) -> Option<Arc<GroupView>> {
        self.nodes.state().nodes[node].view.clone()
    }

    /// The running nodes of the cluster that has the most of them.
    fn main_cluster(&self) -> Vec<usize> {
        let cluster_of = |node: usize| {
            let view = self.view(node).filter(|view| view.state != GroupState::Removed)?;
            Some(view.last_place.as_ref()?.cluster)
        };
        let fellows = |cluster| (0..self.count()).filter(|node| cluster_of(*node) == Some(cluster)).collect::<Vec<_>>();
        (0..self.count()).filter_map(cluster_of).map(fellows).max_by_key(Vec::len).unwrap_or_default()
    }
}

impl Steps for Mishaps {
    async fn begin(&mut self) {
        self.nodes.start_all();
        if self.nodes.until_whole().await {
            self.ledger.write(ledger::TAGS.len(), self.is_cache).await;
        }
    }

    async fn take_step(&mut self, number: usize) {
        // The accidents that lose data need a whole cluster, which is rare later on.
        if self.random.chance(if number == 0 { 2 } else { 4 }) {
            self.meet_accident().await;
        } else {
            self.send_commands().await;
        }
        let ms_max = *self.random.pick(&[5, 100, 100, 1500]);
        time::sleep(Duration::from_millis(self.random.below(ms_max))).await;
        self.ledger.write(2, self.is_cache).await;
    }

    async fn end_faults(&mut self) {
        self.faults.heal();
        time::sleep(Duration::from_millis(OUTAGE_MS_MAX)).await;
    }

    async fn finish(&mut self) {
        self.nodes.world.heal();
        if self.ledger.judge("K1: no node has", |_| true).await && self.repair().await {
            let is_primary = |node| self.view(node).is_some_and(|view| view.shows_as_primary(view.own_id));
            self.ledger.judge("K2: after the repair, no primary has", is_primary).await;
        }
    }
}
