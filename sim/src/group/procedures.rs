//! The manual's procedures that take a group or a cluster apart and put it together again.
//!
//! Each begins while all copies are equal and on their disks, so even one that accepts a loss must lose nothing. Half of them
//! meet faults while they take effect. The judges of the ending then run again.

use simurgh_log::{Promise, Wish};
use std::sync::Arc;
use std::time::Duration;

use simurgh_cluster::group::STATE_FILE;
use simurgh_kernel::time;
use simurgh_protocol::config::ConfigKey;
use simurgh_protocol::resp::decode::Value;

use super::nodes::{SimGroup, name_of};
use super::steps::{GroupSteps, OUTAGE_MS_MAX};
use crate::audit::files_of;
use crate::features::Feature;
use crate::options::Crash;
use crate::random::SeededRandom;
use crate::world::node::host_and_port;
use crate::world::{Finding, SimNode};
use crate::{settings, tally};

/// Longer than a node needs to notice that it has no primary.
const AWAY_MS: u64 = 3000;
/// How often a command is tried, 200 ms apart. A node may not have heard yet of the step before it.
const TRIES: usize = 100;

#[derive(Debug, Clone, Copy)]
enum Procedure {
    Recover,
    Recreate,
    Replace,
    TakeOver,
    Rejoin,
    MoveReplica,
    ReassignSlots,
}

impl Procedure {
    /// Whether the judges of testimony must rest. A new group counts its terms and epochs from the start, and a takeover may
    /// give up a committed PING.
    fn rebuilds(self) -> bool {
        matches!(self, Self::Recover | Self::Recreate | Self::Rejoin | Self::TakeOver)
    }
}

struct Operator {
    group: Arc<SimGroup>,
    random: SeededRandom,
    primary: usize,
    /// Another node with the primary's data, or the primary if there is none.
    replica: usize,
    meets_faults: bool,
}

/// Follows one procedure, if the timeline has that feature. Returns true if the ending must be judged again.
pub async fn follow(group: &Arc<SimGroup>) -> bool {
    let world = &group.world;
    if !world.options.adds(Feature::Procedure) || world.is_stopping() {
        return false;
    }
    until_synced(group).await;
    let Some((primary, members)) = group.owners_of(b"a") else { return false };
    let mut random = SeededRandom::of(world.options.seed, "procedure");
    let replica = if members.is_empty() { primary } else { *random.pick(&members) };
    let procedure = *random.pick(fitting(group, members.len()));
    world.note_event(&world.nodes[primary], &format!("meets the procedure {procedure:?} with node {replica}"), None);
    Feature::Procedure.note();
    group.state().is_rebuilt = procedure.rebuilds();
    let meets_faults = random.chance(2);
    Operator { group: group.clone(), random, primary, replica, meets_faults }.follow(procedure).await.is_some()
}

/// A quorum needs only a majority of the disks, so even the primary's may lag.
async fn until_synced(group: &SimGroup) {
    for server in group.world.nodes.iter().filter_map(SimNode::server) {
        let log = server.store().log();
        let end = log.stream().end;
        log.want(0, Wish::MarkSynced(end));
        while log.kept(Promise::Synced) < end && !group.world.is_stopping() {
            time::sleep(Duration::from_millis(20)).await;
        }
    }
}

fn fitting(group: &SimGroup, replicas: usize) -> &'static [Procedure] {
    use Procedure::{MoveReplica, ReassignSlots, Recover, Recreate, Rejoin, Replace, TakeOver};
    let options = &group.world.options;
    match (options.groups, replicas) {
        (_, 0) => &[ReassignSlots],
        (1, _) if options.has_cluster_mode() => &[Recover, Replace, TakeOver],
        (1, _) => &[Recover, Recreate, Replace],
        _ => &[TakeOver, Rejoin, Rejoin, MoveReplica, ReassignSlots],
    }
}

impl Operator {
    /// `None` after a finding.
    async fn follow(&mut self, procedure: Procedure) -> Option<()> {
        match procedure {
            Procedure::Recover => self.recover().await,
            Procedure::Recreate => self.recreate().await,
            Procedure::Replace => self.replace().await,
            Procedure::TakeOver => self.take_over().await,
            Procedure::Rejoin => self.rejoin().await,
            Procedure::MoveReplica => self.move_replica().await,
            Procedure::ReassignSlots => self.reassign_slots().await,
        }?;
        if self.meets_faults {
            self.strike().await;
        }
        // The nodes may still show the state before the last command.
        time::sleep(Duration::from_millis(300)).await;
        Some(())
    }

    /// Faults that lose no synced data: one right after the last command, and one while other nodes join or copy.
    async fn strike(&mut self) {
        let mut faults = GroupSteps::new(self.group.clone());
        for ms_max in [50, AWAY_MS] {
            faults.pause(ms_max).await;
            let node = *self.random.pick(&[self.primary, self.replica]);
            match self.random.below(4) {
                0 => faults.isolate(node),
                1 => faults.fail_disk(node),
                _ => faults.crash(node),
            }
        }
        faults.pause(OUTAGE_MS_MAX).await;
        faults.heal();
        tally::reach("a procedure met faults");
    }

    async fn insist(&self, node: usize, command: &str) -> Option<()> {
        let mut reply = None;
        for _ in 0..TRIES {
            reply = self.group.order(node, command).await;
            if !matches!(reply, None | Some(Value::Error(_))) {
                return Some(());
            }
            time::sleep(Duration::from_millis(200)).await;
        }
        self.group.world.find(Finding::Stuck, format!("node {node} keeps answering {command} with {reply:?}"));
        None
    }

    fn wipe_all_but(&self, survivor: usize, down_ms: u64) {
        for node in (0..self.group.world.nodes.len()).filter(|node| *node != survivor) {
            self.group.crash(node, Crash::Wipe, down_ms);
        }
    }

    /// The majority is gone for good.
    async fn recover(&mut self) -> Option<()> {
        let survivor = *self.random.pick(&[self.primary, self.replica]);
        self.wipe_all_but(survivor, AWAY_MS);
        self.insist(survivor, "GROUP RECOVER").await?;
        self.group.order(survivor, "GROUP RECOVER FORCE").await;
        Some(())
    }

    /// The group becomes a single node, and that node a group.
    async fn recreate(&self) -> Option<()> {
        self.wipe_all_but(self.primary, 500);
        self.group.crash(self.primary, Crash::Kill, 0);
        let platter = &self.group.world.nodes[self.primary].platter;
        let files = files_of(platter);
        platter.wipe();
        files.iter().filter(|(path, _)| path != STATE_FILE).for_each(|(path, bytes)| platter.put(path, bytes));
        settings::set(&mut self.group.state().nodes[self.primary].settings, ConfigKey::GroupPeers, "");
        self.insist(self.primary, "GROUP CREATE").await
    }

    /// A dead node is removed, and an empty one is added.
    async fn replace(&self) -> Option<()> {
        self.wipe_replica(AWAY_MS);
        self.insist(self.primary, &format!("GROUP REMOVE {}", name_of(self.replica))).await?;
        // An order that came late has removed the new node.
        self.wipe_replica(0);
        Some(())
    }

    fn wipe_replica(&self, down_ms: u64) {
        self.group.state().nodes[self.replica].may_change_id = true;
        self.group.crash(self.replica, Crash::Wipe, down_ms);
    }

    /// The order races with the group's own election, so it may be refused.
    async fn take_over(&mut self) -> Option<()> {
        self.group.crash(self.primary, Crash::Power, AWAY_MS);
        time::sleep(Duration::from_millis(self.random.below(1500))).await;
        self.group.order(self.replica, "CLUSTER FAILOVER TAKEOVER").await;
        Some(())
    }

    /// As `redis-cli --cluster del-node`, and then `add-node`.
    async fn rejoin(&mut self) -> Option<()> {
        self.insist(self.primary, &format!("CLUSTER FORGET {}", self.group.id_of(self.replica))).await?;
        let reset = format!("CLUSTER RESET {}", self.random.pick(&["SOFT", "HARD"]));
        let meet = format!("CLUSTER MEET {}", host_and_port(Some(self.primary)));
        for command in [&reset, "CLUSTER SET-CONFIG-EPOCH 1", "CLUSTER FLUSHSLOTS", &meet] {
            self.insist(self.replica, command).await?;
        }
        self.replicate(self.primary).await
    }

    /// The replica leaves its group, and joins that of another key, which may be the same.
    async fn move_replica(&mut self) -> Option<()> {
        let (primary, _) = self.group.owners_of(b"b")?;
        if primary == self.primary || self.random.chance(2) {
            self.insist(self.replica, "CLUSTER REPLICATE NO ONE").await?;
        }
        self.replicate(primary).await
    }

    async fn replicate(&self, primary: usize) -> Option<()> {
        self.insist(self.replica, &format!("CLUSTER REPLICATE {}", self.group.id_of(primary))).await
    }

    /// A slot keeps its keys while it has no owner.
    async fn reassign_slots(&mut self) -> Option<()> {
        let slot = simurgh_protocol::HashSlot::of_key(b"a");
        self.group.state().may_lack_owner = true;
        for verb in ["DEL", "ADD"] {
            let rest =
                if self.random.chance(2) { format!("SLOTS {slot}") } else { format!("SLOTSRANGE {slot} {slot}") };
            let command = format!("CLUSTER {verb}{rest}");
            if verb == "ADD" || !self.order_owner(&command).await {
                self.insist(self.primary, &command).await?;
            }
            time::sleep(Duration::from_millis(self.random.below(500))).await;
        }
        Some(())
    }

    /// Sends a command to the slot's owner while no migration runs, and notes that owner. An order that a cut has held back can
    /// still move the slot, and only the last owner has its keys.
    async fn order_owner(&mut self, command: &str) -> bool {
        for _ in 0..TRIES {
            let views: Vec<_> = self.group.state().nodes.iter().filter_map(|node| node.view.clone()).collect();
            let is_calm =
                views.iter().filter_map(|view| view.map.as_ref()).all(|map| map.running_migrations().next().is_none());
            if let Some((primary, _)) = self.group.owners_of(b"a").filter(|_| is_calm) {
                self.primary = primary;
                if !matches!(self.group.order(primary, command).await, None | Some(Value::Error(_))) {
                    return true;
                }
            }
            time::sleep(Duration::from_millis(200)).await;
        }
        false
    }
}
