//! What happens to a group. Most steps do not wait for it to recover, so they overlap.
//!
//! Only the loss of a disk waits for a whole group: a second fault at the same time is more than a majority can survive.

use std::sync::Arc;
use std::time::Duration;

use simurgh_cluster::group::{GroupState, STATE_FILE};
use simurgh_kernel::net::faults::Faults;
use simurgh_kernel::net::wires;
use simurgh_kernel::{core, time};

use super::nodes::{SimGroup, name_of};
use super::{SPOILED_COMMAND, orders, resolver, twin};
use crate::audit::files_of;
use crate::client::{SimClient, text, try_ask};
use crate::disk::DiskFaults;
use crate::options::{Crash, LastingFault};
use crate::random::SeededRandom;
use crate::steering::moments::{self, Ambush, Fault};
use crate::timeline::CLIENTS;
use crate::trouble::{self, TroubleKind};
use crate::world::{Finding, SimNode, SimWorld};
use crate::{habits, request, tally};

/// About the time of a failover, and more.
pub const OUTAGE_MS_MAX: u64 = 2500;
const SLOW_FULL_SYNCS: &str = "CONFIG SET repl-diskless-sync yes repl-diskless-sync-delay 0 rdb-key-save-delay 1000000";

pub struct GroupSteps {
    pub(super) group: Arc<SimGroup>,
    world: SimWorld,
    pub random: SeededRandom,
    user_changes: u64,
}

impl GroupSteps {
    pub fn new(group: Arc<SimGroup>) -> Self {
        let world = group.world.clone();
        Self { random: SeededRandom::of(world.options.seed, "steps of the group"), group, world, user_changes: 0 }
    }

    pub fn begin_step(&mut self, number: usize) {
        self.random = self.world.random_from_now("steps of the group");
        wires::set_faults(self.world.options.network.clone());
        orders::give(&self.group, number);
        resolver::disturb(&self.world, number);
        twin::visit(&self.group, number);
    }

    pub fn skew_clocks(&mut self) {
        for node in self.world.nodes.iter() {
            tally::fired("T1");
            self.world.step_clock(node, self.random.below(200_000).cast_signed());
        }
    }

    /// All clients work for up to `ms_max`.
    pub async fn work(&mut self, ms_max: u64) {
        self.world.set_resting(false);
        self.pause(ms_max).await;
    }

    pub(super) async fn pause(&mut self, ms_max: u64) {
        time::sleep(Duration::from_millis(self.random.below(ms_max))).await;
    }

    /// Lets time pass. The first moments of an epoch are the weakest, so its primary is often struck then.
    pub async fn aftermath(&mut self) {
        self.world.set_resting(true);
        let (group, patience) = (self.group.clone(), Duration::from_millis(self.random.below(OUTAGE_MS_MAX)));
        if time::timeout(patience, group.epoch_begun.notified()).await.is_err() {
            return;
        }
        self.world.set_resting(false);
        if self.random.chance(2) {
            tally::reach("a primary was struck at the start of its epoch");
            let primary = self.primary();
            if self.random.chance(2) {
                self.pause(30).await;
            }
            self.strand(primary).await;
            self.world.set_resting(true);
            self.pause(OUTAGE_MS_MAX).await;
        }
    }

    pub fn primary(&self) -> usize {
        self.world.primary().index
    }

    fn any_node(&mut self) -> usize {
        self.random.index(self.world.nodes.len())
    }

    fn note(&self, node: usize, what: &str) {
        self.world.note_event(&self.world.nodes[node], what, None);
    }

    pub async fn step(&mut self) {
        let node = if self.random.chance(2) { self.primary() } else { self.any_node() };
        let is_only_copy = self.world.nodes.len() == self.world.options.groups;
        let is_replicated = self.world.options.has_replicated_group() && !is_only_copy;
        match habits::choose("steps of a group", 30, &mut self.random) {
            19 | 20 | 23 if is_only_copy => self.crash(node),
            // A node that is removed from one of several groups would join whichever is the smallest.
            21 if self.world.options.groups > 1 => self.stop(node),
            5..13 | 25..28 if is_replicated && self.random.chance(3) => self.strike_replication().await,
            0..3 => self.crash(node),
            3 => (0..self.world.nodes.len())
                .for_each(|node| self.group.crash(node, Crash::Power, self.random.below(500))),
            4 => self.stop(node),
            5 | 6 => self.trouble(node, TroubleKind::Pause),
            7 | 8 => self.isolate(node),
            9 => {
                let kind =
                    *self.random.pick(&[TroubleKind::Cut, TroubleKind::CutIn, TroubleKind::Flap, TroubleKind::Step]);
                self.trouble(node, kind);
            }
            10..13 => self.strand(self.primary()).await,
            13 | 14 => self.fail_disk(node),
            15 => self.order(node),
            16 => self.change_user().await,
            17 | 18 => self.outrun_backlog().await,
            19 => self.lose_disk(node).await,
            20 => self.restore_old_copy(node).await,
            21 => self.remove_and_add().await,
            22 if self.random.chance(2) => self.interrupt_full_syncs().await,
            22 => self.spoil_stream(),
            23 => self.damage_files(node).await,
            24 => self.crash_at_start(node).await,
            25..28 => self.partition(),
            _ => self.strike_at_change_of_members().await,
        }
    }

    /// Runs beside the steps.
    pub async fn meet_ambushes(mut self) {
        loop {
            let Ambush { node, fault } = moments::next_ambush().await;
            self.random = self.world.random_from_now("ambush");
            match fault {
                Fault::Kill => self.group.crash(node, Crash::Kill, self.random.below(OUTAGE_MS_MAX)),
                Fault::Power => self.group.crash(node, Crash::Power, self.random.below(100)),
                Fault::Stop => self.stop(node),
                Fault::Pause => self.trouble(node, TroubleKind::Pause),
                Fault::Cut => self.isolate(node),
                Fault::Reset => self.world.reset_links(node),
                Fault::Disk => self.fail_disk(node),
                Fault::Order if self.world.options.has_cluster_mode() => {
                    self.send(node, "CLUSTER FAILOVER FORCE".into())
                }
                Fault::Order => self.send(node, format!("GROUP SWITCHOVER {}", name_of(node))),
            }
        }
    }

    pub fn crash(&mut self, node: usize) {
        let down_ms_max = *self.random.pick(&[100, OUTAGE_MS_MAX]);
        self.group.crash(node, *self.random.pick(&[Crash::Kill, Crash::Power]), self.random.below(down_ms_max));
    }

    /// The node is killed again and again, mostly before it serves.
    async fn crash_at_start(&mut self, node: usize) {
        for round in 0..self.random.between(2, 4) {
            if round > 0 && !self.world.nodes[node].is_serving() {
                tally::fired("P2");
            }
            self.group.crash(node, *self.random.pick(&[Crash::Kill, Crash::Power]), 20);
            time::sleep(Duration::from_millis(self.random.between(21, 80))).await;
        }
    }

    pub fn stop(&mut self, node: usize) {
        self.group.terminate(node, self.random.below(OUTAGE_MS_MAX));
    }

    fn trouble(&mut self, node: usize, kind: TroubleKind) {
        let peer = if self.random.chance(5) {
            CLIENTS
        } else {
            self.world.nodes[self.random.index(self.world.nodes.len())].address.ip()
        };
        let (world, lasts_ms) = (self.world.clone(), self.random.between(1, OUTAGE_MS_MAX));
        let mut random = SeededRandom::of(self.random.bits(), "trouble");
        core::spawn(
            async move { trouble::strike(&world, kind, lasts_ms, (&world.nodes[node], peer), &mut random).await },
        );
    }

    pub fn cut(&self, from: usize, to: usize, ms: u64) {
        if from != to {
            let address = |node: usize| self.world.nodes[node].address.ip();
            wires::cut(address(from), address(to), time::monotonic_ns() + ms * 1_000_000);
        }
    }

    /// Parts a node from all others, in one direction or both. Its clients still reach it.
    pub fn isolate(&mut self, node: usize) {
        let (ms, (is_deaf, is_mute)) = (
            self.random.between(200, 2 * OUTAGE_MS_MAX),
            *self.random.pick(&[(true, true), (true, false), (false, true)]),
        );
        self.note(node, &format!("is parted from the others for {ms} ms; deaf: {is_deaf}, mute: {is_mute}"));
        tally::fired(if is_deaf && is_mute { "N5" } else { "N6" });
        for other in 0..self.world.nodes.len() {
            self.cut(other, node, if is_deaf { ms } else { 0 });
            self.cut(node, other, if is_mute { ms } else { 0 });
        }
    }

    fn partition(&mut self) {
        let ms = self.random.between(200, 2 * OUTAGE_MS_MAX);
        self.world.partition(ms, &mut self.random);
    }

    /// The primary's last writes reach only some members, and then it dies, freezes or stays cut off.
    pub async fn strand(&mut self, primary: usize) {
        let ms = self.random.between(1200, 2 * OUTAGE_MS_MAX);
        self.note(primary, &format!("reaches only some nodes for {ms} ms"));
        for other in 0..self.world.nodes.len() {
            if !self.random.chance(3) {
                self.cut(primary, other, ms);
            }
        }
        if self.random.chance(4) {
            // A node with a slow disk is late with its promise.
            let node = self.any_node();
            self.set_disk_faults(node, DiskFaults { stall_one_in: 2, stall_ms_max: 700, ..DiskFaults::default() });
        }
        self.work(100).await;
        match self.random.below(4) {
            0 => self.trouble(primary, TroubleKind::Pause),
            1 => self.isolate(primary),
            _ => self.crash(primary),
        }
    }

    /// Aims at one of the two rules that `replicated` adds to an election.
    async fn strike_replication(&mut self) {
        let Some((primary, members)) = self.group.owners_of(b"journal").filter(|(_, members)| !members.is_empty())
        else {
            return;
        };
        let member = *self.random.pick(&members);
        if self.random.chance(2) {
            // The links go on renewing the lease of a primary that hears of no election.
            self.note(primary, "loses its bus, and is deposed");
            self.world.impair(primary, LastingFault::CutBus, time::monotonic_in(OUTAGE_MS_MAX.cast_signed()));
            time::sleep(Duration::from_millis(1200)).await;
            return self.send(member, "GROUP SWITCHOVER".to_owned());
        }
        // The primary returns without its last writes, and meets only members that never had them.
        for other in members.iter().filter(|other| **other != member) {
            self.cut(primary, *other, 150);
        }
        self.work(100).await;
        (0..self.world.nodes.len()).for_each(|other| self.cut(member, other, 2 * OUTAGE_MS_MAX));
        self.group.crash(primary, Crash::Power, 20);
    }

    pub fn fail_disk(&mut self, node: usize) {
        let calm = self.world.options.faults.clone();
        let faults = match self.random.below(5) {
            0 => DiskFaults { write_fails_one_in: 3, ..calm },
            1 => DiskFaults { sync_fails_one_in: 4, read_fails_one_in: 5, ..calm },
            2 => DiskFaults { capacity: 0, has_state_room: self.world.options.seed.is_multiple_of(2), ..calm },
            _ => DiskFaults { stall_one_in: 2, stall_ms_max: *self.random.pick(&[50, 700]), ..calm },
        };
        self.set_disk_faults(node, faults);
    }

    /// The faults last for up to one outage.
    fn set_disk_faults(&mut self, node: usize, faults: DiskFaults) {
        self.note(node, &format!("has a failing disk: {faults:?}"));
        let (world, lasts) = (self.world.clone(), Duration::from_millis(self.random.below(OUTAGE_MS_MAX)));
        world.nodes[node].platter.set_faults(faults);
        core::spawn(async move {
            time::sleep(lasts).await;
            world.nodes[node].platter.set_faults(DiskFaults::default());
        });
    }

    pub fn send(&self, node: usize, commands: String) {
        self.note(node, &format!("gets {commands:.60}"));
        core::spawn(async move {
            if let Some(reply) = try_ask(&mut SimClient::of(node), &commands, 6000).await {
                orders::note_reply(&request::parse(commands.rsplit(';').next().unwrap_or_default()), &reply);
            }
        });
    }

    fn order(&mut self, node: usize) {
        let named = format!("GROUP SWITCHOVER {}", name_of(self.any_node()));
        let orders =
            [&named, "GROUP SWITCHOVER", "SENTINEL FAILOVER mymaster", "FAILOVER", "BGREWRITEAOF", "BGREWRITEAOF"];
        let order = *self.random.pick(&orders);
        if self.group.world.options.has_cluster_mode() {
            let questions = ["SLOTS", "SHARDS", "NODES", "INFO", "MYID", "COUNTKEYSINSLOT 1", "GETKEYSINSLOT 1 9"];
            let questions = questions.map(|question| format!("CLUSTER {question}")).join(";");
            let order = if order == "FAILOVER" { "CLUSTER FAILOVER" } else { order };
            return self.send(node, format!("{questions};EVAL return(1) 1 key;{order}"));
        }
        // A node that knows no primary closes the connection of these questions.
        self.send(node, "SENTINEL MASTERS;SENTINEL REPLICAS mymaster".to_owned());
        self.send(node, format!("GROUP STATUS;INFO group;{order}"));
    }

    /// Two nodes change one user. The first hears nothing for a while, so it sends its request again.
    async fn change_user(&mut self) {
        let count = self.world.nodes.len();
        let first = self.any_node();
        if let Some(leader) = self.group.raft_leader().filter(|leader| *leader != first) {
            return self.change_user_across_leaders(first, leader).await;
        }
        (0..count).for_each(|other| self.cut(other, first, 600));
        self.send_user_change(first);
        self.send_user_change((first + 1) % count);
    }

    /// A leader drops the repeats of a request that it has taken, so only its successor can put one into the log. The slow network
    /// gives `first` the time for a repeat, between hearing of the successor and getting the entries that it has missed.
    async fn change_user_across_leaders(&mut self, first: usize, leader: usize) {
        self.world.set_resting(true);
        self.cut(leader, first, 2 * OUTAGE_MS_MAX);
        for node in [first, leader] {
            self.send_user_change(node);
            time::sleep(Duration::from_millis(150)).await;
        }
        self.group.crash(leader, Crash::Kill, OUTAGE_MS_MAX);
        wires::set_faults(Faults { latency_ns: 50_000_000..70_000_000, ..Faults::default() });
        time::sleep(Duration::from_millis(OUTAGE_MS_MAX)).await;
        wires::set_faults(self.world.options.network.clone());
    }

    pub fn send_user_change(&mut self, node: usize) {
        self.user_changes += 1;
        self.send(node, format!("ACL SETUSER app reset on ~{}", self.user_changes));
    }

    /// A member misses more than a small backlog holds, so it continues from the primary's files or makes a full sync. It often
    /// crashes in the middle of that.
    async fn outrun_backlog(&mut self) {
        let (primary, data_nodes) = (self.primary(), self.group.data_nodes);
        let member = (primary + 1 + self.random.index(data_nodes - 1)) % data_nodes;
        self.group.crash(member, Crash::Kill, 400);
        let rewrite = *self.random.pick(&["BGREWRITEAOF", "PING"]);
        // Without kept increments, the rewrite costs the member a full sync. The judges of lasting faults allow none.
        if self.world.options.lasting.is_none() && self.random.chance(2) {
            self.send(primary, "CONFIG SET repl-log-size 0".to_owned());
        }
        self.send(primary, format!("{}DEL burst;{rewrite}", format!("SET burst {};", "x".repeat(8000)).repeat(5)));
        self.strike_full_sync(member, 800).await;
    }

    /// Crashes the member or its primary, if the member begins a full sync within `patience_ms`.
    async fn strike_full_sync(&mut self, member: usize, patience_ms: u64) {
        for _ in 0..patience_ms / 2 {
            time::sleep(Duration::from_millis(2)).await;
            if self.world.nodes[member].server().is_some_and(|server| server.status().is_syncing) {
                tally::reach("a member of a group made a full sync");
                let ms_max = *self.random.pick(&[2, 60]);
                self.pause(ms_max).await;
                let victim = if self.random.chance(2) { self.primary() } else { member };
                return self.crash(victim);
            }
        }
    }

    /// The members drop their data for a full sync, and the primary dies before it ends. One of them must lead from its files.
    async fn interrupt_full_syncs(&mut self) {
        if !self.calm().await {
            return;
        }
        let primary = self.primary();
        try_ask(&mut SimClient::of(primary), SLOW_FULL_SYNCS, 300).await;
        self.spoil_stream();
        let is_unloaded = |node: &&SimNode| node.server().is_some_and(|server| server.store().is_unloaded());
        for _ in 0..OUTAGE_MS_MAX / 2 {
            time::sleep(Duration::from_millis(1)).await;
            if let Some(first) = self.world.nodes.iter().find(is_unloaded) {
                // One snapshot runs at a time, so the other members get theirs only after this one.
                wires::sever(first.address.ip(), self.world.nodes[primary].address);
                time::sleep(Duration::from_millis(500)).await;
                break;
            }
        }
        self.group.crash(primary, Crash::Kill, OUTAGE_MS_MAX);
    }

    /// The primary sends a command that fails on every member, in the middle of a batch.
    pub fn spoil_stream(&self) {
        self.send(self.primary(), format!("INCR spoiled;DEBUG REPLICATE {SPOILED_COMMAND};INCR spoiled"));
    }

    /// A member stays away until a group of two copies has gone on without it. The primary fails as one of the next epochs begins.
    async fn strike_at_change_of_members(&mut self) {
        let data_nodes = self.group.data_nodes;
        self.group.crash((self.primary() + 1) % data_nodes, Crash::Kill, 1500);
        self.world.set_resting(true);
        for _ in 0..self.random.between(1, 2) {
            let _ = time::timeout(Duration::from_millis(1500), self.group.epoch_begun.notified()).await;
        }
        self.isolate(self.primary());
    }

    pub fn heal(&self) {
        moments::set_open(false);
        wires::heal();
        wires::set_faults(Faults::default());
        self.world.nodes.iter().for_each(|node| node.platter.set_faults(DiskFaults::default()));
        self.world.set_resting(true);
    }

    /// Returns false if the group does not become whole. Faults that are under way end first.
    pub async fn calm(&mut self) -> bool {
        self.heal();
        time::sleep(Duration::from_millis(OUTAGE_MS_MAX)).await;
        self.heal();
        self.group.until_whole().await
    }

    async fn lose_disk(&mut self, node: usize) {
        if self.calm().await {
            self.work(60).await;
            self.replace_disk(node, &[]).await;
        }
    }

    async fn replace_disk(&mut self, node: usize, files: &[(String, Vec<u8>)]) {
        self.group.state().nodes[node].may_change_id = true;
        self.group.crash(node, Crash::Wipe, self.random.below(OUTAGE_MS_MAX));
        files.iter().for_each(|(path, bytes)| self.world.nodes[node].platter.put(path, bytes));
        self.world.set_resting(true);
        if self.random.chance(2) {
            self.strike_full_sync(node, OUTAGE_MS_MAX + 1500).await;
        }
        if self.group.until_whole().await && self.group.state().nodes[node].may_change_id {
            self.group.find(format!("I14: node {node} has lost data, and is trusted under its old id"));
        }
    }

    async fn restore_old_copy(&mut self, node: usize) {
        if node >= self.group.data_nodes || !self.calm().await {
            return;
        }
        self.note(node, "has its folder copied");
        let files = files_of(&self.world.nodes[node].platter);
        let copied_offset = self.world.nodes[node].server().map_or(u64::MAX, |server| server.status().offset);
        if self.random.chance(4) {
            self.order(node);
            self.pause(500).await;
        }
        try_ask(&mut self.world.client(), "SET later 1", 1000).await;
        time::sleep(Duration::from_millis(250)).await;
        // A node whose link has fallen silent has nothing that the copy lacks.
        let has_more =
            self.group.state().nodes[node].view.as_ref().is_some_and(|view| view.own_end.offset > copied_offset);
        // The others learn of the write by the node's next beacons.
        time::sleep(Duration::from_millis(250)).await;
        if has_more && self.random.chance(3) {
            self.cut_log(node, files).await;
        } else if has_more && self.group.until_whole().await {
            self.replace_disk(node, &files).await;
        }
    }

    /// All nodes die, and one comes back with its present `cluster/state` and the log of `old_files`.
    async fn cut_log(&mut self, node: usize, mut old_files: Vec<(String, Vec<u8>)>) {
        if !self.calm().await {
            return;
        }
        tally::reach("a member's log was cut while all nodes were down");
        let state = self.world.nodes[node].platter.get(STATE_FILE).unwrap_or_default();
        old_files.retain(|(path, _)| path != STATE_FILE);
        old_files.push((STATE_FILE.to_owned(), state));
        for other in (0..self.world.nodes.len()).filter(|other| *other != node) {
            self.group.crash(other, Crash::Kill, self.random.below(OUTAGE_MS_MAX));
        }
        self.replace_disk(node, &old_files).await;
    }

    /// Bits rot, sectors fail or writes go astray in the log of a node that is down.
    async fn damage_files(&mut self, node: usize) {
        if !self.calm().await {
            return;
        }
        self.work(60).await;
        self.world.set_resting(true);
        // The others learn of the node's last writes by its next beacons.
        time::sleep(Duration::from_millis(250)).await;
        self.group.crash(node, Crash::Rot, self.random.below(OUTAGE_MS_MAX));
        let Some(damage) = self.world.nodes[node].platter.damage(&mut self.random) else { return };
        tally::fired("S5");
        self.note(node, &format!("has damaged files: {:.100}", format!("{damage:?}")));
        self.set_damaged(node, true);
        self.group.until_whole().await;
        self.set_damaged(node, false);
    }

    fn set_damaged(&self, node: usize, is_damaged: bool) {
        let own = &mut self.group.state().nodes[node];
        (own.is_damaged, own.may_change_id) = (is_damaged, is_damaged);
    }

    async fn remove_and_add(&mut self) {
        if !self.calm().await {
            return;
        }
        let (primary, count) = (self.primary(), self.world.nodes.len());
        let (node, asked) = ((primary + 1 + self.random.index(count - 1)) % count, self.any_node());
        self.note(node, &format!("is removed by way of node {asked}"));
        self.work(20).await;
        let reply = try_ask(&mut SimClient::of(asked), &format!("GROUP REMOVE {}", name_of(node)), 6000).await;
        self.world.set_resting(true);
        for _ in 0..200 {
            let state = self.group.state().nodes[node].view.as_ref().map(|view| view.state);
            if state == Some(GroupState::Removed) {
                return self.replace_disk(node, &[]).await;
            }
            time::sleep(Duration::from_millis(50)).await;
        }
        if reply.is_some_and(|reply| text(&reply) == "OK") {
            self.world.find(Finding::Stuck, format!("node {node} does not learn that it was removed"));
        }
    }
}
