//! Where the log writer's files begin and end.
//!
//! At a rewrite's cut the old increment is synced, and the new one takes records only once a manifest on the disk names it. The first
//! increment after `appendonly yes` has a temporary name instead, until the rewrite installs it together with its base.

use super::AofWriter;
use crate::log::buffer::{LogCut, NextIncrement};
use crate::log::message::ClosedAof;
use crate::positions::event::WriterEvent;
use crate::positions::stage::{AofEvent, AofStage};
use simurgh_kernel::disk::{LogFile, Sync};
use simurgh_protocol::sometimes;
use simurgh_storage::aof::seal::Sealer;

impl AofWriter {
    /// Goes on in a new file. If that fails, the old file is kept only if no change is missing from it.
    pub(super) async fn switch(&mut self, cut: LogCut) {
        if cut.starts {
            self.file = None;
            // The data has changed without records, so the new file must not pass for the successor of an earlier one.
            self.sealer = Sealer::new(self.sealer.position(), self.sealer.chain().wrapping_add(1));
        }
        let switched = if cut.starts || self.file.is_some() {
            self.begin_file(cut.starts).await
        } else {
            Err("the previous increment was closed".to_owned())
        };
        sometimes!(SwitchFailed if switched.is_err());
        if switched.is_ok() {
            self.log.advance(AofEvent::Opened);
        }
        // The rewrite is gone if the node stops.
        let _ = cut.answer.send(switched);
    }

    async fn begin_file(&mut self, starts: bool) -> Result<NextIncrement, String> {
        assert!(!self.file.as_ref().is_some_and(LogFile::needs_sync), "an increment is synced before the next begins");
        let old_length = self.file.as_ref().map_or(0, LogFile::length);
        let log = &*self.log;
        let after_sync = || log.tell_of_writer(WriterEvent::SwitchSynced, None);
        let (file, next) = self.host.begin_increment(self.sealer, starts, old_length, &after_sync).await?;
        self.file = Some(file);
        self.has_space = true;
        // The new file's start line is synced, so it needs no idle seal.
        self.vouched = self.synced;
        Ok(next)
    }

    /// Writes the last records and closes the file. Returns how it ends, unless it lacks a change.
    pub async fn close(&mut self) -> Option<ClosedAof> {
        while self.write_group(true).await {}
        self.write_idle_seal(Sync::Data).await;
        self.note_orderly_stop().await;
        self.syncer.stop();
        self.reserve.release(u64::MAX);
        let (log, file) = (&self.log, self.file.as_ref()?);
        (log.status().stage == AofStage::On && self.synced == self.sealer.position() && log.queued_bytes() == 0).then(
            || ClosedAof {
                sealer: self.sealer,
                length: file.length(),
                base_bytes: self.host.base_bytes(),
                has_timestamps: log.ends_with_timestamps(),
            },
        )
    }

    /// Without a record of an orderly stop, the next start treats the stop as a crash.
    async fn note_orderly_stop(&mut self) {
        let position = self.sealer.position();
        if self.file.is_some() && self.synced == position && self.log.status().stage == AofStage::On {
            self.host.note_orderly_stop(position).await;
        }
    }
}
