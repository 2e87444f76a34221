//! The thread that merges runs.
//!
//! A merge stores a new version after each table. So it needs little spare room, and a stop or a failure costs it one table.

use super::cursor::{MergeStep, Merged, Reading};
use super::tree::Tree;
use super::version::{Piece, Run, Version};
use super::{policy, quarantine};
use crate::contract::EngineStatus;
use crate::error::{Error, Result};
use crate::range::KeyRange;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// The pause after a merge has failed.
const REST: Duration = Duration::from_secs(2);
/// A smaller table is written again, so that tables do not pile up.
const STAYING_BYTES_MIN: u64 = 512 << 10;
/// A merge that drops records writes nothing for them. After so many bytes of those it frees their tables all the same.
const DROPPED_BYTES_MAX: usize = 64 << 20;

pub(super) struct Merger {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

struct Shared {
    tree: Arc<Tree>,
    state: Mutex<State>,
    /// The state or the version has changed.
    changed: Condvar,
    is_stopping: AtomicBool,
}

#[derive(Default)]
struct State {
    /// How often a merge of all runs was asked for, and how many of those requests are met.
    asked: u64,
    met: u64,
    is_merging: bool,
    failure: Option<Error>,
}

impl Merger {
    pub fn start(tree: Arc<Tree>) -> Result<Self> {
        let shared =
            Arc::new(Shared { tree, state: Mutex::default(), changed: Condvar::new(), is_stopping: false.into() });
        let own = Arc::clone(&shared);
        Ok(Self { shared, thread: Some(thread::Builder::new().name("merger".to_owned()).spawn(move || own.run())?) })
    }

    pub fn wake(&self) {
        self.shared.notify(|_| ());
    }

    pub fn ask_for_all(&self) {
        self.shared.notify(|state| state.asked += 1);
    }

    /// Waits while merges are far behind. If they fail, batches go on, because a batch may delete what makes them fail.
    pub fn wait_for_room(&self) {
        let is_behind =
            |state: &mut State| state.failure.is_none() && self.shared.tree.version().runs.len() >= policy::RUNS_MAX;
        self.wake();
        drop(self.shared.changed.wait_while(self.shared.state(), is_behind));
    }

    pub fn status(&self) -> EngineStatus {
        let state = self.shared.state();
        EngineStatus {
            is_compacting: state.asked > state.met,
            is_merging: state.is_merging || self.shared.due(&state).is_some(),
            merge_failure: state.failure.clone(),
            ..EngineStatus::default()
        }
    }
}

impl Drop for Merger {
    fn drop(&mut self) {
        self.shared.notify(|_| self.shared.is_stopping.store(true, Relaxed));
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

fn sizes_of(runs: &[Run]) -> Vec<u64> {
    runs.iter().map(|run| run.size().bytes).collect()
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn notify(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state());
        self.changed.notify_all();
    }

    fn due(&self, state: &State) -> Option<(Arc<Version>, Range<usize>)> {
        let version = self.tree.version();
        let runs =
            if state.asked > state.met { Some(0..version.runs.len()) } else { policy::due(&sizes_of(&version.runs)) };
        runs.filter(|_| !self.tree.awaits_adoption()).map(|runs| (version, runs))
    }

    fn run(&self) {
        let mut state = self.state();
        while !self.is_stopping.load(Relaxed) {
            let Some((version, runs)) = self.due(&state) else {
                state.failure = None;
                state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
                continue;
            };
            let asked = state.asked;
            state.is_merging = true;
            drop(state);
            // Batches wait for this thread, so it must outlive a panic of the library.
            let outcome = catch_unwind(AssertUnwindSafe(|| self.merge(version, runs)));
            let outcome = outcome.unwrap_or_else(|_| Err(Error::Io("a merge has panicked".to_owned())));
            state = self.state();
            (state.is_merging, state.failure) = (false, outcome.clone().err());
            if outcome == Ok(true) {
                state.met = asked;
            }
            self.changed.notify_all();
            if outcome.is_err() {
                let rest = self.changed.wait_timeout_while(state, REST, |_| !self.is_stopping.load(Relaxed));
                state = rest.unwrap_or_else(PoisonError::into_inner).0;
            }
        }
    }

    /// Returns false if the merge has ended early, without a failure.
    fn merge(&self, version: Arc<Version>, runs: Range<usize>) -> Result<bool> {
        let mut merge = Merge {
            shared: self,
            inputs: version.runs[runs.clone()].iter().map(|run| run.id).collect(),
            output: None,
            has_oldest: runs.end == version.runs.len(),
            last_removal: version.last_removal,
            rest: KeyRange::all(),
        };
        // Held for the whole merge, it would keep every input on the disk.
        drop(version);
        while !merge.rest.is_empty() {
            if !merge.step()? {
                return Ok(false);
            }
            self.notify(|state| state.failure = None);
            // New batches must not wait for the end of a long merge.
            let version = self.tree.version();
            let newer = version.runs.iter().take_while(|run| !merge.has(run)).count();
            if let Some(runs) =
                policy::due_among_newest(&sizes_of(&version.runs[..newer])).filter(|_| !merge.rest.is_empty())
                && !self.merge(version, runs)?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// The output has the keys before `rest`, and the inputs have the others.
struct Merge<'a> {
    shared: &'a Shared,
    inputs: Vec<u64>,
    output: Option<u64>,
    /// No run is older than the inputs, so tombstones hide nothing.
    has_oldest: bool,
    last_removal: u64,
    rest: KeyRange,
}

impl Merge<'_> {
    fn has(&self, run: &Run) -> bool {
        self.inputs.contains(&run.id) || self.output == Some(run.id)
    }

    /// Writes one table, and stores it. Returns false if the merge must end.
    fn step(&mut self) -> Result<bool> {
        let (tree, version) = (&self.shared.tree, self.shared.tree.version());
        let inputs: Vec<Run> = version.runs.iter().filter(|run| self.inputs.contains(&run.id)).cloned().collect();
        let range = self.rest.clone();
        let mut merged = Merged::new(&inputs, &range, Reading::Whole);
        let (pieces, rest) = match self.write_table(&version, &mut merged) {
            Ok(Some(written)) => written,
            Ok(None) => return Ok(false),
            Err(error) => {
                let Some((place, piece)) = merged.damaged() else { return Err(error) };
                return if quarantine::set_aside(tree, inputs[place].id, piece)? { Ok(true) } else { Err(error) };
            }
        };
        let done = KeyRange::new(range.start().clone(), rest.start().clone());
        self.rest = rest;
        tree.change(|version| self.install(version, &done, pieces))
    }

    /// Returns the new pieces and the keys behind them, or `None` if the engine closes.
    fn write_table(&self, version: &Version, merged: &mut Merged<'_>) -> Result<Option<(Vec<Piece>, KeyRange)>> {
        let size = version.runs.iter().filter(|run| self.has(run)).map(Run::size).sum();
        let mut writer = self.shared.tree.writer(size);
        let may_stay = |piece: &Piece| {
            let has_waste = !piece.is_whole() || (self.has_oldest && piece.table.has_tombstones());
            !has_waste && piece.table.is_compressed() && piece.table.size().bytes >= STAYING_BYTES_MIN
        };
        let (mut pieces, mut dropped_bytes) = (Vec::new(), 0);
        while let Some(step) = merged.next_step(may_stay)? {
            if self.shared.is_stopping.load(Relaxed) {
                return Ok(None);
            }
            let mut record = match step {
                MergeStep::Record(record) => record,
                MergeStep::Piece(piece) => {
                    let (written, rest) = (writer.finish()?, KeyRange::starting_at(piece.range.end().clone()));
                    let has_written = written.is_some();
                    pieces.extend(written.into_iter().chain([piece]));
                    if has_written {
                        return Ok(Some((pieces, rest)));
                    }
                    continue;
                }
            };
            let key = record.key.user_key.clone();
            record.key.seqno = 0;
            let is_needed = !record.key.is_tombstone()
                || !self.has_oldest
                || version.quarantine.iter().any(|piece| piece.range.contains(&key));
            let written = if is_needed { writer.write(record)? } else { None };
            dropped_bytes += merged.take_dropped_bytes();
            if written.is_some() || dropped_bytes >= DROPPED_BYTES_MAX {
                pieces.extend(written.into_iter().chain(writer.finish()?));
                return Ok(Some((pieces, KeyRange::starting_at([key.as_slice(), &[0]].concat()))));
            }
        }
        pieces.extend(writer.finish()?);
        Ok(Some((pieces, KeyRange::starting_at(self.rest.end().clone()))))
    }

    /// Returns false if a range was removed meanwhile, because the pieces may have its records.
    fn install(&mut self, version: &mut Version, done: &KeyRange, pieces: Vec<Piece>) -> bool {
        if version.last_removal != self.last_removal {
            return false;
        }
        let place = version.runs.iter().take_while(|run| !self.has(run)).count();
        if version.runs.get(place).is_none_or(|run| self.output != Some(run.id)) {
            self.output = Some(version.number);
            version.runs.insert(place, Run { id: version.number, pieces: [].into() });
        }
        version.runs[place].replace(done, pieces);
        let inputs = version.runs.iter_mut().filter(|run| self.inputs.contains(&run.id));
        inputs.for_each(|run| run.replace(done, Vec::new()));
        true
    }
}
