//! Turns a node's changes into records. The old process queues them behind its snapshot; the new one sends each at once.

use super::record::{identity_record, record, settings_record};
use super::{HandoverError, HandoverRecord};
use simurgh_kernel::lock::Lock;
use simurgh_log::{StreamIdentity, StreamMirror};
use simurgh_protocol::config::ConfigValues;
use simurgh_protocol::resp::encode_command;
use simurgh_storage::Effects;
use simurgh_store::configuration::SettingsMirror;
use std::sync::Arc;

/// The upgrade is given up when this much waits for the new process.
const QUEUED_BYTES_MAX: usize = 1 << 30;
/// Queued changes are joined into records of about this size.
const RECORD_BYTES: usize = 256 << 10;

/// The receiver of records.
pub trait RecordSink: Send + Sync + std::fmt::Debug {
    /// Takes a record, on any thread.
    fn put(&self, record: HandoverRecord);

    /// Bytes that wait in memory.
    fn memory(&self) -> usize {
        0
    }
}

#[derive(Debug)]
pub(super) struct RecordMirror {
    sink: Arc<dyn RecordSink>,
    sent_identity: Lock<Option<StreamIdentity>>,
}

impl RecordMirror {
    pub fn to(sink: Arc<dyn RecordSink>) -> Arc<Self> {
        Arc::new(Self { sink, sent_identity: Lock::default() })
    }
}

impl SettingsMirror for RecordMirror {
    fn settings(&self, settings: &ConfigValues) {
        self.sink.put(settings_record(settings));
    }
}

impl StreamMirror for RecordMirror {
    fn changes(&self, identity: StreamIdentity, bytes: &[u8]) {
        if self.sent_identity.lock().replace(identity) != Some(identity) {
            self.sink.put(identity_record(identity));
        }
        self.sink.put(record("changes", [bytes.to_vec()]));
    }

    fn local_changes(&self, effects: &Effects) {
        let mut bytes = Vec::new();
        for (database, records) in effects.runs() {
            encode_command(&mut bytes, [b"SELECT", database.to_string().as_bytes()].into_iter());
            bytes.extend_from_slice(records);
        }
        self.sink.put(record("local", [bytes]));
    }

    fn data_replaced(&self) {
        self.sink.put(record("replaced", []));
    }

    fn memory(&self) -> usize {
        self.sink.memory()
    }
}

/// Records that wait to be sent.
#[derive(Debug, Default)]
pub(super) struct RecordQueue(Lock<QueuedRecords>);

#[derive(Debug, Default)]
struct QueuedRecords {
    records: Vec<HandoverRecord>,
    bytes: usize,
    /// Bytes that were taken last and may still be on their way.
    taken_bytes: usize,
}

impl RecordQueue {
    pub fn take(&self) -> Result<Vec<HandoverRecord>, HandoverError> {
        let mut queued = self.0.lock();
        if queued.bytes > QUEUED_BYTES_MAX {
            return Err(HandoverError::TooSlow);
        }
        queued.taken_bytes = std::mem::take(&mut queued.bytes);
        Ok(std::mem::take(&mut queued.records))
    }
}

impl RecordSink for RecordQueue {
    fn put(&self, record: HandoverRecord) {
        let mut queued = self.0.lock();
        if queued.bytes > QUEUED_BYTES_MAX {
            return;
        }
        queued.bytes += record.iter().skip(1).map(Vec::len).sum::<usize>();
        match (queued.records.last_mut().map(Vec::as_mut_slice), record.as_slice()) {
            (Some([last, joined]), [name, bytes]) if last == name && joined.len() + bytes.len() <= RECORD_BYTES => {
                joined.extend_from_slice(bytes);
            }
            (last, _) => {
                last.into_iter().flatten().for_each(Vec::shrink_to_fit);
                queued.records.push(record);
            }
        }
    }

    fn memory(&self) -> usize {
        let queued = self.0.lock();
        queued.bytes + queued.taken_bytes
    }
}
