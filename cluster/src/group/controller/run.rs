//! One run of a node: how far it has come, and whether its copy counts. `starting` says when a run begins.

use crate::group::names::LogEnd;

#[derive(Default)]
pub(super) struct Run {
    /// Drawn at each start.
    id: u64,
    began_ms: u64,
    /// The version of the saved state, and the end of the log, when this run or the node's id began.
    life: u64,
    end_at_start: LogEnd,
    /// The peers have had their chance to recognise an old copy. Until then the node neither votes nor follows.
    is_vetted: bool,
    is_loading: bool,
    is_stopping: bool,
    /// The node has led, or has caught up with a primary.
    has_been_in_step: bool,
    /// The node's copy may lack writes that it has acknowledged under its present id.
    has_lost_writes: bool,
    /// The copy may lack what the node has acknowledged without a sync, in this epoch or an earlier one.
    unsure_epoch: Option<u64>,
}

impl Run {
    pub fn new(id: u64, is_loading: bool, now_ms: u64) -> Self {
        Self { id, began_ms: now_ms, is_loading, ..Self::default() }
    }

    pub fn id(&self) -> u64 {
        self.id
    }

    pub fn began_ms(&self) -> u64 {
        self.began_ms
    }

    pub fn life(&self) -> u64 {
        self.life
    }

    pub fn end_at_start(&self) -> LogEnd {
        self.end_at_start
    }

    pub fn is_vetted(&self) -> bool {
        self.is_vetted
    }

    pub fn is_loading(&self) -> bool {
        self.is_loading
    }

    pub fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    pub fn has_lost_writes(&self) -> bool {
        self.has_lost_writes
    }

    pub fn unsure_epoch(&self) -> Option<u64> {
        self.unsure_epoch
    }

    pub fn set_unsure_epoch(&mut self, epoch: Option<u64>) {
        self.unsure_epoch = epoch;
    }

    pub fn begin_life(&mut self, life: u64, end: LogEnd) {
        self.life = life;
        self.end_at_start = if self.is_loading || self.has_lost_writes { LogEnd::UNKNOWN } else { end };
    }

    /// Begins the second run, which the peers vet again.
    pub fn note_loaded(&mut self, id: u64, now_ms: u64) {
        self.id = id;
        self.began_ms = now_ms;
        self.is_loading = false;
        self.is_vetted = false;
    }

    pub fn has_been_in_step(&self) -> bool {
        self.has_been_in_step
    }

    pub fn note_in_step(&mut self) {
        self.has_been_in_step = true;
    }

    pub fn note_vetted(&mut self) {
        self.is_vetted = true;
    }

    pub fn note_stopping(&mut self) {
        self.is_stopping = true;
    }

    pub fn distrust_copy(&mut self) {
        self.has_lost_writes = true;
        self.end_at_start = LogEnd::UNKNOWN;
    }

    pub fn trust_copy(&mut self) {
        self.has_lost_writes = false;
    }
}
