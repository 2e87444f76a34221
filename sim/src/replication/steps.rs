//! What happens to a group of nodes: crashes, cut links, failing disks, new topologies and failovers.

use std::collections::BTreeSet;
use std::time::Duration;

use simurgh_kernel::net::faults::Faults;
use simurgh_kernel::net::wires;
use simurgh_kernel::{core, time};
use simurgh_protocol::resp::decode::Value;
use simurgh_protocol::sometimes;

use super::clients::{client_of, observe, run_observer, run_writer};
use super::history::{GroupHistory, Observation};
use super::lasting;
use super::member::GroupMember;
use crate::client::text;
use crate::director::Steps;
use crate::disk::DiskFaults;
use crate::features::Feature;
use crate::habits;
use crate::options::{Crash, LastingFault};
use crate::random::SeededRandom;
use crate::recording;
use crate::steering::moments::{self, Ambush, Fault};
use crate::world::node::{address_of, host_and_port};
use crate::world::promises::first_broken;
use crate::world::{Finding, SimWorld};

/// How often a healed group is read, 100 ms apart, before it counts as stuck.
const SETTLE_ROUNDS: usize = 200;

pub struct ReplicationGroup {
    members: Vec<GroupMember>,
    primary: usize,
    world: SimWorld,
    history: GroupHistory,
    random: SeededRandom,
    network: Faults,
}

impl Steps for ReplicationGroup {
    async fn begin(&mut self) {
        self.members[0].start().await;
        if self.random.chance(4) {
            self.sync_old_replica().await;
        }
        self.resume();
        let seed = self.random.bits();
        core::spawn(recording::named("writer", 0, run_writer(self.world.clone(), SeededRandom::of(seed, "writer"))));
        for node in 0..self.members.len() {
            if node > 0 {
                self.members[node].start().await;
            }
            let observer = run_observer(self.history.clone(), node, SeededRandom::of(seed, &node.to_string()));
            core::spawn(recording::named("observer", node as u64, observer));
        }
    }

    async fn take_step(&mut self, _: usize) {
        self.random = self.world.random_from_now("replication");
        // The judges of a step allow for no second fault, so an ambush takes the step's place.
        match moments::unless_ambushed(self.pause(300)).await {
            Ok(()) => self.step().await,
            Err(Ambush { node, fault: Fault::Disk }) => self.fail_disk(node).await,
            Err(Ambush { node, fault: Fault::Cut | Fault::Reset }) => self.world.reset_links(node),
            Err(Ambush { node, fault: Fault::Order }) if node != self.primary => self.promote(node).await,
            Err(Ambush { node, fault: Fault::Kill }) => self.restart_after(node, Crash::Kill).await,
            Err(Ambush { node, fault: Fault::Power }) => self.restart_after(node, Crash::Power).await,
            Err(Ambush { node, .. }) => self.restart_after(node, Crash::Shutdown).await,
        }
        self.resume();
    }

    async fn end_faults(&mut self) {
        self.calm();
    }

    async fn endure(&mut self, fault: LastingFault) {
        self.settle().await;
        let victim = (self.primary + 1 + self.random.index(self.members.len() - 1)) % self.members.len();
        lasting::endure(&self.world, &mut self.members, victim, fault).await;
    }

    async fn finish(&mut self) {
        self.settle().await;
    }
}

impl ReplicationGroup {
    pub fn new(world: &SimWorld) -> Self {
        let mut random = SeededRandom::of(world.options.seed, "replication");
        let members = world.nodes.iter().map(|node| GroupMember::draw(world, node, &mut random)).collect();
        let network = Faults {
            latency_ns: 100_000..*random.pick(&[500_000, 5_000_000]),
            window_bytes: 1024..*random.pick(&[2048, 65_536]),
            reset_one_in: world.options.network.reset_one_in,
            ..Faults::default()
        };
        world.set_resting(true);
        Self { members, primary: 0, world: world.clone(), history: GroupHistory::new(world.clone()), random, network }
    }

    async fn step(&mut self) {
        let node = self.random.index(self.members.len());
        match (habits::choose("steps of replication", 15, &mut self.random), self.members[node].parent) {
            (0, _) => self.fail_disk(node).await,
            (1, _) => self.change_files(node).await,
            (2, _) => self.reconnect(node).await,
            (3, Some(parent)) => self.partition(node, parent, 4000),
            (4, Some(_)) => self.move_replica(node).await,
            (5, Some(_)) => self.promote(node).await,
            (6, Some(_)) => self.fail_over(node).await,
            (7, Some(parent)) => self.count_replicas(node, parent).await,
            (8, Some(parent)) => self.read_own_write(node, parent).await,
            (9, Some(parent)) => self.read_within_bound(node, parent).await,
            (10, Some(_)) => self.outrun_backlog(node).await,
            (11 | 12, Some(_)) if self.world.options.adds(Feature::AimedFaults) => self.lose_takeover(node).await,
            (13, Some(_)) if self.world.options.adds(Feature::AimedFaults) => self.abort_failover(node).await,
            (14, _) => self.world.partition(self.random.below(4000), &mut self.random),
            _ => self.restart(node).await,
        }
    }

    fn note(&self, node: usize, what: &str) {
        self.world.note_event(&self.world.nodes[node], &format!("{what}; the primary is {}", self.primary), None);
    }

    fn require(&self, holds: bool, otherwise: &str) {
        if !holds {
            self.world.find(Finding::Broken, otherwise.to_owned());
        }
    }

    async fn pause(&mut self, ms_max: u64) {
        time::sleep(Duration::from_millis(self.random.below(ms_max))).await;
    }

    /// Writes and faults of the network go on.
    fn resume(&self) {
        self.world.set_primary(self.primary);
        self.world.set_resting(false);
        wires::set_faults(self.network.clone());
    }

    async fn observe(&mut self, node: usize) -> Observation {
        observe(&self.history, node, &mut self.members[node].client).await
    }

    fn calm(&self) {
        self.world.set_resting(true);
        wires::heal();
        wires::set_faults(Faults { reset_one_in: 0, ..self.network.clone() });
    }

    /// Without writes and faults, all nodes must reach one offset and have every promised write. Returns the full syncs so far.
    async fn settle(&mut self) -> u64 {
        self.calm();
        // While an engine fails, every full sync may fail too. The nodes then get the same time again without that.
        let may_fail = self.world.options.adds(Feature::FailingEngine) && !self.world.are_steps_over();
        // With small knobs, a replica on an engine loads 3 KB a second, and the visitors' keys may have 500 KB.
        let is_slow = self.world.options.adds(Feature::Engine) && self.world.options.has_knobs;
        for round in 0..SETTLE_ROUNDS * (1 + usize::from(may_fail) + 9 * usize::from(is_slow)) {
            if round == SETTLE_ROUNDS {
                self.world.end_steps();
            }
            time::sleep(Duration::from_millis(100)).await;
            let (promised, mut all) = (self.world.promises().all(), Vec::new());
            for node in 0..self.members.len() {
                all.push(self.observe(node).await);
            }
            if all.iter().all(|seen| seen.place() == all[0].place() && seen.field("master_link_status") != "down") {
                let held: BTreeSet<u64> = all[self.primary].numbers().collect();
                if let Some(promise) = first_broken(&promised, &held) {
                    self.world.find(Finding::Broken, format!("`left` lacks {promise}"));
                }
                // A whole sync may have passed between two of those readings, so the count needs its own.
                return self.count_full_syncs().await;
            }
        }
        self.world.find(Finding::Stuck, "the nodes do not reach the same offset".into());
        0
    }

    /// As [`Self::settle`], with backlogs that hold all that the workloads write during a step.
    async fn settle_with_room(&mut self) -> u64 {
        for member in &mut self.members {
            member.ask("CONFIG SET repl-backlog-size 1mb").await;
        }
        self.settle().await
    }

    async fn count_full_syncs(&mut self) -> u64 {
        let mut count = 0;
        for node in 0..self.members.len() {
            count += self.observe(node).await.field("sync_full").parse().unwrap_or(0);
        }
        count
    }

    /// Asks the empty primary as Redis 7.0 would, and again when a hash has expiring fields.
    async fn sync_old_replica(&mut self) {
        let sync = || async { client_of(0).ask("REPLCONF capa eof capa psync2;PSYNC ? -1").await };
        let reply = sync().await;
        self.require(!reply.is_ok_and(|reply| text(&reply).ends_with(" 0")), "a full sync began at offset 0");
        self.members[0].ask("HSETEX session EX 1000 FIELDS 1 a b").await;
        let reply = sync().await;
        self.require(!matches!(reply, Ok(Value::Simple(_))), "an old replica got a snapshot that it cannot read");
        self.members[0].ask("DEL session").await;
    }

    async fn restart(&mut self, node: usize) {
        let crash = *self.random.pick(&[Crash::Kill, Crash::Power, Crash::Power, Crash::Shutdown, Crash::Wipe]);
        self.restart_after(node, crash).await;
    }

    async fn restart_after(&mut self, node: usize, crash: Crash) {
        self.note(node, &format!("ends by {crash:?} with {:?}", self.members[node].persistence));
        if !self.members[node].stop(crash).await && node == self.primary {
            self.world.allow_loss();
        }
        self.pause(200).await;
        self.members[node].start().await;
    }

    async fn fail_disk(&mut self, node: usize) {
        self.note(node, "has a failing disk");
        let faults = DiskFaults { write_fails_one_in: 5, stall_one_in: 4, stall_ms_max: 200, ..DiskFaults::default() };
        let platter = self.members[node].node.platter.clone();
        let injected = platter.injected();
        platter.set_faults(faults);
        self.pause(600).await;
        platter.set_faults(DiskFaults::default());
        // A server stops if it cannot tell whether its manifest is on the disk.
        if self.members[node].has_ended() && platter.injected() > injected {
            self.restart_after(node, Crash::Kill).await;
        }
    }

    async fn change_files(&mut self, node: usize) {
        let command = *self.random.pick(&["BGREWRITEAOF", "BGSAVE"]);
        self.note(node, command);
        self.members[node].ask(command).await;
        if self.random.chance(2) {
            self.pause(100).await;
            self.restart(node).await;
        }
    }

    fn partition(&mut self, node: usize, parent: usize, ms_max: u64) {
        self.note(node, "hears nothing from its primary");
        let until_ns = time::monotonic_ns() + self.random.below(ms_max) * 1_000_000;
        wires::cut(address_of(parent).ip(), address_of(node).ip(), until_ns);
    }

    /// A broken link costs no full sync.
    async fn reconnect(&mut self, node: usize) {
        let full_syncs = self.settle_with_room().await;
        self.note(node, "drops its links");
        self.world.set_resting(false);
        self.pause(100).await;
        self.members[node].ask("CLIENT KILL TYPE replica;CLIENT KILL TYPE master").await;
        self.pause(100).await;
        let is_partial = self.settle().await == full_syncs;
        self.require(is_partial, "a broken link led to a full sync");
    }

    async fn move_replica(&mut self, node: usize) {
        let parent = self.random.index(self.members.len());
        if std::iter::successors(Some(parent), |&above| self.members[above].parent).all(|above| above != node) {
            self.note(node, &format!("follows {parent}"));
            self.members[node].follow(Some(parent)).await;
        }
    }

    /// As in a partition: for a while there are two primaries, and both take writes.
    async fn promote(&mut self, node: usize) {
        self.note(node, "is promoted");
        self.members[node].follow(None).await;
        self.pause(100).await;
        let former = std::mem::replace(&mut self.primary, node);
        self.world.allow_loss();
        self.resume();
        self.pause(400).await;
        self.members[former].follow(Some(node)).await;
    }

    /// FAILOVER to a replica that is behind loses nothing and costs no full sync.
    async fn fail_over(&mut self, node: usize) {
        let former = self.primary;
        self.members[node].follow(Some(former)).await;
        let full_syncs = self.settle_with_room().await;
        self.note(node, "takes over");
        self.world.set_resting(false);
        let lag_ms = self.random.below(400);
        self.members[node].ask(&format!("CLIENT PAUSE {lag_ms} WRITE")).await;
        self.pause(200).await;
        if self.random.chance(2) {
            self.promote_as_sentinel(node).await;
        } else {
            self.order_failover(former, node).await;
            self.follow_redirect(former, node).await;
        }
        self.await_failover(former, node).await;
        // The workloads go on at the new primary, so that their judges see both sides of the failover.
        self.pause(200).await;
        let has_taken_over = self.observe(node).await.field("role") == "master";
        self.require(has_taken_over, "FAILOVER was aborted");
        let is_partial = self.settle().await == full_syncs;
        self.require(is_partial, "FAILOVER led to a full sync");
    }

    async fn order_failover(&mut self, former: usize, node: usize) {
        // The primary may not have noticed yet that an older link of this replica is dead.
        while text(&self.members[former].ask(&format!("FAILOVER TO {}", host_and_port(Some(node)))).await) != "OK" {
            self.pause(200).await;
        }
    }

    async fn until_failover_ends(&mut self, node: usize) {
        while self.observe(node).await.field("master_failover_state") != "no-failover" {
            self.pause(100).await;
        }
    }

    async fn await_failover(&mut self, former: usize, node: usize) {
        self.until_failover_ends(former).await;
        (self.primary, self.members[node].parent, self.members[former].parent) = (node, None, Some(node));
        self.world.set_primary(node);
    }

    /// The target of a FAILOVER takes over, and its answer is lost. It refuses the next request, which must not abort the FAILOVER.
    async fn lose_takeover(&mut self, node: usize) {
        let former = self.primary;
        self.members[node].follow(Some(former)).await;
        self.settle().await;
        self.note(node, "takes over, and its answer is lost");
        self.world.set_resting(false);
        // The answer is on its way for longer than a look takes.
        wires::set_faults(Faults { latency_ns: 3_000_000..5_000_000, ..Faults::default() });
        self.order_failover(former, node).await;
        while self.world.nodes[node].server().is_some_and(|server| server.store().replication().is_replica()) {
            time::sleep(Duration::from_millis(1)).await;
        }
        wires::sever(address_of(former).ip(), address_of(node));
        self.await_failover(former, node).await;
        let has_yielded = self.observe(former).await.field("role") == "slave";
        self.require(has_yielded, "R3: a FAILOVER whose answer was lost leaves two primaries");
    }

    /// A FAILOVER whose target does not catch up ends by an order or by its time-out. The roles stay, and writes go on.
    async fn abort_failover(&mut self, node: usize) {
        let primary = self.primary;
        self.members[node].follow(Some(primary)).await;
        self.settle().await;
        self.note(node, "does not catch up for a FAILOVER");
        self.world.set_resting(false);
        wires::cut(address_of(primary).ip(), address_of(node).ip(), time::monotonic_in(10_000));
        let is_ordered = self.random.chance(2);
        let order = format!("FAILOVER TO {}", host_and_port(Some(node))) + if is_ordered { "" } else { " TIMEOUT 200" };
        if self.write_probe().await.is_some() && text(&self.members[primary].ask(&order).await) == "OK" {
            self.pause(200).await;
            if is_ordered {
                self.members[primary].ask("FAILOVER ABORT").await;
            }
            self.until_failover_ends(primary).await;
            sometimes!(FailoverAborted);
        }
        self.settle().await;
        let has_stayed =
            self.observe(primary).await.field("role") == "master" && self.observe(node).await.field("role") == "slave";
        self.require(has_stayed, "a FAILOVER that was given up has changed a role");
    }

    /// FAILOVER redirects a request to its target, and only once the target is the primary.
    async fn follow_redirect(&mut self, former: usize, target: usize) {
        let request = format!("CLIENT CAPA REDIRECT;{}", self.random.pick(&["GET probe", "SET probe redirected"]));
        let mut client = client_of(former);
        // Reads are served while the target catches up.
        let error = loop {
            if let Ok(error @ Value::Error(_)) = client.ask(&request).await {
                break text(&error);
            }
        };
        self.require(error == format!("REDIRECT {}", address_of(target)), "FAILOVER gave an error but no redirect");
        let is_primary = self.observe(target).await.field("role") == "master";
        self.require(is_primary, "a redirect named a replica");
    }

    /// Sends what Sentinel sends, and waits until the former primary has disconnected its clients.
    async fn promote_as_sentinel(&mut self, node: usize) {
        let mut subscriber = client_of(self.primary);
        while subscriber.ask("SUBSCRIBE __sentinel__:hello").await.is_err() {}
        self.members[node].ask("CLIENT SETNAME sentinel-0-cmd;MULTI;SLAVEOF NO ONE;CLIENT KILL TYPE normal;EXEC").await;
        let ending = time::timeout(Duration::from_secs(5), subscriber.receive()).await;
        self.require(matches!(ending, Ok(Err(_))), "the former primary kept its clients after a switchover");
    }

    /// Writes a new value to a key, and returns it if the primary has accepted it.
    async fn write_probe(&mut self) -> Option<String> {
        let value = self.random.bits().to_string();
        (text(&self.members[self.primary].ask(&format!("SET probe {value}")).await) == "OK").then_some(value)
    }

    /// A replica that has reached a token shows the write before it.
    async fn read_own_write(&mut self, node: usize, parent: usize) {
        self.partition(node, parent, 600);
        let Some(value) = self.write_probe().await else { return };
        let token = text(&self.members[self.primary].ask("CLIENT TOKEN").await);
        if text(&self.members[node].ask(&format!("CLIENT AWAIT {token} 300")).await) == "OK" {
            let read = text(&self.members[node].ask("GET probe").await);
            self.require(read == value, "a replica reached a token without its write");
        }
    }

    /// A replica with a bound on its lag shows an older write, or refuses.
    async fn read_within_bound(&mut self, node: usize, parent: usize) {
        self.members[node].ask("CONFIG SET replica-max-lag-ms 200").await;
        self.pause(800).await;
        self.partition(node, parent, 400);
        if let Some(value) = self.write_probe().await {
            time::sleep(Duration::from_millis(202)).await;
            let read = self.members[node].ask("GET probe").await;
            self.require(matches!(read, Value::Error(_)) || text(&read) == value, "a read was older than its bound");
        }
        self.members[node].ask("CONFIG SET replica-max-lag-ms 0").await;
    }

    /// A replica misses more than a small backlog holds, so it continues from the append-only file if that is possible.
    async fn outrun_backlog(&mut self, node: usize) {
        self.note(node, "stays away from a burst of writes");
        self.members[self.primary].ask("CONFIG SET repl-backlog-size 16kb").await;
        self.members[node].ask("CONFIG SET masterauth wrong;CLIENT KILL TYPE master").await;
        for _ in 0..5 {
            self.members[self.primary].ask(&format!("SET burst {};DEL burst", "x".repeat(8000))).await;
            self.pause(100).await;
        }
        self.members[node].ask("CONFIG SET masterauth ").await;
    }

    /// WAIT counts only replicas that hold the write.
    async fn count_replicas(&mut self, node: usize, parent: usize) {
        self.partition(node, parent, 1500);
        let token = self.random.bits().to_string();
        if text(&self.members[self.primary].ask(&format!("SET waited {token}")).await) != "OK" {
            return;
        }
        let Ok(Value::Integer(counted)) = self.members[self.primary].client.ask("WAIT 4 100").await else {
            return;
        };
        let mut holding = 0;
        for member in self.members.iter_mut().filter(|member| member.parent.is_some()) {
            holding += i64::from(text(&member.ask("GET waited").await) == token);
        }
        self.require(counted <= holding, "WAIT counted a replica that lacks the write");
    }
}
