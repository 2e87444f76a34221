//! The world of a timeline: its nodes, and the state that its tasks share. Every course works on this one world, with
//! one node or many.

#[cfg(madsim)]
mod lasting;
pub mod node;
#[cfg(madsim)]
mod outdated_log;
#[cfg(madsim)]
pub mod panics;
#[cfg(madsim)]
pub mod process;
pub mod promises;

use std::io::ErrorKind;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use simurgh_kernel::time;

use crate::client::SimClient;
use crate::options::{Crash, DurabilityMode, TimelineOptions};
use crate::random::SeededRandom;
use crate::tally;
use crate::trace::Trace;
pub use node::{Moment, SimNode};
use promises::Promises;

/// What kind of promise was broken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Finding {
    /// A client saw wrong data or missed promised data.
    Broken,
    /// There was no progress although the faults allowed it, or it cost too much.
    Stuck,
}

/// A moment at which a life of a server ended.
#[derive(Debug, Clone, Copy)]
pub struct CrashAt {
    /// When.
    pub ns: u64,
    /// How.
    pub crash: Crash,
    /// When the server last served. One that is down, or still starting, syncs nothing.
    pub served_ns: u64,
    /// When the disk began to hang, if it did.
    pub hung_ns: Option<u64>,
    /// When it first failed.
    pub failed_ns: crate::disk::FirstFailures,
}

impl CrashAt {
    /// Until when the server served without any of these troubles.
    fn served_until(&self, troubles_ns: &[Option<u64>]) -> u64 {
        troubles_ns.iter().flatten().fold(self.served_ns, |until_ns, ns| until_ns.min(*ns))
    }
}

#[derive(Debug, Default)]
struct WorldState {
    findings: Vec<(Finding, String)>,
    crashes: Vec<CrashAt>,
    troubles: Vec<(u64, u64)>,
    stop: bool,
    are_steps_over: bool,
    is_healed: bool,
    is_resting: bool,
    are_engines_spared: bool,
    #[cfg(madsim)]
    allows_outdated_logs: bool,
    losses_ns: Vec<u64>,
    /// The seed of the branch that the timeline has taken, or 0.
    branch: u64,
    /// Until when a slot was, or will be, open for a move key by key.
    open_slot_until_ns: Option<u64>,
}

/// The timeline's shared state; clones share it.
#[derive(Debug, Clone)]
pub struct SimWorld {
    /// The options drawn from the seed.
    pub options: Arc<TimelineOptions>,
    /// The events so far.
    pub trace: Trace,
    /// The nodes. The first one begins as the primary.
    pub nodes: Arc<[SimNode]>,
    /// The index of the node that the workloads use.
    primary: Arc<AtomicUsize>,
    promises: Arc<Mutex<Promises>>,
    shared: Arc<Mutex<WorldState>>,
}

impl SimWorld {
    /// A world in which nothing has happened.
    #[cfg(madsim)]
    pub fn new(options: TimelineOptions, trace: Trace) -> Self {
        let node = |index: usize| {
            let platter = crate::disk::Platter::new(options.seed ^ ((index as u64) << 56), options.faults.clone());
            platter.set_quick(options.is_disk_quick);
            platter.set_blocking(options.is_disk_blocking);
            SimNode::new(index, platter)
        };
        Self {
            nodes: (0..options.nodes).map(node).collect(),
            options: Arc::new(options),
            trace,
            primary: Arc::default(),
            promises: Arc::default(),
            shared: Arc::default(),
        }
    }

    /// The node that takes writes.
    pub fn primary(&self) -> &SimNode {
        &self.nodes[self.primary.load(Ordering::Relaxed)]
    }

    /// Sends the workloads to another node.
    pub fn set_primary(&self, node: usize) {
        self.primary.store(node, Ordering::Relaxed);
    }

    /// A client of the primary, in the database that the workloads share.
    pub fn client(&self) -> SimClient {
        self.client_in(self.options.database)
    }

    /// A client in any database, for a workload that takes an error for a finding.
    pub fn strict_client_in(&self, database: u64) -> SimClient {
        let client = self.client_in(database);
        if self.nodes.len() > 1 { client.needing_primary() } else { client }
    }

    /// The same in the database that the workloads share.
    pub fn strict_client(&self) -> SimClient {
        self.strict_client_in(self.options.database)
    }

    /// A client of the primary, in any database.
    pub fn client_in(&self, database: u64) -> SimClient {
        self.with_quorum(self.hasty_client_in(database))
    }

    /// Lets a client ask for a quorum, if this timeline's clients do.
    pub fn with_quorum(&self, client: SimClient) -> SimClient {
        if self.options.asks_for_quorum() { client.greeting("CLIENT DURABILITY quorum") } else { client }
    }

    /// A client of the primary that takes the node's default durability.
    pub fn hasty_client_in(&self, database: u64) -> SimClient {
        if self.options.groups > 1 {
            return SimClient::roaming(self.nodes.len()).in_database(database);
        }
        let client = SimClient::following(self.primary.clone()).in_database(database);
        // Without redirects, a primary that has just become a replica would answer reads with old data.
        if self.nodes.len() > 1 { client.greeting("CLIENT CAPA REDIRECT") } else { client }
    }

    /// Reads the wall clocks. Any node may be the primary, so the reading covers them all.
    pub fn server_clock(&self) -> Moment {
        self.nodes.iter().map(SimNode::clock).reduce(Moment::covering).expect("a world has a node")
    }

    /// Lets all later steps differ from those of the timeline's seed.
    pub fn branch_off(&self, seed: u64) {
        self.shared().branch = seed;
    }

    /// A generator for what happens next, which is another one on each branch.
    pub fn random_from_now(&self, part: &str) -> SeededRandom {
        SeededRandom::of(self.options.seed, &format!("{part} at {} on {}", time::monotonic_ns(), self.shared().branch))
    }

    /// The record of promises.
    pub fn promises(&self) -> MutexGuard<'_, Promises> {
        self.promises.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes an event after which asynchronous replication promises nothing about earlier writes.
    pub fn allow_loss(&self) {
        self.promises().cancel();
        self.shared().losses_ns.push(time::monotonic_ns());
    }

    /// The times of these events.
    pub fn losses_ns(&self) -> Vec<u64> {
        self.shared().losses_ns.clone()
    }

    /// Notes that a move of a slot key by key begins or ends.
    pub fn set_open_slot(&self, is_open: bool) {
        self.shared().open_slot_until_ns = Some(if is_open { u64::MAX } else { time::monotonic_ns() });
    }

    /// Whether such a move was under way at some moment since that time.
    pub fn has_open_slot_since(&self, ns: u64) -> bool {
        self.shared().open_slot_until_ns.is_some_and(|until_ns| until_ns >= ns)
    }

    /// Stops or resumes the writers of a group, so that its nodes can reach one offset.
    pub fn set_resting(&self, is_resting: bool) {
        self.shared().is_resting = is_resting;
    }

    /// Stops or resumes the failures of storage engines.
    pub fn spare_engines(&self, are_spared: bool) {
        self.shared().are_engines_spared = are_spared;
    }

    /// Whether storage engines must not fail.
    pub fn are_engines_spared(&self) -> bool {
        self.shared().are_engines_spared
    }

    /// Whether writers must rest.
    pub fn is_resting(&self) -> bool {
        self.shared().is_resting
    }

    /// Waits while writers must rest.
    pub async fn rest(&self) {
        while self.shared().is_resting && !self.is_stopping() {
            time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Notes that the director has taken its last step.
    pub fn end_steps(&self) {
        self.shared().are_steps_over = true;
    }

    /// Whether the added features must no longer get in the way of the judges.
    pub fn are_steps_over(&self) -> bool {
        self.shared().are_steps_over
    }

    /// Ends all faults.
    pub fn heal(&self) {
        self.shared().is_healed = true;
    }

    /// Whether nothing goes wrong any more.
    pub fn is_healed(&self) -> bool {
        self.shared().is_healed
    }

    /// Reports a finding. A stall after an earlier finding is not reported.
    pub fn find(&self, finding: Finding, what: String) {
        self.trace.note("judge", format_args!("{finding:?}: {what}"));
        #[cfg(madsim)]
        crate::explanation::note_finding(time::monotonic_ns());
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

    /// The findings that end the timeline.
    pub fn findings(&self) -> Vec<(Finding, String)> {
        self.shared().findings.clone()
    }

    /// Every crash so far.
    pub fn crashes(&self) -> Vec<CrashAt> {
        self.shared().crashes.clone()
    }

    /// Whether an unanswered request may still run. The server executes requests that it has read from a closed
    /// connection, unless it crashes. Among several nodes, the client does not know whose crash would count.
    pub fn may_still_come(&self, sent_ns: u64) -> bool {
        self.nodes.len() > 1 || !self.shared().crashes.iter().any(|crash| crash.ns >= sent_ns)
    }

    /// Whether lost writes may return, because a further forced promotion goes to a node that still has them.
    pub fn may_undo_loss(&self) -> bool {
        self.nodes.len() > 1 && !self.options.has_groups() && !self.shared().losses_ns.is_empty()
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
        if self.nodes.len() > 1 {
            return shared.losses_ns.iter().all(|ns| *ns < sent_ns);
        }
        let crashes = shared.crashes.iter().filter(|crash| crash.ns >= sent_ns);
        // Whatever was on the disk, it is not there any more.
        let lies = self.options.faults.sync_lies_one_in > 0;
        let is_gone = |crash: &CrashAt| crash.crash == Crash::Wipe || (lies && crash.crash == Crash::Power);
        if crashes.clone().any(is_gone) {
            return false;
        }
        // An orderly stop syncs everything, so later crashes cannot lose the write.
        crashes.take_while(|crash| crash.crash != Crash::Shutdown).all(|crash| match (self.options.mode, crash.crash) {
            (_, Crash::Wipe) => false,
            (DurabilityMode::Always, _) => true,
            (DurabilityMode::Deferred, Crash::Kill) => {
                // This mode answers before it writes, so its promise ends when the disk stops keeping up.
                let worked_ns = crash.served_until(&[crash.hung_ns, crash.failed_ns.write, crash.failed_ns.sync]);
                worked_ns.saturating_sub(acknowledged_ns) > 50_000_000 + stalls_ns + self.options.slack_ns()
            }
            (DurabilityMode::Write | DurabilityMode::EverySecond | DurabilityMode::No, Crash::Kill | Crash::Rot) => {
                true
            }
            (DurabilityMode::Deferred, Crash::Rot) if crash.failed_ns.write.or(crash.failed_ns.sync).is_none() => true,
            (DurabilityMode::Deferred, _) => {
                let worked_ns = crash.served_until(&[crash.failed_ns.write, crash.failed_ns.sync]);
                worked_ns.saturating_sub(acknowledged_ns) > at_risk_ns
            }
            // What is written is synced in time, also while the disk refuses later writes.
            (DurabilityMode::Write | DurabilityMode::EverySecond, _) => {
                crash.served_until(&[crash.failed_ns.sync]).saturating_sub(acknowledged_ns) > at_risk_ns
            }
            (DurabilityMode::No, _) => false,
        })
    }

    fn shared(&self) -> MutexGuard<'_, WorldState> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
