//! The latency monitor: events that took longer than `latency-monitor-threshold`.

use crate::configuration::Configuration;
use crate::stats::Stats;
use simurgh_kernel::lock::LockGuard;
use simurgh_kernel::time;
use std::collections::{BTreeMap, VecDeque};

/// How many samples of an event are kept.
pub(crate) const SAMPLES_MAX: usize = 160;

/// The slowest of one second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LatencySample {
    pub time_s: i64,
    pub millis: u64,
}

/// The samples of one kind of event, oldest first.
#[derive(Debug, Default)]
pub struct LatencyEvent {
    pub samples: VecDeque<LatencySample>,
    /// The slowest ever.
    pub millis_max: u64,
}

impl LatencyEvent {
    pub fn add(&mut self, time_s: i64, millis: u64) {
        self.millis_max = self.millis_max.max(millis);
        match self.samples.back_mut().filter(|last| last.time_s == time_s) {
            Some(last) => last.millis = last.millis.max(millis),
            None => self.samples.push_back(LatencySample { time_s, millis }),
        }
        if self.samples.len() > SAMPLES_MAX {
            self.samples.pop_front();
        }
    }

    pub fn average(&self) -> u64 {
        let sum: u64 = self.samples.iter().map(|sample| sample.millis).sum();
        sum / self.samples.len().max(1) as u64
    }

    /// How far samples are from the average, on average.
    pub fn deviation(&self) -> u64 {
        let average = self.average();
        let sum: u64 = self.samples.iter().map(|sample| sample.millis.abs_diff(average)).sum();
        sum / self.samples.len().max(1) as u64
    }

    /// Seconds between two samples, on average.
    pub fn period(&self, now_s: i64) -> f64 {
        let since = self.samples.front().map_or(0, |first| now_s.saturating_sub(first.time_s));
        since as f64 / self.samples.len().max(1) as f64
    }
}

/// The events of LATENCY, by name.
#[derive(Debug, Default)]
pub struct LatencyMonitor {
    pub events: BTreeMap<&'static str, LatencyEvent>,
}

impl Stats {
    /// The recorded events.
    pub fn latency(&self) -> LockGuard<'_, LatencyMonitor> {
        self.latency.lock()
    }

    /// Records an event if it reached the threshold.
    #[inline]
    pub fn note_latency(&self, configuration: &Configuration, name: &'static str, nanos: u64) {
        let millis = nanos / 1_000_000;
        let threshold = || configuration.current().config.latency_monitor_milliseconds_least;
        if millis > 0 && threshold().is_some_and(|least| millis >= least) {
            self.latency().events.entry(name).or_default().add(time::wall_ms() / 1000, millis);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_has_one_sample_and_old_ones_go() {
        let mut event = LatencyEvent::default();
        event.add(10, 5);
        event.add(10, 9);
        event.add(10, 7);
        assert_eq!(event.samples, [LatencySample { time_s: 10, millis: 9 }]);
        (11..400).for_each(|second| event.add(second, 1));
        assert_eq!(event.samples.len(), SAMPLES_MAX);
        assert_eq!(event.millis_max, 9);
    }
}
