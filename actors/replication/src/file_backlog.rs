//! Rebuilds the part of a primary's stream that has left memory, from the append-only file and the stream's insertions.
//!
//! Only groups with a valid checksum are used, and their length must match the offsets in their marks. A rewrite deletes older
//! increments without regard to replicas.

use super::LinkError;
use simurgh_cluster::replication::IncrementPlace;
use simurgh_kernel::{core, time};
use simurgh_protocol::knobs::Knob;
use simurgh_storage::aof::groups::{SealedGroups, read_groups, sealer_after};
use simurgh_storage::aof::replay::GROUP_BYTES_MAX;
use simurgh_storage::aof::seal::LINE_BYTES_MAX;
use simurgh_storage::lineage::ReplicationId;
use simurgh_store::persistence::{AofLocation, Store};
use simurgh_store::stream::log::AofStage;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The usual read. It grows until a whole group fits.
const WINDOW_BYTES: usize = 128 << 10;
/// How long to wait for a mark that follows only insertions, which the log writer stores at its next tick.
const MARK_DELAY: Duration = Duration::from_millis(100);

/// Notes where the append-only file ends now.
pub(super) fn index_increment(store: &Store) {
    let place = {
        // A rewrite changes the last increment and its length at different times.
        let state = store.persistence.state();
        let sequence = state.manifest_at_rest().and_then(|manifest| Some(manifest.increments().last()?.sequence));
        sequence.map(|sequence| IncrementPlace { sequence, byte: store.persistence.aof_size.load(Relaxed) })
    };
    if let Some(place) = place.filter(|_| store.log.stage() == AofStage::On) {
        store.replication.increment_index().note(store.stream.head().offset, place);
    }
}

/// One replica's reader.
pub(super) struct FileBacklog<'a> {
    store: &'a Store,
    core: usize,
    /// The stream's current id.
    pub id: ReplicationId,
    /// The end of the bytes that were returned.
    pub offset: u64,
    place: IncrementPlace,
    /// `place` is exactly at `offset`, not somewhere before it.
    is_aligned: bool,
}

fn out_of_reach() -> LinkError {
    let why = "the append-only file no longer has its offset. Raise repl-backlog-size or auto-aof-rewrite-min-size";
    LinkError::Refused(why.to_owned())
}

impl<'a> FileBacklog<'a> {
    /// A reader of history `id` after `offset`. Only its first read shows whether the files still reach that far back.
    pub fn open(store: &'a Store, core: usize, id: &ReplicationId, offset: u64) -> Option<Self> {
        let head = store.stream.head();
        store.stream.insertions(&head.lineage.id, offset..offset)?;
        let place = store.replication.increment_index().before(offset);
        (head.has_reached(id, offset) && store.log.stage() == AofStage::On).then_some(Self {
            store,
            core,
            id: head.lineage.id,
            offset,
            place,
            is_aligned: false,
        })
    }

    /// The next bytes of the stream. Like replies, they wait until the append-only file keeps its promise for them.
    pub async fn read(&mut self) -> Result<Vec<u8>, LinkError> {
        loop {
            core::yield_now().await;
            let groups = self.next_groups().await?;
            let head = self.store.stream.head();
            let mark = groups.mark.filter(|mark| mark.id().is_some_and(|id| head.has_reached(&id, mark.offset)));
            let Some(end) = mark.map(|mark| mark.offset).filter(|&end| end > self.offset) else { continue };
            let merged =
                self.store.stream.insertions(&self.id, self.offset..end).and_then(|it| it.merge(&groups.changes, end));
            let (bytes, _) = merged.filter(|&(_, older)| older == 0 || !self.is_aligned).ok_or_else(out_of_reach)?;
            (self.offset, self.is_aligned) = (end, true);
            self.store.log.until_kept(self.core, head.file_position).await;
            return Ok(bytes);
        }
    }

    async fn next_groups(&mut self) -> Result<SealedGroups, LinkError> {
        let mut has_waited = false;
        loop {
            // The manifest comes first: an increment is complete once it has a successor.
            let (path, successor) = self.locate().ok_or_else(out_of_reach)?;
            let groups = self.read_window(&path).await?;
            if groups.length > 0 {
                self.place.byte += groups.length as u64;
                return Ok(groups);
            }
            if let Some(sequence) = successor {
                self.place = IncrementPlace { sequence, byte: 0 };
            } else if std::mem::replace(&mut has_waited, true) {
                return Err(out_of_reach());
            } else {
                self.store.log.until_kept(self.core, self.store.stream.head().file_position).await;
                time::sleep(MARK_DELAY).await;
            }
        }
    }

    /// Moves past deleted increments. Returns the path of the current one, and the number of the next.
    fn locate(&mut self) -> Option<(String, Option<u64>)> {
        let (location, state) = (AofLocation::of(self.store), self.store.persistence.state());
        let mut files =
            state.manifest.as_ref()?.increments().iter().filter(|file| file.sequence >= self.place.sequence);
        let (file, successor) = (files.next()?, files.next());
        self.place = self.place.max(IncrementPlace { sequence: file.sequence, byte: 0 });
        Some((location.path(&file.name), successor.map(|file| file.sequence)))
    }

    async fn read_window(&self, path: &str) -> Result<SealedGroups, LinkError> {
        let (seal_bytes, mut window) = (self.place.byte.min(LINE_BYTES_MAX as u64), Knob::FileWindow.or(WINDOW_BYTES));
        loop {
            let bytes = self.store.disk.read_range(path, self.place.byte - seal_bytes, window).await?;
            let (seal, rest) = bytes.split_at_checked(seal_bytes as usize).ok_or_else(out_of_reach)?;
            let groups = read_groups(rest, sealer_after(seal));
            if groups.length > 0 || bytes.len() < window || window >= GROUP_BYTES_MAX {
                return Ok(groups);
            }
            window *= 2;
            core::yield_now().await;
        }
    }
}
