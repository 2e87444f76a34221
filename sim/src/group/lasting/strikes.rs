//! Makes each lasting fault in a whole group, says what it may cost, and mends it after the verdict.

use std::sync::Arc;
use std::time::Duration;

use simurgh_cluster::group::majority_of;
use simurgh_kernel::{core, time};

use super::symptoms::{Allowance, FAILOVER_MS_MAX, SLOW_DISKS_MS_MAX, SLOW_FAILOVER_MS_MAX};
use super::{PROBE, key_beside_probe, lasts_ms};
use crate::client::{SimClient, try_ask};
use crate::disk::DiskFaults;
use crate::group::clients::DATABASE;
use crate::group::nodes::SimGroup;
use crate::group::steps::GroupSteps;
use crate::options::{Crash, LastingFault};
use crate::random::SeededRandom;
use crate::world::SimNode;

/// Longer than the three time-outs for which a link may be silent.
const LONG_COMMAND: Duration = Duration::from_secs(5);
/// Each key takes a minute to save, which stands for much data.
const SLOW_SNAPSHOTS: &str = "CONFIG SET rdb-key-save-delay 60000000";

/// Clients hardly notice.
const NOTHING: Allowance =
    Allowance { outage_ms: Some(1000), elections: Some(0), full_syncs: Some(0), may_lose: false };
/// The primary is gone.
const FAILOVER: Allowance =
    Allowance { outage_ms: Some(FAILOVER_MS_MAX), elections: Some(1), full_syncs: Some(0), may_lose: true };
/// The primary is half alive. It may win once more, and return with writes that nobody else has.
const SLOW_FAILOVER: Allowance =
    Allowance { outage_ms: Some(SLOW_FAILOVER_MS_MAX), elections: Some(2), full_syncs: Some(0), may_lose: true };

pub struct Striker {
    group: Arc<SimGroup>,
    steps: GroupSteps,
    random: SeededRandom,
    fault: LastingFault,
    pub primary: usize,
    /// The other nodes with data.
    pub members: Vec<usize>,
    victims: Vec<usize>,
}

async fn ask(node: usize, commands: &str) {
    try_ask(&mut SimClient::of(node).in_database(DATABASE), commands, 2000).await;
}

impl Striker {
    /// Brings the group into the state that the fault needs. `None` if the group does not become whole.
    pub async fn prepare(group: &Arc<SimGroup>, fault: LastingFault) -> Option<Self> {
        let mut steps = GroupSteps::new(group.clone());
        if group.world.options.steps > 0 {
            // Packets that a cut has held back arrive up to two outages later.
            steps.calm().await;
            steps.calm().await;
        }
        group.until_whole().await.then_some(())?;
        let mut random = SeededRandom::of(group.world.options.seed, "victims");
        let (primary, mut members) = group.owners_of(PROBE.as_bytes()).expect("a whole group has a primary");
        let first = random.index(members.len());
        members.rotate_left(first);
        let striker = Self { group: group.clone(), steps, random, fault, primary, members, victims: Vec::new() };
        ask(primary, "INCR probe").await;
        match fault {
            LastingFault::UnfinishedCopy => striker.begin_copy().await,
            LastingFault::LaggingMember => striker.outrun_member().await,
            _ => {}
        }
        Some(striker)
    }

    /// The nodes that were struck.
    pub fn victims(&self) -> Vec<usize> {
        self.victims.clone()
    }

    fn is_asynchronous_cluster(&self) -> bool {
        self.group.world.options.groups > 1 && self.group.world.options.has_async_group()
    }

    fn node(&self, node: usize) -> &SimNode {
        &self.group.world.nodes[node]
    }

    async fn begin_copy(&self) {
        ask(self.primary, SLOW_SNAPSHOTS).await;
        self.group.state().nodes[self.members[0]].may_change_id = true;
        self.group.crash(self.members[0], Crash::Wipe, 0);
        time::sleep(Duration::from_secs(4)).await;
    }

    async fn outrun_member(&self) {
        ask(self.members[1], "CONFIG SET repl-backlog-size 16kb").await;
        self.group.crash(self.members[0], Crash::Kill, 1000);
        let key = key_beside_probe(&self.group, "burst");
        ask(self.primary, &vec![format!("SET {key} {}", "x".repeat(8000)); 12].join(";")).await;
    }

    /// Makes the fault, and returns what it may cost.
    pub async fn strike(&mut self) -> Allowance {
        let fault = self.fault;
        let mut allowance = self.make_fault().await;
        // Redis Cluster replaces no primary for these, and so loses nothing.
        if self.is_asynchronous_cluster()
            && matches!(fault, LastingFault::SlowDisk | LastingFault::CutLinks | LastingFault::WritingScript)
        {
            allowance = Allowance {
                outage_ms: allowance.outage_ms.filter(|_| fault != LastingFault::WritingScript),
                ..NOTHING
            };
        }
        // With `replicated` a script gets the same patience, and no reply waits for a slow sync.
        if self.group.world.options.has_replicated_group()
            && matches!(fault, LastingFault::WritingScript | LastingFault::SlowDisk)
        {
            allowance.outage_ms =
                allowance.outage_ms.filter(|_| fault == LastingFault::SlowDisk).map(|_| SLOW_DISKS_MS_MAX);
        }
        for node in &self.victims {
            self.group.world.note_event(
                self.node(*node),
                &format!("has the lasting fault {fault}"),
                Some(end_ns(self.fault)),
            );
        }
        allowance
    }

    async fn make_fault(&mut self) -> Allowance {
        let impair = |this: &Self, node| this.impair(node, this.fault);
        match self.fault {
            LastingFault::Dead => self.strike_minority(FAILOVER, Self::kill),
            LastingFault::Frozen => self.strike_minority(FAILOVER, impair),
            LastingFault::Restarting => {
                self.strike_minority(Allowance { elections: None, ..SLOW_FAILOVER }, Self::keep_killing)
            }
            LastingFault::FullDisk
            | LastingFault::SlowDisk
            | LastingFault::HangingDisk
            | LastingFault::Deaf
            | LastingFault::Mute
            | LastingFault::CutBus
            | LastingFault::CutLinks => self.strike_minority(SLOW_FAILOVER, impair),
            LastingFault::NoSnapshotRoom => self.fail_snapshot().await,
            LastingFault::WritingScript => self.run_writing_script().await,
            LastingFault::SlowStop => self.stop_slowly().await,
            LastingFault::ReadingScript => {
                self.run_endless_script(self.members[0], "EVAL_RO", "GET").await;
                self.kill_primary(SLOW_FAILOVER)
            }
            LastingFault::SlowSurvivors => {
                self.members.iter().for_each(|node| self.impair(*node, LastingFault::SlowDisk));
                self.kill_primary(Allowance { outage_ms: Some(SLOW_DISKS_MS_MAX), ..FAILOVER })
            }
            LastingFault::UnfinishedCopy => self.kill_primary(Allowance { full_syncs: Some(1), ..SLOW_FAILOVER }),
            LastingFault::LaggingMember => self.kill_primary(FAILOVER),
            LastingFault::FullMajority => {
                self.victims = self.members.clone();
                self.members.iter().for_each(|node| self.impair(*node, LastingFault::FullDisk));
                Allowance { outage_ms: None, elections: None, full_syncs: None, may_lose: true }
            }
            LastingFault::FullDisks => self.fill_disks(),
            LastingFault::BrokenLinks => self.break_links(),
            LastingFault::LongCommand => self.run_long_command().await,
            LastingFault::StopOfAll => self.stop_all().await,
            LastingFault::Switchover => {
                self.steps.send(self.members[0], "GROUP SWITCHOVER".to_owned());
                Allowance { elections: Some(1), ..NOTHING }
            }
        }
    }

    /// Strikes as many nodes as the group can do without, and mostly the primary among them.
    fn strike_minority(&mut self, with_primary: Allowance, strike: impl Fn(&Self, usize)) -> Allowance {
        let has_primary = !self.random.chance(3);
        let count = (self.members.len() / 2).max(1);
        let candidates = has_primary.then_some(self.primary).into_iter().chain(self.members.iter().copied());
        self.victims = candidates.take(count).collect();
        self.victims.iter().for_each(|node| strike(self, *node));
        let needs_every_copy = self.members.len() == 1 || self.is_asynchronous_cluster();
        match (has_primary, needs_every_copy) {
            (true, _) => with_primary,
            // Commits wait until the group goes on without the victim.
            (false, true) => Allowance { outage_ms: with_primary.outage_ms, ..NOTHING },
            (false, false) => NOTHING,
        }
    }

    fn copies(&self) -> Vec<usize> {
        self.members.iter().copied().chain([self.primary]).collect()
    }

    /// Whether the group commits if so many of its nodes can work together.
    fn suffices(&self, copies: usize) -> bool {
        copies >= if self.members.len() == 1 { 1 } else { majority_of(self.members.len() + 1) }
    }

    fn fill_disks(&mut self) -> Allowance {
        let copies = self.copies();
        let drawn = self.random.between(1, (1 << copies.len()) - 1);
        self.victims = (0..copies.len()).filter(|place| drawn >> place & 1 == 1).map(|place| copies[place]).collect();
        self.victims.iter().for_each(|node| self.impair(*node, LastingFault::FullDisks));
        let (options, sound) = (&self.group.world.options, copies.len() - self.victims.len());
        let may_go_alone = options.groups > 1 && options.has_replicated_group();
        let can_commit = self.suffices(sound) || (may_go_alone && sound > 0);
        Allowance { outage_ms: SLOW_FAILOVER.outage_ms.filter(|_| can_commit), ..SLOW_FAILOVER }
    }

    fn break_links(&mut self) -> Allowance {
        let copies = self.copies();
        let mut links = Vec::new();
        for (place, one) in copies.iter().enumerate() {
            links.extend(copies[..place].iter().map(|other| [*one, *other]));
        }
        let drawn = self.random.between(1, (1 << links.len()) - 1);
        let cuts = Vec::from_iter((0..links.len()).filter(|place| drawn >> place & 1 == 1).map(|place| links[place]));
        for [one, other] in &cuts {
            self.steps.cut(*one, *other, lasts_ms(self.fault));
            self.steps.cut(*other, *one, lasts_ms(self.fault));
        }
        let cuts_of = |node: &usize| cuts.iter().filter(|cut| cut.contains(node)).count();
        self.victims = copies.iter().copied().filter(|node| cuts_of(node) > 0).collect();
        let can_commit = copies.iter().any(|node| self.suffices(copies.len() - cuts_of(node)));
        // Only the elections of a quorum back off.
        let elections = SLOW_FAILOVER.elections.filter(|_| can_commit || !self.is_asynchronous_cluster());
        Allowance { outage_ms: SLOW_FAILOVER.outage_ms.filter(|_| can_commit), elections, ..SLOW_FAILOVER }
    }

    fn kill(&self, node: usize) {
        self.group.crash(node, Crash::Power, lasts_ms(self.fault));
    }

    fn terminate(&self, node: usize) {
        self.group.terminate(node, 300);
    }

    fn kill_primary(&mut self, allowance: Allowance) -> Allowance {
        self.victims.push(self.primary);
        self.kill(self.primary);
        allowance
    }

    fn keep_killing(&self, node: usize) {
        let group = self.group.clone();
        let mut random = SeededRandom::of(group.world.options.seed, &format!("lives of {node}"));
        let life_ms_max = *random.pick(&[1000, 2500]);
        let end_ns = end_ns(self.fault);
        core::spawn(async move {
            while time::monotonic_ns() < end_ns {
                group.crash(node, Crash::Kill, 100);
                time::sleep(Duration::from_millis(100 + random.below(life_ms_max))).await;
            }
        });
    }

    fn impair(&self, node: usize, fault: LastingFault) {
        self.group.world.impair(node, fault, end_ns(self.fault));
    }

    /// Without a save point a node neither saves at its stop, nor refuses writes after a failed snapshot.
    async fn give_primary_a_save_point(&mut self) {
        self.victims.push(self.primary);
        let mut client = SimClient::of(self.primary);
        if client.connect().await.is_ok() {
            let _ = client.call(&[b"CONFIG", b"SET", b"save", b"1 1"]).await;
        }
    }

    async fn fail_snapshot(&mut self) -> Allowance {
        self.give_primary_a_save_point().await;
        self.node(self.primary).platter.set_faults(DiskFaults { lacks_snapshot_room: true, ..DiskFaults::default() });
        SLOW_FAILOVER
    }

    async fn stop_slowly(&mut self) -> Allowance {
        self.give_primary_a_save_point().await;
        ask(self.primary, SLOW_SNAPSHOTS).await;
        self.terminate(self.primary);
        FAILOVER
    }

    /// The last write is still on its way to the members.
    async fn stop_all(&self) -> Allowance {
        self.members.iter().for_each(|node| self.steps.cut(self.primary, *node, 200));
        self.steps.send(self.primary, format!("INCR {}", key_beside_probe(&self.group, "late")));
        time::sleep(Duration::from_millis(50)).await;
        let is_cluster = self.group.world.options.groups > 1;
        let is_in_group = |node: &usize| !is_cluster || *node == self.primary || self.members.contains(node);
        (0..self.group.world.nodes.len()).filter(is_in_group).for_each(|node| self.terminate(node));
        SLOW_FAILOVER
    }

    async fn run_endless_script(&mut self, node: usize, eval: &str, command: &str) {
        self.victims.push(node);
        let script = format!("redis.call('{command}',KEYS[1])repeat\tuntil(false)");
        self.steps.send(node, format!("READONLY;SELECT {DATABASE};{eval} {script} 1 probe"));
        time::sleep(Duration::from_millis(100)).await;
    }

    async fn run_writing_script(&mut self) -> Allowance {
        self.run_endless_script(self.primary, "EVAL", "INCR").await;
        self.steps.send(self.members[0], "SENTINEL FAILOVER mymaster".to_owned());
        SLOW_FAILOVER
    }

    /// A simulated command takes no time, so a task keeps the shards in its place.
    async fn run_long_command(&self) -> Allowance {
        self.group.world.set_resting(true);
        self.hold_shards(self.primary);
        time::sleep(LONG_COMMAND).await;
        self.members.iter().for_each(|node| self.hold_shards(*node));
        Allowance { outage_ms: Some(SLOW_FAILOVER_MS_MAX), ..NOTHING }
    }

    fn hold_shards(&self, node: usize) {
        let node = self.node(node);
        let Some(server) = node.server() else { return };
        self.group.world.note_event(node, "runs a long command", None);
        node.machine.spawn(async move {
            loop {
                if let Some(_held) = crate::busy::try_hold(&server, server.store().shards().all()) {
                    return time::sleep(LONG_COMMAND).await;
                }
                time::sleep(Duration::from_millis(1)).await;
            }
        });
    }

    /// Only a restart ends a call that hangs, a script or a slow snapshot. From all other faults a node must recover by itself.
    pub fn mend(&self) {
        use LastingFault::{HangingDisk, ReadingScript, SlowStop, WritingScript};
        self.steps.heal();
        self.group.world.repair_machines();
        if matches!(self.fault, HangingDisk | ReadingScript | WritingScript | SlowStop) {
            self.victims.iter().for_each(|node| self.group.crash(*node, Crash::Kill, 0));
        }
    }
}

/// When a fault that begins now ends.
fn end_ns(fault: LastingFault) -> u64 {
    time::monotonic_in(lasts_ms(fault).cast_signed())
}
