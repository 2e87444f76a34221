//! Migrations, and the faults that are aimed at their steps. The other faults are those of a group.

use std::sync::Arc;
use std::time::Duration;

use simurgh_cluster::group::{ClusterMap, GroupId, cluster_id};
use simurgh_kernel::{core, time};
use simurgh_protocol::resp::decode::Value;
use simurgh_protocol::{HashSlot, SlotSet};

use super::tags::{SimCluster, TAGS, key_of, slot_of, waiter_of};
use super::{clients, ending, flush};
use crate::client::{SimClient, redirected_to, text, try_ask};
use crate::director::{Steps, drills};
use crate::disk::DiskFaults;
use crate::features::Feature;
use crate::group::{GroupSteps, lasting, procedures, progress, resources};
use crate::habits;
use crate::options::LastingFault;
use crate::random::SeededRandom;
use crate::tally;
use crate::verdict::{Verdict, require};
use crate::world::node::host_and_port;
use crate::world::{Finding, SimWorld};

/// How long the director waits for a step of a migration.
const STEP_PATIENCE: Duration = Duration::from_millis(1500);
/// Longer than a node keeps its duty while it cannot save `cluster/state`.
const STAND_ASIDE_MS: u64 = 3500;
const DEAF_MS: u64 = 16_000;
const ATTEMPTS: usize = 5;
const DATABASES: u64 = 16;
const AT_CHANGE_OF_OWNER: &str = "a migration was struck at its change of owner";
/// A former owner is asked this often, so far apart, whether it still has a blocked client.
const LOOKS: (usize, Duration) = (10, Duration::from_millis(200));

/// A slot of a judged tag, and the two primaries that it moves between.
struct Move {
    slot: HashSlot,
    groups: (GroupId, GroupId),
    owned: SlotSet,
    source: usize,
    target: usize,
    source_id: String,
    target_id: String,
}

pub struct ClusterSteps {
    cluster: Arc<SimCluster>,
    world: SimWorld,
    faults: GroupSteps,
    random: SeededRandom,
    /// The last migration, which is often tried again so that it meets its own leftovers.
    last: Option<(HashSlot, GroupId)>,
}

impl Steps for ClusterSteps {
    async fn begin(&mut self) {
        self.cluster.nodes.start_all();
        if self.cluster.nodes.until_whole().await {
            clients::start(&self.cluster);
            core::spawn(GroupSteps::new(self.cluster.nodes.clone()).meet_ambushes());
            self.faults.skew_clocks();
        }
    }

    async fn take_step(&mut self, number: usize) {
        self.random = self.world.random_from_now("moves of the cluster");
        self.faults.begin_step(number);
        self.faults.work(40).await;
        if self.random.chance(self.by_keys_one_in()) {
            self.move_by_keys().await;
        } else if let Some(planned) = self.plan() {
            self.migrate(&planned).await;
        }
        self.faults.work(80).await;
        self.faults.aftermath().await;
    }

    async fn end_faults(&mut self) {
        self.faults.heal();
        progress::judge(&self.cluster.nodes).await;
    }

    async fn endure(&mut self, fault: LastingFault) {
        lasting::run(&self.cluster.nodes, fault).await;
    }

    async fn finish(&mut self) {
        ending::judge(&self.cluster).await;
        drills::demand(&self.world, |random| Self { random, ..Self::new(self.cluster.clone()) }.move_calmly()).await;
        ending::judge(&self.cluster).await;
        if procedures::follow(&self.cluster.nodes).await {
            ending::judge(&self.cluster).await;
        }
        if self.world.findings().is_empty() && self.world.options.lasting.is_some() {
            resources::judge(&self.cluster.nodes).await;
        }
    }
}

impl ClusterSteps {
    pub fn new(cluster: Arc<SimCluster>) -> Self {
        let (world, faults) = (cluster.nodes.world.clone(), GroupSteps::new(cluster.nodes.clone()));
        let random = SeededRandom::of(world.options.seed, "moves of the cluster");
        Self { cluster, world, faults, random, last: None }
    }

    /// A query asks such a slot in a way of its own, so timelines with search have more of these moves.
    fn by_keys_one_in(&self) -> u64 {
        if self.world.options.has_search() { 4 } else { habits::count("moves by keys", 4, 40) }
    }

    /// Returns `None` while one of the two groups has no primary, or if all groups have merged.
    fn plan(&mut self) -> Option<Move> {
        let map: Arc<ClusterMap> = self.cluster.state().map.clone()?;
        let again = self.last.filter(|(slot, to)| map.owner_of(*slot) != Some(*to) && !self.random.chance(4));
        let slot = again.map_or_else(|| slot_of(self.random.index(TAGS.len())), |(slot, _)| slot);
        let from = map.owner_of(slot)?;
        let others: Vec<GroupId> = map.groups.keys().copied().filter(|group| *group != from).collect();
        if others.is_empty() {
            return None;
        }
        let to = again.map_or_else(|| *self.random.pick(&others), |(_, to)| to);
        self.last = Some((slot, to));
        self.between(slot, from, to)
    }

    fn between(&self, slot: HashSlot, from: GroupId, to: GroupId) -> Option<Move> {
        let map = self.cluster.state().map.clone()?;
        let id_of = |group: GroupId| Some(cluster_id(map.groups.get(&group)?.current_reign()?.primary.0));
        Some(Move {
            slot,
            groups: (from, to),
            owned: map.groups.get(&from)?.slots.clone(),
            source: self.cluster.primary_of(&map, from)?,
            target: self.cluster.primary_of(&map, to)?,
            source_id: id_of(from)?,
            target_id: id_of(to)?,
        })
    }

    /// The first and last slots of each range to move: one slot, those around it, or all of its owner.
    fn draw_ranges(&mut self, planned: &Move) -> String {
        let (reach, slot) = (*self.random.pick(&[0, 2000, 2000, HashSlot::COUNT]), planned.slot.index() as u16);
        // A lasting fault is made for groups of three, so none may merge with another before it.
        let reach = if self.world.options.lasting.is_some() { reach.min(2000) } else { reach };
        let near = |number: u16| HashSlot::new(number.min(HashSlot::COUNT - 1)).expect("it is below the count");
        let slots = SlotSet::range(near(slot.saturating_sub(reach)), near(slot + reach)).intersection(&planned.owned);
        slots.ranges().map(|(first, last)| format!("{first} {last}")).collect::<Vec<_>>().join(" ")
    }

    /// A drill: a migration succeeds while the workloads write.
    async fn move_calmly(mut self) -> Verdict {
        let Some(planned) = self.plan() else { return Ok(()) };
        // A target with a small engine may need longer than the shortest time-out that a node draws.
        self.order(planned.source, "CONFIG SET cluster-slot-migration-write-pause-timeout 10000").await;
        self.faults.work(20).await;
        self.order_migration(&planned);
        let has_moved =
            || self.cluster.state().map.as_ref().and_then(|map| map.owner_of(planned.slot)) == Some(planned.groups.1);
        let is_moved = drills::within(5000, has_moved).await;
        self.world.set_resting(true);
        require(is_moved, || format!("slot {} does not migrate", planned.slot))
    }

    fn order_migration(&mut self, planned: &Move) {
        let ranges = self.draw_ranges(planned);
        if self.random.chance(2) {
            let order = format!("CLUSTER MIGRATESLOTS SLOTSRANGE {ranges} NODE {}", planned.target_id);
            self.faults.send(planned.source, order);
        } else {
            self.faults.send(planned.target, format!("CLUSTER MIGRATION IMPORT {ranges}"));
        }
    }

    async fn migrate(&mut self, planned: &Move) {
        self.order_migration(planned);
        if self.world.options.adds(Feature::AimedFaults) && self.random.chance(4) {
            return flush::strike(&self.cluster, &self.faults, planned.source, planned.target).await;
        }
        let point = self.reach_any_step().await;
        let leader = self.cluster.nodes.state().nodes.iter().find_map(|node| node.view.as_ref()?.leader);
        let leader = leader.and_then(|leader| self.cluster.index_of(leader)).unwrap_or(planned.source);
        let victim = *self.random.pick(&[planned.source, planned.source, planned.target, planned.target, leader]);
        self.world.set_primary(victim);
        // A deaf primary with replicas steps down before it gives up on an entry.
        let is_alone = |map: &Arc<ClusterMap>| map.groups.get(&planned.groups.0).is_some_and(|it| it.nodes.len() == 1);
        let is_in_doubt = point == Some(AT_CHANGE_OF_OWNER) && self.cluster.state().map.as_ref().is_some_and(is_alone);
        match habits::choose("faults of a migration", 14, &mut self.random) {
            0 | 13 => return self.look_for_waiter(planned).await,
            1 => self.cancel(planned),
            2 | 3 => self.faults.crash(victim),
            4..7 => self.faults.isolate(victim),
            draw @ 7..10 if draw == 7 || is_in_doubt => self.deafen(planned.source).await,
            10 | 11 if !is_in_doubt => self.interrupt_export(planned).await,
            _ => self.faults.step().await,
        }
        point.into_iter().for_each(tally::reach);
    }

    /// A primary that cannot write its state stands aside, and comes back while the map still has its migration.
    async fn interrupt_export(&mut self, planned: &Move) {
        let source = &self.world.nodes[planned.source];
        self.world.set_resting(true);
        self.faults.cut(planned.target, planned.source, STAND_ASIDE_MS);
        source.platter.set_faults(DiskFaults { write_fails_one_in: 1, ..DiskFaults::default() });
        self.faults.send_user_change(planned.source);
        time::sleep(Duration::from_millis(STAND_ASIDE_MS)).await;
        source.platter.set_faults(DiskFaults::default());
    }

    /// Waits for a random step of a migration that has just been ordered. Returns its name if it was reached.
    async fn reach_any_step(&mut self) -> Option<&'static str> {
        let (signal, point) = match self.random.below(3) {
            0 => (&self.cluster.fenced, "a migration was struck behind its fence"),
            1 => (&self.cluster.finished, AT_CHANGE_OF_OWNER),
            _ => {
                let ms_max = *self.random.pick(&[30, 200]);
                time::sleep(Duration::from_millis(self.random.below(ms_max))).await;
                let is_running = self.cluster.state().map.as_ref()?.running_migrations().next().is_some();
                return is_running.then_some("a migration was struck while it ran");
            }
        };
        time::timeout(STEP_PATIENCE, signal.notified()).await.ok()?;
        if self.random.chance(2) {
            time::sleep(Duration::from_micros(self.random.below(15_000))).await;
        }
        Some(point)
    }

    /// A node that redirects the requests of a slot must also redirect the clients that wait for its keys.
    async fn look_for_waiter(&self, planned: &Move) {
        let Some(tag) = (0..TAGS.len()).find(|tag| slot_of(*tag) == planned.slot) else { return };
        let (mut client, name) = (SimClient::of(planned.source), format!(" name={} ", waiter_of(tag)));
        for _ in 0..LOOKS.0 {
            time::sleep(LOOKS.1).await;
            let reply = try_ask(&mut client, &format!("EXISTS {}", key_of(tag, "queue")), 1000).await;
            let is_redirected = reply.is_some_and(|reply| redirected_to("MOVED", &reply).is_some());
            let clients = try_ask(&mut client, "CLIENT LIST", 1000).await.map(|reply| text(&reply)).unwrap_or_default();
            if !is_redirected || !clients.lines().any(|line| line.contains(&name) && line.contains(" flags=b")) {
                return;
            }
        }
        self.cluster
            .nodes
            .find(format!("I16: node {} keeps a client waiting for a slot that has left", planned.source));
    }

    /// The node hears nothing for longer than it waits for an entry of the map.
    async fn deafen(&mut self, node: usize) {
        (0..self.world.nodes.len()).for_each(|other| self.faults.cut(other, node, DEAF_MS));
        self.world.set_resting(true);
        time::sleep(Duration::from_millis(DEAF_MS)).await;
    }

    fn cancel(&mut self, planned: &Move) {
        let questions = "CLUSTER GETSLOTMIGRATIONS;CLUSTER MIGRATION STATUS ALL";
        if self.random.chance(2) {
            self.faults.send(planned.source, format!("{questions};CLUSTER CANCELSLOTMIGRATIONS"));
        } else {
            self.faults.send(planned.target, format!("{questions};CLUSTER MIGRATION CANCEL ALL"));
        }
    }

    /// Moves one slot as redis-cli does. That way promises nothing under faults, so it meets only the clients.
    async fn move_by_keys(&mut self) {
        let options = &self.world.options;
        if options.has_async_group() || options.adds(Feature::FailingEngine) || !self.faults.calm().await {
            return;
        }
        let Some(planned) = self.plan() else { return };
        self.world.set_open_slot(true);
        self.hand_over_keys(&planned).await;
        self.world.set_open_slot(false);
    }

    async fn hand_over_keys(&self, planned: &Move) {
        let Move { slot, source, target, source_id, target_id, .. } = planned;
        {
            let mut state = self.cluster.state();
            state.moved_by_keys = state.moved_by_keys.union(&(*slot).into());
        }
        self.world.set_resting(false);
        let is_open = self.order(*target, &format!("CLUSTER SETSLOT {slot} IMPORTING {source_id}")).await
            && self.order(*source, &format!("CLUSTER SETSLOT {slot} MIGRATING {target_id}")).await;
        if !is_open {
            self.order(*target, &format!("CLUSTER SETSLOT {slot} STABLE")).await;
            return;
        }
        // An earlier cut can still cause an election. The move then goes on with the new primary.
        for _ in 0..ATTEMPTS {
            if let Some(now) = self.between(*slot, planned.groups.0, planned.groups.1) {
                let handover = format!("CLUSTER SETSLOT {slot} NODE {}", now.target_id);
                if self.send_keys(&now).await && self.order(now.target, &handover).await {
                    self.order(now.source, &handover).await;
                    return tally::reach("a slot has moved key by key");
                }
            }
            time::sleep(STEP_PATIENCE).await;
        }
        self.world.find(Finding::Stuck, format!("slot {slot} does not move key by key in a calm cluster"));
    }

    async fn order(&self, node: usize, command: &str) -> bool {
        self.cluster.nodes.order(node, command).await.is_some_and(|reply| text(&reply) == "OK")
    }

    /// Returns false if a key cannot be sent.
    async fn send_keys(&self, planned: &Move) -> bool {
        let mut client = SimClient::of(planned.source);
        for database in 0..DATABASES {
            let listing = format!("SELECT {database};CLUSTER GETKEYSINSLOT {} 1000", planned.slot);
            let Some(Value::Array(keys)) = try_ask(&mut client, &listing, 20_000).await else { return false };
            if keys.is_empty() {
                continue;
            }
            let options = format!("MIGRATE {}  {database} 20000 REPLACE KEYS", host_and_port(Some(planned.target)));
            let mut words: Vec<&[u8]> = options.split(' ').map(str::as_bytes).collect();
            words.extend(keys.iter().filter_map(|key| if let Value::Bulk(key) = key { Some(&key[..]) } else { None }));
            let reply = client.call(&words).await;
            // A full target refuses keys, as Redis does. An operator would give it room.
            if matches!(&reply, Ok(error @ Value::Error(_)) if text(error).contains("OOM")) {
                self.order(planned.target, "CONFIG SET maxmemory 0").await;
            }
            if !matches!(reply, Ok(Value::Simple(_))) {
                return false;
            }
        }
        true
    }
}
