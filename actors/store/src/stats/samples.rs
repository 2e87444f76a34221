//! The timer's samples for INFO: rates over the last one or two seconds, and peak memory.

use simurgh_kernel::lock::Lock;
use std::collections::VecDeque;

/// How many samples a rate is taken over.
const SAMPLES: usize = 16;
/// The least time between two samples.
const SAMPLE_MS: i64 = 100;

/// Counters at one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sample {
    /// When, in milliseconds.
    pub at_ms: i64,
    /// Commands that had run.
    pub commands: u64,
    /// Bytes that had been received.
    pub input: u64,
    /// Bytes that had been sent.
    pub output: u64,
    /// Bytes received from the primary, and sent to replicas.
    pub replication: (u64, u64),
    /// Turns of the cores' loops that had ended.
    pub turns: u64,
    /// Nanoseconds that those had taken.
    pub busy_ns: u64,
}

/// Rates per second.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Rates {
    /// Commands.
    pub commands: u64,
    /// Kibibytes received.
    pub input_kib: f64,
    /// Kibibytes sent.
    pub output_kib: f64,
    /// The same two for replication.
    pub replication_kib: (f64, f64),
    /// Turns of the cores' loops.
    pub turns: u64,
    /// Microseconds that one of those took.
    pub turn_us: u64,
}

/// The most memory that was in use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Peak {
    /// Bytes.
    pub bytes: usize,
    /// When that was, in seconds of Unix time.
    pub time_s: i64,
}

#[derive(Debug, Default)]
struct SampleState {
    samples: VecDeque<Sample>,
    peak: Peak,
}

/// The samples of a node.
#[derive(Debug, Default)]
pub struct Samples(Lock<SampleState>);

impl Samples {
    /// Takes a sample unless the last one is recent.
    pub fn take(&self, sample: Sample) {
        let mut state = self.0.lock();
        let is_due = state.samples.back().is_none_or(|last| sample.at_ms - last.at_ms >= SAMPLE_MS);
        if is_due {
            state.samples.push_back(sample);
        }
        // The timer of an idle node runs only once a second.
        let is_old = |second: &Sample| sample.at_ms - second.at_ms > SAMPLES as i64 * SAMPLE_MS;
        while state.samples.len() > SAMPLES || state.samples.get(1).is_some_and(is_old) {
            state.samples.pop_front();
        }
    }

    /// The current rates.
    #[must_use]
    pub fn rates(&self) -> Rates {
        let state = self.0.lock();
        let (Some(first), Some(last)) = (state.samples.front(), state.samples.back()) else {
            return Rates::default();
        };
        let seconds = (last.at_ms - first.at_ms) as f64 / 1000.0;
        if seconds <= 0.0 {
            return Rates::default();
        }
        let per_second = |first: u64, last: u64| last.saturating_sub(first) as f64 / seconds;
        let (turns, busy_ns) = (last.turns.saturating_sub(first.turns), last.busy_ns.saturating_sub(first.busy_ns));
        Rates {
            turns: per_second(first.turns, last.turns) as u64,
            turn_us: busy_ns.checked_div(turns).unwrap_or(0) / 1000,
            commands: per_second(first.commands, last.commands) as u64,
            replication_kib: (
                per_second(first.replication.0, last.replication.0) / 1024.0,
                per_second(first.replication.1, last.replication.1) / 1024.0,
            ),
            input_kib: per_second(first.input, last.input) / 1024.0,
            output_kib: per_second(first.output, last.output) / 1024.0,
        }
    }

    /// Records the memory in use and returns the peak.
    pub fn note_memory(&self, bytes: usize, time_s: i64) -> Peak {
        let mut state = self.0.lock();
        if bytes > state.peak.bytes {
            state.peak = Peak { bytes, time_s };
        }
        state.peak
    }

    /// Resets the rates and the peak, for CONFIG RESETSTAT.
    pub fn reset(&self) {
        *self.0.lock() = SampleState::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_over_the_samples_that_are_kept() {
        let samples = Samples::default();
        assert_eq!(samples.rates(), Rates::default());
        for second in 0..30 {
            let count = second as u64;
            let sample = Sample {
                at_ms: second * 1000,
                commands: count * 50,
                input: count * 2048,
                output: 0,
                replication: (0, count * 1024),
                turns: count * 10,
                busy_ns: count * 70_000,
            };
            samples.take(sample);
            samples.take(Sample { at_ms: second * 1000 + 1, ..Sample::default() });
        }
        let expected =
            Rates { commands: 50, input_kib: 2.0, output_kib: 0.0, replication_kib: (0.0, 1.0), turns: 10, turn_us: 7 };
        assert_eq!(samples.rates(), expected);
    }

    #[test]
    fn the_peak_stays() {
        let samples = Samples::default();
        assert_eq!(samples.note_memory(10, 1).bytes, 10);
        assert_eq!(samples.note_memory(5, 2), Peak { bytes: 10, time_s: 1 });
    }
}
