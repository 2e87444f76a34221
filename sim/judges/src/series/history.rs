//! The writes of one client to a source, and what a reading of it may show.
//!
//! At each time, a reading shows what the last acknowledged write has left there, or what a later write has. A write without a reply
//! may take effect at any later moment, because it may still be on its way.

use std::collections::BTreeMap;

use super::rules::Samples;

/// What a command does to a source.
#[derive(Debug, Clone, Copy)]
pub enum Change {
    /// Adds or replaces the sample at a time.
    Put(u64, f64),
    /// Leaves a sample at a time, whose value depends on other samples.
    Increment(u64),
    /// Removes the samples from one time to another.
    Remove(u64, u64),
}

impl Change {
    fn times(self) -> std::ops::RangeInclusive<u64> {
        match self {
            Self::Put(time, _) | Self::Increment(time) => time..=time,
            Self::Remove(from, to) => from..=to,
        }
    }

    fn leaves(self, shown: Option<f64>) -> bool {
        match self {
            Self::Put(_, value) => shown == Some(value),
            Self::Increment(_) => shown.is_some(),
            Self::Remove(..) => shown.is_none(),
        }
    }
}

/// What the writer knows of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// It may have run, or may still.
    Unknown,
    /// It has certainly not run.
    Refused,
    /// Its reply came at this time.
    Acknowledged(u64),
}

#[derive(Debug, Clone, Copy)]
struct Write {
    change: Change,
    sent_ns: u64,
    outcome: Outcome,
}

/// Tells from the times of a request and of its reply whether both lie in one period without permitted loss.
type IsInside<'a> = &'a dyn Fn(u64, u64) -> bool;

#[derive(Debug)]
struct Sighting {
    invoked_ns: u64,
    completed_ns: u64,
    /// The samples, or a reply which says that the series is not as it was created.
    seen: Result<Samples, String>,
}

/// All that has happened to one source.
#[derive(Debug)]
pub struct SeriesHistory {
    created_ns: (u64, u64),
    writes: Vec<Write>,
    sightings: Vec<Sighting>,
}

impl SeriesHistory {
    /// The history of an empty series, with the times at which its creation was sent and acknowledged.
    pub fn new(sent_ns: u64, acknowledged_ns: u64) -> Self {
        Self { created_ns: (sent_ns, acknowledged_ns), writes: Vec::new(), sightings: Vec::new() }
    }

    /// Notes a change that is about to be sent, and returns its number.
    pub fn begin(&mut self, change: Change, sent_ns: u64) -> usize {
        self.writes.push(Write { change, sent_ns, outcome: Outcome::Unknown });
        self.writes.len() - 1
    }

    /// Notes the reply to that change.
    pub fn end(&mut self, number: usize, outcome: Outcome) {
        self.writes[number].outcome = outcome;
    }

    /// Notes a reply that must show the newest state: the samples, or an error which says that a series is missing.
    pub fn see(&mut self, invoked_ns: u64, completed_ns: u64, seen: Result<Samples, String>) {
        self.sightings.push(Sighting { invoked_ns, completed_ns, seen });
    }

    /// Judges samples that may be of any age. Each must have been written.
    pub fn judge_copy(&self, samples: &Samples) -> Option<String> {
        self.judge_samples(samples, (0, u64::MAX), &|_, _| false)
    }

    /// Returns the first anomaly in a period without permitted loss.
    pub fn judge(&self, is_inside: IsInside<'_>) -> Option<String> {
        let mut inside = self.sightings.iter().filter(|it| is_inside(it.invoked_ns, it.completed_ns));
        inside.find_map(|&Sighting { invoked_ns, completed_ns, ref seen }| {
            let what = match seen {
                Ok(samples) => self.judge_samples(samples, (invoked_ns, completed_ns), is_inside)?,
                Err(reply) => {
                    is_inside(self.created_ns.0, self.created_ns.1).then(|| format!("is answered with {reply}"))?
                }
            };
            Some(format!("the request from {invoked_ns} to {completed_ns} ns {what}"))
        })
    }

    fn judge_samples(&self, samples: &Samples, request_ns: (u64, u64), is_inside: IsInside<'_>) -> Option<String> {
        let (shown, possible) = (BTreeMap::from_iter(samples.iter().copied()), self.possible(request_ns, is_inside));
        if let Some(time) = shown.keys().find(|time| !possible.contains_key(time)) {
            return Some(format!("shows a sample at {time}, where none was written"));
        }
        possible.iter().find_map(|(time, writes)| {
            let value = shown.get(time).copied();
            let fits = writes.iter().any(|write| write.change.leaves(value));
            (!fits).then(|| format!("shows {value:?} at {time}, and not the result of one of {writes:?}"))
        })
    }

    /// For each time, the writes that may have been the last there.
    fn possible(&self, (invoked_ns, completed_ns): (u64, u64), is_inside: IsInside<'_>) -> BTreeMap<u64, Vec<Write>> {
        let (sent_ns, outcome) = (self.created_ns.0, Outcome::Acknowledged(self.created_ns.1));
        let (creation, mut possible) =
            (Write { change: Change::Remove(0, u64::MAX), sent_ns, outcome }, BTreeMap::new());
        for write in self.writes.iter().filter(|it| it.outcome != Outcome::Refused && it.sent_ns <= completed_ns) {
            let must_show =
                matches!(write.outcome, Outcome::Acknowledged(ns) if ns <= invoked_ns && is_inside(write.sent_ns, ns));
            for time in write.change.times() {
                let writes = possible.entry(time).or_insert_with(|| vec![creation]);
                writes.retain(|earlier| !must_show || earlier.outcome == Outcome::Unknown);
                writes.push(*write);
            }
        }
        possible
    }
}
