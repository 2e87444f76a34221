//! Reads append-only files or a snapshot and hands their contents to the workers. Changes nothing on the disk.

mod records;
mod sorting;

use super::attachment::attach_root;
use super::definitions::PendingDefinitions;
use super::delay::LoadDelay;
use super::origin::StreamOrigin;
use super::refit::{LoadStage, RefitRule};
use super::scripts::ReplayedScripts;
use super::skipped::RecordPlace;
use super::{Appended, KeySet, LoadContext, RecoveryError, WorkerPool, disk_error, length_of};
use crate::memory::transient::CopyGuard;
use crate::persistence::Store;
use crate::persistence::engine::{spill, spill_bytes, whole_bytes_max};
use crate::verdict::{Accepted, SnapshotAuthor, Verdict};
use simurgh_kernel::{core, time};
use simurgh_protocol::Args;
use simurgh_protocol::command::{Command, Lookup, check_arity};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::number::parse_i64;
use simurgh_storage::aof::manifest::{FileKind, Manifest, ManifestFile};
use simurgh_storage::aof::replay::{AofEnd, AofRecord, PrecedingFile};
use simurgh_storage::aof::seal::Sealer;
use simurgh_storage::aof::whole::FileChecksum;
use simurgh_storage::cold::EngineMarker;
use simurgh_storage::rdb::missing::MissingKey;
use simurgh_storage::rdb::read::{RawItem, RdbItem, RdbReader, ReadError, compressor, is_rdb};
use simurgh_storage::rdb::slice::Slicing;
use simurgh_storage::rdb::{CATALOG_FIELD, TYPE_MODULE};
use simurgh_storage::{Author, Shard};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Bytes that are read at once.
pub(crate) const PIECE: usize = 1 << 20;
/// A larger collection comes in slices, which take longer to build.
const WHOLE_BYTES_MAX: usize = 32 << 20;
/// The interval between progress lines.
const TELL_NS: u64 = 5_000_000_000;
/// The smallest key in a file. It bounds the announced number of keys by the file's length.
const KEY_BYTES_MIN: u64 = 4;
/// About what a key takes beside its bytes while it waits for a storage engine: its entry, and its place in the list of changes.
const KEY_MEMORY_BYTES: usize = 160;

/// The result of loading.
pub struct LoadedData {
    pub shards: Vec<Shard>,
    /// Position and checksum at the end of the last file.
    pub sealer: Option<Sealer>,
    /// How the last file ends.
    pub end: Option<AofEnd>,
    pub definitions: PendingDefinitions,
    pub origin: StreamOrigin,
    /// Length and sum of the last file.
    pub whole: FileChecksum,
    /// The warnings about skipped commands and keys.
    pub warnings: Vec<String>,
    /// The losses that the settings have accepted.
    pub verdict: Verdict,
    /// How many values of missing types are among them.
    pub left_out: u64,
    /// In a salvage, the keys of the records that damage has kept from running.
    pub outdated_keys: KeySet,
    /// Comes last, so that it outlives the shards.
    _copy: CopyGuard,
}

/// Applies files to shards.
pub struct Loader<'a> {
    pool: WorkerPool,
    store: &'a Arc<Store>,
    context: Arc<LoadContext>,
    scripts: ReplayedScripts,
    /// Bytes of the files that are loaded.
    done_bytes: u64,
    told_ns: u64,
    /// Keys that expired before this time are left out. Not set for a base, because later records may use them.
    pub expired_before_ms: Option<i64>,
    /// Records that begin at this byte of a file or later are checked and left out.
    pub records_end: u64,
    /// Nothing of a file is read from this byte on, because the log writer may add a seal there.
    pub file_end: u64,
    /// The file that the next one must continue.
    before: PrecedingFile,
    /// Length and checksum of the current file so far.
    read: FileChecksum,
    /// How the last file of records ends.
    end: Option<AofEnd>,
    origin: StreamOrigin,
    /// The libraries and index definitions loaded so far.
    pub definitions: PendingDefinitions,
    delay: LoadDelay,
    pub author: SnapshotAuthor,
    /// Another server has written the manifest.
    has_foreign_manifest: bool,
    /// What another server has appended to the current file.
    pub(crate) appended: Appended,
    /// With a storage engine, about how much memory the keys since the last spill take. `None` if they must stay in memory.
    unspilled_bytes: Option<usize>,
    sorting: Option<sorting::Sorting>,
    refits: RefitRule,
}

impl<'a> Loader<'a> {
    /// Begins to load into `shards`.
    pub async fn start(store: &'a Arc<Store>, shards: Vec<Shard>) -> Result<Self, RecoveryError> {
        let context = LoadContext::of(store);
        let container_bytes = context.live.settings.container.map(|container| container.limit_bytes);
        let workers = context.live.config.thread_count(core::available_cores(), container_bytes);
        let mut pool = WorkerPool::start(&context, workers)?;
        pool.deal_out(shards).await?;
        let refits = RefitRule::new(store.memory.startup_bytes(), context.live.config.max_memory_bytes as usize);
        Ok(Self {
            pool,
            store,
            refits,
            context,
            scripts: ReplayedScripts::default(),
            done_bytes: 0,
            told_ns: time::monotonic_ns(),
            expired_before_ms: None,
            records_end: u64::MAX,
            file_end: u64::MAX,
            before: PrecedingFile::Unknown,
            read: FileChecksum::default(),
            end: None,
            origin: StreamOrigin::default(),
            definitions: PendingDefinitions::of(store),
            delay: LoadDelay::default(),
            author: SnapshotAuthor::default(),
            has_foreign_manifest: false,
            appended: Appended::default(),
            unspilled_bytes: store.engine.as_ref().map(|_| 0),
            sorting: None,
        })
    }

    /// Waits for the workers and returns the result.
    pub async fn finish(mut self) -> Result<LoadedData, RecoveryError> {
        let mut shards = self.gather_fitted(LoadStage::Ended).await?;
        shards.iter_mut().for_each(simurgh_storage::Shard::page_changed_keys);
        let verdict = self.context.skipped.judge(Accepted::by(&self.context.live.settings))?;
        self.context.copy.complete();
        let warnings = self.context.skipped.warnings();
        warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        Ok(LoadedData {
            shards,
            sealer: self.before.sealer(),
            end: self.end,
            definitions: self.definitions,
            origin: self.origin,
            whole: self.read,
            warnings,
            verdict,
            left_out: self.context.skipped.missing_count(),
            outdated_keys: self.context.outdated_keys.as_ref().map(|keys| keys.lock().clone()).unwrap_or_default(),
            _copy: self.context.copy.clone(),
        })
    }

    /// Loads the files that a manifest names, each from where `path_of` says.
    pub async fn load_all(
        &mut self,
        manifest: &Manifest,
        path_of: impl Fn(&str) -> String,
    ) -> Result<(), RecoveryError> {
        let Some(last) = manifest.data_files().last() else { return Ok(()) };
        self.author.note_manifest(manifest);
        self.has_foreign_manifest = manifest.lineage.is_none();
        for file in manifest.data_files() {
            // The single file of an old server may be torn at its end; a base that was written as a whole may not.
            self.load(path_of(&file.name), file, file == last && file.whole.is_none()).await?;
        }
        match manifest.missing_bytes(self.before.sealer().map(|sealer| sealer.position())) {
            // Another program's records in place of ours: the position says nothing about them.
            Some(_) if self.before == PrecedingFile::Foreign => {
                tracing::warn!(
                    "{} was replaced or cut since the last stop: it lacks what this server wrote (endoffset in the manifest). \
                     If that was not intended, stop the server and put the whole file back",
                    path_of(&last.name)
                );
                Ok(())
            }
            Some(bytes) => Err(RecoveryError::Short { path: path_of(&last.name), bytes }),
            None => Ok(()),
        }
    }

    /// Loads one file; only the last may have a torn end.
    pub async fn load(&mut self, path: String, file: &ManifestFile, is_last: bool) -> Result<(), RecoveryError> {
        let disk = self.store.disk.clone();
        let Some(length) = length_of(disk.as_ref(), &path).await? else { return Err(RecoveryError::Missing { path }) };
        let length = length.min(self.file_end);
        tracing::info!(file = %path, bytes = length, "reading");
        self.read = FileChecksum::default();
        self.context.skipped.begin_file(&path);
        let front = disk.read_range(&path, 0, 16).await.map_err(disk_error(&path))?;
        if EngineMarker::begins(&front) {
            return self.load_engine(&path).await;
        }
        let mut offset = 0;
        // For a file of unknown format, the snapshot reader has the better error.
        let is_misnamed = file.name.ends_with(".rdb") && !matches!(front.first(), Some(b'*' | b'#'));
        if is_rdb(&front) || is_misnamed || compressor(&front).is_some() {
            offset = self.load_rdb(&path, length).await?;
        }
        if file.kind != FileKind::Increment && !file.name.contains(".base.") {
            self.author.note_single_file();
        }
        if offset < length || file.kind == FileKind::Increment {
            self.load_records(&path, file, offset..length, is_last).await?;
            // After a failed sync, only the page cache has the end of the last file, until recovery writes it again.
            if !is_last {
                disk.drop_cached(&path).await;
            }
        }
        self.pool.flush().await?;
        self.done_bytes += length;
        match file.whole {
            Some(written) if written != self.read => Err(RecoveryError::NotWhole { path, found: self.read, written }),
            Some(_) | None => Ok(()),
        }
    }

    /// Takes the keys of the engine's last checkpoint, all of them cold. `path` is its marker.
    async fn load_engine(&mut self, path: &str) -> Result<(), RecoveryError> {
        let (store, folder) = (self.store, path.rsplit_once('/').map_or(".", |(folder, _)| folder).to_owned());
        let bytes = store.disk.read_range(path, 0, EngineMarker::BYTES_MAX).await.map_err(disk_error(path))?;
        let mismatch = || RecoveryError::EngineMismatch { folder: format!("{folder}/engine") };
        let marker = EngineMarker::parse(&bytes).ok_or_else(mismatch)?;
        let Some(engine) = &store.engine else {
            return Err(RecoveryError::NeedsEngine { folder, engine: marker.engine });
        };
        let root = engine.root().filter(|root| root.token == marker.token).ok_or_else(mismatch)?;
        if let Some(&highest) = root.spaces.keys().last().filter(|highest| **highest >= store.layout.databases) {
            return Err(RecoveryError::EngineDatabases { folder, highest });
        }
        let mut shards = self.pool.gather().await?;
        attach_root(&mut shards, &store.layout, &engine.tier, &root)
            .map_err(|error| RecoveryError::Engine { folder, error })?;
        self.pool.deal_out(shards).await?;
        // The root names these spaces, so only a checkpoint may write to them.
        self.unspilled_bytes = None;
        let mut reader = self.begin_rdb().await?;
        self.feed_rdb(&mut reader, &root.header, &path.into(), 0).await
    }

    /// Counts a key or a record of so many bytes, and moves the keys to the storage engine when there are enough.
    async fn spill_after(&mut self, bytes: usize) -> Result<(), RecoveryError> {
        let (Some(engine), Some(unspilled)) = (&self.store.engine, &mut self.unspilled_bytes) else { return Ok(()) };
        *unspilled = unspilled.saturating_add(bytes).saturating_add(KEY_MEMORY_BYTES);
        if *unspilled < spill_bytes(&self.context.live.config) {
            return Ok(());
        }
        *unspilled = 0;
        let (mut shards, folder) = (self.pool.gather().await?, self.context.live.config.names.append_dir_name.clone());
        spill(self.store, engine, &mut shards).await.map_err(|error| RecoveryError::Engine { folder, error })?;
        self.pool.deal_out(shards).await
    }

    /// Takes the shards from the workers, after a refit if they have come out too large.
    async fn gather_fitted(&mut self, stage: LoadStage) -> Result<Vec<Shard>, RecoveryError> {
        let (shards, layout) = (self.pool.gather().await?, &self.context.layout);
        let before = layout.library.bytes_with(&shards);
        let is_due = self.refits.is_due(before, stage) || (layout.library.is_eager() && stage == LoadStage::Ended);
        if !is_due || !layout.library.is_on() || layout.tier.is_some() {
            return Ok(shards);
        }
        let shards = self.pool.refit(shards).await?;
        let after = layout.library.bytes_with(&shards);
        tracing::debug!(before, after, "shrunk the loaded data anew");
        self.refits.note_refit(before, after);
        Ok(shards)
    }

    async fn fit(&mut self, stage: LoadStage) -> Result<(), RecoveryError> {
        let shards = self.gather_fitted(stage).await?;
        self.pool.deal_out(shards).await
    }

    /// Loads an RDB file of `length` bytes, or an RDB preamble. Returns where it ends.
    pub async fn load_rdb(&mut self, path: &str, length: u64) -> Result<u64, RecoveryError> {
        let (mut reader, shared, mut read) = (self.begin_rdb().await?, path.into(), 0);
        while !reader.is_ended() {
            let piece =
                self.store.disk.read_range(path, read, Knob::FilePiece.or(PIECE)).await.map_err(disk_error(path))?;
            self.read.absorb(&piece);
            read += piece.len() as u64;
            self.feed_rdb(&mut reader, &piece, &shared, length).await?;
            self.progress(read).await?;
        }
        self.store.disk.drop_cached(path).await;
        Ok(reader.offset())
    }

    /// The reader for a snapshot that begins now.
    pub async fn begin_rdb(&mut self) -> Result<RdbReader, RecoveryError> {
        self.pool.resume().await?;
        let mut reader = RdbReader::new();
        if self.context.live.config.rdb_any_version {
            reader.take_any_version();
        }
        let paged = self.paged_bytes_min();
        let has_strings_and_series = paged.is_some() && self.context.layout.tier.is_some();
        reader.slice_values(Slicing { whole_bytes_max: paged.unwrap_or(WHOLE_BYTES_MAX), has_strings_and_series });
        Ok(reader)
    }

    /// A larger collection goes to the storage engine while it is loaded. `None` if all stay in memory.
    fn paged_bytes_min(&self) -> Option<usize> {
        whole_bytes_max(&self.context.live.config).filter(|_| self.unspilled_bytes.is_some())
    }

    /// Loads the next piece of a snapshot of about `length` bytes. An empty piece is its end.
    ///
    /// The future is boxed, because each crate that awaited it would compile its own copy.
    #[inline(never)]
    pub fn feed_rdb<'f>(
        &'f mut self,
        reader: &'f mut RdbReader,
        piece: &'f [u8],
        path: &'f Arc<str>,
        length: u64,
    ) -> Pin<Box<dyn Future<Output = Result<(), RecoveryError>> + Send + 'f>> {
        Box::pin(self.feed_piece(reader, piece, path, length))
    }

    async fn feed_piece(
        &mut self,
        reader: &mut RdbReader,
        piece: &[u8],
        path: &Arc<str>,
        length: u64,
    ) -> Result<(), RecoveryError> {
        let failed = |error| RecoveryError::Base { path: path.to_string(), error };
        let (mut keys, mut expired) = (0, 0);
        if piece.is_empty() {
            reader.finish();
        }
        self.context.copy.grow(piece.len());
        reader.feed(piece);
        while let Some(item) = reader.next_raw(simurgh_storage::LENGTH_MAX).map_err(failed)? {
            match item {
                RawItem::Key(raw) => {
                    let is_new_key = raw.slice.as_ref().is_none_or(|slice| slice.is_first);
                    if self.is_expired(raw.expire_at_ms) {
                        expired += u64::from(is_new_key);
                        continue;
                    }
                    self.origin.has_module_values |= raw.kind == TYPE_MODULE;
                    let (offset, databases) = (raw.offset, self.context.layout.databases);
                    if raw.database as usize >= databases {
                        return Err(RecoveryError::Databases { path: path.to_string(), offset, databases });
                    }
                    if let Some(slice) = self.slice_to_sort(&raw) {
                        Box::pin(self.sort_slice(&raw, slice, path)).await?;
                    } else {
                        let bytes = raw.key.len().saturating_add(raw.unpacked_bytes);
                        if let Some(huge) = self.pool.insert(raw, path).await? {
                            self.pool.insert_huge(huge, reader.take_read_bytes(), path).await?;
                        }
                        self.spill_after(bytes).await?;
                        if self.refits.count(bytes.saturating_add(KEY_MEMORY_BYTES)) {
                            Box::pin(self.fit(LoadStage::Midway)).await?;
                        }
                    }
                    if is_new_key {
                        keys += 1;
                        self.delay.linger(self.store).await;
                    }
                }
                RawItem::Missing { expire_at_ms, .. } if self.is_expired(expire_at_ms) => expired += 1,
                RawItem::Missing { database, key, .. } => self.context.skipped.missing_key(path, database, &key),
                RawItem::Other(item) => self.take(&item, path, length).await?,
            }
        }
        self.store.loading.keys_loaded.fetch_add(keys, Ordering::Relaxed);
        self.store.loading.keys_expired.fetch_add(expired, Ordering::Relaxed);
        if piece.is_empty() && !reader.is_ended() { Err(failed(ReadError::Truncated(reader.offset()))) } else { Ok(()) }
    }

    /// Replicas may still have an expired key of a replicated snapshot, so it has to expire through the stream.
    fn is_expired(&self, expire_at_ms: Option<i64>) -> bool {
        matches!((expire_at_ms, self.expired_before_ms), (Some(at), Some(now)) if at <= now && !self.origin.is_replicated)
    }

    /// Handles an item that is not a key.
    async fn take(&mut self, item: &RdbItem<'_>, path: &str, length: u64) -> Result<(), RecoveryError> {
        self.author.note(item);
        match item {
            RdbItem::Resize { database, keys, .. } => {
                let (database, keys) = (*database as usize, (*keys).min(length / KEY_BYTES_MIN));
                if database < self.context.layout.databases {
                    self.pool.expect(database, keys as usize).await?;
                }
            }
            RdbItem::Library { source } => self.definitions.take_library(source, path)?,
            RdbItem::ModuleAux(data) => self.definitions.take_module_data(data, path, &self.context.skipped),
            RdbItem::Aux { name, value } => match name.as_ref() {
                // A script that does not load is reported by the EVALSHA that needs it.
                b"lua" => drop(self.scripts.load(value)),
                CATALOG_FIELD => self.definitions.take_catalog(value, path)?,
                b"used-mem" => self.refits.set_source_bytes(parse_i64(value).unwrap_or(0).try_into().unwrap_or(0)),
                name => self.origin.note_aux(name, value),
            },
            RdbItem::End => {
                Box::pin(self.fit(LoadStage::Ended)).await?;
                // The records that follow may add data.
                self.refits.set_source_bytes(0);
            }
            RdbItem::Key { .. } => {}
        }
        Ok(())
    }

    /// Waits until the workers have applied everything so far. Returns the warnings so far.
    pub async fn settle(&mut self) -> Result<Vec<String>, RecoveryError> {
        self.pool.all_shards().await?;
        self.pool.resume().await?;
        Ok(self.context.skipped.warnings())
    }

    /// Applies one command.
    pub async fn run(&mut self, record: &AofRecord<'_>, path: &Arc<str>) -> Result<(), RecoveryError> {
        let (args, offset) = (&record.arguments, record.offset);
        // Replicas of Redis write REPLCONF.
        if args.is(0, "REPLCONF") || offset >= self.records_end {
            return Ok(());
        }
        if let Some(key) = MissingKey::of_command(args) {
            self.context.skipped.missing_key(path, record.database, &key);
            return Ok(());
        }
        let Lookup::Found(command) = self.store.configuration.renames.lookup_recorded(args.at(0), args.get(1)) else {
            return self.context.skip_unknown(record, path);
        };
        let databases = self.context.layout.databases;
        if record.database as usize >= databases {
            return Err(RecoveryError::Databases { path: path.to_string(), offset, databases });
        }
        let needs_mark = record.is_foreign && Author::matters_to(command.spec().categories);
        let marked = needs_mark.then(|| self.author.mark(args));
        let args = &marked.as_ref().map_or(*args, |(bytes, ranges)| Args::new(bytes, ranges));
        if Author::is_marked(args.at(0)) {
            self.appended.note_mark(offset);
        }
        let failure = if check_arity(command.spec(), args.len()).is_err() {
            Some("ERR wrong number of arguments".to_owned())
        } else if let Command::Data(command) = command {
            self.context.skipped.note_categories(command.spec().categories);
            self.definitions.note_data_command(command, record, path, &self.context.skipped);
            self.pool.run(command, args, record.database, offset, path).await?;
            self.spill_after(args.from(0).map(<[u8]>::len).sum()).await?;
            None
        } else {
            self.run_here(command, record, path).await?
        };
        if let Some(error) = failure {
            let place = RecordPlace { path, offset, database: record.database };
            self.context.skipped.command(command.spec().name, args, place, error.as_bytes());
        }
        self.delay.linger(self.store).await;
        Ok(())
    }

    /// Runs a command that is no data command; returns the error that it failed with.
    async fn run_here(
        &mut self,
        command: Command,
        record: &AofRecord<'_>,
        path: &str,
    ) -> Result<Option<String>, RecoveryError> {
        let (store, args) = (self.store, &record.arguments);
        if let Some(applied) = self.definitions.replay(command, args) {
            return Ok(applied.err());
        }
        Ok(match command.spec().name {
            "eval" | "evalsha" => self.scripts.run(store, self.pool.all_shards().await?, args, record.database).err(),
            "script|load" => self.scripts.load(args.at(2)).err(),
            "script|flush" => {
                self.scripts.flush();
                None
            }
            "ping" | "publish" | "spublish" => None,
            // No server writes these, and skipping one could lose its changes.
            "fcall" | "debug" | "migrate" => self.context.skip_unknown(record, path).map(|()| None)?,
            _ => Some("ERR this command needs a client".to_owned()),
        })
    }

    /// Reports progress and yields to clients. Fails if the node is stopping.
    async fn progress(&mut self, read: u64) -> Result<(), RecoveryError> {
        let done = self.done_bytes + read;
        self.store.loading.note_read(done);
        core::yield_now().await;
        if self.store.shutdown.is_asked() {
            return Err(RecoveryError::Stopped);
        }
        let now_ns = time::monotonic_ns();
        if now_ns - self.told_ns >= TELL_NS {
            self.told_ns = now_ns;
            let total = self.store.loading.total_bytes.load(Ordering::Relaxed).max(1);
            tracing::info!("loading: {done} of {total} bytes, {:.0}%", done as f64 * 100.0 / total as f64);
        }
        Ok(())
    }
}
