//! The state that a timeline's tasks share: options, trace, findings, crash times and the stop signal.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

#[cfg(madsim)]
use simurgh_kernel::simulation::Machine;
use simurgh_kernel::time;

use crate::client::SimClient;
use crate::disk::Platter;
use crate::options::{Crash, DurabilityMode, TimelineOptions};
use crate::tally;
use crate::trace::Trace;

/// What kind of promise was broken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Finding {
    /// A client saw wrong data or missed promised data.
    Broken,
    /// There was no progress after all faults had ended.
    Stuck,
}

/// A moment at which a life of the server ended.
#[derive(Debug, Clone, Copy)]
pub struct CrashAt {
    /// When.
    pub ns: u64,
    /// How.
    pub crash: Crash,
}

#[derive(Debug, Default)]
struct WorldState {
    findings: Vec<(Finding, String)>,
    crashes: Vec<CrashAt>,
    troubles: Vec<(u64, u64)>,
    stop: bool,
    is_healed: bool,
    is_serving: bool,
    clock: ClockHistory,
}

/// The steps of the server's wall clock.
#[derive(Debug, Default, Clone, Copy)]
struct ClockHistory {
    steps: u64,
    /// The latest that it showed before a step.
    latest_ms: i64,
}

/// A reading of the server's wall clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Moment {
    /// The time in milliseconds.
    pub ms: i64,
    /// The latest that it ever showed.
    pub latest_ms: i64,
    /// The number of steps so far.
    pub steps: u64,
}

/// The timeline's shared state; clones share it.
#[derive(Debug, Clone)]
pub struct SimWorld {
    /// The options drawn from the seed.
    pub options: Arc<TimelineOptions>,
    /// The events so far.
    pub trace: Trace,
    /// Where the server listens.
    pub address: SocketAddr,
    /// The server's disk.
    pub platter: Platter,
    /// How many clients met a busy shard.
    pub queued: Arc<AtomicU64>,
    /// The machine that the server runs on.
    #[cfg(madsim)]
    pub server: Machine,
    shared: Arc<Mutex<WorldState>>,
}

impl SimWorld {
    /// A world in which nothing has happened.
    #[cfg(madsim)]
    pub fn new(options: TimelineOptions, trace: Trace, address: SocketAddr, server: Machine) -> Self {
        let platter = Platter::new(options.seed, options.faults.clone());
        platter.set_quick(options.is_disk_quick);
        Self {
            options: Arc::new(options),
            platter,
            trace,
            address,
            queued: Arc::default(),
            server,
            shared: Arc::default(),
        }
    }

    /// A client of the database that the workloads share.
    pub fn client(&self) -> SimClient {
        SimClient::in_database(self.address, self.options.database)
    }

    /// Client number `index` of a workload with private keys: each has another database. The toy has only one.
    pub fn private_client(&self, index: u64) -> SimClient {
        SimClient::in_database(
            self.address,
            if self.options.scenario.is_node() { self.options.database + index } else { 0 },
        )
    }

    /// Reads the server's wall clock.
    pub fn server_clock(&self) -> Moment {
        #[cfg(madsim)]
        let ms = self.server.wall_ms();
        #[cfg(not(madsim))]
        let ms = time::wall_ms();
        let ClockHistory { steps, latest_ms } = self.shared().clock;
        Moment { ms, latest_ms: latest_ms.max(ms), steps }
    }

    /// Steps the server's wall clock.
    #[cfg(madsim)]
    pub fn step_clock(&self, step_us: i64) {
        let before = self.server_clock();
        self.server.step_clock(step_us, self.options.trouble.drift_ppm);
        self.trace.note("clock", format_args!("{before:?} stepped by {step_us} us"));
        self.shared().clock = ClockHistory { steps: before.steps + 1, latest_ms: before.latest_ms };
    }

    /// Ends all faults.
    pub fn heal(&self) {
        self.shared().is_healed = true;
    }

    /// Whether nothing goes wrong any more.
    pub fn is_healed(&self) -> bool {
        self.shared().is_healed
    }

    /// Notes whether the server has started and serves.
    pub fn set_serving(&self, is_serving: bool) {
        self.shared().is_serving = is_serving;
    }

    /// Whether the server has started and serves.
    pub fn is_serving(&self) -> bool {
        self.shared().is_serving
    }

    /// Reports a finding. A stall after an earlier finding is not reported.
    pub fn find(&self, finding: Finding, what: String) {
        self.trace.note("judge", format_args!("{finding:?}: {what}"));
        let mut shared = self.shared();
        if finding == Finding::Broken || shared.findings.is_empty() {
            shared.findings.push((finding, what));
        }
    }

    /// Reports a client that waited in vain; any other failure of a connection is part of the game.
    pub fn connection_failed(&self, who: &str, error: &std::io::Error) {
        self.trace.note(who, format_args!("lost its connection: {}", error.kind()));
        match error.kind() {
            ErrorKind::TimedOut => self.find(Finding::Stuck, format!("{who} waited in vain")),
            ErrorKind::InvalidData => self.find(Finding::Broken, format!("{who} got no RESP: {error}")),
            _ => {}
        }
    }

    /// Everything found.
    pub fn findings(&self) -> Vec<(Finding, String)> {
        self.shared().findings.clone()
    }

    /// Notes that the server crashed just now.
    pub fn crashed(&self, crash: Crash) {
        self.trace.note("server", format_args!("{crash:?}"));
        self.shared().crashes.push(CrashAt { ns: time::monotonic_ns(), crash });
    }

    /// Every crash so far.
    pub fn crashes(&self) -> Vec<CrashAt> {
        self.shared().crashes.clone()
    }

    /// Whether an unanswered request may still run. The server executes requests that it has read from a closed
    /// connection, unless it crashes.
    pub fn may_still_come(&self, sent_ns: u64) -> bool {
        !self.shared().crashes.iter().any(|crash| crash.ns >= sent_ns)
    }

    /// Notes that nothing passes between the server and its clients, from now on until then.
    pub fn troubled(&self, until_ns: u64) {
        self.shared().troubles.push((time::monotonic_ns(), until_ns));
    }

    /// When nothing passed.
    pub fn troubles(&self) -> Vec<(u64, u64)> {
        self.shared().troubles.clone()
    }

    /// Tells the workloads to end.
    pub fn stop(&self) {
        self.shared().stop = true;
    }

    /// Whether the workloads shall end. A finding ends them, too.
    pub fn is_stopping(&self) -> bool {
        let shared = self.shared();
        shared.stop || !shared.findings.is_empty() || tally::operations() >= self.options.operations_max
    }

    /// Whether the mode promises that a write survives all crashes since it was sent. The send time counts, because a
    /// reply can arrive after a crash.
    pub fn must_survive(&self, sent_ns: u64, acknowledged_ns: u64) -> bool {
        let stalls_ns = self.options.disk_ns();
        let at_risk_ns = 2_000_000_000 + stalls_ns + self.options.slack_ns();
        let shared = self.shared();
        let crashes = shared.crashes.iter().filter(|crash| crash.ns >= sent_ns);
        // Whatever was on the disk, it is not there any more.
        let lies = self.options.faults.sync_lies_one_in > 0;
        let is_gone = |crash: &CrashAt| crash.crash == Crash::Wipe || (lies && crash.crash == Crash::Power);
        if crashes.clone().any(is_gone) {
            return false;
        }
        // In every mode a node writes before it answers, as long as the disk takes writes.
        let is_written = self.options.scenario.is_node() && !self.options.faults.may_hold_up();
        // An orderly stop syncs everything, so later crashes cannot lose the write.
        crashes.take_while(|crash| crash.crash != Crash::Shutdown).all(|crash| match (self.options.mode, crash.crash) {
            (_, Crash::Wipe) => false,
            (DurabilityMode::Always, _) | (DurabilityMode::Write, Crash::Kill | Crash::Rot) => true,
            (_, Crash::Kill | Crash::Rot) if is_written => true,
            // While the disk is full or failing, writes stay in memory and can be lost.
            (DurabilityMode::Write | DurabilityMode::EverySecond, _) if self.options.faults.may_hold_up() => false,
            (DurabilityMode::Write | DurabilityMode::EverySecond, _) => {
                crash.ns.saturating_sub(acknowledged_ns) > at_risk_ns
            }
            (DurabilityMode::No, _) => false,
        })
    }

    fn shared(&self) -> MutexGuard<'_, WorldState> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
