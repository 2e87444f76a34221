//! A loading worker: builds keys and runs records for its own shards.

use super::cache::LoadCache;
use super::pool::WorkerFailure;
use super::skipped::RecordPlace;
use super::{LoadContext, RecoveryError};
use simurgh_kernel::sync::{mpsc, oneshot};
use simurgh_kernel::{core, time};
use simurgh_protocol::command::{Command, CommandTraits, DataCommand, KeyFlags, Origin, each_key};
use simurgh_protocol::resp::Range;
use simurgh_protocol::{Args, Reply};
use simurgh_storage::cold::{LoadError, Need, SortedKey};
use simurgh_storage::paged::SortedRecords;
use simurgh_storage::rdb::read::{RawKey, ReadError, build_value, refused};
use simurgh_storage::rdb::slice::ValueSlice;
use simurgh_storage::rdb::value::huge::read_huge_value;
use simurgh_storage::rdb::value::{LoadOptions, LoadedValue};
use simurgh_storage::rdb::write::Access;
use simurgh_storage::rdb::{TYPE_MODULE, TYPE_STRING};
use simurgh_storage::residence::each_needed_key;
use simurgh_storage::series::may_have_partners;
use simurgh_storage::shrinking::Loading;
use simurgh_storage::values::codec::cursor::RdbFault;
use simurgh_storage::{Context, Database, Edit, Effects, Key, Random, Shard, Shards};
use std::sync::Arc;

/// The prefetch distance, in keys.
const AHEAD: usize = 12;

/// A message to a worker.
pub(super) enum WorkerMessage {
    /// Apply this batch.
    Build(LoadBatch),
    /// Build this key from the end of these bytes.
    BuildHuge { key: Box<HugeKey>, bytes: Vec<u8>, path: Arc<str> },
    /// Reserve room for this many keys, counted over all shards.
    Expect { database: usize, keys: usize },
    /// Hand the shards over.
    Lend(oneshot::Sender<Vec<Shard>>),
    /// Shrink the data of all these shards anew, and hand them back.
    Refit(Vec<Shard>, oneshot::Sender<Vec<Shard>>),
    /// Take these shards.
    Return(Vec<Shard>),
}

/// Keys of a snapshot or records of an append-only file, in order.
#[derive(Default)]
pub(super) struct LoadBatch {
    /// The file that they come from.
    pub path: Option<Arc<str>>,
    pub bytes: Vec<u8>,
    pub entries: Vec<BatchedKey>,
    pub ranges: Vec<Range>,
    pub records: Vec<BatchedRecord>,
}

impl LoadBatch {
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty() && self.records.is_empty()
    }
}

/// A key and its value, which are adjacent in the batch's bytes.
pub(super) struct BatchedKey {
    pub hash: u64,
    pub start: usize,
    pub key: usize,
    pub value: usize,
    pub shard: usize,
    pub database: u32,
    pub kind: u8,
    pub expire_at_ms: Option<i64>,
    pub access: Access,
    pub offset: u64,
}

/// A key whose value stays in the reader's buffer.
pub(super) struct HugeKey {
    pub entry: BatchedKey,
    pub key: Vec<u8>,
}

/// A record: its arguments are ranges of the batch.
pub(super) struct BatchedRecord {
    pub command: DataCommand,
    pub database: u32,
    pub offset: u64,
    pub first_hash: Option<u64>,
    pub arguments: std::ops::Range<usize>,
}

/// Every `stride`th shard.
struct WorkerShards {
    shards: Vec<Shard>,
    stride: usize,
}

impl Shards for WorkerShards {
    fn shard(&mut self, index: usize) -> &mut Shard {
        &mut self.shards[index / self.stride]
    }
}

pub(super) fn access_field(context: &LoadContext, saved: Access, wall_ms: i64) -> u32 {
    let policy = context.storage.access;
    saved.field(policy, policy.clock_ms(wall_ms, &context.layout.turnover))
}

pub(super) fn load_options(context: &LoadContext) -> LoadOptions<'_> {
    let (packing, hasher) = (&context.live.storage.packing, &context.layout.hasher);
    LoadOptions { packing, hasher, string_bytes_max: simurgh_storage::LENGTH_MAX }
}

/// A worker.
pub(super) struct LoadWorker {
    /// Dropped before the context, which marks their memory as transient.
    share: WorkerShards,
    pub context: Arc<LoadContext>,
    reply: Reply,
    effects: Effects,
    random: Random,
    cache: LoadCache,
    _learns: Loading,
}

impl LoadWorker {
    /// One of `workers`.
    pub fn new(context: &Arc<LoadContext>, workers: usize) -> Self {
        let mut effects = Effects::default();
        effects.rules = effects.rules.with_engine(context.layout.tier.is_some());
        Self {
            context: context.clone(),
            share: WorkerShards { shards: Vec::new(), stride: workers },
            reply: Reply::default(),
            effects,
            random: Random::new(context.seed),
            _learns: Loading::begin(&context.layout.library),
            cache: LoadCache::new(context.live.config.max_memory_bytes, workers),
        }
    }

    /// Takes its shards.
    pub fn take(&mut self, shards: Vec<Shard>) {
        self.share.shards = shards;
    }

    /// Returns its shards.
    pub fn into_shards(self) -> Vec<Shard> {
        self.share.shards
    }

    /// Works until the queue ends or something cannot be built.
    pub async fn run(mut self, mut jobs: mpsc::Receiver<WorkerMessage>, failure: WorkerFailure) {
        while let Some(job) = jobs.recv().await {
            if let Err(error) = self.handle(job) {
                failure.lock().get_or_insert(error);
                return;
            }
            core::yield_now().await;
        }
    }

    fn handle(&mut self, job: WorkerMessage) -> Result<(), RecoveryError> {
        match job {
            WorkerMessage::Build(batch) => self.build(&batch)?,
            WorkerMessage::BuildHuge { key, bytes, path } => self.build_huge(&key, bytes, &path)?,
            WorkerMessage::Expect { database, keys } => self.expect(database, keys),
            // The receiver is gone if loading has ended meanwhile.
            WorkerMessage::Lend(answer) => _ = answer.send(std::mem::take(&mut self.share.shards)),
            WorkerMessage::Refit(mut shards, answer) => {
                self.context.layout.library.refit(&mut shards);
                let _ = answer.send(shards);
            }
            WorkerMessage::Return(shards) => self.take(shards),
        }
        self.share.shards.iter_mut().for_each(Shard::shrink_early_keys);
        Ok(())
    }

    fn expect(&mut self, database: usize, keys: usize) {
        // In a cluster the keys lie in only some of the slots.
        if self.context.layout.hasher.is_for_cluster() {
            return;
        }
        let all = self.context.layout.shards.max(1);
        for shard in &mut self.share.shards {
            shard.database_mut(database).reserve(keys / all);
        }
    }

    fn build(&mut self, batch: &LoadBatch) -> Result<(), RecoveryError> {
        let Some(path) = &batch.path else { return Ok(()) };
        let now_ms = time::wall_ms();
        for (index, entry) in batch.entries.iter().enumerate() {
            if let Some(ahead) = batch.entries.get(index + AHEAD) {
                self.share.shard(ahead.shard).database(ahead.database as usize).prefetch_bucket(ahead.hash);
            }
            let (key, rest) = batch.bytes[entry.start..].split_at(entry.key);
            let built = build_value(entry.kind, &rest[..entry.value], entry.offset, &load_options(&self.context));
            self.insert(entry, key, built, path, now_ms)?;
        }
        for record in &batch.records {
            let args = Args::new(&batch.bytes, &batch.ranges[record.arguments.clone()]);
            self.run_record(record, &args, path)?;
        }
        Ok(())
    }

    fn build_huge(
        &mut self,
        HugeKey { entry, key }: &HugeKey,
        bytes: Vec<u8>,
        path: &str,
    ) -> Result<(), RecoveryError> {
        let start = bytes.len() - entry.value;
        let built = read_huge_value(entry.kind, bytes, start, &load_options(&self.context));
        self.insert(entry, key, built.map_err(|refusal| refused(refusal, entry.offset)), path, time::wall_ms())
    }

    fn insert(
        &mut self,
        entry: &BatchedKey,
        key: &[u8],
        built: Result<LoadedValue<'_>, ReadError>,
        path: &str,
        now_ms: i64,
    ) -> Result<(), RecoveryError> {
        let value = match built {
            Ok(value) => value,
            Err(error) if error.is_empty_value() => {
                self.context.skipped.empty_key();
                return Ok(());
            }
            Err(error) => return Err(RecoveryError::Base { path: path.to_owned(), error }),
        };
        let key = Key { bytes: key, hash: entry.hash };
        let database = self.share.shard(entry.shard).database_mut(entry.database as usize);
        let failed = |error| RecoveryError::ColdKey { path: path.to_owned(), offset: entry.offset, error };
        database.load(&key, Need::Head).map_err(failed)?;
        if database.get(&key).is_some() {
            return Err(RecoveryError::Repeated { path: path.to_owned(), offset: entry.offset });
        }
        let access = access_field(&self.context, entry.access, now_ms);
        let built = value.into_entry(key.bytes, entry.expire_at_ms, access);
        if let Some(ties) = self.context.skipped.ties.as_ref().filter(|_| entry.kind == TYPE_MODULE) {
            ties.lock().note(entry.database, built.view());
        }
        database.insert_entry(&key, built);
        database.shrink_loaded(&key);
        self.context.layout.library.learn_now();
        Ok(())
    }

    /// Calls `with` for a key of the snapshot and its database. The worker has all shards.
    fn with_key<R>(
        &mut self,
        raw: &RawKey<'_>,
        path: &str,
        with: impl FnOnce(&mut Database, &Key<'_>) -> Result<R, LoadError>,
    ) -> Result<R, RecoveryError> {
        let key = self.context.layout.hasher.key(&raw.key);
        let database = self.share.shard(self.context.layout.shard_of(&key)).database_mut(raw.database as usize);
        with(database, &key).map_err(|error| RecoveryError::ColdKey {
            path: path.to_owned(),
            offset: raw.offset,
            error,
        })
    }

    /// Fails if the snapshot has had this key before.
    pub fn check_new(&mut self, raw: &RawKey<'_>, path: &str) -> Result<(), RecoveryError> {
        let exists = self.with_key(raw, path, |database, key| {
            database.load(key, Need::Head).map(|()| database.get(key).is_some())
        })?;
        if exists { Err(RecoveryError::Repeated { path: path.to_owned(), offset: raw.offset }) } else { Ok(()) }
    }

    /// Adds the next records of a huge collection that was sorted.
    pub fn insert_sorted(
        &mut self,
        raw: &RawKey<'_>,
        facts: SortedKey,
        records: &SortedRecords,
        path: &str,
    ) -> Result<(), RecoveryError> {
        self.with_key(raw, path, |database, key| database.append_sorted(key, facts, records))
    }

    /// Adds a slice of a huge collection to its key. The worker has all shards.
    pub fn insert_slice(&mut self, raw: &RawKey<'_>, slice: &ValueSlice, path: &str) -> Result<(), RecoveryError> {
        if slice.is_first {
            self.check_new(raw, path)?;
        }
        let (context, offset, path) = (&self.context, raw.offset, || path.to_owned());
        let (loading, hasher) = (load_options(context), &context.layout.hasher);
        let malformed = |refusal| RecoveryError::Base { path: path(), error: refused(refusal, offset) };
        let (key, failed) = (hasher.key(&raw.key), |error| RecoveryError::ColdKey { path: path(), offset, error });
        let database = self.share.shard(context.layout.shard_of(&key)).database_mut(raw.database as usize);
        database.load(&key, Need::Head).map_err(failed)?;
        let access = access_field(context, raw.access, time::wall_ms());
        if raw.kind == TYPE_STRING {
            if slice.is_first {
                database.insert_loaded(&key, LoadedValue::String([][..].into()), raw.expire_at_ms, access);
            }
            return database.append_text(&key, raw.value).map_err(failed);
        }
        let Some(elements) = slice.elements(raw.kind, raw.value, &loading).map_err(malformed)? else { return Ok(()) };
        if database.get(&key).is_none() {
            database.insert_loaded(&key, LoadedValue::Collection(elements), raw.expire_at_ms, access);
            if let Some((ties, entry)) =
                context.skipped.ties.as_ref().filter(|_| raw.kind == TYPE_MODULE).zip(database.get_plain(&key))
            {
                ties.lock().note(raw.database, entry);
            }
        } else if !database.append_slice(&key, &elements, &loading).map_err(failed)? {
            return Err(malformed(RdbFault::Repeated.into()));
        }
        // The nodes of later slices shrink as they are appended.
        if slice.is_first {
            database.shrink_loaded(&key);
        }
        context.layout.library.learn_now();
        match database.occupied(&key).filter(|_| slice.is_tail()).and_then(Edit::new) {
            Some(mut stream) => {
                ValueSlice::finish_stream(raw.kind, raw.value, &loading, &mut stream).map_err(malformed)
            }
            None => Ok(()),
        }
    }

    /// Runs a record as a command; one that fails is counted. Returns an error if a cold key cannot be read, unless it is
    /// damaged and the record can be left out.
    pub fn run_record(&mut self, record: &BatchedRecord, args: &Args<'_>, path: &str) -> Result<(), RecoveryError> {
        let (mut reply, mut is_left_out) = (std::mem::take(&mut self.reply), false);
        if !self.execute(record.command, args, record.database, record.first_hash, &mut reply) {
            match (self.effects.failed_load.take(), &self.context.outdated_keys) {
                (Some(error), Some(_)) if error.is_damage() => is_left_out = true,
                (Some(error), _) if error.is_damage() && record.command == DataCommand::TsMadd && args.len() > 4 => {
                    self.run_each_sample(record, args, path)?;
                }
                (Some(error), _) => self.leave_out(record, args, *error).map_err(|error| RecoveryError::ColdKey {
                    path: path.to_owned(),
                    offset: record.offset,
                    error,
                })?,
                (None, _) => {
                    let place = RecordPlace { path, offset: record.offset, database: record.database };
                    self.context.skipped.command(record.command.spec().name, args, place, reply.bytes());
                }
            }
        }
        self.note_outdated_keys(record, args, is_left_out);
        reply.truncate(0);
        self.context.layout.library.learn_now();
        self.reply = reply;
        self.context.layout.tier.iter().for_each(|tier| self.cache.trim(tier, &mut self.share.shards));
        Ok(())
    }

    /// Runs a TS.MADD that has failed before its first sample as one command for each, so that its sound series get theirs.
    fn run_each_sample(&mut self, record: &BatchedRecord, args: &Args<'_>, path: &str) -> Result<(), RecoveryError> {
        let single = BatchedRecord { first_hash: None, arguments: 0..0, ..*record };
        for at in (1..args.len().saturating_sub(2)).step_by(3) {
            let (words, mut start) = ([0, at, at + 1, at + 2].map(|index| args.at(index)), 0);
            let ranges = words.map(|word| {
                let length = word.len() as u32;
                start += length;
                Range { start: start - length, length }
            });
            self.run_record(&single, &Args::new(&words.concat(), &ranges), path)?;
        }
        Ok(())
    }

    /// Goes on without a record that has met `error`, by making the keys that it writes unreadable.
    ///
    /// Fails unless the error is damage. It also fails if that would cost a sound value, or if the record writes keys that it
    /// does not name in its own database, as far as that can be known.
    fn leave_out(&mut self, record: &BatchedRecord, args: &Args<'_>, error: LoadError) -> Result<(), LoadError> {
        let (spec, layout, number) = (record.command.spec(), &self.context.layout, record.database as usize);
        let mut named = Vec::new();
        let are_all_named =
            each_key(spec, args, |key| named.push(key)).is_ok() && spec.other_databases.words(args).next().is_none();
        let follows_rules = Command::Data(record.command).has(CommandTraits::REACHES_PARTNERS);
        let is_alone = named.len() == 1;
        named.retain(|key| !key.flags.contains(KeyFlags::RO));
        if !error.is_damage() || !are_all_named || named.is_empty() {
            return Err(error);
        }
        for position in named {
            let key = layout.hasher.key(args.at(position.index));
            let database = self.share.shard(layout.shard_of(&key)).database_mut(number);
            let replaces = position.flags.contains(KeyFlags::OW);
            if follows_rules
                && database.load_without_pages(&key, Need::Head).is_ok()
                && may_have_partners(database, &key)
            {
                return Err(error);
            }
            if !is_alone
                && !replaces
                && database.load_without_pages(&key, Need::ValueAtAnySize).is_ok()
                && database.get(&key).is_some()
            {
                return Err(error);
            }
            if database.set_outdated(&key, replaces)? {
                tracing::warn!(
                    "The key '{}' in database {number} gets IOERR until it is deleted or replaced, because its {} in the log \
                     cannot be replayed: {error}{}",
                    key.bytes[..key.bytes.len().min(128)].escape_ascii(),
                    spec.name.to_uppercase(),
                    if follows_rules {
                        ". If it is a series with rules, their destinations lack its latest samples"
                    } else {
                        ""
                    }
                );
            }
        }
        Ok(())
    }

    /// In a salvage, notes the keys of a record that `is_left_out`, or that names a key which is outdated already.
    fn note_outdated_keys(&self, record: &BatchedRecord, args: &Args<'_>, is_left_out: bool) {
        let Some(outdated) = &self.context.outdated_keys else { return };
        let (mut keys, place) = (Vec::new(), (record.database as usize, self.context.layout.databases));
        each_needed_key(Command::Data(record.command), args, place, |database, word, _| {
            keys.push((database as u32, args.at(word).to_vec()));
        });
        let mut outdated = outdated.lock();
        if is_left_out || keys.iter().any(|key| outdated.contains(key)) {
            outdated.extend(keys);
        }
    }

    /// Runs a command whose arity and database were checked. Returns whether it succeeded.
    pub fn execute(
        &mut self,
        command: DataCommand,
        args: &Args<'_>,
        database: u32,
        first_hash: Option<u64>,
        reply: &mut Reply,
    ) -> bool {
        let context = &self.context;
        let mut discarded = Vec::new();
        let mut cx = Context {
            reply,
            effects: &mut self.effects,
            database: database as usize,
            now_ms: time::wall_ms(),
            settings: &context.storage,
            layout: &context.layout,
            random: &mut self.random,
            first_hash,
            no_touch: false,
            origin: Origin::Replay,
            discarded: &mut discarded,
            copy: None,
            shards: &mut self.share,
        };
        let succeeded = simurgh_storage::execute(command, &mut cx, args, None);
        self.effects.clear();
        succeeded
    }
}
