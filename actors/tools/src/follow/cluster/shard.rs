//! Keeps the target's copy of one shard current, over broken links and failovers.

use super::link::{Beginning, LinkEnd, ShardLink, TICK};
use super::replay::StreamReplay;
use super::source::{SourceShard, StreamPosition};
use super::writer::TargetWriter;
use super::{ClusterMove, slots_move};
use crate::import::payload::{encode_restore, payload_of};
use crate::indexes::SourceCatalog;
use crate::pipeline::shown;
use crate::snapshot_reader::SnapshotReader;
use crate::waiting::time_since;
use anyhow::{Context as _, Result, anyhow, ensure};
use simurgh_cluster::replication::{CommandSplitter, PayloadFrame};
use simurgh_kernel::time;
use simurgh_protocol::HashSlot;
use simurgh_storage::rdb::read::{RawItem, RawKey, RdbItem};
use simurgh_store::verdict::SnapshotAuthor;
use std::convert::Infallible;
use std::time::Duration;

/// How long a shard may be without a link. With its default settings, Redis needs about 20 s for a failover.
const DOWN_MAX: Duration = Duration::from_secs(90);
/// How many snapshots may follow each other without a link that has streamed for [`STEADY`].
const SNAPSHOTS_MAX: u32 = 4;
const STEADY: Duration = Duration::from_secs(600);

/// What a snapshot holds beside its keys.
#[derive(Default)]
struct SnapshotNotes {
    /// The database in which the stream goes on.
    stream_database: u32,
    catalog: SourceCatalog,
    author: SnapshotAuthor,
}

pub struct ShardCopy<'a> {
    whole: &'a ClusterMove<'a>,
    shard: &'a SourceShard,
    writer: TargetWriter<'a>,
    replay: StreamReplay,
    snapshots: u32,
    /// Since when there is no link.
    down_since_ns: Option<u64>,
}

impl<'a> ShardCopy<'a> {
    pub async fn new(whole: &'a ClusterMove<'a>, shard: &'a SourceShard) -> Result<Self> {
        let writer = TargetWriter::open(&whole.target, &shard.slots, whole.tls).await?;
        Ok(Self { whole, shard, writer, replay: StreamReplay::default(), snapshots: 0, down_since_ns: None })
    }

    /// Ends only with an error.
    pub async fn run(mut self) -> Result<()> {
        let slots = &self.shard.slots;
        loop {
            let cause = match self.follow_link().await {
                Err(LinkEnd::Lost(cause)) => cause,
                Err(LinkEnd::Fatal(error)) => return Err(error),
            };
            if self.down_since_ns.is_none() {
                self.whole.say(&format!("No link for the slots {slots}: {cause:#}. Trying again."));
            }
            if time_since(*self.down_since_ns.get_or_insert_with(time::monotonic_ns)) > DOWN_MAX {
                return Err(cause.context(format!("the slots {slots} have had no primary to follow for {DOWN_MAX:?}")));
            }
            self.writer.ping().await?;
            time::sleep(TICK).await;
        }
    }

    async fn follow_link(&mut self) -> Result<Infallible, LinkEnd> {
        let (mut link, beginning) = ShardLink::open(self.shard, self.whole.tls).await?;
        self.down_since_ns = None;
        match beginning {
            Beginning::Snapshot(position) => self.copy_snapshot(&mut link, position).await?,
            Beginning::Stream(id) => {
                if let Some((applied, id)) = self.shard.applied.borrow_mut().as_mut().zip(id) {
                    applied.id = id;
                }
                self.whole.say(&format!("The slots {} go on from {}.", self.shard.slots, link.server.url.address));
            }
        }
        let start_ns = time::monotonic_ns();
        let end = self.copy_stream(&mut link).await;
        if time_since(start_ns) > STEADY {
            self.snapshots = 1;
        }
        end
    }

    async fn copy_snapshot(&mut self, link: &mut ShardLink<'_>, position: StreamPosition) -> Result<(), LinkEnd> {
        let address = link.server.url.address.clone();
        self.begin_snapshot().await?;
        let mut frame = loop {
            match link.server.connection.take_line()? {
                Some(line) => break PayloadFrame::parse(&line).map_err(|error| LinkEnd::Lost(error.into()))?,
                None => self.wait(link).await?,
            }
        };
        let mut reader = SnapshotReader::new(format!("the snapshot of {address}"));
        let mut notes = SnapshotNotes::default();
        loop {
            let piece = frame.take(link.server.connection.unread());
            reader.feed(&piece, frame.is_complete(), &mut async |item| self.copy_item(item, &mut notes).await).await?;
            if frame.is_complete() {
                break;
            }
            self.wait(link).await?;
        }
        self.writer.flush().await?;
        self.shard.catalog.replace(notes.catalog);
        self.judge_losses()?;
        self.replay.database = notes.stream_database;
        self.replay.json_author = notes.author.get();
        self.shard.applied.replace(Some(position));
        link.acknowledge().await
    }

    async fn copy_item(&mut self, item: RawItem<'_>, notes: &mut SnapshotNotes) -> Result<()> {
        match item {
            RawItem::Key(key) => self.restore(&key)?,
            RawItem::Missing { database, key, .. } => notes.catalog.losses.add_missing_key(database, &key),
            RawItem::Other(RdbItem::Aux { name, value }) if *name == *b"repl-stream-db" => {
                notes.stream_database = String::from_utf8_lossy(&value).parse().unwrap_or(0);
            }
            // Libraries are copied with each comparison.
            RawItem::Other(other) => {
                notes.author.note(&other);
                notes.catalog.take(&other);
            }
        }
        self.writer.flush_if_full().await
    }

    /// Unlike an import it sends an expired key too, because a later command of the stream may need it.
    fn restore(&mut self, key: &RawKey<'_>) -> Result<()> {
        let slot = HashSlot::of_key(&key.key);
        if !self.shard.slots.contains(slot) {
            let address = self.shard.url().address;
            let name = shown(&key.key);
            return Err(slots_move(format_args!("{address} has the key {name} of slot {slot}, which it did not own")));
        }
        let payload = payload_of(key);
        ensure!(
            payload.len() <= self.whole.target.argument_bytes_max.get(),
            "the key {} has {} bytes. Raise proto-max-bulk-len and client-query-buffer-limit at the target",
            shown(&key.key),
            payload.len()
        );
        let pipeline = self.writer.select(slot, key.database);
        pipeline.push_with(|out| encode_restore(out, (&key.key, &payload), key.expire_at_ms, key.access, false));
        self.shard.copied_keys.update(|count| count + 1);
        Ok(())
    }

    fn judge_losses(&self) -> Result<()> {
        let losses = std::mem::take(&mut self.shard.catalog.borrow_mut().losses);
        self.whole.judge(&losses)
    }

    /// A later snapshot replaces what the target has of the shard.
    async fn begin_snapshot(&mut self) -> Result<()> {
        let (slots, address) = (&self.shard.slots, self.shard.url().address);
        self.shard.applied.take();
        self.shard.copied_keys.set(0);
        self.snapshots += 1;
        if self.snapshots > SNAPSHOTS_MAX {
            return Err(anyhow!(
                "{address} has dropped the link after each of {SNAPSHOTS_MAX} snapshots. Its log says why. If the copy is too \
                 slow for its writes, raise client-output-buffer-limit for replicas and repl-backlog-size there"
            ));
        }
        if self.snapshots > 1 {
            self.whole.say(&format!("{address} cannot go on where the copy stands. Copying the slots {slots} again."));
            self.writer.clear(slots, None).await?;
        }
        Ok(())
    }

    /// Reads no more than it has written, so a slow target makes the source's buffer grow and not the tool's.
    async fn copy_stream(&mut self, link: &mut ShardLink<'_>) -> Result<Infallible, LinkEnd> {
        let mut splitter = CommandSplitter::default();
        let context = format!("cannot read the stream of {}", link.server.url.address);
        loop {
            let input = link.server.connection.unread();
            let mut consumed = 0;
            while let Some(batch) = splitter.split(&input[consumed..]).with_context(|| context.clone())? {
                self.replay.apply(batch, self.shard, &mut self.writer).await?;
                consumed += batch.bytes.len();
            }
            input.drain(..consumed);
            self.judge_losses()?;
            self.writer.flush().await?;
            if let Some(applied) = self.shard.applied.borrow_mut().as_mut() {
                applied.offset += consumed as u64;
            }
            if std::mem::take(&mut self.replay.is_asked) {
                link.acknowledge().await?;
            }
            self.wait(link).await?;
        }
    }

    /// Waits for more input, and keeps the connections on both sides alive.
    async fn wait(&mut self, link: &mut ShardLink<'_>) -> Result<(), LinkEnd> {
        if link.is_due() {
            self.writer.ping().await?;
            link.acknowledge().await?;
        }
        link.receive().await
    }
}
