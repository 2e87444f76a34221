//! The nodes of a workload, and their roles as Sentinel or `CLUSTER SLOTS` would tell them to a client.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use simurgh_cluster::group::{ClusterMap, GroupId, GroupView, MigrationState};
use simurgh_kernel::{core, sim_hooks, time};
use simurgh_protocol::HashSlot;
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_system::facts::GroupFact;

use super::configuration::Configuration;
use super::report;
use super::topology::Topology;
use crate::client::{SimClient, text, try_ask};
use crate::group::SimGroup;
use crate::settings;
use crate::world::node::host_and_port;
use crate::world::{Finding, SimWorld};

const LOOK: Duration = Duration::from_millis(20);
/// So many looks last longer than a minute, after which a replica gives up a silent link by default.
const LOOKS: usize = 6000;
/// Longer than any pause, so that no order that was given up runs later.
const ORDER_PATIENCE_MS: u64 = 6000;

#[derive(Default)]
struct Roles {
    map_index: u64,
    map: Option<Arc<ClusterMap>>,
    /// The newest epoch of each group, and its primary.
    primaries: BTreeMap<GroupId, (u64, usize)>,
    /// The numbers of the migrations that have succeeded.
    migrated: BTreeSet<u64>,
    used_slot: Option<HashSlot>,
}

pub struct CustomNodes {
    pub world: SimWorld,
    pub group: Arc<SimGroup>,
    pub topology: Topology,
    settings: ConfigValues,
    roles: Mutex<Roles>,
}

impl CustomNodes {
    /// Starts all nodes, and keeps them running.
    pub fn start(world: &SimWorld, topology: Topology, configuration: &Configuration) -> Arc<Self> {
        let settings = (0..topology.nodes()).map(|node| configuration.of_node(node)).collect();
        let group = SimGroup::new(world, topology.data_nodes(), settings);
        (0..topology.nodes()).for_each(|node| core::spawn(group.clone().keep_running(node)));
        let settings = configuration.of_node(0);
        let nodes = Arc::new(Self { world: world.clone(), group, topology, settings, roles: Mutex::default() });
        let observer = nodes.clone();
        sim_hooks::add_judge(move |fact| {
            if let Some(GroupFact::Stepped { view, .. }) = fact.downcast_ref() {
                observer.observe(view);
            }
        });
        nodes
    }

    fn roles(&self) -> MutexGuard<'_, Roles> {
        self.roles.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn observe(&self, view: &Arc<GroupView>) {
        let Ok(node) = view.own_name.parse::<usize>() else { return };
        self.group.state().nodes[node].view = Some(view.clone());
        let mut roles = self.roles();
        if view.map_index > roles.map_index {
            roles.map_index = view.map_index;
            roles.map.clone_from(&view.map);
        }
        for (number, migration) in view.map.iter().flat_map(|map| &map.migrations) {
            let has_arrived = migration.state == MigrationState::Succeeded && migration.primaries.1 == view.own_id;
            if has_arrived && roles.migrated.insert(*number) {
                self.world.note_event(&self.world.nodes[node], "takes over a slot", None);
                report::count("moved slots".to_owned(), 1);
            }
        }
        let known = roles.primaries.get(&view.id).copied();
        let leads = view.primary().is_some_and(|primary| primary.id == view.own_id);
        if leads && known.is_none_or(|(epoch, _)| epoch < view.epoch) {
            roles.primaries.insert(view.id, (view.epoch, node));
            match known {
                None => self.world.set_primary(node),
                Some((_, former)) if former != node => self.note_new_primary(node),
                Some(_) => {}
            }
        }
    }

    fn note_new_primary(&self, node: usize) {
        self.world.set_primary(node);
        self.world.note_event(&self.world.nodes[node], "becomes the primary", None);
        self.group.epoch_begun.notify_waiters();
        report::count("new primaries".to_owned(), 1);
    }

    pub fn has_cluster_mode(&self) -> bool {
        self.settings.on(ConfigKey::ClusterEnabled)
    }

    /// For how long a primary must be away to be replaced.
    pub fn failover_ms(&self) -> u64 {
        let of_cluster = self.settings.config().cluster.map(|cluster| cluster.failover_ms);
        of_cluster.unwrap_or(self.settings.number(ConfigKey::GroupTimeoutMs))
    }

    /// The newest primary of a slot, which may be down.
    pub fn primary_of(&self, slot: Option<HashSlot>) -> usize {
        let roles = self.roles();
        let known = slot.and_then(|slot| roles.primaries.get(&roles.map.as_ref()?.owner_of(slot)?));
        known.map_or(self.world.primary().index, |(_, node)| *node)
    }

    /// The other data nodes of a primary's group that are up.
    pub fn replicas_of(&self, primary: usize) -> Vec<usize> {
        let group = self.roles().primaries.iter().find(|(_, (_, node))| *node == primary).map(|(group, _)| *group);
        let state = self.group.state();
        let is_member = |node: usize| state.nodes[node].view.as_ref().map(|view| view.id) == group;
        let others = (0..self.topology.data_nodes()).filter(|node| *node != primary);
        others.filter(|node| is_member(*node) && self.world.nodes[*node].is_serving()).collect()
    }

    /// Whether the node itself believes that it is a primary.
    pub fn is_primary(&self, node: usize) -> bool {
        self.world.nodes[node].server().is_some_and(|server| !server.status().is_replica)
    }

    pub fn slot_of_each_group(&self) -> Vec<Option<HashSlot>> {
        match self.roles().map.as_ref().filter(|_| self.topology.groups() > 1) {
            Some(map) => map.groups.values().map(|group| group.slots.first()).collect(),
            None => vec![None],
        }
    }

    pub fn note_use(&self, slot: HashSlot) {
        self.roles().used_slot = Some(slot);
    }

    /// The slot that a client of a cluster used last. Faults aim at it.
    pub fn used_slot(&self) -> Option<HashSlot> {
        self.roles().used_slot
    }

    /// Makes a node follow another or none, also after its next start, as Sentinel does.
    pub async fn assign(&self, node: usize, primary: Option<usize>) {
        let address = host_and_port(primary);
        settings::set(&mut self.group.state().nodes[node].settings, ConfigKey::ReplicaOf, &address);
        self.insist(node, &format!("REPLICAOF {address}"), "OK").await;
        if primary.is_none() {
            self.note_new_primary(node);
        }
    }

    /// Repeats a command until its reply contains `wanted`.
    async fn insist(&self, node: usize, command: &str, wanted: &str) {
        let mut client = SimClient::of(node);
        let mut reply = None;
        for _ in 0..LOOKS {
            reply = try_ask(&mut client, command, ORDER_PATIENCE_MS).await.map(|reply| text(&reply));
            if reply.as_ref().is_some_and(|reply| reply.contains(wanted)) {
                return;
            }
            time::sleep(LOOK).await;
        }
        self.world.find(Finding::Stuck, format!("node {node} answers {command} with {reply:?}"));
    }

    /// Puts all data on every disk, whatever the settings promise.
    pub async fn persist(&self) {
        self.until_level().await;
        for node in 0..self.topology.data_nodes() {
            if self.settings.on(ConfigKey::AppendOnly) {
                self.insist(node, "BGREWRITEAOF", "started").await;
                self.insist(node, "INFO persistence", "aof_rewrite_in_progress:0").await;
            } else {
                self.insist(node, "SAVE", "OK").await;
            }
        }
    }

    /// Waits until all nodes serve, and each replica follows its primary.
    pub async fn until_whole(&self) {
        let is_whole = || self.places().is_some() && (!self.topology.elects() || self.group.is_whole());
        self.until("become ready", is_whole).await;
    }

    /// Waits until each replica has all writes of its primary.
    pub async fn until_level(&self) {
        self.until_whole().await;
        let is_level = || self.places().is_some_and(|places| places.len() == self.topology.groups());
        self.until("reach the same offset", is_level).await;
    }

    /// The different places at which the data nodes are in their streams; `None` unless all are ready.
    fn places(&self) -> Option<BTreeSet<(String, u64)>> {
        let place = |node: usize| {
            let status = self.world.nodes[node].server()?.status();
            let is_ready = !status.is_loading && !status.is_stopping && status.is_link_up == status.is_replica;
            is_ready.then_some((status.id, status.offset))
        };
        (0..self.topology.data_nodes()).map(place).collect()
    }

    pub async fn until(&self, goal: &str, holds: impl Fn() -> bool) {
        for _ in 0..LOOKS {
            if holds() {
                return;
            }
            time::sleep(LOOK).await;
        }
        self.world.find(Finding::Stuck, format!("the nodes do not {goal}, although there are no faults"));
    }
}
