//! Steps that bring about the elections and reloads which random faults seldom cause.

use std::time::Duration;

use simurgh_cluster::group::NodeHealth;
use simurgh_kernel::time;
use simurgh_protocol::sometimes;

use super::nodes::name_of;
use super::steps::{GroupSteps, OUTAGE_MS_MAX};
use crate::features::Feature;
use crate::options::Crash;
use crate::world::SimNode;

/// Long enough for a group to notice that a node has failed.
const AWAY_MS: u64 = 1500;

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

    /// A member drops its data for a cut or a full sync. Then it fails, or its primary does.
    async fn strike_unloaded_member(&mut self, primary: usize) {
        self.strand(primary).await;
        self.group.world.set_resting(true);
        let is_unloaded = |node: &SimNode| node.server().is_some_and(|server| server.store.is_unloaded());
        for _ in 0..2 * OUTAGE_MS_MAX {
            if let Some(member) = self.group.world.nodes.iter().position(is_unloaded) {
                sometimes!(StruckWhileUnloaded);
                self.pause(10).await;
                return match self.random.below(4) {
                    0 => self.crash(self.primary()),
                    1 => self.fail_disk(member),
                    _ => self.crash(member),
                };
            }
            time::sleep(Duration::from_millis(1)).await;
        }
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
