//! Steps that bring about the elections and reloads which random faults seldom cause.

use std::time::Duration;

use simurgh_cluster::group::NodeHealth;
use simurgh_kernel::net::wires;
use simurgh_kernel::time;
use simurgh_protocol::sometimes;

use super::nodes::name_of;
use super::steps::{GroupSteps, OUTAGE_MS_MAX};
use crate::client::{SimClient, try_ask};
use crate::features::Feature;
use crate::options::Crash;
use crate::world::SimNode;
use crate::world::node::address_of;

/// Long enough for a group to notice that a node has failed.
const AWAY_MS: u64 = 1500;
const SLOW_FULL_SYNCS: &str = "CONFIG SET repl-diskless-sync yes repl-diskless-sync-delay 0 rdb-key-save-delay 1000000";

impl GroupSteps {
    /// Returns false if the step is left to the other faults.
    pub async fn take_aimed_step(&mut self) -> bool {
        if !self.group.world.options.adds(Feature::AimedFaults) || !self.random.chance(3) {
            return false;
        }
        let Some((primary, members)) = self.group.owners_of(b"a") else { return false };
        match members[..] {
            [] => return false,
            [member] => self.strike_between_member_sets(primary, member).await,
            _ if self.random.chance(2) => self.strike_unloaded_member(primary).await,
            _ => {
                let member = *self.random.pick(&members);
                self.prefer_lagging_member(primary, member).await;
            }
        }
        true
    }

    /// A pair goes on without its member and takes it back. The primary fails before the new set has committed anything.
    async fn strike_between_member_sets(&mut self, primary: usize, member: usize) {
        self.group.crash(member, Crash::Kill, AWAY_MS);
        self.group.world.set_resting(true);
        time::sleep(Duration::from_millis(AWAY_MS)).await;
        for _ in 0..OUTAGE_MS_MAX {
            if self.is_adding_member(primary) {
                return self.group.crash(primary, Crash::Kill, OUTAGE_MS_MAX);
            }
            time::sleep(Duration::from_millis(1)).await;
        }
    }

    /// A former primary drops its data for a cut. Then it fails, or its successor does.
    async fn strike_unloaded_member(&mut self, primary: usize) {
        self.strand(primary).await;
        self.group.world.set_resting(true);
        let Some(member) = self.await_unloaded_member(2 * OUTAGE_MS_MAX).await else { return };
        self.pause(10).await;
        match self.random.below(4) {
            0 => self.crash(self.primary()),
            1 => self.fail_disk(member),
            _ => self.crash(member),
        }
    }

    /// The members drop their data for a full sync, and the primary dies before it ends. One of them must lead from its files.
    pub async fn interrupt_full_syncs(&mut self) {
        if !self.calm().await {
            return;
        }
        let primary = self.primary();
        try_ask(&mut SimClient::of(primary), SLOW_FULL_SYNCS, 300).await;
        self.spoil_stream();
        if let Some(first) = self.await_unloaded_member(AWAY_MS).await {
            // One snapshot runs at a time, so the other members get theirs only after this one.
            wires::sever(address_of(first).ip(), address_of(primary));
            time::sleep(Duration::from_millis(500)).await;
        }
        self.group.crash(primary, Crash::Kill, OUTAGE_MS_MAX);
    }

    async fn await_unloaded_member(&self, patience_ms: u64) -> Option<usize> {
        let is_unloaded = |node: &SimNode| node.server().is_some_and(|server| server.store.is_unloaded());
        for _ in 0..patience_ms {
            if let Some(member) = self.group.world.nodes.iter().position(is_unloaded) {
                sometimes!(StruckWhileUnloaded);
                return Some(member);
            }
            time::sleep(Duration::from_millis(1)).await;
        }
        None
    }

    fn is_adding_member(&self, node: usize) -> bool {
        let Some(view) = self.group.state().nodes[node].view.clone() else { return false };
        let record = view.map.as_ref().and_then(|map| map.groups.get(&view.id));
        record.is_some_and(|record| matches!(&record.member_sets[..], [.., old, new] if old.len() < new.len()))
    }

    /// A member misses the primary's last writes, and asks for the lead as soon as it takes the primary for dead.
    async fn prefer_lagging_member(&mut self, primary: usize, member: usize) {
        self.cut(primary, member, OUTAGE_MS_MAX);
        self.work(100).await;
        self.group.world.set_resting(true);
        if self.random.chance(2) {
            self.pause(AWAY_MS).await;
            self.crash(primary);
        }
        let order = if self.group.world.options.has_cluster_mode() {
            "CLUSTER FAILOVER FORCE".to_owned()
        } else {
            format!("GROUP SWITCHOVER {}", name_of(member))
        };
        for _ in 0..AWAY_MS {
            if self.misses_primary(member) {
                return self.send(member, order);
            }
            time::sleep(Duration::from_millis(1)).await;
        }
    }

    fn misses_primary(&self, node: usize) -> bool {
        let view = self.group.state().nodes[node].view.clone();
        view.is_some_and(|view| view.primary().is_none_or(|primary| primary.health != NodeHealth::Online))
    }
}
