//! The nodes of a scene: starts them, strikes them, and brings them back to one offset.

use std::sync::Arc;
use std::time::Duration;

use simurgh_kernel::lock::Lock;
use simurgh_kernel::net::wires;
use simurgh_kernel::{core, sim_hooks, time};
use simurgh_protocol::config::{ConfigKey, ConfigValues};
use simurgh_protocol::resp::decode::Value;

use super::scene::{Event, Fault, Scene};
use crate::audit::{Contents, Way};
use crate::client::{SimClient, number, try_ask};
use crate::cluster::{self, SimCluster};
use crate::disk::DiskFaults;
use crate::group::{Invariants, SimGroup};
use crate::lives::is_excusable;
use crate::options::{Crash, DurabilityMode};
use crate::random::SeededRandom;
use crate::reference::{self, Level, Tenure};
use crate::settings::{self, PersistenceSettings, persistence_settings};
use crate::world::node::host_and_port;
use crate::world::process::{PATIENCE, Process};
use crate::world::{Finding, SimNode, SimWorld};

/// The director's own key. In cluster mode all stories have its hash tag.
pub const CLOCK_KEY: &str = "{a}clock";
/// How long the nodes may take to serve again, and to reach one offset.
const RECOVERY_MS: u64 = 60_000;
/// Longer than an election takes.
const ABSENCE_MS: u64 = 2500;

/// Each gives up one kind of event, and is refused otherwise.
const CANCELS: &str =
    "FAILOVER ABORT;CLUSTER CANCELSLOTMIGRATIONS;CLUSTER MIGRATION CANCEL ALL;BGSAVE CANCEL;CLIENT UNPAUSE";

/// Directives that each node draws. The small limits let a few elements fill several nodes of a value.
const DRAWN: [(ConfigKey, &[&str]); 7] = [
    (ConfigKey::HashMaxListpackEntries, &["128", "128", "3"]),
    (ConfigKey::SetMaxListpackEntries, &["128", "128", "2"]),
    (ConfigKey::ZsetMaxListpackEntries, &["128", "128", "2"]),
    (ConfigKey::ListMaxListpackSize, &["-2", "2", "20"]),
    (ConfigKey::RdbKeySaveDelay, &["0", "0", "200", "1000"]),
    (ConfigKey::Hz, &["2", "10", "10", "100"]),
    (ConfigKey::ReplBacklogSize, &["16kb", "1mb", "1mb"]),
];

/// The same outside a group.
const DRAWN_WITHOUT_GROUP: [(ConfigKey, &[&str]); 4] = [
    (ConfigKey::ReplDisklessSync, &["yes", "yes", "no"]),
    (ConfigKey::ReplDisklessSyncDelay, &["0", "0", "0", "1"]),
    (ConfigKey::ReplDisklessLoad, &["disabled", "swapdb", "on-empty-db"]),
    (ConfigKey::ShutdownTimeout, &["1"]),
];

/// A node outside a group, which the director starts and gives its role.
struct PlainNode {
    settings: ConfigValues,
    persistence: PersistenceSettings,
    parent: Option<usize>,
    process: Option<Process>,
}

pub struct Stage {
    pub world: SimWorld,
    pub scene: Scene,
    pub group: Option<Arc<SimGroup>>,
    pub cluster: Option<Arc<SimCluster>>,
    /// How often an operator has called an event off.
    pub cancels: Lock<usize>,
    /// When the last node that was frozen or cut off returns. Until then the views are stale, and an election may be ahead.
    return_ns: Lock<u64>,
    plain: Lock<Vec<PlainNode>>,
    /// The primary that has last taken a write of the director.
    last_served: Lock<usize>,
}

fn draw_directives(values: &mut ConfigValues, rows: &[(ConfigKey, &[&str])], random: &mut SeededRandom) {
    rows.iter().for_each(|(key, choices)| settings::set(values, *key, random.pick::<&str>(choices)));
}

impl Stage {
    /// Starts the nodes.
    pub async fn set_up(world: &SimWorld) -> Arc<Self> {
        let scene = world.options.scene.expect("the course has drawn one");
        let mut random = SeededRandom::of(world.options.seed, "nodes of the stage");
        let is_eager = scene.event == Event::Shrinking || random.chance(2);
        // Nodes must agree on where an inexact trim of a stream stops.
        let stream_node_entries = *random.pick(&["100", "2", "4"]);
        let is_skewed = random.chance(3);
        let draw_common = |values: &mut ConfigValues, random: &mut SeededRandom| {
            draw_directives(values, &DRAWN, random);
            settings::set(values, ConfigKey::StringCompression, if is_eager { "eager" } else { "yes" });
            settings::set(values, ConfigKey::StreamNodeMaxEntries, stream_node_entries);
        };
        let group = world.options.has_groups().then(|| SimGroup::draw(world));
        let mut plain = Vec::new();
        for node in world.nodes.iter() {
            if is_skewed {
                world.step_clock(node, random.below(100_000) as i64);
            }
            if let Some(group) = &group {
                draw_common(&mut group.state().nodes[node.index].settings, &mut random);
                continue;
            }
            let mut persistence = PersistenceSettings::draw(&mut random);
            // A node without a log or a replica records no expiry, so the reference could not follow it.
            persistence.append_only |= node.index == 0;
            let mut settings = persistence_settings(world.options.threads, world.options.shards, persistence);
            draw_common(&mut settings, &mut random);
            draw_directives(&mut settings, &DRAWN_WITHOUT_GROUP, &mut random);
            let parent = (node.index > 0).then(|| if random.chance(3) { node.index - 1 } else { 0 });
            plain.push(PlainNode { settings, persistence, parent, process: None });
        }
        let cluster = group.clone().filter(|_| world.options.groups > 1).map(cluster::watch);
        if let Some(group) = &group {
            if cluster.is_none() {
                let mut invariants = Invariants::new(group.clone());
                sim_hooks::add_judge(move |fact| invariants.judge(fact));
            }
            group.start_all();
        }
        Arc::new(Self {
            world: world.clone(),
            scene,
            group,
            cluster,
            cancels: Lock::new(0),
            return_ns: Lock::new(0),
            plain: Lock::new(plain),
            last_served: Lock::new(0),
        })
    }

    /// The node that takes the stories' writes.
    pub fn primary(&self) -> usize {
        reference::owner_of(&self.world, CLOCK_KEY.as_bytes()).unwrap_or(0)
    }

    /// The nodes that copy from it. Outside a group, those that do so directly come first.
    pub fn replicas(&self) -> Vec<usize> {
        if let Some(group) = &self.group {
            return group.owners_of(CLOCK_KEY.as_bytes()).map(|(_, members)| members).unwrap_or_default();
        }
        let (primary, plain) = (self.primary(), self.plain.lock());
        let mut replicas: Vec<usize> = (0..plain.len()).filter(|node| *node != primary).collect();
        replicas.sort_by_key(|node| plain[*node].parent != Some(primary));
        replicas
    }

    /// Sends an operator's commands once, and returns the last reply.
    pub async fn order(&self, node: usize, commands: &str) -> Option<Value> {
        self.world.note_event(&self.world.nodes[node], &format!("gets {commands:.80}"), None);
        try_ask(&mut SimClient::of(node), commands, 600).await
    }

    /// The promise that the node's files keep if its life ends in this way.
    pub fn kept_by_files(&self, node: usize, crash: Crash) -> Option<Level> {
        let persistence = self.plain.lock().get(node).map(|it| it.persistence).filter(|it| it.append_only)?;
        let has_all = match (persistence.mode, crash) {
            (DurabilityMode::Always, _) => true,
            (DurabilityMode::Deferred, _) => false,
            (_, crash) => crash != Crash::Power,
        };
        Some(if has_all { Level::Acknowledged } else { Level::Synced })
    }

    /// Ends the node's life. In a group it comes back by itself after `down_ms`.
    pub fn crash(&self, node: usize, crash: Crash, down_ms: u64) {
        if let Some(group) = &self.group {
            group.crash(node, crash, down_ms);
        } else if self.plain.lock()[node].process.take().is_some() {
            self.world.crash(&self.world.nodes[node], crash);
        }
    }

    /// Makes the fault. Returns the promise that the next primary must keep.
    pub async fn strike(&self, fault: Fault, primary: usize, copy: usize, mut random: SeededRandom) -> Option<Level> {
        let down_ms = random.below(60);
        let either = *random.pick(&[Crash::Kill, Crash::Power]);
        let kept = match fault {
            Fault::Kill | Fault::PowerCut => {
                let crash = if fault == Fault::Kill { Crash::Kill } else { Crash::Power };
                self.crash(primary, crash, down_ms);
                self.kept_by_files(primary, crash)
            }
            Fault::Stop => self.stop(primary, down_ms).await,
            Fault::FailingDisk => {
                let node = *random.pick(&[primary, primary, copy]);
                self.fail_disk(node, &mut random).await;
                if random.chance(2) {
                    self.crash(node, Crash::Kill, down_ms);
                }
                self.kept_by_files(primary, Crash::Kill)
            }
            Fault::CrashOfCopy => {
                self.crash(copy, either, down_ms);
                Some(Level::Acknowledged)
            }
            Fault::Cut | Fault::Reset | Fault::Freeze => {
                self.disturb(fault, *random.pick(&[primary, copy]), &mut random);
                Some(Level::Acknowledged)
            }
            Fault::Cancel => {
                let node = *random.pick(&[primary, primary, copy]);
                *self.cancels.lock() += 1;
                self.order(node, CANCELS).await;
                Some(Level::Acknowledged)
            }
            Fault::Blackout => {
                (0..self.world.nodes.len()).for_each(|node| self.crash(node, Crash::Power, random.below(60)));
                self.kept_by_files(primary, Crash::Power)
            }
            Fault::Failover => {
                self.crash(primary, either, ABSENCE_MS);
                if self.group.is_none() {
                    self.world.allow_loss();
                    self.hand_over(self.replicas()[0]);
                }
                Some(Level::Replicated)
            }
        };
        if self.group.is_some() { Some(Level::Acknowledged) } else { kept }
    }

    /// The node keeps its life. A long fault causes an election, and the node returns to find that.
    fn disturb(&self, fault: Fault, node: usize, random: &mut SeededRandom) {
        let place = self.world.nodes[node].clone();
        let ms = if self.group.is_some() && random.chance(2) { ABSENCE_MS } else { random.between(5, 100) };
        if fault != Fault::Reset {
            *self.return_ns.lock() = time::monotonic_ns() + ms * 1_000_000;
        }
        if fault == Fault::Freeze {
            self.world.note_event(&place, &format!("gets SIGSTOP for {ms} ms"), None);
            place.machine.pause();
            return core::spawn(async move {
                time::sleep(Duration::from_millis(ms)).await;
                place.machine.resume();
            });
        }
        if fault == Fault::Cut {
            self.world.note_event(&place, &format!("is cut off for {ms} ms"), None);
            self.world.cut_off(node, time::monotonic_ns() + ms * 1_000_000);
        } else {
            self.world.note_event(&place, "loses its links", None);
            self.world.reset_links(node);
        }
    }

    async fn stop(&self, node: usize, down_ms: u64) -> Option<Level> {
        if let Some(group) = &self.group {
            let lives = self.world.crashes().len();
            group.terminate(node, down_ms);
            // Its handover must not reach into the next round.
            for _ in (0..500).take_while(|_| self.world.crashes().len() == lives) {
                time::sleep(Duration::from_millis(10)).await;
            }
            return None;
        }
        let place = &self.world.nodes[node];
        let mut process = self.plain.lock()[node].process.take()?;
        self.world.note_event(place, "gets SIGTERM", None);
        place.machine.terminate();
        match time::timeout(PATIENCE, process.output()).await {
            Ok(Some(Ok(()))) => {}
            outcome => self.world.find(Finding::Stuck, format!("node {node} does not stop in order: {outcome:?}")),
        }
        // The exit code promises that the machine may be switched off.
        self.world.crash(place, Crash::Power);
        self.plain.lock()[node].persistence.append_only.then_some(Level::Acknowledged)
    }

    async fn fail_disk(&self, node: usize, random: &mut SeededRandom) {
        let (place, calm) = (&self.world.nodes[node], self.world.options.faults.clone());
        self.world.note_event(place, "has a failing disk", None);
        match random.below(6) {
            0 => place.platter.set_faults(DiskFaults { write_fails_one_in: 2, ..calm.clone() }),
            1 => place.platter.set_faults(DiskFaults { sync_fails_one_in: 2, ..calm.clone() }),
            2 => place.platter.set_faults(DiskFaults { capacity: 0, ..calm.clone() }),
            // The first failure ends an event, so frequent ones never reach its last calls.
            number => place.platter.fail_call(number - 2),
        }
        time::sleep(Duration::from_millis(random.between(1, 20))).await;
        place.platter.fail_call(0);
        place.platter.set_faults(calm);
    }

    /// Outside a group: this node is to be the primary, and the present one its replica.
    pub fn hand_over(&self, node: usize) {
        let former = self.primary();
        let mut plain = self.plain.lock();
        (plain[former].parent, plain[node].parent) = (Some(node), None);
        self.world.set_primary(node);
    }

    /// Outside a group: starts the node with this primary if it is down, and otherwise tells it of that primary.
    pub async fn run_as(&self, node: usize, parent: Option<usize>) {
        let place = &self.world.nodes[node];
        let mut process = self.plain.lock()[node].process.take();
        if let Some(mut ended) = process.take_if(|process| process.is_finished()) {
            let outcome = ended.output().await;
            if place.platter.injected() == 0 || !is_excusable(&outcome) {
                self.world.find(Finding::Broken, format!("node {node} has ended by itself: {outcome:?}"));
            }
            self.world.crash(place, Crash::Kill);
        }
        if process.is_some() {
            self.plain.lock()[node].process = process;
            let order = format!("FAILOVER ABORT;REPLICAOF {}", host_and_port(parent));
            let _ = try_ask(&mut SimClient::of(node), &order, 5000).await;
            return;
        }
        let mut values = self.plain.lock()[node].settings.clone();
        settings::set(&mut values, ConfigKey::ReplicaOf, &host_and_port(parent));
        let (injected, mut process) = (place.platter.injected(), self.world.start(place, values));
        match place.serving(&mut process).await {
            Ok(()) => self.plain.lock()[node].process = Some(process),
            Err(_) if place.platter.injected() > injected => self.world.crash(place, Crash::Kill),
            Err(outcome) => self.world.find(Finding::Broken, format!("node {node} does not start: {outcome:?}")),
        }
    }

    /// Waits until a primary has synced a write, so it has all that is promised. Other nodes may stay away. Returns it with its data.
    pub async fn until_served(&self) -> Option<(usize, Contents)> {
        let end_ns = time::monotonic_ns() + RECOVERY_MS * 1_000_000;
        let mut reply = None;
        while self.world.findings().is_empty() && time::monotonic_ns() < end_ns {
            let primary = self.primary();
            if self.group.is_none() {
                self.run_as(primary, None).await;
            }
            let tenure = Tenure::of(&self.world, primary, CLOCK_KEY.as_bytes());
            let durability =
                if self.kept_by_files(primary, Crash::Kill).is_some() { "CLIENT DURABILITY always;" } else { "" };
            let mut client = self.world.with_quorum(SimClient::of(primary));
            reply = try_ask(&mut client, &format!("{durability}INCR {CLOCK_KEY}"), 1000).await;
            if let Some(Value::Integer(count)) = reply
                && let Some(contents) = crate::audit::read_patiently(&self.world.nodes[primary]).await
                && tenure.is_some_and(|it| Some(it) == Tenure::of(&self.world, primary, CLOCK_KEY.as_bytes()))
            {
                self.ask_former_primary(primary, count);
                return Some((primary, contents));
            }
            time::sleep(Duration::from_millis(20)).await;
        }
        self.world.find(Finding::Stuck, format!("no primary takes a write after the fault: {reply:?}"));
        None
    }

    /// `primary` has acknowledged `count`. A node that has been replaced may not know that yet, but must not answer with less.
    fn ask_former_primary(&self, primary: usize, count: i64) {
        let former = std::mem::replace(&mut *self.last_served.lock(), primary);
        if former == primary || self.group.is_none() || self.world.options.has_async_group() {
            return;
        }
        let world = self.world.clone();
        core::spawn(async move {
            let capability = if world.options.has_cluster_mode() { "PING" } else { "CLIENT CAPA REDIRECT" };
            let reply =
                try_ask(&mut SimClient::of(former).greeting(capability), &format!("GET {CLOCK_KEY}"), 3000).await;
            if reply.as_ref().is_some_and(|reply| *reply == Value::Null || number(reply).is_some_and(|it| it < count)) {
                world.find(
                    Finding::Broken,
                    format!("P1: node {former} reads {reply:?} from `{CLOCK_KEY}`, after {count} was acknowledged"),
                );
            }
        });
    }

    /// Ends all faults, and waits until each replica has the primary's offset. It must then have the same data.
    pub async fn until_level(&self) -> Option<()> {
        let return_ns = *self.return_ns.lock();
        if let Some(ns) = return_ns.checked_sub(time::monotonic_ns()) {
            time::sleep(Duration::from_nanos(ns) + Duration::from_millis(200)).await;
        }
        wires::heal();
        let end_ns = time::monotonic_ns() + RECOVERY_MS * 1_000_000;
        if let Some(group) = &self.group {
            group.until_whole().await.then_some(())?;
        }
        let parents: Vec<_> = self.plain.lock().iter().map(|node| node.parent).collect();
        for (node, parent) in parents.into_iter().enumerate() {
            self.run_as(node, parent).await;
        }
        while self.world.findings().is_empty() && time::monotonic_ns() < end_ns {
            if self.compare_replicas().is_some() {
                return Some(());
            }
            time::sleep(Duration::from_millis(5)).await;
        }
        let describe = |node: &SimNode| {
            let (status, contents) = Contents::read(&*node.server()?)?;
            Some(format!("offset {} with {} keys", status.offset, contents.keys().len()))
        };
        let nodes: Vec<_> = self.world.nodes.iter().map(describe).collect();
        let what = if self.is_migrating() {
            "a migration does not end"
        } else {
            "the nodes do not reach one offset, or keep keys of another group"
        };
        self.world.find(Finding::Stuck, format!("{what}: {nodes:?}"));
        None
    }

    fn is_migrating(&self) -> bool {
        let map = self.cluster.as_ref().and_then(|cluster| cluster.state().map.clone());
        map.is_some_and(|map| map.running_migrations().next().is_some())
    }

    /// `None` while they are not at one offset.
    fn compare_replicas(&self) -> Option<()> {
        (self.group.as_ref().is_none_or(|group| group.is_whole()) && !self.is_migrating()).then_some(())?;
        let nodes = [vec![self.primary()], self.replicas()].concat();
        // A former owner, or the target of a migration that has failed, must give up the keys of the slot.
        for other in self.world.nodes.iter().filter(|it| self.cluster.is_some() && !nodes.contains(&it.index)) {
            Contents::read(&*other.server()?)?.1.keys().is_empty().then_some(())?;
        }
        let servers: Vec<_> = nodes.iter().map(|node| self.world.nodes[*node].server()).collect::<Option<_>>()?;
        let place = || {
            let statuses: Vec<_> = servers.iter().map(|server| server.status()).collect();
            let (primary, replicas) = statuses.split_first()?;
            let is_level =
                replicas.iter().all(|it| it.is_link_up && (&it.id, it.offset) == (&primary.id, primary.offset));
            (is_level && !primary.is_replica).then_some(primary.offset)
        };
        let offset = place()?;
        if nodes.len() == 1 {
            return Some(());
        }
        let copies: Vec<_> = servers.iter().map(|server| Some(Contents::read(server)?.1)).collect::<Option<_>>()?;
        // The end of a look lets waiting requests run.
        (place() == Some(offset)).then_some(())?;
        for (node, copy) in nodes.iter().zip(&copies).skip(1) {
            if let Some(difference) = copies[0].difference_from_copy(copy, Way::Replica, None) {
                self.world.find(Finding::Broken, format!("A1: nodes {} and {node} differ: {difference}", nodes[0]));
            }
        }
        Some(())
    }
}
