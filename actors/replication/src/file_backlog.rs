//! Reads the part of a primary's stream that has left memory from the append-only file, and from the increments that are kept beside it.
//!
//! In a group the files hold the stream itself. Otherwise they hold its changes, and memory has the insertions between those. Only
//! groups with a valid checksum are used, and their length must match the offsets in their marks.

use super::LinkError;
use simurgh_cluster::replication::IncrementPlace;
use simurgh_kernel::core;
use simurgh_protocol::knobs::Knob;
use simurgh_storage::aof::groups::{SealedGroups, read_groups, sealer_after, stream_in};
use simurgh_storage::aof::manifest::{FileKind, ManifestFile};
use simurgh_storage::aof::seal::LINE_BYTES_MAX;
use simurgh_storage::lineage::ReplicationId;
use simurgh_store::memory::transient::CopyGuard;
use simurgh_store::persistence::{AofLocation, Store};
use simurgh_store::stream::SubscriptionEnd;
use simurgh_store::stream::log::AofStage;
use std::collections::BTreeMap;
use std::io::ErrorKind;

/// The usual read. It grows until a whole group fits.
pub(super) const WINDOW_BYTES: usize = 128 << 10;

/// One replica's reader.
pub(super) struct FileBacklog<'a> {
    store: &'a Store,
    /// The stream's current id.
    pub id: ReplicationId,
    /// The end of the bytes that were returned.
    pub offset: u64,
    place: IncrementPlace,
    /// `place` is exactly at `offset`, not somewhere before it.
    is_aligned: bool,
    is_verbatim: bool,
    /// Set while the last read is larger than usual, so that its buffers evict no keys.
    large_read: Option<CopyGuard>,
}

fn out_of_reach() -> LinkError {
    let why = "the append-only file no longer has its offset. Raise repl-backlog-size or repl-log-size";
    LinkError::Refused(why.to_owned())
}

impl<'a> FileBacklog<'a> {
    /// A reader of history `id` after `offset`. Only its first read shows whether the files still reach that far back.
    /// `follows_ancestry` is as in `ChangeStream::subscribe`.
    pub fn open(store: &'a Store, id: &ReplicationId, offset: u64, follows_ancestry: bool) -> Option<Self> {
        let head = store.stream.head();
        let verbatim_from = store.stream.verbatim_from();
        let has_insertions = || store.stream.insertions(&head.lineage.id, offset..offset).is_some();
        if !verbatim_from.map_or_else(has_insertions, |from| from <= offset) {
            return None;
        }
        let is_verbatim = verbatim_from.is_some();
        let first_needed = IncrementPlace { sequence: store.files.kept.first_after(offset), byte: 0 };
        let place = store.files.place_before(offset).max(first_needed);
        let is_shared = head.has_reached(id, offset) || (follows_ancestry && store.stream.has_token(id, offset));
        let reader =
            Self { store, id: head.lineage.id, offset, place, is_aligned: false, is_verbatim, large_read: None };
        (is_shared && store.log.stage() == AofStage::On).then_some(reader)
    }

    /// The next bytes of the stream.
    pub async fn read(&mut self) -> Result<Vec<u8>, LinkError> {
        loop {
            self.large_read = None;
            core::yield_now().await;
            let groups = self.next_groups().await?;
            let stream = &self.store.stream;
            let head = stream.head();
            if head.lineage.id != self.id {
                return Err(SubscriptionEnd::NewHistory.into());
            }
            let is_ours = |id, end| head.has_reached(&id, end) || (self.is_verbatim && stream.has_token(&id, end));
            let mark = groups.mark.filter(|mark| mark.id().is_some_and(|id| is_ours(id, mark.offset)));
            let Some(end) = mark.map(|mark| mark.offset).filter(|&end| end > self.offset) else { continue };
            let found = self.stream_up_to(end, groups.changes);
            let (bytes, _) = found.filter(|&(_, older)| older == 0 || !self.is_aligned).ok_or_else(out_of_reach)?;
            (self.offset, self.is_aligned) = (end, true);
            return Ok(bytes);
        }
    }

    /// The stream from this reader's offset to `end`, where `records` end too, and how many bytes of `records` are older.
    fn stream_up_to(&self, end: u64, mut records: Vec<u8>) -> Option<(Vec<u8>, usize)> {
        if !self.is_verbatim {
            return self.store.stream.insertions(&self.id, self.offset..end)?.merge(&records, end);
        }
        let older = records.len().checked_sub(usize::try_from(end - self.offset).ok()?)?;
        records.drain(..older);
        Some((records, older))
    }

    async fn next_groups(&mut self) -> Result<SealedGroups, LinkError> {
        let mut has_waited = false;
        loop {
            // The manifest comes first: an increment is complete once it has a successor.
            let (path, successor) = self.locate().ok_or_else(out_of_reach)?;
            let groups = match self.read_window(&path).await {
                // A rewrite has just moved the file.
                Err(LinkError::Io(error)) if error.kind() == ErrorKind::NotFound => {
                    self.store.files.kept.until_settled().await;
                    let moved = self.locate().filter(|(now, _)| *now != path);
                    moved.ok_or_else(out_of_reach)?;
                    continue;
                }
                read => read?,
            };
            if groups.length > 0 {
                self.place.byte += groups.length as u64;
                return Ok(groups);
            }
            if let Some(sequence) = successor {
                self.place = IncrementPlace { sequence, byte: 0 };
            } else if std::mem::replace(&mut has_waited, true) {
                return Err(out_of_reach());
            } else {
                self.store.log.flush().await;
            }
        }
    }

    /// Moves past deleted increments. Returns the path of the current one, and the number of the next.
    fn locate(&mut self) -> Option<(String, Option<u64>)> {
        let location = AofLocation::of(self.store);
        let manifest = self.store.files.manifest().clone()?;
        let is_increment = |file: &&ManifestFile| {
            ManifestFile::from_name(&file.name).is_some_and(|(_, file)| file.kind == FileKind::Increment)
        };
        let named = manifest.history().iter().filter(is_increment).chain(manifest.increments());
        let mut paths: BTreeMap<_, _> = named.map(|file| (file.sequence, location.path(&file.name))).collect();
        paths.extend(self.store.files.kept.paths(&location));
        let mut files = paths.split_off(&self.place.sequence).into_iter();
        let (sequence, path) = files.next()?;
        self.place = self.place.max(IncrementPlace { sequence, byte: 0 });
        Some((path, files.next().map(|(successor, _)| successor)))
    }

    async fn read_window(&mut self, path: &str) -> Result<SealedGroups, LinkError> {
        let (seal_bytes, mut window) = (self.place.byte.min(LINE_BYTES_MAX as u64), Knob::FileWindow.or(WINDOW_BYTES));
        loop {
            let bytes = self.store.disk.read_range(path, self.place.byte - seal_bytes, window).await?;
            let (seal, rest) = bytes.split_at_checked(seal_bytes as usize).ok_or_else(out_of_reach)?;
            let mut groups = read_groups(rest, sealer_after(seal));
            if self.is_verbatim {
                groups.changes = stream_in(&rest[..groups.length]);
            }
            if groups.length > 0 || bytes.len() < window || !groups.is_cut_short {
                return Ok(groups);
            }
            if window >= WINDOW_BYTES {
                self.large_read.get_or_insert_with(|| self.store.memory.transient.add_copy()).grow(window);
            }
            window *= 2;
            core::yield_now().await;
        }
    }
}
