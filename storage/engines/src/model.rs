//! The simulator's engine: an ordered map in memory, with faults that the caller chooses.
//!
//! It draws nothing and waits for nothing. The simulator adds delays around the calls.

use crate::batch::Batch;
use crate::contract::{Engine, View};
use crate::error::{Error, Result};
use crate::range::KeyRange;
use crate::records::{Collector, Records};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

/// What happens to a batch in place of a plain success.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ApplyFault {
    /// `apply` returns the error, and the batch is lost.
    FailAndLose(Error),
    /// `apply` returns the error, although the batch was stored.
    FailAndKeep(Error),
    /// The process [crashes](ModelDisk::crash) before the batch is stored.
    CrashAndLose,
    /// The process [crashes](ModelDisk::crash) after the batch is stored, and before `apply` can say so.
    CrashAndKeep,
}

/// The model's folder. It outlives the engines that are opened on it, and its clones are the same folder.
#[derive(Clone, Debug, Default)]
pub struct ModelDisk {
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// Views share the map. A batch copies it, without the bytes of keys and values, only if a view has this version.
    records: Arc<BTreeMap<Bytes, Bytes>>,
    /// The opening that holds the folder's lock.
    holder: Weak<Opening>,
    next_apply: Option<ApplyFault>,
    read_error: Option<Error>,
}

impl ModelDisk {
    /// Opens an engine. Returns [`Error::Locked`] while an earlier engine or one of its views is held, unless it
    /// crashed.
    pub fn open(&self) -> Result<Arc<dyn Engine>> {
        let mut state = self.state();
        if state.holder.strong_count() > 0 {
            return Err(Error::Locked);
        }
        let opening = Arc::new(Opening { disk: self.clone() });
        state.holder = Arc::downgrade(&opening);
        Ok(Arc::new(ModelEngine { opening }))
    }

    /// Ends the process that has the folder open: the lock is freed, and its engine and views only return errors.
    pub fn crash(&self) {
        self.state().holder = Weak::new();
    }

    /// Sets the fault of the next `apply` or step of `remove_range`, or takes it back with `None`.
    pub fn set_next_apply(&self, fault: Option<ApplyFault>) {
        self.state().next_apply = fault;
    }

    /// Makes every `get` and `scan` of every view return the error, until this is called with `None`.
    pub fn set_read_error(&self, error: Option<Error>) {
        self.state().read_error = error;
    }

    /// Returns what is stored, for a judge. It needs no lock and meets no fault.
    pub fn records(&self) -> Arc<BTreeMap<Bytes, Bytes>> {
        Arc::clone(&self.state().records)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn store(&mut self, batch: &Batch) {
        let records = Arc::make_mut(&mut self.records);
        for change in batch.changes() {
            match &change.value {
                Some(value) => records.insert(change.key.clone(), value.clone()),
                None => records.remove(&change.key),
            };
        }
    }
}

/// One opening of the folder, shared by the engine and its views.
#[derive(Debug)]
struct Opening {
    disk: ModelDisk,
}

impl Opening {
    /// Returns the folder's state, unless this opening has crashed.
    fn state(&self) -> Result<MutexGuard<'_, State>> {
        let state = self.disk.state();
        if std::ptr::eq(state.holder.as_ptr(), self) { Ok(state) } else { Err(crashed()) }
    }

    fn check_read(&self) -> Result<()> {
        self.state()?.read_error.clone().map_or(Ok(()), Err)
    }
}

fn crashed() -> Error {
    Error::Io("the simulated process has crashed".to_owned())
}

struct ModelEngine {
    opening: Arc<Opening>,
}

impl Engine for ModelEngine {
    fn view(&self) -> Result<Arc<dyn View>> {
        let records = Arc::clone(&self.opening.state()?.records);
        Ok(Arc::new(ModelView { records, opening: Arc::clone(&self.opening) }))
    }

    fn apply(&self, batch: &Batch) -> Result<()> {
        let mut state = self.opening.state()?;
        let fault = state.next_apply.take();
        if matches!(fault, None | Some(ApplyFault::FailAndKeep(_) | ApplyFault::CrashAndKeep)) {
            state.store(batch);
        }
        match fault {
            None => Ok(()),
            Some(ApplyFault::FailAndLose(error) | ApplyFault::FailAndKeep(error)) => Err(error),
            Some(ApplyFault::CrashAndLose | ApplyFault::CrashAndKeep) => {
                state.holder = Weak::new();
                Err(crashed())
            }
        }
    }

    fn disk_bytes(&self) -> Result<u64> {
        Ok(self.opening.state()?.records.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum())
    }
}

struct ModelView {
    records: Arc<BTreeMap<Bytes, Bytes>>,
    opening: Arc<Opening>,
}

impl View for ModelView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        self.opening.check_read()?;
        Ok(self.records.get(key).cloned())
    }

    fn scan(&self, range: &KeyRange, bytes_max: usize) -> Result<Records> {
        self.opening.check_read()?;
        let mut collector = Collector::new(range, bytes_max);
        for (key, value) in self.records.range::<[u8], _>(range.bounds()) {
            if !collector.offer(key, value) {
                break;
            }
        }
        Ok(collector.finish())
    }
}
