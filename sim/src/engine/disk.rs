//! The model engine on a simulated disk. Its records are one file, which each batch replaces at once and durably. So they are
//! copied, wiped and damaged with the other files. A batch meets the disk's stalls, its errors and its lack of room.

use std::cell::Cell;
use std::sync::{Arc, Mutex, PoisonError};

use simurgh_engines::{ApplyFault, Batch, BatchBuilder, Engine, Error, KeyRange, ModelDisk, Records, View};
use simurgh_storage::cold::Root;
use simurgh_system::EngineOpener;
use simurgh_system::offline::ENGINE_FOLDER;
use xxhash_rust::xxh3::xxh3_64;

use crate::disk::{BatchFailure, INJECTED, Platter};
use crate::random::SeededRandom;
use crate::tally;

thread_local! {
    static IS_JUDGING: Cell<bool> = const { Cell::new(false) };
    static WALKS: Cell<u64> = const { Cell::new(0) };
}

/// How often a judge has read an engine. The server counts those reads among its own.
pub fn judges_walks() -> u64 {
    WALKS.get()
}

/// Runs a judge, whose reads never fail.
pub fn without_faults<R>(judge: impl FnOnce() -> R) -> R {
    WALKS.set(WALKS.get() + 1);
    let was_judging = IS_JUDGING.replace(true);
    let result = judge();
    IS_JUDGING.set(was_judging);
    result
}

/// How often an engine fails: once in so many calls, or never for 0.
#[derive(Debug)]
pub struct EngineFaults {
    /// The rate for reads.
    pub reads_one_in: u64,
    /// The rate for batches.
    pub batches_one_in: u64,
    /// Draws which call fails.
    pub random: SeededRandom,
}

/// The faults of a running node, which its timeline changes.
pub type SharedFaults = Arc<Mutex<EngineFaults>>;

/// Whether a call fails whose rate is `one_in`, and a random bit for how.
fn draw(faults: &SharedFaults, one_in: fn(&EngineFaults) -> u64) -> Option<bool> {
    let mut faults = faults.lock().unwrap_or_else(PoisonError::into_inner);
    let one_in = one_in(&faults);
    (one_in > 0 && !IS_JUDGING.get() && faults.random.chance(one_in)).then(|| faults.random.chance(2))
}

fn injected() -> Error {
    Error::Io(INJECTED.to_owned())
}

/// Opens the engines of a disk.
pub fn opener(platter: Platter, faults: SharedFaults) -> EngineOpener {
    Arc::new(move |_, folder, _| {
        let (path, model) = (format!("{folder}/records"), ModelDisk::default());
        let engine = model.open()?;
        if let Some(bytes) = platter.get(&path) {
            engine.apply(&decode(&bytes).ok_or_else(|| Error::Damaged("its checksum is wrong".to_owned()))?)?;
        }
        Ok(Arc::new(SimEngine { engine, model, platter: platter.clone(), path, faults: faults.clone() }))
    })
}

/// The root of the engine in the folder of an append-only file, if it has one.
pub fn root_in(platter: &Platter, folder: &str) -> Option<Root> {
    let engine = ModelDisk::default().open().ok()?;
    engine.apply(&decode(&platter.get(&format!("{folder}/{ENGINE_FOLDER}/records"))?)?).ok()?;
    Root::read(&*engine.view().ok()?).ok()?
}

fn encode(model: &ModelDisk) -> Vec<u8> {
    let mut bytes = Vec::new();
    for part in model.records().iter().flat_map(|(key, value)| [key, value]) {
        bytes.extend_from_slice(&(part.len() as u32).to_le_bytes());
        bytes.extend_from_slice(part);
    }
    bytes.extend_from_slice(&xxh3_64(&bytes).to_le_bytes());
    bytes
}

fn decode(bytes: &[u8]) -> Option<Batch> {
    let (mut rest, _) = bytes.split_last_chunk().filter(|(rest, sum)| xxh3_64(rest).to_le_bytes() == **sum)?;
    let mut next = || {
        let (length, behind) = rest.split_first_chunk()?;
        let part;
        (part, rest) = behind.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        Some(part.to_vec())
    };
    let mut batch = BatchBuilder::default();
    while let Some(key) = next() {
        batch.put(key, next()?);
    }
    batch.finish().ok()
}

struct SimEngine {
    engine: Arc<dyn Engine>,
    model: ModelDisk,
    platter: Platter,
    path: String,
    faults: SharedFaults,
}

impl SimEngine {
    /// A fault of the engine itself, or else of its disk.
    fn draw_failure(&self, batch: &Batch) -> Option<BatchFailure> {
        if let Some(is_kept) = draw(&self.faults, |faults| faults.batches_one_in) {
            return Some(BatchFailure { error: std::io::Error::other(INJECTED), is_kept });
        }
        let lengths =
            batch.changes().iter().map(|change| change.key.len() + change.value.as_ref().map_or(0, bytes::Bytes::len));
        self.platter.write_batch(lengths.sum()).err()
    }
}

impl Engine for SimEngine {
    fn view(&self) -> Result<Arc<dyn View>, Error> {
        Ok(Arc::new(SimView { view: self.engine.view()?, faults: self.faults.clone() }))
    }

    fn apply(&self, batch: &Batch) -> Result<(), Error> {
        let fault = self.draw_failure(batch).map(|BatchFailure { error, is_kept }| {
            let error = Error::from(error);
            tally::reach(if is_kept { "an engine kept a batch that failed" } else { "an engine lost a batch" });
            if is_kept { ApplyFault::FailAndKeep(error) } else { ApplyFault::FailAndLose(error) }
        });
        self.model.set_next_apply(fault);
        let outcome = self.engine.apply(batch);
        self.platter.put(&self.path, &encode(&self.model));
        outcome
    }

    fn disk_bytes(&self) -> Result<u64, Error> {
        self.engine.disk_bytes()
    }
}

struct SimView {
    view: Arc<dyn View>,
    faults: SharedFaults,
}

impl SimView {
    fn check(&self) -> Result<(), Error> {
        draw(&self.faults, |faults| faults.reads_one_in).map_or(Ok(()), |_| {
            tally::reach("a read of an engine failed");
            Err(injected())
        })
    }
}

impl View for SimView {
    fn get(&self, key: &[u8]) -> Result<Option<bytes::Bytes>, Error> {
        self.check().and_then(|()| self.view.get(key))
    }

    fn scan(&self, range: &KeyRange, bytes_max: usize) -> Result<Records, Error> {
        self.check().and_then(|()| self.view.scan(range, bytes_max))
    }
}
