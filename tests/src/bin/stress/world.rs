//! What the clients of one round share: the clock, the first finding, and a record of recent requests.

use anyhow::{Result, ensure};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

/// How many requests and replies are kept as evidence, and how many bytes of each.
const TRACE_LINES_MAX: usize = 100_000;
const TRACE_BYTES_MAX: usize = 1200;

/// The command line.
pub struct StressOptions {
    pub seconds: u64,
    pub seed: u64,
    pub findings_max: usize,
    pub only: Option<String>,
    /// The server counts as hung after this time. No other check depends on its speed.
    pub patience: Duration,
    /// The longest pause between two requests of a client.
    pub think_us: u64,
}

pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// How often each check ran, so that a run that checked little is visible.
#[derive(Default)]
pub struct StressTally(Mutex<BTreeMap<&'static str, usize>>);

impl StressTally {
    pub fn add(&self, name: &'static str, count: usize) {
        *lock(&self.0).entry(name).or_default() += count;
    }
}

impl fmt::Display for StressTally {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts: Vec<String> = lock(&self.0).iter().map(|(name, count)| format!("{name} {count}")).collect();
        out.write_str(&counts.join(", "))
    }
}

pub struct StressWorld<'a> {
    pub options: &'a StressOptions,
    pub tally: &'a StressTally,
    pub seed: u64,
    pub address: SocketAddr,
    pub folder: PathBuf,
    /// Client ids that CLIENT KILL may pick. An id is removed before it is killed.
    pub killable: Mutex<BTreeSet<i64>>,
    pub finding: OnceLock<String>,
    began: Instant,
    /// Odd while a FLUSHALL is under way.
    flushes: AtomicU64,
    numbers: AtomicU64,
    trace: Mutex<VecDeque<(String, Vec<u8>)>>,
}

impl<'a> StressWorld<'a> {
    pub fn new(
        options: &'a StressOptions,
        tally: &'a StressTally,
        seed: u64,
        address: SocketAddr,
        folder: PathBuf,
    ) -> Self {
        let (killable, finding, flushes, numbers, trace) = Default::default();
        Self {
            options,
            tally,
            seed,
            address,
            folder,
            killable,
            finding,
            began: Instant::now(),
            flushes,
            numbers,
            trace,
        }
    }

    pub fn now_ns(&self) -> u64 {
        self.began.elapsed().as_nanos() as u64
    }

    /// A number that is used once in the round, for keys and values.
    pub fn unique(&self) -> u64 {
        self.numbers.fetch_add(1, SeqCst) + 1
    }

    /// Keeps the first error as the finding. Later ones are usually its consequences.
    pub fn note<T>(&self, name: &str, result: Result<T>) -> Option<T> {
        result.map_err(|error| self.finding.set(format!("{name} at {} ns: {error:#}", self.now_ns()))).ok()
    }

    /// Runs a FLUSHALL, and lets the workloads know that keys may vanish.
    pub fn flush<T>(&self, flush: impl FnOnce() -> T) -> T {
        self.flushes.fetch_add(1, SeqCst);
        let result = flush();
        self.flushes.fetch_add(1, SeqCst);
        result
    }

    /// Returns a test of whether a FLUSHALL may have run since this call.
    pub fn watch_flushes(&self) -> impl Fn() -> bool + Sync {
        let before = self.flushes.load(SeqCst);
        move || before % 2 == 1 || self.flushes.load(SeqCst) != before
    }

    /// Repeats `attempt` until it gives a value. Fails if that takes too long, or the round has a finding.
    pub fn wait_for<T>(&self, what: &str, mut attempt: impl FnMut() -> Result<Option<T>>) -> Result<T> {
        let began = Instant::now();
        loop {
            // Read before the attempt, so that a stall of this process is not blamed on the server.
            let waited = began.elapsed();
            ensure!(self.finding.get().is_none(), "the round has ended");
            if let Some(value) = attempt()? {
                return Ok(value);
            }
            ensure!(waited < self.options.patience, "hang: waited {waited:.0?} for {what}");
            std::thread::sleep(Duration::from_millis(4));
        }
    }

    pub fn trace(&self, name: &str, direction: char, bytes: &[u8]) {
        let head = format!("{} {name} {direction}", self.now_ns());
        let mut trace = lock(&self.trace);
        if trace.len() == TRACE_LINES_MAX {
            trace.pop_front();
        }
        trace.push_back((head, bytes[..bytes.len().min(TRACE_BYTES_MAX)].to_vec()));
    }

    pub fn trace_text(&self) -> String {
        let flat = |bytes: &[u8]| String::from_utf8_lossy(bytes).replace('\r', "").replace('\n', " ");
        let trace = lock(&self.trace);
        let lines: Vec<String> = trace.iter().map(|(head, bytes)| format!("{head} {}", flat(bytes))).collect();
        lines.join("\n")
    }
}
