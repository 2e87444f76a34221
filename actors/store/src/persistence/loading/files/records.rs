//! Reads the records of one file.

use super::super::{Appended, RecoveryError, disk_error};
use super::{Loader, PIECE};
use simurgh_cluster::replication::IncrementPlace;
use simurgh_protocol::knobs::Knob;
use simurgh_storage::aof::manifest::{FileKind, ManifestFile};
use simurgh_storage::aof::replay::{AofRecord, Replay, ReplayError, ReplayOptions};
use std::sync::Arc;
use std::sync::atomic::Ordering;

impl Loader<'_> {
    pub(super) async fn load_records(
        &mut self,
        path: &str,
        file: &ManifestFile,
        bytes: std::ops::Range<u64>,
        is_last: bool,
    ) -> Result<(), RecoveryError> {
        let (offset, length) = (bytes.start, bytes.end);
        let options = ReplayOptions {
            load_truncated: self.context.live.config.aof_load_truncated && is_last,
            offset,
            before: self.before,
            backlog_bytes: self.context.live.config.replication.backlog_bytes as usize,
            // A member must know the exact end of its log, and has acknowledged no record without a seal.
            needs_seal: self.store.loading.is_member.load(Ordering::Relaxed),
            ..ReplayOptions::default()
        };
        let mut replay = Replay::new(options.clone());
        // We seal a file before we begin the next one, and before an orderly stop.
        let was_left = !is_last || file.end_offset.is_some() || self.has_foreign_manifest;
        self.appended = Appended::new(options, length, was_left);
        let shared: Arc<str> = path.into();
        let failed = |error| {
            if let ReplayError::Truncated { offset, reason, .. } = error
                && !is_last
            {
                return RecoveryError::Incomplete { path: path.to_owned(), offset, reason };
            }
            RecoveryError::Log { path: path.to_owned(), error }
        };
        let (mut read, mut replayed) = (offset, 0);
        while read < length {
            let wanted = (length - read).min(Knob::FilePiece.or(PIECE) as u64) as usize;
            let piece = self.store.disk.read_range(path, read, wanted).await.map_err(disk_error(path))?;
            if piece.is_empty() {
                break;
            }
            // The reader of a snapshot at the front has read beyond its end.
            let summed = usize::try_from(self.read.bytes.saturating_sub(read)).unwrap_or(usize::MAX);
            self.read.absorb(piece.get(summed..).unwrap_or_default());
            read += piece.len() as u64;
            replay.feed(&piece);
            while let Some(record) = replay.next_record().map_err(failed)? {
                self.run_from_file(record, &shared).await?;
                replayed += 1;
            }
            self.index_increment(file, &replay);
            self.progress(read).await?;
        }
        replay.own_end().into_iter().for_each(|offset| self.context.skipped.note_own_end(offset));
        let end = replay.finish().map_err(failed)?;
        while let Some(record) = replay.next_record().map_err(failed)? {
            self.run_from_file(record, &shared).await?;
            replayed += 1;
        }
        assert_eq!(replayed, end.records, "every record that is kept in {path} has been replayed");
        self.origin.note_file(replay.into_mark(), end.records);
        if file.kind == FileKind::Increment {
            self.before = self.before.then(&end);
        }
        self.end = Some(end);
        self.progress(read).await
    }

    /// A member that has just started may have to serve another from its files, or cut them, and must find the place quickly.
    fn index_increment(&self, file: &ManifestFile, replay: &Replay) {
        let loading = &self.store.loading;
        let is_starting_member = loading.is_member.load(Ordering::Relaxed) && loading.is_loading();
        if let Some(sealed) = replay.last_mark().filter(|_| is_starting_member && file.kind == FileKind::Increment) {
            let place = IncrementPlace { sequence: file.sequence, byte: sealed.seal_end };
            self.store.files.index(sealed.mark.offset, place);
        }
    }

    async fn run_from_file(&mut self, mut record: AofRecord<'_>, path: &Arc<str>) -> Result<(), RecoveryError> {
        if record.may_be_appended && self.appended.covers(self.store.disk.as_ref(), path, record.offset).await? {
            record.is_foreign = true;
            self.author.note_appended();
        }
        self.run(&record, path).await
    }
}
