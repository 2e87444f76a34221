//! One timeline: a server that crashes and recovers, clients on another machine, and the final checks. Safety is
//! checked under faults, and liveness after they are healed.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use simurgh_kernel::core;
use simurgh_kernel::net::wires;
use simurgh_kernel::simulation::{Machine, Task};
use simurgh_kernel::time;
use simurgh_protocol::resp::decode::Value;

use crate::client::SimClient;
use crate::judge::linear::{InitialValue, Linearizability, RegisterOperation};
use crate::judge::queue::{FinalQueues, QueuePeriod};
use crate::judge::{self, consumer_group, counting, linear};
use crate::lives::ServerMachine;
use crate::options::TimelineOptions;
use crate::trace::Trace;
use crate::workload::{self, Histories, append, bank, counter, expiry, groups, kinds, mirror, queue, swap};
use crate::world::{Finding, SimWorld};
use crate::{operator, tally, trouble};

/// How long anything may take once nothing goes wrong any more.
pub const PATIENCE: Duration = Duration::from_secs(400);

/// The time within which the server must serve again after healing.
const RECOVERY: Duration = Duration::from_secs(60);

/// The server's address.
pub const SERVER: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
/// The clients' address.
pub const CLIENTS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 2));
const PORT: u16 = 6379;

/// Runs the timeline and returns its findings.
pub async fn run(options: TimelineOptions, trace: Trace) -> Vec<(Finding, String)> {
    let server = Machine::new("server", SERVER);
    let world = SimWorld::new(options, trace, SocketAddr::new(SERVER, PORT), server);
    let mut clients = ClientMachine::start(&world);
    if world.options.has_operator {
        clients.machine.spawn(operator::lives::run(world.clone())).output().await;
        return world.findings();
    }
    core::spawn(ServerMachine::new(&world).live_and_die());
    core::spawn(trouble::make(world.clone(), SERVER, CLIENTS));
    if time::timeout(PATIENCE, clients.finish(&world)).await.is_err() {
        world.find(Finding::Stuck, "the clients did not end".into());
    }
    if world.findings().is_empty() {
        clients.judge(&world);
    }
    count(&world);
    world.findings()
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

/// The data at the end of the timeline.
struct LastLook {
    counter: i64,
    swapped: i64,
    queues: FinalQueues,
    crew: consumer_group::FinalStream,
}

impl ClientMachine {
    fn start(world: &SimWorld) -> Self {
        let machine = Machine::new("clients", CLIENTS);
        let histories = Histories::default();
        let mut tasks = Vec::new();
        for workload in workload::ALL {
            let count = world.options.clients.get(workload.name).copied().unwrap_or(0);
            tasks.extend((0..count).map(|index| machine.spawn((workload.run)(world.clone(), &histories, index))));
        }
        tasks.push(machine.spawn(see_recovery(world.clone())));
        Self { machine, tasks, histories, end: None }
    }

    /// Waits for all clients, then reads the final data, which also proves liveness.
    async fn finish(&mut self, world: &SimWorld) {
        for task in &mut self.tasks {
            task.output().await;
        }
        let mut last_look = self.machine.spawn(last_look(world.clone(), self.histories.appends.clone()));
        self.end = last_look.output().await.flatten();
    }

    fn judge(&self, world: &SimWorld) {
        let history = self.histories.queues.history();
        let crashes_ns: Vec<u64> = world.crashes().iter().map(|crash| crash.ns).collect();
        let slack_ns = world.options.slack_ns();
        let late_ns = (!world.options.faults.may_hold_up()).then(|| world.options.disk_ns());
        let (troubles, travel_ns, grace_ns) = (world.troubles(), world.options.travel_ns(), world.options.grace_ns());
        for span in spans(world) {
            let (from_ns, to_ns) = (span.from_ns, span.to_ns);
            let (crashes_ns, troubles) = (&crashes_ns[..], &troubles[..]);
            let part = QueuePeriod { from_ns, to_ns, crashes_ns, slack_ns, travel_ns, grace_ns, troubles, late_ns };
            if let Some(what) = judge::queue::judge(&history, &part) {
                world.find(Finding::Broken, format!("queues: {what}"));
            }
            self.judge_span(world, &span);
            self.judge_appends(world, &span);
        }
        if let Some(end) = self.end.as_ref().filter(|_| world.options.nothing_may_be_lost()) {
            self.judge_end(world, end);
        }
        for voices in [&self.histories.voices, &self.histories.events] {
            if let Some(what) = voices.judge() {
                world.find(Finding::Broken, what);
            }
        }
        self.judge_origins(world);
    }

    fn judge_span(&self, world: &SimWorld, span: &LosslessPeriod) {
        let inside = |ns: u64| span.from_ns <= ns && ns < span.to_ns;
        for (what, history) in [("counter", &self.histories.increments), ("swapped counter", &self.histories.swaps)] {
            let increments: Vec<_> = history.increments().into_iter().filter(|one| inside(one.invoked_ns)).collect();
            tally::linearized(increments.len());
            if let Some(wrong) = counting::judge(&increments) {
                world.find(Finding::Broken, format!("the {what}: {wrong}"));
            }
        }
        for (key, operations) in self.histories.registers.keys().into_iter().enumerate() {
            let operations: Vec<_> = operations.into_iter().filter(|operation| inside(operation.invoked_ns)).collect();
            tally::linearized(operations.len());
            judge_register(world, key, &operations, span.before);
        }
    }

    /// Checks the transactions that began in this period. Elements from other periods may be present.
    fn judge_appends(&self, world: &SimWorld, span: &LosslessPeriod) {
        let inside = |ns: u64| span.from_ns <= ns && ns < span.to_ns;
        let history = self.histories.appends.history();
        let (inside, others): (Vec<_>, Vec<_>) = history.into_iter().partition(|one| inside(one.invoked_ns));
        if let Some(what) = judge::append::judge(&inside, &others) {
            world.find(Finding::Broken, format!("appends: {what}"));
        }
    }

    fn judge_end(&self, world: &SimWorld, end: &LastLook) {
        let counters = [(&self.histories.increments, end.counter), (&self.histories.swaps, end.swapped)];
        for (history, end) in counters {
            if let Some(what) = counting::judge_end(&history.increments(), end) {
                world.find(Finding::Broken, format!("a counter {what}"));
            }
        }
        if let Some(what) = consumer_group::judge(&self.histories.crew.history(), &end.crew) {
            world.find(Finding::Broken, format!("the consumer group: {what}"));
        }
        let history = self.histories.queues.history();
        if let Some(what) = judge::queue::judge_end(&history, &end.queues, world.options.slack_ns()) {
            world.find(Finding::Broken, format!("queues in the end: {what}"));
        }
    }

    /// Checks that every value read from a register was written.
    fn judge_origins(&self, world: &SimWorld) {
        for (key, operations) in self.histories.registers.keys().into_iter().enumerate() {
            for read in operations.iter().filter(|operation| operation.completed_ns.is_some()) {
                let Some(value) = read.kind.read() else { continue };
                if !operations.iter().any(|other| other.kind.written() == Some(value)) {
                    world.find(Finding::Broken, format!("register {key} held {value}, which was never written"));
                }
            }
        }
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

/// A part of the timeline in which nothing may be lost.
struct LosslessPeriod {
    from_ns: u64,
    to_ns: u64,
    before: InitialValue,
}

/// The whole timeline when the mode covers every crash, otherwise each life for itself.
fn spans(world: &SimWorld) -> Vec<LosslessPeriod> {
    if world.options.nothing_may_be_lost() {
        return vec![LosslessPeriod { from_ns: 0, to_ns: u64::MAX, before: InitialValue::Known(None) }];
    }
    let mut starts = vec![0];
    starts.extend(world.crashes().iter().map(|crash| crash.ns));
    let ends = starts.iter().skip(1).copied().chain([u64::MAX]);
    starts
        .iter()
        .zip(ends)
        .map(|(&from_ns, to_ns)| LosslessPeriod { from_ns, to_ns, before: InitialValue::Unknown })
        .collect()
}

fn judge_register(world: &SimWorld, key: usize, operations: &[RegisterOperation], before: InitialValue) {
    match linear::judge(operations, before) {
        Linearizability::Linearizable => {}
        Linearizability::Impossible => {
            world.find(Finding::Broken, format!("register {key} has no order: {operations:?}"));
        }
        Linearizability::Undecided => {
            tally::undecided(operations.len());
            world.find(Finding::Broken, format!("register {key} could not be judged"));
        }
    }
}

/// Checks invariants and reads the final data, after all faults have ended.
async fn last_look(world: SimWorld, appends: append::AppendRecorder) -> Option<LastLook> {
    let mut client = world.client();
    loop {
        let looked = async {
            client.connect().await?;
            bank::audit(&world, "last look", &mut client).await?;
            client.call(&[b"SET", b"alive", b"1"]).await?;
            if world.options.scenario.is_node() {
                mirror::look(&world, "last look", &mut client).await?;
                append::look(&world, &appends, &mut client).await?;
                replay(&world, &mut client).await?;
            }
            let counter = counter::read(&mut client).await?;
            let is_node = world.options.scenario.is_node();
            let swapped = if is_node { swap::read(&mut client).await? } else { 0 };
            let crew = if is_node { groups::look(&mut client).await? } else { consumer_group::FinalStream::default() };
            Ok(LastLook { counter, swapped, crew, queues: queue::read(&mut client).await? })
        };
        match looked.await {
            Ok(end) => return Some(end),
            Err(error) => world.connection_failed("last look", &error),
        }
        if !world.findings().is_empty() {
            return None;
        }
    }
}

/// A server that forgets its keys and reads its log, or a snapshot that it has made, has the same keys as before.
async fn replay(world: &SimWorld, client: &mut SimClient) -> std::io::Result<()> {
    // Wait until everything has expired, so that the two reads cannot differ by time.
    time::sleep(Duration::from_millis(expiry::LIFE_MS_MAX.max(kinds::FIELD_LIFE_MS_MAX) + 1000)).await;
    let before = client.call(&[b"DEBUG", b"DIGEST"]).await?;
    for (what, request) in [("log", b"LOADAOF" as &[u8]), ("snapshot", b"RELOAD")] {
        let loaded = client.call(&[b"DEBUG", request]).await?;
        let after = client.call(&[b"DEBUG", b"DIGEST"]).await?;
        world.trace.note("last look", format_args!("digest {before:?}, {loaded:?}, digest {after:?}"));
        if before != after || matches!(before, Value::Error(_)) || matches!(loaded, Value::Error(_)) {
            world.find(Finding::Broken, format!("the {what} gives other keys: {before:?}, {loaded:?}, {after:?}"));
        }
    }
    Ok(())
}
