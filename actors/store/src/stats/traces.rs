//! Sampled batches of requests: a histogram for each stage, and a bounded queue for the export.

use crate::stats::Counter;
use crate::stats::durations::DurationHistogram;
use simurgh_kernel::sync::mpsc;
use std::sync::OnceLock;

/// Traces that may wait for the export.
pub const QUEUED_TRACES_MAX: usize = 1024;
const STAGES: usize = 6;

/// A part of the time between a batch's arrival and its last reply.
#[derive(Clone, Copy, Debug)]
pub enum RequestStage {
    Receive,
    Parse,
    /// Admit, execute and commit, on the connection's own core.
    Execute,
    /// Queued at a busy shard, and then executed by the thread that held it.
    Queue,
    /// Replies wait until their log position is written or synced.
    Persist,
    Send,
}

impl RequestStage {
    pub const ALL: [Self; STAGES] = [Self::Receive, Self::Parse, Self::Execute, Self::Queue, Self::Persist, Self::Send];

    pub fn name(self) -> &'static str {
        ["receive", "parse", "execute", "queue", "persist", "send"][self as usize]
    }
}

/// The requests that one read brought, without their keys and values.
#[derive(Debug, Default)]
pub struct BatchTrace {
    /// In microseconds of Unix time.
    pub began_us: i64,
    /// Indexed by [`RequestStage`].
    pub stage_ns: [u64; STAGES],
    pub first_command: &'static str,
    /// The requests of the first parsed batch.
    pub requests: usize,
    pub database: usize,
    pub client_id: u64,
}

#[derive(Debug, Default)]
pub struct TraceStats {
    stages: [DurationHistogram; STAGES],
    /// Set if traces are exported.
    pub export: OnceLock<mpsc::Sender<BatchTrace>>,
    pub dropped: Counter,
}

impl TraceStats {
    /// A stage that the batch skipped counts with zero, so the means of all stages add up.
    pub fn record(&self, trace: BatchTrace) {
        self.stages.iter().zip(trace.stage_ns).for_each(|(histogram, nanos)| histogram.add(nanos));
        if self.export.get().is_some_and(|queue| queue.try_send(trace).is_err()) {
            self.dropped.add(1);
        }
    }

    pub fn durations(&self, stage: RequestStage) -> &DurationHistogram {
        &self.stages[stage as usize]
    }
}
