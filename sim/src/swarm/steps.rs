//! The swarm's course: starts nodes and clients, then restarts, cuts and promotes nodes. Its steps do not wait for the
//! nodes to recover, so they overlap.

use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::net::faults::Faults as NetworkFaults;
use simurgh_kernel::net::wires;
use simurgh_kernel::{core, time};
use simurgh_system::Node;

use super::clients::SwarmClient;
use super::ending;
use super::fleet::Fleet;
use crate::audit::read_patiently;
use crate::client::text;
use crate::director::{Steps, direct};
use crate::disk::DiskFaults;
use crate::features::Feature;
use crate::options::Crash;
use crate::random::SeededRandom;
use crate::steering::moments::{self, Ambush, Fault};
use crate::timeline::CLIENTS;
use crate::trouble::{self, TroubleKind};
use crate::world::node::host_and_port;
use crate::world::promises::Survives;
use crate::world::{SimNode, SimWorld};
use crate::{recording, tally};

/// How far the clocks of two nodes may be apart: about as much as keys live.
const SKEW_US_MAX: u64 = 200_000;

/// Runs a swarm to its end.
pub async fn run(world: SimWorld) {
    let random = SeededRandom::of(world.options.seed, "steps");
    let steps = SwarmSteps { fleet: Fleet::draw(&world), random, working: Arc::new(()) };
    direct(world, steps).await;
}

struct SwarmSteps {
    fleet: Arc<Fleet>,
    random: SeededRandom,
    /// Each client holds a copy until it ends.
    working: Arc<()>,
}

impl Steps for SwarmSteps {
    async fn begin(&mut self) {
        let fleet = &self.fleet;
        let world = &fleet.world;
        for node in world.nodes.iter() {
            if world.options.trouble.offset_us != 0 || !world.options.trouble.kinds.is_empty() {
                world.step_clock(node, self.random.below(SKEW_US_MAX).cast_signed());
            }
            core::spawn(fleet.clone().keep_running(node.index));
        }
        let random = world.random_from_now("ambush");
        core::spawn(Self { fleet: fleet.clone(), random, working: Arc::new(()) }.meet_ambushes());
        let plan = fleet.plan();
        for (kind, count) in [("client", plan.clients), ("listener", plan.listeners)] {
            for index in 0..count {
                let (client, working) = (SwarmClient::new(fleet, kind, index), self.working.clone());
                core::spawn(recording::named(kind, index, async move {
                    if kind == "client" {
                        client.work().await
                    } else {
                        client.listen().await
                    }
                    drop(working);
                }));
            }
        }
    }

    async fn take_step(&mut self, number: usize) {
        self.random = self.fleet.world.random_from_now("steps");
        if self.fleet.world.options.adds(Feature::FailingDisk) && number + 1 == self.fleet.world.options.steps {
            self.fail_disk().await;
        }
        self.pause().await;
        if !self.fleet.world.is_stopping() {
            self.step().await;
        }
    }

    async fn end_faults(&mut self) {
        time::sleep(Duration::from_millis(200)).await;
        self.heal();
        while Arc::strong_count(&self.working) > 1 && self.fleet.world.findings().is_empty() {
            time::sleep(Duration::from_millis(20)).await;
        }
    }

    async fn finish(&mut self) {
        ending::judge(&self.fleet).await;
    }
}

impl SwarmSteps {
    /// Runs beside the steps. Only they change the topology, or let a disk fail.
    async fn meet_ambushes(mut self) {
        loop {
            let Ambush { node, fault } = moments::next_ambush().await;
            match fault {
                Fault::Kill | Fault::Disk => self.fleet.crash(node, Crash::Kill),
                Fault::Power => self.fleet.crash(node, Crash::Power),
                Fault::Stop | Fault::Order => self.stop(node).await,
                Fault::Pause | Fault::Cut => self.trouble(node).await,
                Fault::Reset => self.fleet.world.reset_links(node),
            }
        }
    }

    /// What a failing disk may lose is for the exact workloads to judge, so no promise counts from here on. The nodes must
    /// still agree with each other and with their files.
    async fn fail_disk(&mut self) {
        let world = self.fleet.world.clone();
        let mut random = SeededRandom::of(world.options.seed, "failing disk");
        let node = random.index(world.nodes.len());
        let calm = world.options.faults.clone();
        let faults = if random.chance(2) {
            DiskFaults { write_fails_one_in: 3, ..calm }
        } else {
            DiskFaults { capacity: 0, ..calm }
        };
        self.note(node, &format!("has a failing disk: {faults:?}"));
        world.promises().begin_risk();
        world.nodes[node].platter.set_faults(faults);
        time::sleep(Duration::from_millis(random.below(100))).await;
        world.nodes[node].platter.set_faults(world.options.faults.clone());
    }

    async fn pause(&mut self) {
        let ms_max = *self.random.pick(&[20, 150, 400]);
        time::sleep(Duration::from_millis(self.random.below(ms_max))).await;
    }

    async fn step(&mut self) {
        self.fleet.state().crashes_tried = 0;
        let node = self.choose_node();
        let is_replica = self.fleet.state().members[node].parent.is_some();
        let is_group = self.fleet.members.len() > 1;
        match self.random.below(if is_group { 16 } else { 6 }) {
            0 => self.crash(node).await,
            1 | 2 => self.stop(node).await,
            3 | 4 => self.fleet.state().promises_before_crash = Some(self.random.below(4)),
            5 | 6 => self.trouble(node).await,
            7..10 if is_replica => self.promote(node).await,
            10 if is_replica => self.fail_over(node).await,
            11 if is_replica => self.move_replica(node).await,
            _ => {
                self.force_full_sync().await;
                self.disturb_sync().await;
            }
        }
    }

    /// Waits until a replica is in the middle of a full sync, and then mostly strikes it or its primary.
    async fn disturb_sync(&mut self) {
        let nodes = self.fleet.world.nodes.clone();
        for _ in 0..40 {
            time::sleep(Duration::from_millis(2)).await;
            let is_syncing = |node: &&SimNode| {
                node.server().is_some_and(|server| server.status().is_syncing || server.status().is_loading)
            };
            let Some(node) = nodes.iter().find(is_syncing).map(|node| node.index) else { continue };
            let Some(parent) = self.fleet.state().members[node].parent else { return };
            return match self.random.below(10) {
                0 | 1 => self.promote(node).await,
                2 => self.trouble(node).await,
                3 => self.fleet.crash(parent, Crash::Kill),
                4 => self.crash(node).await,
                5 => self.stop(node).await,
                6..9 => {
                    // Longer than the delay of a full sync, and shorter than `repl-timeout`.
                    let (world, lasts_ms) = (&self.fleet.world, self.random.between(300, 1500));
                    trouble::strike(world, TroubleKind::Pause, lasts_ms, (&nodes[parent], CLIENTS), &mut self.random)
                        .await;
                }
                _ => {}
            };
        }
    }

    /// Mostly a replica that is out of touch or in a full sync, because a fault meets the most there.
    fn choose_node(&mut self) -> usize {
        let is_unsettled = |server: Arc<Node>| server.status().is_replica && !server.status().is_link_up;
        let nodes = &self.fleet.world.nodes;
        let unsettled: Vec<_> = nodes.iter().filter(|node| node.server().is_some_and(is_unsettled)).collect();
        if unsettled.is_empty() || self.random.chance(3) {
            self.random.index(nodes.len())
        } else {
            self.random.pick(&unsettled).index
        }
    }

    fn note(&self, node: usize, what: &str) {
        self.fleet.world.note_event(&self.fleet.world.nodes[node], what, None);
    }

    async fn crash(&mut self, node: usize) {
        let crash = *self.random.pick(&[Crash::Kill, Crash::Kill, Crash::Power, Crash::Power, Crash::Wipe]);
        if self.random.chance(2) {
            Fleet::count_commands(node).await;
        }
        self.fleet.crash(node, crash);
    }

    async fn stop(&mut self, node: usize) {
        let way = *self.random.pick(&["SIGTERM", "SIGTERM", "", " SAVE", " NOSAVE", " NOW", " ABORT"]);
        self.note(node, &format!("is asked to stop: {way}"));
        self.fleet.state().members[node].note_stop(way);
        let place = &self.fleet.world.nodes[node];
        if way != "SIGTERM" {
            // The request may still be under way when the next step begins.
            let fleet = self.fleet.clone();
            core::spawn(async move {
                let mut client = Fleet::client(node);
                if client.open().await.unwrap_or(false) {
                    fleet.state().members[node].note_stop(way);
                    let _ = client.ask(&format!("SHUTDOWN{way}")).await;
                }
            });
        } else if place.is_serving() {
            place.machine.terminate();
        }
    }

    async fn trouble(&mut self, node: usize) {
        let world = &self.fleet.world;
        let kinds: Vec<_> = world.options.trouble.kinds.iter().filter(|kind| **kind != TroubleKind::Step).collect();
        if kinds.is_empty() {
            return;
        }
        let parent = self.fleet.state().members[node].parent;
        let peer = parent.map_or(CLIENTS, |parent| world.nodes[parent].address.ip());
        let (kind, lasts_ms) = (**self.random.pick(&kinds), self.random.between(1, 300));
        trouble::strike(world, kind, lasts_ms, (&world.nodes[node], peer), &mut self.random).await;
    }

    async fn force_full_sync(&mut self) {
        let primary = self.fleet.world.primary().index;
        self.note(primary, "takes a new replication id");
        Fleet::try_ask(primary, "DEBUG CHANGE-REPL-ID;CLIENT KILL TYPE replica").await;
    }

    /// Tells the node whom to follow. A restart meanwhile takes the same from its settings.
    async fn follow(&mut self, node: usize, parent: Option<usize>) {
        self.note(node, &format!("follows {parent:?}"));
        self.fleet.state().members[node].parent = parent;
        let name = *self.random.pick(&["REPLICAOF", "SLAVEOF"]);
        self.fleet.insist(node, &format!("{name} {}", host_and_port(parent))).await;
    }

    async fn move_replica(&mut self, node: usize) {
        let parent = self.random.index(self.fleet.members.len());
        let parents: Vec<_> = self.fleet.state().members.iter().map(|member| member.parent).collect();
        if std::iter::successors(Some(parent), |above| parents[*above]).all(|above| above != node) {
            self.fleet.world.promises().begin_risk();
            self.follow(node, Some(parent)).await;
            self.fleet.world.promises().end_risk();
        }
    }

    /// For a while there are two primaries, and both take writes.
    async fn promote(&mut self, node: usize) {
        let world = self.fleet.world.clone();
        let former = world.primary().index;
        let (promises, crashes) = (world.promises().binding(node, Survives::Nothing), world.crashes().len());
        world.promises().begin_risk();
        let cancellations = world.promises().cancellations();
        self.follow(node, None).await;
        world.set_primary(node);
        // This is what WAIT is for: a replica that it has counted brings the write along.
        let contents = read_patiently(&world.nodes[node]).await;
        // A node that is loading delays its promotion, and a FLUSHALL may reach it meanwhile.
        let still_binds = world.crashes().len() == crashes && world.promises().cancellations() == cancellations;
        if let Some(contents) = contents.filter(|_| still_binds) {
            self.fleet.judge_marks("after a promotion", &contents, &promises);
        }
        self.pause().await;
        self.follow(former, Some(node)).await;
        world.promises().end_risk();
    }

    async fn fail_over(&mut self, node: usize) {
        let world = self.fleet.world.clone();
        let former = world.primary().index;
        world.promises().begin_risk();
        let request =
            format!("FAILOVER TO {} TIMEOUT 200{}", host_and_port(Some(node)), self.random.pick(&["", " FORCE"]));
        let reply = Fleet::try_ask(former, &request).await;
        self.note(former, &format!("gets {request}: {:?}", reply.as_ref().map(text)));
        let status = |node: usize| world.nodes[node].server().map(|server| server.status());
        for _ in 0..30 {
            if status(former).is_some_and(|status| status.is_failing_over) {
                time::sleep(Duration::from_millis(20)).await;
            }
        }
        if status(former).is_some_and(|status| status.is_failing_over) {
            tally::reach("a failover was aborted");
            Fleet::try_ask(former, "FAILOVER ABORT").await;
        }
        // Whatever became of it, the topology is made certain again.
        let has_taken_over = status(node).is_some_and(|status| !status.is_replica);
        let (primary, replica) = if has_taken_over { (node, former) } else { (former, node) };
        self.follow(primary, None).await;
        self.follow(replica, Some(primary)).await;
        world.set_primary(primary);
        world.promises().end_risk();
    }

    /// Ends all faults, sets all clocks alike, and tells the clients to end.
    fn heal(&self) {
        let world = &self.fleet.world;
        self.fleet.state().promises_before_crash = None;
        wires::heal();
        wires::set_faults(NetworkFaults::default());
        let latest_ms = world.nodes.iter().map(|node| node.clock().ms).max().unwrap_or(0);
        for node in world.nodes.iter() {
            node.platter.set_faults(DiskFaults::default());
            world.step_clock(node, (latest_ms - node.clock().ms) * 1000);
        }
        world.heal();
        world.stop();
    }
}
