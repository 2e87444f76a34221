//! Lets the planned faults happen. Most do not wait for the nodes to recover, so they overlap.

use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::net::wires;
use simurgh_kernel::{core, time};

use super::nodes::CustomNodes;
use super::plan::{FaultKind, PlannedFault, calm_network};
use super::report;
use crate::client::{SimClient, try_ask};
use crate::group::{GroupSteps, OUTAGE_MS_MAX};
use crate::options::Crash;
use crate::random::SeededRandom;
use crate::timeline::CLIENTS;
use crate::trouble::{self, TroubleKind};
use crate::world::SimWorld;
use crate::world::node::host_and_port;

/// The clients work at full speed for up to this long around each event.
const BURST_MS_MAX: u64 = 150;
const LONG_OUTAGE_MS_MAX: u64 = 60_000;

pub struct CustomDirector {
    nodes: Arc<CustomNodes>,
    world: SimWorld,
    steps: GroupSteps,
    random: SeededRandom,
}

async fn sleep_ms(ms: u64) {
    time::sleep(Duration::from_millis(ms)).await;
}

impl CustomDirector {
    pub fn new(nodes: Arc<CustomNodes>) -> Self {
        let steps = GroupSteps::new(nodes.group.clone());
        Self { world: nodes.world.clone(), random: steps.random.clone(), nodes, steps }
    }

    /// Returns once the nodes have recovered from the last fault, and the clients have worked on them.
    pub async fn run(mut self, faults: &[PlannedFault]) {
        sleep_ms(BURST_MS_MAX).await;
        for fault in faults {
            self.random = SeededRandom::of(self.world.options.seed, &format!("fault {}", fault.number));
            self.steps.random = SeededRandom::of(self.random.bits(), "steps");
            report::count(format!("{}{}", report::FAULTS, fault.name), 1);
            wires::set_faults(self.world.options.network.clone());
            self.steps.work(BURST_MS_MAX).await;
            self.strike(fault.kind).await;
            self.steps.work(BURST_MS_MAX).await;
            // The next fault often meets a migration that is under way.
            if fault.kind != FaultKind::Migration || self.random.chance(2) {
                let ms = self.random.below(OUTAGE_MS_MAX);
                self.rest(ms).await;
            }
        }
        self.rest(OUTAGE_MS_MAX).await;
        self.heal().await;
        self.world.set_resting(false);
        sleep_ms(BURST_MS_MAX).await;
    }

    /// Lets time pass with slow clients. They speed up whenever there is a new primary.
    async fn rest(&mut self, ms: u64) {
        let bursts = async {
            loop {
                self.world.set_resting(true);
                self.nodes.group.epoch_begun.notified().await;
                self.steps.work(2 * BURST_MS_MAX).await;
            }
        };
        let _: Result<(), _> = time::timeout(Duration::from_millis(ms), bursts).await;
    }

    async fn heal(&mut self) {
        self.steps.heal();
        wires::set_faults(calm_network());
        // A clock that stays an hour behind would keep keys from expiring.
        let latest_ms = self.world.nodes.iter().map(|node| node.clock().latest_ms).max().unwrap_or_default();
        for node in self.world.nodes.iter().filter(|node| node.clock().ms < latest_ms) {
            self.world.step_clock(node, (latest_ms - node.clock().ms) * 1000);
        }
        sleep_ms(OUTAGE_MS_MAX).await;
        self.nodes.until_whole().await;
    }

    fn primary(&self) -> usize {
        self.nodes.primary_of(self.nodes.used_slot())
    }

    fn any_node(&mut self) -> usize {
        self.random.index(self.world.nodes.len())
    }

    async fn strike(&mut self, kind: FaultKind) {
        let primary = self.primary();
        let node = if self.random.chance(3) { self.any_node() } else { primary };
        match kind {
            FaultKind::Kill => self.crash(node, Crash::Kill),
            FaultKind::PowerLoss if self.random.chance(3) => {
                (0..self.world.nodes.len()).for_each(|node| self.crash(node, Crash::Power));
            }
            FaultKind::PowerLoss => self.crash(node, Crash::Power),
            FaultKind::Stop => self.steps.stop(node),
            FaultKind::Pause => self.trouble(node, &[TroubleKind::Pause]),
            FaultKind::Cut if self.world.nodes.len() > 1 && self.random.chance(2) => self.steps.isolate(node),
            FaultKind::Cut => {
                self.trouble(node, &[TroubleKind::Cut, TroubleKind::CutIn, TroubleKind::CutOut, TroubleKind::Flap]);
            }
            FaultKind::ClockStep => self.trouble(node, &[TroubleKind::Step]),
            FaultKind::DiskError => self.steps.fail_disk(node),
            FaultKind::Outage => self.take_away(primary).await,
            FaultKind::Failover => {
                self.steps.strand(primary).await;
                self.act_as_sentinel(primary).await;
            }
            FaultKind::Switchover if self.nodes.topology.elects() => {
                self.steps.send(primary, "GROUP SWITCHOVER".into())
            }
            FaultKind::Switchover => self.switch_to_replica(primary).await,
            FaultKind::LostDisk => self.lose_disk(node).await,
            FaultKind::Migration => self.migrate(primary),
        }
    }

    fn crash(&mut self, node: usize, crash: Crash) {
        let down_ms_max = *self.random.pick(&[100, OUTAGE_MS_MAX]);
        self.nodes.group.crash(node, crash, self.random.below(down_ms_max));
    }

    /// A cut parts the node from the clients.
    fn trouble(&mut self, node: usize, kinds: &[TroubleKind]) {
        let kind = *self.random.pick(kinds);
        let lasts_ms = self.random.between(1, OUTAGE_MS_MAX);
        let mut random = SeededRandom::of(self.random.bits(), "trouble");
        let world = self.world.clone();
        core::spawn(async move {
            trouble::strike(&world, kind, lasts_ms, (&world.nodes[node], CLIENTS), &mut random).await;
        });
    }

    /// The primary stays down for long enough to be replaced, also under a long time-out.
    async fn take_away(&mut self, primary: usize) {
        let down_ms = LONG_OUTAGE_MS_MAX.min(self.nodes.failover_ms() + OUTAGE_MS_MAX);
        self.nodes.group.crash(primary, Crash::Kill, down_ms);
        self.act_as_sentinel(primary).await;
        self.rest(down_ms).await;
    }

    /// Promotes the replica with the most data, unless the nodes elect. The former primary learns of it last.
    async fn act_as_sentinel(&mut self, former: usize) {
        if self.nodes.topology.elects() {
            return;
        }
        self.rest(self.nodes.failover_ms()).await;
        let offset_of = |node: &usize| self.world.nodes[*node].server().map(|server| server.status().offset);
        if let Some(successor) = self.nodes.replicas_of(former).into_iter().max_by_key(offset_of) {
            self.promote(successor, former).await;
        }
    }

    async fn promote(&mut self, successor: usize, former: usize) {
        self.nodes.assign(successor, None).await;
        self.steps.work(2 * BURST_MS_MAX).await;
        self.world.set_resting(true);
        let others = (0..self.world.nodes.len()).filter(|node| ![successor, former].contains(node));
        for node in others.chain([former]) {
            self.nodes.assign(node, Some(successor)).await;
        }
    }

    /// An operator sends FAILOVER only to healthy nodes.
    async fn switch_to_replica(&mut self, former: usize) {
        self.heal().await;
        self.steps.work(BURST_MS_MAX).await;
        let successor = (former + 1) % self.world.nodes.len();
        let order = format!("FAILOVER TO {} TIMEOUT {OUTAGE_MS_MAX}", host_and_port(Some(successor)));
        let place = &self.world.nodes[former];
        self.world.note_event(place, &format!("gets {order}"), None);
        try_ask(&mut SimClient::of(former), &order, OUTAGE_MS_MAX).await;
        self.nodes.until("end FAILOVER", || place.server().is_none_or(|server| !server.status().is_failing_over)).await;
        if self.nodes.is_primary(successor) {
            self.promote(successor, former).await;
        }
    }

    /// A second fault at the same time would be more than a group promises to survive.
    async fn lose_disk(&mut self, node: usize) {
        self.heal().await;
        self.steps.work(BURST_MS_MAX).await;
        self.crash(node, Crash::Wipe);
        self.rest(OUTAGE_MS_MAX).await;
        self.nodes.until_whole().await;
    }

    fn migrate(&mut self, source: usize) {
        let primaries = self.nodes.slot_of_each_group().into_iter().map(|slot| self.nodes.primary_of(slot));
        let targets: Vec<usize> = primaries.filter(|node| *node != source).collect();
        if let Some(slot) = self.nodes.used_slot().filter(|_| !targets.is_empty()) {
            self.steps.send(*self.random.pick(&targets), format!("CLUSTER MIGRATION IMPORT {slot} {slot}"));
        }
    }
}
