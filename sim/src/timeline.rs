//! One timeline: the director starts and troubles the nodes, clients work on another machine, and the judges check what
//! they saw. Safety is checked under faults, and liveness after they are healed or while one lasts.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use simurgh_kernel::core;
use simurgh_kernel::net::wires;
use simurgh_kernel::simulation::{Machine, Task};
use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use crate::audit::Way;
use crate::client::SimClient;
use crate::director::{self, direct, drills};
use crate::features::Feature;
use crate::lives::ServerMachine;
use crate::options::{Course, Scenario, TimelineOptions};
use crate::steering::moments;
use crate::trace::Trace;
use crate::verdict::{self, LastLook};
use crate::workload::{self, Histories, append, groups, queue, scripts, search, series, stock};
use crate::world::{Finding, SimWorld};
use crate::{audit, cluster, group, operator, recording, reference, replication, story, swarm, tally, trouble};

/// How long anything may take once nothing goes wrong any more.
pub const PATIENCE: Duration = Duration::from_secs(400);

/// The time within which the server must serve again after healing.
const RECOVERY: Duration = Duration::from_secs(60);

/// The clients' address.
pub const CLIENTS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 1, 1));

/// Runs the timeline and returns its findings.
pub async fn run(options: TimelineOptions, trace: Trace) -> Vec<(Finding, String)> {
    let world = SimWorld::new(options, trace);
    moments::begin(&world);
    crate::rules::watch(&world);
    reference::watch(&world);
    audit::start(&world);
    let mut clients = ClientMachine::start(&world);
    let machine = clients.machine;
    match world.options.course {
        Course::Faults => {
            core::spawn(direct(world.clone(), ServerMachine::new(&world)));
            core::spawn(trouble::make(world.clone(), CLIENTS));
            clients.tasks.push(machine.spawn(see_recovery(world.clone())));
        }
        Course::Replication => _ = machine.spawn(replication::run(world.clone())).output().await,
        Course::Group => _ = machine.spawn(group::run(world.clone())).output().await,
        Course::Mishaps => _ = machine.spawn(cluster::run_mishaps(world.clone())).output().await,
        Course::Cluster => _ = machine.spawn(cluster::run(world.clone())).output().await,
        Course::Operator => _ = machine.spawn(operator::lives::run(world.clone())).output().await,
        Course::Stories => _ = machine.spawn(story::run(world.clone())).output().await,
        Course::Swarm => _ = machine.spawn(swarm::run(world.clone())).output().await,
    }
    // In the other courses a fault may outlast the timeline.
    let is_healed =
        !matches!(world.options.course, Course::Operator | Course::Swarm | Course::Mishaps | Course::Stories);
    if is_healed {
        clients.finish_and_judge(&world).await;
    }
    director::note_features(&world);
    count(&world);
    let mut findings = world.findings();
    if findings.is_empty() && is_healed {
        findings.extend(crate::world::panics::strike(&world).await);
    }
    // An excess tests one judge, so another must not find it in that one's place.
    if let Scenario::Excessive(excess) = world.options.scenario {
        findings.retain(|(_, what)| what.contains(excess.finding()));
    }
    findings
}

/// Counts what went wrong in the network, and how the clock was.
fn count(world: &SimWorld) {
    let counts = wires::counts();
    // Each of these strikes a request or a reply on its way.
    tally::sent(1);
    tally::fired_times("N9-reset", counts.resets);
    tally::fired_times("N9-silence", counts.silences);
    tally::fired_times("N9-hang", counts.hangs);
    tally::fired_times("N10", counts.full_pipes);
    let slow = world.options.network.latency_ns.end > 5_000_000 || world.options.network.bandwidth > 0;
    tally::fired_times("N2", u64::from(slow));
    tally::fired_times("T1", u64::from(world.options.trouble.offset_us != 0));
    tally::fired_times("T2", u64::from(world.options.trouble.drift_ppm != 0));
    tally::given_up(1);
}

/// The clients' machine, tasks and histories.
struct ClientMachine {
    machine: Machine,
    tasks: Vec<Task<()>>,
    histories: Histories,
    end: Option<LastLook>,
}

impl ClientMachine {
    fn start(world: &SimWorld) -> Self {
        let machine = Machine::new("clients", CLIENTS);
        let histories = Histories::default();
        let mut tasks = Vec::new();
        for workload in workload::ALL {
            for index in 0..world.options.clients.get(workload.name).copied().unwrap_or(0) {
                Feature::Workloads.note();
                let client = (workload.run)(world.clone(), &histories, index);
                tasks.push(machine.spawn(recording::named(workload.name, index, client)));
            }
        }
        Self { machine, tasks, histories, end: None }
    }

    async fn finish_and_judge(&mut self, world: &SimWorld) {
        if world.findings().is_empty() && time::timeout(PATIENCE, self.finish(world)).await.is_err() {
            world.find(Finding::Stuck, "the clients did not end".into());
        }
        if world.findings().is_empty() {
            verdict::judge(world, &self.histories, self.end.as_ref());
        }
    }

    /// Waits for all clients, then reads the final data, which also proves liveness.
    async fn finish(&mut self, world: &SimWorld) {
        for task in &mut self.tasks {
            task.output().await;
        }
        let mut last_look = self.machine.spawn(last_look(world.clone(), self.histories.appends.clone()));
        self.end = last_look.output().await.flatten();
        self.machine.spawn(stock::look(world.clone(), self.histories.stock.clone())).output().await;
        let gauges = series::look(world.clone(), self.histories.series.clone());
        let (own, searches) = (world.clone(), self.histories.searches.clone());
        self.machine.spawn(async move { search::look(&own, &searches).await }).output().await;
        self.machine.spawn(gauges).output().await;
        self.machine.spawn(drills::run(world.clone())).output().await;
    }
}

/// Sees that the server serves a new client soon after everything has healed.
async fn see_recovery(world: SimWorld) {
    while !world.is_healed() {
        time::sleep(Duration::from_millis(100)).await;
    }
    let mut client = world.client();
    let served = time::timeout(RECOVERY, async {
        while client.connect().await.is_err() || client.call(&[b"SET", b"served", b"again"]).await.is_err() {}
    });
    if served.await.is_err() {
        world.find(Finding::Stuck, format!("no client is served {RECOVERY:?} after everything has healed"));
    }
}

/// Checks invariants and reads the final data, after all faults have ended.
async fn last_look(world: SimWorld, appends: append::AppendRecorder) -> Option<LastLook> {
    // Packets that a cut has held back can cause one more election.
    let mut client = world.strict_client();
    if world.options.has_cluster_mode() {
        client = client.greeting("CONFIG SET cluster-allow-cross-slot yes");
    }
    // Each read is repeated by itself, because the next one's slot may be at another node.
    macro_rules! insist {
        ($read:expr) => {
            loop {
                match async { client.connect().await.and($read.await) }.await {
                    Ok(read) => break read,
                    Err(error) => world.connection_failed("last look", &error),
                }
                if !world.findings().is_empty() {
                    return None;
                }
            }
        };
    }
    insist!(client.call(&[b"SET", b"alive", b"1"]));
    insist!(append::look(&world, &appends, &mut client));
    insist!(scripts::audit(&world, "last look", &mut client));
    story::aside::judge(&world).await;
    if world.nodes.len() == 1 {
        insist!(reload(&world, &mut client));
    }
    let (crew, queues) = (insist!(groups::look(&mut client)), insist!(queue::read(&mut client)));
    Some(LastLook { crew, queues })
}

/// A server that forgets its keys and reads its log, or a snapshot that it has made, has the same keys as before.
async fn reload(world: &SimWorld, client: &mut SimClient) -> std::io::Result<()> {
    let before = audit::read_patiently(world.primary()).await;
    for (way, request) in [(Way::Log, b"LOADAOF" as &[u8]), (Way::Snapshot, b"RELOAD")] {
        let loaded = client.call(&[b"DEBUG", request]).await?;
        let after = audit::read_patiently(world.primary()).await;
        let now_ms = Some(world.server_clock().latest_ms + 1);
        let difference = before.as_ref().zip(after).map(|(one, other)| one.difference_from_copy(&other, way, now_ms));
        if difference != Some(None) || matches!(loaded, Value::Error(_)) {
            world.find(Finding::Broken, format!("the {way} gives other keys: {loaded:?}, {difference:?}"));
        }
    }
    Ok(())
}
