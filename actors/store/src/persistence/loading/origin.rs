//! Where loaded data stands in the change stream, and under which id the stream goes on.
//!
//! A replicated stream can be continued only if no record follows its last sealed offset. It then takes a new id that continues
//! the old one, even after an orderly stop: the folder may be an old copy, or that of a former replica.

use simurgh_log::{StreamStart, fresh_id};
use simurgh_protocol::number::parse_i64;
use simurgh_storage::aof::manifest::Manifest;
use simurgh_storage::aof::mark::{SealedMark, StreamMark};
use simurgh_storage::lineage::{Lineage, ReplicationId};

/// What the loaded files say about the change stream.
#[derive(Debug, Default)]
pub struct StreamOrigin {
    /// The auxiliary fields of the snapshot.
    id: Option<ReplicationId>,
    pub offset: Option<u64>,
    pub database: u32,
    pub is_replicated: bool,
    /// The snapshot has values of modules, which may leave settings to their server.
    pub has_module_values: bool,
    sealed: Option<SealedMark>,
    /// A file has records but no offset, and no later file has one.
    has_unmarked_records: bool,
}

impl StreamOrigin {
    pub fn note_aux(&mut self, name: &[u8], value: &[u8]) {
        match name {
            b"repl-id" => self.id = ReplicationId::parse(value),
            b"repl-offset" => self.offset = parse_i64(value).and_then(|offset| offset.try_into().ok()),
            b"repl-stream-db" => {
                self.database = parse_i64(value).and_then(|number| number.try_into().ok()).unwrap_or(0)
            }
            b"simurgh-replicated" => self.is_replicated = true,
            _ => {}
        }
    }

    pub fn note_file(&mut self, sealed: Option<SealedMark>, records: u64) {
        self.has_unmarked_records = sealed.is_none() && (self.has_unmarked_records || records > 0);
        self.sealed = sealed.or(self.sealed.take());
    }

    fn snapshot_mark(&self) -> Option<StreamMark> {
        let replicated = (self.is_replicated && !self.has_unmarked_records).then_some((self.id?, self.database));
        Some(StreamMark { offset: self.offset?, replicated })
    }

    /// The stream after a snapshot without increments.
    pub fn after_snapshot(&self) -> StreamStart {
        let lineage = match self.id.zip(self.offset) {
            Some((id, offset)) => Lineage::after(fresh_id(), id, offset),
            None => Lineage::new(fresh_id()),
        };
        StreamStart { lineage, mark: self.snapshot_mark().unwrap_or_default(), backlog: Vec::new() }
    }

    /// The same in a group. Each primary begins an epoch with an id of its own, so the snapshot's id can stay, and ranks the copy.
    pub fn after_snapshot_in_group(&self) -> StreamStart {
        let start = self.after_snapshot();
        match start.mark.replicated {
            Some((id, _)) => StreamStart { lineage: Lineage::new(id), ..start },
            None => start,
        }
    }

    /// The stream after the files of `manifest`, which end at `position`. `is_ours` says that the last one has our seals.
    pub fn after_files(mut self, manifest: &Manifest, position: u64, is_ours: bool) -> StreamStart {
        let (Some(first), Some(last)) = (manifest.increments().first(), manifest.increments().last()) else {
            return self.after_snapshot();
        };
        let at_base = self.snapshot_mark().zip(first.start_offset);
        let known = self.sealed.take().or(at_base.map(|(mark, position)| SealedMark {
            mark,
            position,
            ..SealedMark::default()
        }));
        // Without a stored offset, the offset is the position.
        let SealedMark { mark, position: marked, backlog, .. } =
            known.filter(|known| is_ours && known.position <= position).unwrap_or_default();
        if let Some(id) = mark.id().filter(|_| marked == position && !self.has_unmarked_records) {
            return StreamStart { lineage: Lineage::after(fresh_id(), id, mark.offset), mark, backlog };
        }
        let offset_at = |position: u64| mark.offset.saturating_add(position).saturating_sub(marked);
        let lineage = match manifest.lineage.filter(|_| is_ours) {
            Some(lineage) => lineage.resumed(last.end_offset.map(offset_at), offset_at(position), fresh_id()),
            None => Lineage::new(fresh_id()),
        };
        StreamStart { lineage, mark: StreamMark { offset: offset_at(position), replicated: None }, backlog: Vec::new() }
    }
}
