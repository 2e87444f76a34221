//! Keeps an image up to date with the process that serves. It touches neither the data folder nor a client.

use super::record::RecordReader;
use super::{HandoverError, HandoverRecord, NodeImage};
use crate::lifecycle::BoxFuture;
use simurgh_cluster::replication::CommandSplitter;
use simurgh_kernel::{blocking, core};
use simurgh_log::StreamTail;
use simurgh_protocol::number::parse_i64;
use simurgh_script_registry::functions::Collision;
use simurgh_storage::Shard;
use simurgh_storage::aof::replay::AofRecord;
use simurgh_storage::rdb::read::RdbReader;
use simurgh_store::persistence::Store;
use simurgh_store::persistence::loading::{Loader, PendingDefinitions};
use std::os::fd::OwnedFd;
use std::sync::Arc;

/// Tables are reserved for as many announced keys as would fit into this many bytes.
const TRUSTED_BYTES: u64 = 1 << 30;

/// An image that follows records.
pub struct Standby<'a> {
    image: NodeImage,
    loader: Loader<'a>,
    snapshot: RdbReader,
    /// The name of the records in messages.
    source: Arc<str>,
    /// The beginning of a transaction, which is applied only with its end.
    unapplied: Vec<u8>,
    splitter: CommandSplitter,
    backlog_bytes: usize,
    /// The number of keys and the offset of the original.
    expected: Option<(u64, u64)>,
}

impl<'a> Standby<'a> {
    /// `store` is that of the image.
    pub fn start(store: &'a Arc<Store>, mut image: NodeImage) -> BoxFuture<'a, Result<Self, HandoverError>> {
        Box::pin(async move {
            if store.engine().is_some() {
                // The keys are only a cache of the files, which the other process is about to change.
                let cache = std::mem::replace(&mut image.shards, Shard::all(store.layout()));
                core::spawn(blocking::run(move || drop(cache)));
            }
            let mut loader = Loader::start(store, std::mem::take(&mut image.shards)).await?;
            loader.definitions = PendingDefinitions::beside(store, Collision::Refuse);
            Ok(Self {
                backlog_bytes: image.settings.config().replication.backlog_bytes.min(StreamTail::BACKLOG_BYTES_MAX)
                    as usize,
                snapshot: loader.begin_rdb().await?,
                source: "the data of the other process".into(),
                unapplied: Vec::new(),
                splitter: CommandSplitter::default(),
                expected: None,
                image,
                loader,
            })
        })
    }

    /// Takes the next record.
    pub async fn apply(&mut self, record: HandoverRecord, socket: Option<OwnedFd>) -> Result<(), HandoverError> {
        let mut words = RecordReader::new(record);
        let follows_snapshot = matches!(words.name.as_str(), "changes" | "local" | "expect");
        if follows_snapshot && self.snapshot.offset() > 0 && !self.snapshot.is_ended() {
            // The reader may be waiting for more bytes before it tries a large value again.
            self.loader.feed_rdb(&mut self.snapshot, &[], &self.source, TRUSTED_BYTES).await?;
        }
        match words.name.as_str() {
            "snapshot" => self.loader.feed_rdb(&mut self.snapshot, &words.word()?, &self.source, TRUSTED_BYTES).await?,
            "changes" => self.follow_stream(&words.word()?).await?,
            "local" => drop(self.run(&mut CommandSplitter::default(), &words.word()?, 0).await?),
            "expect" => self.expected = Some((words.number()?, words.number()?)),
            _ => self.image.read(words, socket)?,
        }
        Ok(())
    }

    async fn follow_stream(&mut self, bytes: &[u8]) -> Result<(), HandoverError> {
        let (mut input, mut splitter) = (std::mem::take(&mut self.unapplied), std::mem::take(&mut self.splitter));
        input.extend_from_slice(bytes);
        let (applied, database) = self.run(&mut splitter, &input, self.image.stream.database).await?;
        let stream = &mut self.image.stream;
        (stream.offset, stream.database) = (stream.offset + applied as u64, database);
        stream.backlog.extend_from_slice(input.drain(..applied).as_slice());
        if stream.backlog.len() > 2 * self.backlog_bytes {
            stream.backlog.drain(..stream.backlog.len() - self.backlog_bytes);
        }
        (self.unapplied, self.splitter) = (input, splitter);
        Ok(())
    }

    /// Runs the whole commands and transactions of `input`. Returns their length and the database that they leave selected.
    async fn run(
        &mut self,
        splitter: &mut CommandSplitter,
        input: &[u8],
        mut database: u32,
    ) -> Result<(usize, u32), HandoverError> {
        let (mut applied, malformed) = (0, || HandoverError::Malformed("changes".into()));
        while let Some(commands) = splitter.split(&input[applied..]).map_err(|_| malformed())? {
            for (arguments, _) in commands.iter() {
                if arguments.is(0, "SELECT") {
                    database =
                        arguments.get(1).and_then(|word| parse_i64(word)?.try_into().ok()).ok_or_else(malformed)?;
                } else if !arguments.is(0, "MULTI") && !arguments.is(0, "EXEC") {
                    let record = AofRecord {
                        arguments,
                        database,
                        in_transaction: false,
                        is_foreign: false,
                        may_be_appended: false,
                        offset: self.image.stream.offset,
                    };
                    self.loader.run(&record, &self.source).await?;
                    self.image.unsaved_changes += 1;
                }
            }
            applied += commands.bytes.len();
        }
        Ok((applied, database))
    }

    /// Waits until all records so far have taken effect. Fails if a command did not run as in the other process.
    pub async fn settle(&mut self) -> Result<(), HandoverError> {
        self.loader.settle().await?.into_iter().next().map_or(Ok(()), |warning| Err(HandoverError::Differs(warning)))
    }

    /// The other process begins to use the connections and the append-only file, so their state here is outdated.
    pub fn note_serving(&mut self) {
        (self.image.aof, self.image.connections) = (None, Vec::new());
    }

    /// The image with all records applied.
    pub async fn finish(mut self) -> Result<NodeImage, HandoverError> {
        let loaded = self.loader.finish().await?;
        loaded.definitions.install();
        self.image.shards = loaded.shards;
        let (keys, offset) = (self.image.keys(), self.image.stream.offset);
        match self.expected.filter(|_| !self.image.has_engine()) {
            Some(expected) if expected != (keys, offset) || !self.snapshot.is_ended() => Err(HandoverError::Differs(
                format!("{keys} keys at offset {offset} instead of {} at {}", expected.0, expected.1),
            )),
            Some(_) | None => Ok(self.image),
        }
    }
}
