//! The nodes of a group, and the state that the director and the judges share.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use simurgh_cluster::group::{GroupState, GroupView, cluster_id};
use simurgh_kernel::sync::Notify;
use simurgh_kernel::{core, time};
use simurgh_protocol::HashSlot;
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_protocol::resp::decode::Value;

use super::journal::Journal;
use super::{orders, resolver, secret};
use crate::client::{SimClient, try_ask};
use crate::lives::is_excusable;
use crate::options::{Crash, LastingFault, Scenario};
use crate::random::SeededRandom;
use crate::settings::{self, PersistenceSettings, persistence_settings, yes_or_no};
use crate::world::process::EXIT_CODE_1;
use crate::world::{Finding, SimWorld};
use crate::{request, tally};

#[derive(Default)]
pub struct NodeState {
    is_alive: bool,
    is_asked_to_stop: bool,
    /// What it starts with.
    pub settings: ConfigValues,
    /// For how long it stays down after its next end.
    pub down_ms: u64,
    /// It has lost data, so it may come back under a new id.
    pub may_change_id: bool,
    /// Its files have rotted, so it may refuse to start. Its folder is then emptied.
    pub is_damaged: bool,
    /// It has led alone, so it may have the only copy of a write that is not synced.
    pub has_only_copy: bool,
    /// What it saw at its last step of this life.
    pub view: Option<Arc<GroupView>>,
}

#[derive(Default)]
pub struct SharedState {
    pub nodes: Vec<NodeState>,
    pub journal: Journal,
    /// When each epoch that followed an election began, and its primary.
    pub elections: Vec<(u64, usize)>,
    /// How many full syncs have begun.
    pub full_syncs: usize,
    /// An operator has begun a procedure after which terms and epochs count from the start, or commits may be given up.
    pub is_rebuilt: bool,
    /// The one node that may have lost its cache since the group was last whole.
    pub exposed: Option<usize>,
    /// An operator has taken a slot from its owner.
    pub may_lack_owner: bool,
}

pub struct SimGroup {
    pub world: SimWorld,
    /// The last node may be an arbiter.
    pub data_nodes: usize,
    /// Wakes the director when a node begins an epoch.
    pub epoch_begun: Notify,
    state: Mutex<SharedState>,
}

/// `group-node-name`.
pub fn name_of(node: usize) -> String {
    format!("n{node}")
}

fn draw_settings(world: &SimWorld, node: usize, is_arbiter: bool, random: &mut SeededRandom) -> ConfigValues {
    let persistence = PersistenceSettings { append_only: true, preamble: true, ..PersistenceSettings::draw(random) };
    let mut values = persistence_settings(random.between(1, 2), random.between(1, 3), persistence);
    let peers: Vec<String> = world.nodes.iter().map(|node| resolver::listed_address(world, node)).collect();
    for (key, value) in [
        (ConfigKey::GroupPeers, peers.join(" ").as_str()),
        (ConfigKey::GroupDurability, world.options.group_durability().name()),
        // An asynchronous cluster would wait for 15 seconds unless this is set.
        (ConfigKey::GroupTimeoutMs, "1000"),
        (ConfigKey::GroupSecret, secret::FIRST),
        (ConfigKey::GroupNodeName, &name_of(node)),
        (ConfigKey::GroupArbiter, yes_or_no(is_arbiter)),
        (ConfigKey::ReplDisklessSync, random.pick::<&str>(&["yes", "yes", "no"])),
        (ConfigKey::ReplDisklessLoad, random.pick::<&str>(&["disabled", "swapdb", "on-empty-db"])),
        (ConfigKey::ReplBacklogSize, random.pick::<&str>(&["16kb", "1mb"])),
        (ConfigKey::ReplicaPriority, random.pick::<&str>(&["100", "100", "1"])),
        (ConfigKey::ReplPingReplicaPeriod, random.pick::<&str>(&["1", "10"])),
        (ConfigKey::ReplTimeout, random.pick::<&str>(&["5", "5", "20"])),
        (ConfigKey::ShutdownTimeout, "1"),
        (ConfigKey::Hz, random.pick::<&str>(&["2", "2", "2", "2", "10", "100"])),
    ] {
        settings::set(&mut values, key, value);
    }
    if world.options.has_cluster_mode() {
        // The transactions of this workload use keys of any slots.
        let has_transactions = world.options.has_workload("append");
        settings::set(&mut values, ConfigKey::ClusterEnabled, "yes");
        settings::set(&mut values, ConfigKey::ClusterDatabases, "16");
        settings::set(&mut values, ConfigKey::ClusterGroups, &world.options.groups.to_string());
        settings::set(&mut values, ConfigKey::ClusterAllowCrossSlot, yes_or_no(has_transactions || random.chance(2)));
    }
    if world.options.groups > 1 {
        for (key, choices) in [
            (ConfigKey::ClusterRequireFullCoverage, &["no", "no", "yes"][..]),
            (ConfigKey::AvailabilityZone, &["east", "west"]),
            (ConfigKey::ClusterSlotStatsEnabled, &["no", "yes"]),
            (ConfigKey::ClusterAllowReplicaMigration, &["no", "no", "yes"]),
            (ConfigKey::ClusterSlotMigrationHandoffMaxLagBytes, &["200", "1mb"]),
            (ConfigKey::ClusterSlotMigrationWritePauseTimeout, &["300", "10000"]),
        ] {
            settings::set(&mut values, key, random.pick::<&str>(choices));
        }
        let validity_factor = *SeededRandom::of(world.options.seed, "validity factor").pick(&["10", "10", "1", "0"]);
        settings::set(&mut values, ConfigKey::ClusterReplicaValidityFactor, validity_factor);
        // All nodes of a cluster must agree on this one.
        let shares_functions = SeededRandom::of(world.options.seed, "shared functions").chance(3);
        settings::set(&mut values, ConfigKey::ClusterSharedFunctions, yes_or_no(shares_functions));
    }
    values
}

impl SimGroup {
    pub fn draw(world: &SimWorld) -> Arc<Self> {
        let mut random = SeededRandom::of(world.options.seed, "nodes of the group");
        let count = world.nodes.len();
        let needs_all = world.options.groups > 1 || world.options.lasting.is_some_and(LastingFault::needs_three_copies);
        let data_nodes = count - usize::from(random.chance(4) && !needs_all);
        let settings = (0..count).map(|node| draw_settings(world, node, node >= data_nodes, &mut random)).collect();
        // Two such clocks differ by nearly the fifth that a lease bears.
        let mut random = SeededRandom::of(world.options.seed, "clocks for leases");
        world.nodes.iter().for_each(|node| node.machine.set_lease_gain(*random.pick(&[-90, 0, 90])));
        Self::new(world, data_nodes, settings)
    }

    pub fn new(world: &SimWorld, data_nodes: usize, settings: Vec<ConfigValues>) -> Arc<Self> {
        let nodes = settings.into_iter().map(|settings| NodeState { settings, ..NodeState::default() }).collect();
        let state = SharedState { nodes, ..SharedState::default() };
        Arc::new(Self { world: world.clone(), data_nodes, epoch_begun: Notify::new(), state: Mutex::new(state) })
    }

    pub fn state(&self) -> MutexGuard<'_, SharedState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn find(&self, what: String) {
        self.world.find(Finding::Broken, what);
    }

    /// Whether the caller runs on a copy of a folder: in a second installation, or for an audit.
    pub fn is_copy_current(&self) -> bool {
        !self.world.nodes.iter().any(|node| node.machine.is_current())
    }

    /// A node that takes itself for Raft's leader.
    pub fn raft_leader(&self) -> Option<usize> {
        let leads = |view: &GroupView| view.leader == Some(view.own_id);
        self.state().nodes.iter().position(|node| node.view.as_deref().is_some_and(leads))
    }

    /// The id by which the commands of a cluster name the node. While it is down, an id that no node has.
    pub fn id_of(&self, node: usize) -> String {
        cluster_id(self.state().nodes[node].view.as_ref().map_or(0, |view| view.own_id.0))
    }

    /// The primary of the group that has this key, and its other nodes with data. The group must be whole.
    pub fn owners_of(&self, key: &[u8]) -> Option<(usize, Vec<usize>)> {
        let state = self.state();
        let mut primary = None;
        let mut members = Vec::new();
        for (node, seen) in state.nodes[..self.data_nodes].iter().enumerate() {
            let view = seen.view.as_ref()?;
            if self.world.options.groups > 1 && view.map.as_ref()?.owner_of(HashSlot::of_key(key)) != Some(view.id) {
                continue;
            }
            if view.primary()?.id == view.own_id {
                primary = Some(node);
            } else {
                members.push(node);
            }
        }
        Some((primary?, members))
    }

    /// Sends an operator's command once, and waits for its reply.
    pub async fn order(&self, node: usize, command: &str) -> Option<Value> {
        let reply = try_ask(&mut SimClient::of(node), command, 20_000).await;
        self.world.note_event(&self.world.nodes[node], &format!("answers {command:.40} with {reply:?}"), None);
        reply.inspect(|reply| orders::note_reply(&request::parse(command), reply))
    }

    /// Starts all nodes, while the workloads wait.
    pub fn start_all(self: &Arc<Self>) {
        self.world.set_resting(true);
        (0..self.world.nodes.len()).for_each(|node| core::spawn(self.clone().keep_running(node)));
    }

    /// Ends the node's life at once, if it has one. It starts again after `down_ms`.
    pub fn crash(&self, node: usize, crash: Crash, down_ms: u64) {
        let was_alive = {
            let own = &mut self.state().nodes[node];
            (own.down_ms, own.view) = (down_ms, None);
            std::mem::take(&mut own.is_alive)
        };
        if was_alive {
            self.world.nodes[node].machine.resume();
            if crash == Crash::Power && !self.may_lose_cache(node) {
                self.world.nodes[node].platter.write_back();
            }
            self.world.crash(&self.world.nodes[node], crash);
        }
    }

    /// Whether each acknowledged write would keep a copy. Otherwise a power cut finds the cache just written back.
    fn may_lose_cache(&self, node: usize) -> bool {
        let (options, mut state) = (&self.world.options, self.state());
        if !options.has_replicated_group() || options.asks_for_quorum() {
            return true;
        }
        let is_sound =
            !state.is_rebuilt && !state.nodes[node].has_only_copy && state.nodes.iter().all(|it| !it.may_change_id);
        is_sound && *state.exposed.get_or_insert(node) == node
    }

    /// Each copy has every write again.
    fn note_whole(&self) {
        let mut state = self.state();
        state.exposed = None;
        for node in &mut state.nodes {
            node.has_only_copy = node.view.as_ref().is_none_or(|view| view.members < 2);
        }
    }

    /// Sends SIGTERM. The node starts again `down_ms` after its end.
    pub fn terminate(&self, node: usize, down_ms: u64) {
        let place = &self.world.nodes[node];
        self.world.note_event(place, "gets SIGTERM", None);
        self.expect_stop(node, down_ms);
        if place.is_serving() {
            place.machine.terminate();
        }
    }

    /// Lets the node end its present life by itself. It starts again `down_ms` later.
    pub fn expect_stop(&self, node: usize, down_ms: u64) {
        let own = &mut self.state().nodes[node];
        (own.down_ms, own.is_asked_to_stop) = (down_ms, true);
    }

    /// Whether a life may end in this way without a crash.
    fn may_end(&self, node: usize, outcome: &Option<io::Result<()>>, has_disk_failed: bool) -> bool {
        match outcome {
            // A user's workload may send SHUTDOWN.
            Some(Ok(())) => {
                self.state().nodes[node].is_asked_to_stop || self.world.options.scenario == Scenario::Custom
            }
            Some(Err(error)) if error.to_string() == EXIT_CODE_1 => has_disk_failed,
            Some(Err(_)) | None => has_disk_failed && is_excusable(outcome),
        }
    }

    /// Keeps a node running. Only a failing disk or a request may end it.
    pub async fn keep_running(self: Arc<Self>, node: usize) {
        let place = &self.world.nodes[node];
        while self.world.findings().is_empty() {
            let injected = place.platter.injected();
            self.state().nodes[node].is_alive = true;
            self.state().nodes[node].is_asked_to_stop = false;
            let settings = self.state().nodes[node].settings.clone();
            let outcome = self.world.start(place, settings).output().await;
            let (is_alive, is_damaged, down_ms) = {
                let own = &self.state().nodes[node];
                (own.is_alive, own.is_damaged, own.down_ms)
            };
            if is_alive && is_damaged && matches!(outcome, Some(Err(_))) {
                tally::reach("a member of a group refused its damaged files");
                self.state().nodes[node].is_damaged = false;
                self.crash(node, Crash::Wipe, 0);
                continue;
            }
            if is_alive && !self.may_end(node, &outcome, place.platter.injected() > injected) {
                return self.find(format!("node {node} ended by itself: {outcome:?}"));
            }
            self.crash(node, Crash::Kill, 0);
            time::sleep(Duration::from_millis(down_ms.max(20))).await;
        }
    }

    /// Whether every node says that its group is whole, in one epoch, under the ids that the nodes have now.
    pub fn is_whole(&self) -> bool {
        let state = self.state();
        let Some(views) = state.nodes.iter().map(|node| node.view.as_deref()).collect::<Option<Vec<_>>>() else {
            return false;
        };
        views.iter().all(|view| {
            let is_known = |other: &&&GroupView| other.epoch == view.epoch && view.node(other.own_id).is_some();
            let size = views.len().saturating_sub(view.others.len());
            (view.state, view.nodes.len(), views.iter().filter(is_known).count()) == (GroupState::Ok, size, size)
                && (self.world.options.groups > 1 || view.others.is_empty())
        })
    }

    /// Waits until the group is whole. Returns false, with a finding, if it is not after a minute.
    pub async fn until_whole(&self) -> bool {
        for round in 0..1200 {
            if self.is_whole() || !self.world.findings().is_empty() {
                self.world.spare_engines(false);
                self.note_whole();
                return self.world.findings().is_empty();
            }
            // A full sync takes many batches. It may never end while an engine fails every fifth.
            if round == 400 {
                self.world.spare_engines(true);
            }
            time::sleep(Duration::from_millis(50)).await;
        }
        let views: Vec<_> =
            self.state().nodes.iter().map(|node| node.view.as_ref().map(|view| view.describe())).collect();
        self.world.find(Finding::Stuck, format!("the group is not whole a minute after the last fault: {views:?}"));
        false
    }
}
