//! How often each command ran and how long it took: INFO commandstats, errorstats and latencystats, LATENCY HISTOGRAM.
//!
//! Each thread counts in its own lane with a plain load and store, because an atomic addition costs more than a small
//! lookup. Readers sum the lanes. A histogram takes 24 KiB, so threads share one for each command. A thread gets its
//! own only for a command that it runs often.

mod histogram;

pub use histogram::{Histogram, write_histogram};

use histogram::Buckets;
use simurgh_kernel::lock::Lock;
use simurgh_protocol::command::{Command, CommandSpec};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};

/// A thread gets its own histogram of a command after this many calls.
const SHARED_CALLS_MAX: u64 = 4096;
/// The most error codes that are counted. Scripts can invent more; counting then stops until CONFIG RESETSTAT, as in Redis.
const CODES_MAX: usize = 128;
/// A code has so many bytes at most, with the `-` before it.
const CODE_BYTES_MAX: usize = 32;
const WORD_BITS: usize = u64::BITS as usize;
const NO_LONGER_TOLD_APART: &str = "ERRORSTATS_DISABLED";

#[cold]
fn mark(bits: &[AtomicU64], index: usize) {
    bits[index / WORD_BITS].fetch_or(1 << (index % WORD_BITS), Relaxed);
}

/// Lanes besides those of the cores: the threads of timers and of the log may run a command that waits for a shard they hold.
const MORE_LANES: usize = 2;

/// The number of the calling thread among all that have ever counted.
#[inline]
pub fn thread_number() -> usize {
    static THREADS: AtomicUsize = AtomicUsize::new(0);
    thread_local! { static NUMBER: Cell<usize> = const { Cell::new(usize::MAX) } }
    NUMBER.with(|number| {
        if number.get() == usize::MAX {
            number.set(THREADS.fetch_add(1, Relaxed));
        }
        number.get()
    })
}

/// One thread's counters, or the shared ones of surplus threads.
struct CommandLane<'a> {
    counters: &'a Counters,
    is_own: bool,
}

impl CommandLane<'_> {
    #[inline]
    fn add(&self, counter: &AtomicU64, amount: u64) {
        add(counter, amount, self.is_own);
    }
}

/// Adds to a counter, and returns what it had before. One that `is_own` has no other writer.
#[inline(always)]
fn add(counter: &AtomicU64, amount: u64, is_own: bool) -> u64 {
    if !is_own {
        return counter.fetch_add(amount, Relaxed);
    }
    let before = counter.load(Relaxed);
    counter.store(before.wrapping_add(amount), Relaxed);
    before
}

/// Consecutive calls of one command. Their number and total time reach the shared counters when this is dropped.
pub struct CallTally<'a> {
    lane: CommandLane<'a>,
    /// The histogram, with `latency-tracking`.
    times: Option<&'a Buckets>,
    owns_times: bool,
    calls: u64,
    nanos: u64,
}

impl CallTally<'_> {
    /// Counts a call that took `nanos`.
    #[inline(always)]
    pub fn add(&mut self, nanos: u64) {
        self.calls = self.calls.wrapping_add(1);
        self.nanos = self.nanos.wrapping_add(nanos);
        if let Some(times) = self.times {
            times.add(nanos, self.owns_times);
        }
    }
}

impl Drop for CallTally<'_> {
    #[inline(always)]
    fn drop(&mut self) {
        self.lane.add(&self.lane.counters.calls, self.calls);
        self.lane.add(&self.lane.counters.nanos, self.nanos);
    }
}

/// One command's counters in one lane.
#[derive(Debug, Default)]
struct Counters {
    calls: AtomicU64,
    nanos: AtomicU64,
    rejected: AtomicU64,
    failed: AtomicU64,
    times: OnceLock<Box<Buckets>>,
}

impl Counters {
    fn is_used(&self) -> bool {
        self.calls.load(Relaxed) | self.rejected.load(Relaxed) | self.failed.load(Relaxed) != 0
            || self.times.get().is_some()
    }
}

/// One command's totals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CommandCount {
    /// Calls that ran.
    pub calls: u64,
    /// How long that took, in nanoseconds.
    pub nanos: u64,
    /// Calls refused before they ran.
    pub rejected: u64,
    /// Calls that ran and returned an error.
    pub failed: u64,
}

/// The counters of all commands.
#[derive(Debug)]
pub struct CommandStats {
    /// Threads beyond the expected number share the last lane.
    lanes: Vec<Box<[Counters]>>,
    /// A bit for each command that has ever been called or refused.
    used: [AtomicU64; Command::NUMBERS.div_ceil(WORD_BITS)],
    histograms: AtomicUsize,
    errors: Lock<ErrorCodes>,
}

/// How often an error with each code was answered.
#[derive(Debug, Default)]
struct ErrorCodes {
    counts: BTreeMap<String, u64>,
    is_full: bool,
}

impl ErrorCodes {
    fn add(&mut self, code: &str) {
        if let Some(count) = self.counts.get_mut(code) {
            *count += 1;
        } else if self.counts.len() < CODES_MAX && !self.is_full {
            self.counts.insert(code.to_owned(), 1);
        } else if !self.is_full {
            tracing::warn!(
                codes = ?self.counts.keys().collect::<Vec<_>>(),
                "errors are no longer counted by their codes, of which there are too many: scripts may make them up; CONFIG RESETSTAT \
                 begins again"
            );
            *self = Self { counts: BTreeMap::from([(NO_LONGER_TOLD_APART.to_owned(), 1)]), is_full: true };
        }
    }
}

impl Default for CommandStats {
    fn default() -> Self {
        Self::new(0)
    }
}

impl CommandStats {
    /// Counters for a node with `cores` cores of connections.
    #[must_use]
    pub fn new(cores: usize) -> Self {
        let of_lane = |_| (0..Command::NUMBERS).map(|_| Counters::default()).collect();
        Self {
            lanes: (0..=cores + MORE_LANES).map(of_lane).collect(),
            used: [const { AtomicU64::new(0) }; _],
            histograms: AtomicUsize::new(0),
            errors: Lock::default(),
        }
    }

    #[inline]
    fn lane(&self, command: Command) -> CommandLane<'_> {
        let (number, shared) = (thread_number(), self.lanes.len() - 1);
        CommandLane { counters: &self.lanes[number.min(shared)][command.index()], is_own: number < shared }
    }

    /// Counts one call of a command.
    #[inline(always)]
    pub fn called(&self, command: Command, nanos: u64, succeeded: bool, tracking: bool) {
        self.tally(command, tracking).add(nanos);
        if !succeeded {
            self.failed(command);
        }
    }

    /// Begins to count consecutive calls of a command. `tracking` is `latency-tracking`.
    #[inline(always)]
    pub fn tally(&self, command: Command, tracking: bool) -> CallTally<'_> {
        let lane = self.lane(command);
        let (times, owns_times) = match lane.counters.times.get() {
            Some(times) if tracking => (Some(&**times), lane.is_own),
            Some(_) => (None, false),
            None => {
                self.note_use(command);
                (tracking.then(|| self.shared_histogram(command, lane.counters)), false)
            }
        };
        CallTally { lane, times, owns_times, calls: 0, nanos: 0 }
    }

    #[inline]
    fn note_use(&self, command: Command) {
        if !self.is_used(command.index()) {
            mark(&self.used, command.index());
        }
    }

    #[inline]
    fn is_used(&self, index: usize) -> bool {
        self.used[index / WORD_BITS].load(Relaxed) & 1 << (index % WORD_BITS) != 0
    }

    fn used_indexes(&self) -> impl Iterator<Item = usize> {
        (0..Command::NUMBERS).filter(|index| self.is_used(*index))
    }

    /// The histogram for a lane that has none. A lane that has run the command often gets one for its later calls.
    #[cold]
    fn shared_histogram(&self, command: Command, own: &Counters) -> &Buckets {
        let new = || {
            self.histograms.fetch_add(1, Relaxed);
            Buckets::new()
        };
        if own.calls.load(Relaxed) >= SHARED_CALLS_MAX {
            own.times.get_or_init(new);
        }
        self.lanes[self.lanes.len() - 1][command.index()].times.get_or_init(new)
    }

    /// The memory of all histograms.
    #[must_use]
    pub fn histogram_bytes(&self) -> usize {
        self.histograms.load(Relaxed) * simurgh_storage::size_class(size_of::<Buckets>())
    }

    /// A command that had been counted has failed after all.
    pub fn failed(&self, command: Command) {
        let lane = self.lane(command);
        lane.add(&lane.counters.failed, 1);
    }

    /// A command was refused before it ran.
    pub fn rejected(&self, command: Command) {
        self.note_use(command);
        let lane = self.lane(command);
        lane.add(&lane.counters.rejected, 1);
    }

    /// Counts an error reply by its code, the word after the `-`. A reply without a code counts as `ERR`.
    pub fn error(&self, line: &[u8]) {
        let begin = &line[..line.len().min(CODE_BYTES_MAX)];
        let code = begin.strip_prefix(b"-").and_then(|rest| Some(&rest[..rest.iter().position(|byte| *byte == b' ')?]));
        let code = code.unwrap_or(b"ERR");
        self.errors.lock().add(&String::from_utf8_lossy(code));
    }

    /// Codes of errors, with how often each was answered.
    #[must_use]
    pub fn errors(&self) -> Vec<(String, u64)> {
        let errors = self.errors.lock();
        errors.counts.iter().map(|(code, count)| (code.clone(), *count)).collect()
    }

    /// The totals of each command that was called or refused.
    #[must_use]
    pub fn commands(&self) -> Vec<(&'static CommandSpec, CommandCount)> {
        let has_count = |counters: &Counters| counters.calls.load(Relaxed) | counters.rejected.load(Relaxed) != 0;
        let indexes = self.used_indexes().filter(|index| self.lanes.iter().any(|lane| has_count(&lane[*index])));
        let counts = indexes.filter_map(|index| Some((Command::spec_at(index)?, self.count(index))));
        let mut used: Vec<(&'static CommandSpec, CommandCount)> = Vec::new();
        for (spec, count) in counts {
            // A plug-in's command that was declared anew begins again, because a name may be reported only once.
            if let Some(Command::Plugin(_)) = spec.command {
                used.retain(|(other, _)| other.name != spec.name);
            }
            used.push((spec, count));
        }
        used
    }

    /// The time of all calls, in nanoseconds.
    #[must_use]
    pub fn total_nanos(&self) -> u64 {
        self.used_indexes().fold(0, |sum, index| sum.wrapping_add(self.count(index).nanos))
    }

    fn count(&self, index: usize) -> CommandCount {
        let mut sum = CommandCount::default();
        for counters in self.lanes.iter().map(|lane| &lane[index]) {
            sum.calls += counters.calls.load(Relaxed);
            sum.nanos += counters.nanos.load(Relaxed);
            sum.rejected += counters.rejected.load(Relaxed);
            sum.failed += counters.failed.load(Relaxed);
        }
        sum
    }

    /// How many times of a command are known, and how they are distributed.
    #[must_use]
    pub fn histogram(&self, command: Command) -> (u64, Histogram) {
        let lanes: Vec<&Buckets> =
            self.lanes.iter().filter_map(|lane| Some(&**lane[command.index()].times.get()?)).collect();
        let sum = Histogram::sum_of(&lanes);
        (sum.total(), sum)
    }

    /// CONFIG RESETSTAT.
    pub fn reset(&self) {
        for counters in self.lanes.iter().flatten().filter(|counters| counters.is_used()) {
            for counter in [&counters.calls, &counters.nanos, &counters.rejected, &counters.failed] {
                counter.store(0, Relaxed);
            }
            counters.times.get().into_iter().for_each(|times| times.reset());
        }
        *self.errors.lock() = ErrorCodes::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simurgh_protocol::Reply;
    use simurgh_protocol::command::DataCommand;

    const GET: Command = Command::Data(DataCommand::Get);

    #[test]
    fn threads_add_up_also_those_that_share_a_lane() {
        let stats = CommandStats::new(1);
        std::thread::scope(|scope| {
            for _ in 0..12 {
                scope.spawn(|| (0..1000).for_each(|_| stats.called(GET, 10, true, true)));
            }
        });
        assert_eq!(stats.commands()[0].1, CommandCount { calls: 12_000, nanos: 120_000, rejected: 0, failed: 0 });
        assert_eq!(stats.histogram(GET).0, 12_000);
    }

    #[test]
    fn what_was_counted_is_told() {
        let stats = CommandStats::new(2);
        stats.called(GET, 15_000, true, true);
        stats.called(GET, 60_000, false, true);
        stats.called(GET, 60_000, true, false);
        stats.rejected(GET);
        let known = stats.commands();
        assert_eq!(known.len(), 1);
        assert_eq!(known[0].0.name, "get");
        assert_eq!(known[0].1, CommandCount { calls: 3, nanos: 135_000, rejected: 1, failed: 1 });
        let (calls, histogram) = stats.histogram(GET);
        assert_eq!(calls, 2);
        let mut reply = Reply::default();
        write_histogram(&histogram, &mut reply);
        assert_eq!(reply.bytes(), b"*4\r\n:16\r\n:1\r\n:66\r\n:2\r\n");
        assert_eq!(histogram.percentile(50.0), 15_039);
        stats.reset();
        assert!(stats.commands().is_empty());
        assert_eq!(stats.histogram(GET).0, 0);
    }

    #[test]
    fn errors_are_counted_by_their_code() {
        let stats = CommandStats::new(1);
        stats.error(b"-ERR syntax error\r\n");
        stats.error(b"-WITHOUT-BLANK\r\n");
        stats.error(b"-AN-ERROR-WITH-A-CODE-THAT-NEVER-ENDS so\r\n");
        stats.error(b"-WRONGTYPE x\r\n");
        stats.error(b"--OF-SCRIPT x\r\n");
        let of = |code: &str, count| (code.to_owned(), count);
        assert_eq!(stats.errors(), [of("-OF-SCRIPT", 1), of("ERR", 3), of("WRONGTYPE", 1)]);
    }

    #[test]
    fn codes_that_are_made_up_end_the_count_until_it_is_reset() {
        let stats = CommandStats::new(1);
        let made_up = |from: usize, to: usize| {
            (from..to).for_each(|number| stats.error(format!("-MADE{number} up").as_bytes()));
        };
        made_up(0, CODES_MAX);
        assert_eq!(stats.errors().len(), CODES_MAX);
        made_up(0, 2 * CODES_MAX);
        assert_eq!(stats.errors(), [("ERRORSTATS_DISABLED".to_owned(), 1)]);
        stats.reset();
        made_up(7, 8);
        assert_eq!(stats.errors(), [("MADE7".to_owned(), 1)]);
    }

    #[test]
    fn every_number_has_its_spec() {
        for index in 0..Command::COUNT {
            assert_eq!(Command::spec_at(index).and_then(|spec| spec.command).map(Command::index), Some(index));
        }
    }
}
