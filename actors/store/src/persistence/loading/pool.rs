//! The pool of loading workers.
//!
//! Keys and records are batched for each worker. A record that needs the shards of several workers runs on the reader, after the
//! workers have caught up and handed over their shards. The reader keeps them for a while, because such records usually come in
//! runs.

use super::worker::{BatchedKey, BatchedRecord, HugeKey, LoadBatch, LoadWorker, WorkerMessage};
use super::{LoadContext, RecoveryError};
use crate::shard::placement::place;
use simurgh_kernel::core::{Core, abort_on_panic};
use simurgh_kernel::lock::Lock;
use simurgh_kernel::sync::{mpsc, oneshot};
use simurgh_protocol::command::{Command, CommandTraits, DataCommand};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::resp::Range;
use simurgh_protocol::{Args, ShardSet, planted};
use simurgh_storage::Shard;
use simurgh_storage::rdb::read::RawKey;
use std::sync::Arc;

/// A batch is sent when it reaches this many bytes or items.
const BATCH_BYTES: usize = 256 << 10;
const BATCH_ITEMS: usize = 4096;
/// Batches that wait for a worker.
const QUEUE: usize = 4;
/// How many records in a row must need one worker only before the workers get their shards back.
const ALONE: u32 = 1000;

/// A value or record of this size is not copied into a batch.
const HUGE_BYTES: usize = 4 << 20;

/// The error that stopped a worker.
pub(super) type WorkerFailure = Arc<Lock<Option<RecoveryError>>>;

/// The workers.
pub(crate) struct WorkerPool {
    context: Arc<LoadContext>,
    cores: Vec<Core>,
    queues: Vec<mpsc::Sender<WorkerMessage>>,
    /// The batch of each worker that is being filled.
    batches: Vec<LoadBatch>,
    /// The shards of each worker.
    masks: Vec<ShardSet>,
    /// Set while the reader has all shards, with the number of one-worker records left before it returns them.
    alone: Option<(LoadWorker, u32)>,
    failure: WorkerFailure,
}

impl WorkerPool {
    /// Starts the workers, at most one for each shard.
    pub fn start(context: &Arc<LoadContext>, workers: usize) -> Result<Self, RecoveryError> {
        let workers = workers.clamp(1, context.layout.shards);
        let mut pool = Self {
            context: context.clone(),
            cores: Vec::new(),
            queues: Vec::new(),
            batches: (0..workers).map(|_| LoadBatch::default()).collect(),
            masks: vec![ShardSet::EMPTY; workers],
            alone: None,
            failure: WorkerFailure::default(),
        };
        for index in 0..workers {
            let core = Core::start("load", index).map_err(RecoveryError::Thread)?;
            let (queue, jobs) = mpsc::channel(QUEUE);
            let worker = LoadWorker::new(context, workers);
            let failure = pool.failure.clone();
            core.spawn(abort_on_panic(async move { worker.run(jobs, failure).await }));
            pool.cores.push(core);
            pool.queues.push(queue);
        }
        for shard in 0..context.layout.shards {
            pool.masks[shard % workers].insert(shard);
        }
        Ok(pool)
    }

    /// Hands the shards to the workers.
    pub async fn deal_out(&mut self, shards: Vec<Shard>) -> Result<(), RecoveryError> {
        let workers = self.queues.len();
        let mut shares: Vec<Vec<Shard>> = (0..workers).map(|_| Vec::new()).collect();
        for (index, shard) in shards.into_iter().enumerate() {
            shares[index % workers].push(shard);
        }
        for (index, share) in shares.into_iter().enumerate() {
            self.send(index, WorkerMessage::Return(share)).await?;
        }
        Ok(())
    }

    /// Takes the shards back, when everything sent before is done.
    pub async fn gather(&mut self) -> Result<Vec<Shard>, RecoveryError> {
        if let Some((worker, _)) = self.alone.take() {
            return Ok(worker.into_shards());
        }
        let mut answers = Vec::new();
        for index in 0..self.queues.len() {
            self.send_batch(index).await?;
            let (answer, share) = oneshot::channel();
            self.send(index, WorkerMessage::Lend(answer)).await?;
            answers.push(share);
        }
        let mut shards = Vec::new();
        for answer in answers {
            shards.extend(answer.await.map_err(|_| self.take_failure())?);
        }
        shards.sort_by_key(Shard::index);
        Ok(shards)
    }

    /// Lets a worker make a refit of the gathered shards. The reader's thread must go on answering.
    pub(super) async fn refit(&mut self, shards: Vec<Shard>) -> Result<Vec<Shard>, RecoveryError> {
        let (answer, refitted) = oneshot::channel();
        self.send(0, WorkerMessage::Refit(shards, answer)).await?;
        refitted.await.map_err(|_| self.take_failure())
    }

    /// Returns the shards to the workers if the reader has them.
    pub async fn resume(&mut self) -> Result<(), RecoveryError> {
        if self.alone.is_some() {
            let shards = self.gather().await?;
            self.deal_out(shards).await?;
        }
        Ok(())
    }

    /// A worker with all shards, once everything sent before is done.
    pub(super) async fn all_shards(&mut self) -> Result<&mut LoadWorker, RecoveryError> {
        let mut worker = LoadWorker::new(&self.context, 1);
        worker.take(self.gather().await?);
        Ok(&mut self.alone.insert((worker, Knob::LoadAlone.or(ALONE))).0)
    }

    /// Sends the open batches, so that a batch holds items of one file only.
    pub async fn flush(&mut self) -> Result<(), RecoveryError> {
        for index in 0..self.queues.len() {
            self.send_batch(index).await?;
        }
        Ok(())
    }

    /// Reserves room for `keys` keys in a database.
    pub async fn expect(&mut self, database: usize, keys: usize) -> Result<(), RecoveryError> {
        for index in 0..self.queues.len() {
            self.send_batch(index).await?;
            self.send(index, WorkerMessage::Expect { database, keys }).await?;
        }
        Ok(())
    }

    /// Queues a key of a snapshot. A huge one is returned for [`WorkerPool::insert_huge`], which does not copy it.
    pub(super) async fn insert(&mut self, raw: RawKey<'_>, path: &Arc<str>) -> Result<Option<HugeKey>, RecoveryError> {
        if let Some(slice) = &raw.slice {
            self.all_shards().await?.insert_slice(&raw, slice, path)?;
            return self.resume().await.map(|()| None);
        }
        let key = self.context.layout.hasher.key(&raw.key);
        let shard = self.context.layout.shard_of(&key);
        let index = shard % self.queues.len();
        let batch = &mut self.batches[index];
        let entry = BatchedKey {
            hash: key.hash,
            start: batch.bytes.len(),
            key: raw.key.len(),
            value: raw.value.len(),
            shard,
            database: raw.database,
            kind: raw.kind,
            expire_at_ms: raw.expire_at_ms,
            access: raw.access,
            offset: raw.offset,
        };
        if raw.value.len() >= Knob::SharedString.or(HUGE_BYTES) {
            return Ok(Some(HugeKey { entry, key: raw.key.into_owned() }));
        }
        batch.path.get_or_insert_with(|| path.clone());
        batch.bytes.extend_from_slice(&raw.key);
        batch.bytes.extend_from_slice(raw.value);
        batch.entries.push(entry);
        if batch.bytes.len() >= BATCH_BYTES || batch.entries.len() >= Knob::LoadBatch.or(BATCH_ITEMS) {
            self.send_batch(index).await?;
        }
        Ok(None)
    }

    /// Queues a key whose value is the end of `bytes`.
    pub(super) async fn insert_huge(
        &mut self,
        key: HugeKey,
        bytes: Vec<u8>,
        path: &Arc<str>,
    ) -> Result<(), RecoveryError> {
        let index = key.entry.shard % self.queues.len();
        self.send_batch(index).await?;
        self.send(index, WorkerMessage::BuildHuge { key: Box::new(key), bytes, path: path.clone() }).await
    }

    /// Queues or runs a record.
    pub async fn run(
        &mut self,
        command: DataCommand,
        args: &Args<'_>,
        database: u32,
        offset: u64,
        path: &Arc<str>,
    ) -> Result<(), RecoveryError> {
        let placement = place(Command::Data(command), args, &self.context.layout);
        let (first_hash, shards) = (placement.first_hash(), placement.shards());
        let index = shards.iter().next().unwrap_or(0) % self.queues.len();
        let bytes: usize = args.from(0).map(<[u8]>::len).sum();
        // A huge record runs here, because a batch would copy it.
        let has_one_worker = !shards.is_empty() && self.masks[index].covers(shards) && bytes < HUGE_BYTES;
        // Only the value tells which other keys the rules of a time series write.
        let has_one_worker = has_one_worker && !Command::Data(command).has(CommandTraits::REACHES_PARTNERS);
        let record = BatchedRecord { command, database, offset, first_hash, arguments: 0..args.len() };
        match &mut self.alone {
            Some((_, 0)) if has_one_worker => self.resume().await?,
            Some((worker, left)) => {
                *left = if has_one_worker { *left - 1 } else { Knob::LoadAlone.or(ALONE) };
                return worker.run_record(&record, args, path);
            }
            None if has_one_worker => {}
            None => return self.all_shards().await?.run_record(&record, args, path),
        }
        // Offsets in a batch are 32 bits wide, as in a record; so a large one begins a batch.
        if bytes >= BATCH_BYTES {
            self.send_batch(index).await?;
        }
        let batch = &mut self.batches[index];
        batch.path.get_or_insert_with(|| path.clone());
        let first = batch.ranges.len();
        for word in args.from(0) {
            let start = batch.bytes.len() as u32;
            batch.ranges.push(Range { start, length: word.len() as u32 });
            batch.bytes.extend_from_slice(word);
        }
        planted!(ForgottenTimeToLive, {
            for time in args.from(0).skip_while(|word| !word.eq_ignore_ascii_case(b"PXAT")).skip(1) {
                batch.ranges.truncate(batch.ranges.len().saturating_sub(2));
                batch.bytes.truncate(batch.bytes.len() - time.len());
            }
        });
        batch.records.push(BatchedRecord { arguments: first..batch.ranges.len(), ..record });
        if batch.bytes.len() >= BATCH_BYTES || batch.records.len() >= Knob::LoadBatch.or(BATCH_ITEMS) {
            self.send_batch(index).await?;
        }
        Ok(())
    }

    async fn send_batch(&mut self, index: usize) -> Result<(), RecoveryError> {
        if self.batches[index].is_empty() {
            return Ok(());
        }
        let batch = std::mem::take(&mut self.batches[index]);
        self.send(index, WorkerMessage::Build(batch)).await
    }

    async fn send(&mut self, index: usize, job: WorkerMessage) -> Result<(), RecoveryError> {
        if self.queues[index].send(job).await.is_ok() { Ok(()) } else { Err(self.take_failure()) }
    }

    /// The error of the worker that has ended.
    fn take_failure(&self) -> RecoveryError {
        let failure = self.failure.lock().take();
        failure.expect("a worker that ends while it has a queue says why")
    }
}

impl Drop for WorkerPool {
    /// Each thread ends after its current batch.
    fn drop(&mut self) {
        self.cores.iter().for_each(Core::stop);
    }
}
