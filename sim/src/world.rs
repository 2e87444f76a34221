//! What the parts of a timeline share: its options, its trace, what was found wrong, when the server crashed, and when the
//! workloads shall end.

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
    /// A client saw what it must not, or missed what it must see.
    Broken,
    /// Nothing moved any more although no fault was left.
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

/// What is known of the server's wall clock.
#[derive(Debug, Default, Clone, Copy)]
struct ClockHistory {
    steps: u64,
    /// The latest that it showed before a step.
    latest_ms: i64,
}

/// A look at the server's wall clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Moment {
    /// What it shows.
    pub ms: i64,
    /// The latest that it ever showed.
    pub latest_ms: i64,
    /// How often it had been stepped.
    pub steps: u64,
}

/// The timeline's shared state; clones share it.
#[derive(Debug, Clone)]
pub struct SimWorld {
    /// What the seed decided.
    pub options: Arc<TimelineOptions>,
    /// What happened.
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

    /// What the server's wall clock shows.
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

    /// Nothing goes wrong any more from here on.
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

    /// Reports a finding. That everything stands still after another one is no news.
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

    /// Whether a request that nobody has answered may still be carried out: the server does what it had read of a connection that has gone,
    /// unless it went itself.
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

    /// Whether a write survives every crash since it was sent, by the promise of the mode. (A reply may still be on its way
    /// when the server crashes, so it is the sending that tells which crashes the write was before.)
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
        // A node that ended in order has put everything on the disk, so what comes after is no danger.
        crashes.take_while(|crash| crash.crash != Crash::Shutdown).all(|crash| match (self.options.mode, crash.crash) {
            (_, Crash::Wipe) => false,
            (DurabilityMode::Always, _) | (DurabilityMode::Write, Crash::Kill | Crash::Rot) => true,
            (_, Crash::Kill | Crash::Rot) if is_written => true,
            // While the disk is full or fails nothing more gets there, and what is in memory stays at risk.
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
