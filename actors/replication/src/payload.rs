//! The bytes of a primary's snapshot: from the link, or through a file if the old data must leave memory before the load.

use super::LinkError;
use super::primary_link::PrimaryLink;
use simurgh_cluster::replication::PayloadFrame;
use simurgh_kernel::core;
use simurgh_kernel::disk::Sync;
use simurgh_kernel::time::seconds_since;
use simurgh_store::persistence::Store;
use simurgh_store::persistence::snapshotter::sync_file_name;
use simurgh_store::role::UpstreamStage;
use std::io;
use std::time::Duration;

/// No client has this id, so its temporary file is free. A start deletes such files.
const FILE_OWNER: u64 = u64::MAX - 1;
const PIECE_BYTES: usize = 256 << 10;

pub(super) enum Payload {
    Link(PayloadFrame),
    File { offset: u64, length: u64 },
}

impl Payload {
    /// The bytes of all pieces, or 0 if that is not known in advance.
    pub fn total(&self) -> u64 {
        match *self {
            Self::Link(PayloadFrame::Length(length)) | Self::File { length, .. } => length,
            Self::Link(PayloadFrame::Mark(_)) => 0,
        }
    }
}

/// Whether the kernel might kill the process while it loads a snapshot beside its data. An engine keeps both on its disk.
pub(super) fn lacks_room_for_second_copy(store: &Store) -> bool {
    let Some(container) = store.configuration().current().settings.container else { return false };
    store.engine().is_none() && store.memory().allocated_bytes().unwrap_or(0) as u64 > container.replication_bytes()
}

/// Deletes the file of [`PrimaryLink::store_payload`].
pub(super) async fn discard_payload(store: &Store) {
    let _ = store.disk().unlink(&sync_file_name(FILE_OWNER)).await;
}

impl PrimaryLink<'_> {
    /// The next piece, which may be empty, or `None` at the end.
    pub(super) async fn next_piece(&mut self, payload: &mut Payload) -> Result<Option<Vec<u8>>, LinkError> {
        if seconds_since(self.sent_ns) >= 1 {
            // A stored payload loads also if its primary has gone.
            let sent = self.send(b"\n").await;
            if matches!(payload, Payload::Link(_)) {
                sent?;
            }
        }
        match payload {
            Payload::Link(frame) if frame.is_complete() => Ok(None),
            Payload::Link(frame) => {
                let piece = frame.take(&mut self.input);
                if piece.is_empty() && !frame.is_complete() {
                    self.receive(Duration::from_secs(1)).await?;
                }
                Ok(Some(piece))
            }
            Payload::File { offset, .. } => {
                let piece =
                    self.node.store().disk().read_range(&sync_file_name(FILE_OWNER), *offset, PIECE_BYTES).await?;
                *offset += piece.len() as u64;
                Ok(Some(piece).filter(|piece| !piece.is_empty()))
            }
        }
    }

    /// Receives the whole payload into a file, so that a link that breaks costs none of the old data.
    pub(super) async fn store_payload(&mut self, mut payload: Payload) -> Result<Payload, LinkError> {
        let refusal = |error: &dyn std::fmt::Display| {
            LinkError::Refused(format!(
                "the container cannot hold two copies of the data, and the snapshot cannot be stored: {error}. Make room, \
                 or set repl-diskless-load flushdb"
            ))
        };
        let mut file = match self.node.store().disk().create(&sync_file_name(FILE_OWNER)).await {
            // Only a cache runs on such a disk.
            Err(error) if error.kind() == io::ErrorKind::ReadOnlyFilesystem => return Ok(payload),
            created => created.map_err(|error| refusal(&error))?,
        };
        let total = payload.total();
        while let Some(piece) = self.next_piece(&mut payload).await? {
            if !piece.is_empty() {
                file.append(piece, Sync::No).await.result.map_err(|error| refusal(&error))?;
                self.set_stage(UpstreamStage::Sync { read: file.length(), total });
                core::yield_now().await;
            }
        }
        Ok(Payload::File { offset: 0, length: file.length() })
    }
}
