//! A member that replaces its data first drops it from memory, so that it never holds two copies.
//!
//! Its files and the end of its stream stay as they are, so it still takes part in elections. No snapshot begins meanwhile.

use super::loading::{LoadedData, Loader, PIECE, RecoveryError, disk_error};
use super::manifest_file::current_manifest;
use super::{AofLocation, DataFolder, Store};
use crate::news::Topic;
use crate::shard::{AllShards, ShardMessage};
use simurgh_cluster::replication::IncrementPlace;
use simurgh_kernel::{blocking, core};
use simurgh_log::{AofStage, LogEvent, Promise, Wish};
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::sometimes;
use simurgh_storage::Shard;
use simurgh_storage::aof::manifest::FileKind;
use simurgh_storage::aof::mark::StreamMark;
use simurgh_storage::aof::seek::{OffsetSearch, Sought};
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed};

/// Waits on `core` until the files hold the whole stream, which stands still. Returns false if they cannot do so now.
pub async fn settle_files(store: &Store, core: usize) -> bool {
    let position = store.log.stream().marked_head.map_or_else(|| store.log.stream().end, |head| head.file_position);
    store.log.want(core, Wish::MarkSynced(position));
    loop {
        let progress = store.news.next(Topic::Log);
        // The position is read first: it also moves while there is no file.
        let is_synced = store.log.kept(Promise::Synced) >= position;
        if store.log.status().stage != AofStage::On || store.log.status().refuses {
            return false;
        }
        if is_synced {
            return true;
        }
        progress.await;
    }
}

/// Drops all keys. The files were settled, and no snapshot runs.
pub fn unload(store: &Store, held: &mut AllShards<'_>) {
    // The length is read first: it becomes 0 once the file is given up.
    store.files.unloaded_size.store(store.files.aof_size.load(Acquire), Relaxed);
    if store.log.status().stage != AofStage::On {
        return;
    }
    sometimes!(Unloaded);
    store.log.tell(LogEvent::CopyLost);
    store.replacement.set_unloaded(true);
    held.send(ShardMessage::Replace(Shard::all(&store.layout)));
    store.news.announce(Topic::State);
}

/// Waits until the memory of the dropped keys is free.
pub async fn until_freed(store: &Arc<Store>) {
    store.reaper().until_idle().await;
    // The threads that load would not reuse the pages of other threads.
    let store = store.clone();
    blocking::run(move || store.memory.purge_beyond(0)).await;
}

/// Takes back what [`load_files`] has read to the end.
pub fn put_back(store: &Arc<Store>, held: &mut AllShards<'_>, loaded: LoadedData) {
    if store.replacement.set_unloaded(false) {
        sometimes!(LoadedAgain);
        held.send(ShardMessage::Replace(loaded.shards));
        store.news.announce(Topic::State);
        loaded.definitions.install();
    }
}

/// Where the increments of an unloaded member pass `offset` of its stream, if they show that.
pub async fn find_offset(store: &Store, offset: u64) -> Result<Option<IncrementPlace>, RecoveryError> {
    let near = store.files.place_before(offset.saturating_sub(1));
    match search_from(store, offset, near).await? {
        // The search may need the mark in front of that place.
        None if near != IncrementPlace::default() => search_from(store, offset, IncrementPlace::default()).await,
        found => Ok(found),
    }
}

async fn search_from(
    store: &Store,
    offset: u64,
    start: IncrementPlace,
) -> Result<Option<IncrementPlace>, RecoveryError> {
    let location = AofLocation::of(store);
    let mut search = OffsetSearch::new(offset);
    let manifest = current_manifest(&DataFolder::of(store), &location).await?;
    for file in manifest.increments().iter().filter(|file| file.sequence >= start.sequence) {
        let path = location.path(&file.name);
        let mut window = Knob::FilePiece.or(PIECE);
        let mut from = if file.sequence == start.sequence { start.byte } else { 0 };
        loop {
            let piece = store.disk.read_range(&path, from, window).await.map_err(disk_error(&path))?;
            match search.read(&piece) {
                Sought::Found { byte, previous, next } => {
                    let is_kept = |mark: StreamMark| mark.id().map(|id| store.log.has_token(&id, mark.offset));
                    let is_own = is_kept(next) == Some(true) && previous.and_then(is_kept) != Some(false);
                    return Ok(is_own.then_some(IncrementPlace { sequence: file.sequence, byte: from + byte as u64 }));
                }
                Sought::Later(_) if piece.len() < window => break,
                // The replay finds damage, so the search need not tell it from the end of a file.
                Sought::Unreadable => break,
                // One record may be of any size. The end of the file bounds the window.
                Sought::Later(0) => window *= 2,
                Sought::Missing => return Ok(None),
                Sought::Later(bytes) => from += bytes as u64,
            }
            core::yield_now().await;
        }
    }
    Ok(None)
}

/// Loads the files of an unloaded member, without the records from `end` on.
pub async fn load_files(store: &Arc<Store>, end: Option<IncrementPlace>) -> Result<LoadedData, RecoveryError> {
    let location = AofLocation::of(store);
    let manifest = current_manifest(&DataFolder::of(store), &location).await?;
    let bytes = store.files.bytes();
    store.loading.begin(bytes);
    let mut loader = Loader::start(store, Shard::all(&store.layout)).await?;
    loader.author.note_manifest(&manifest);
    for file in manifest.data_files() {
        let end = end.filter(|end| file.kind == FileKind::Increment && file.sequence == end.sequence);
        loader.records_end = end.map_or(u64::MAX, |end| end.byte);
        if manifest.increments().last() == Some(file) {
            loader.file_end = store.files.unloaded_size.load(Relaxed);
        }
        // The files are settled, so an end that looks torn is damage.
        loader.load(location.path(&file.name), file, false).await?;
        if end.is_some() {
            break;
        }
    }
    loader.finish().await
}
