//! What the disk's faults do to a batch of a storage engine. An engine's own log makes a batch atomic, so none is ever torn.

use std::io::{self, ErrorKind};

use super::timing::CallKind;
use super::{INJECTED, Platter};
use crate::tally;

/// A batch that has failed.
#[derive(Debug)]
pub struct BatchFailure {
    /// The disk's error.
    pub error: io::Error,
    /// Only the sync has failed, and the batch is stored all the same.
    pub is_kept: bool,
}

impl Platter {
    /// Takes the time to write and sync a batch of so many bytes, and draws its outcome.
    pub fn write_batch(&self, bytes: usize) -> Result<(), BatchFailure> {
        let state = &mut *self.state();
        state.delay(CallKind::Sync).block_thread();
        if bytes > state.room() {
            state.refused_writes += 1;
            tally::fired("S4");
            return Err(BatchFailure { error: ErrorKind::StorageFull.into(), is_kept: false });
        }
        let is_written = !state.random.chance(state.faults.write_fails_one_in);
        if is_written && !state.random.chance(state.faults.sync_fails_one_in) {
            return Ok(());
        }
        state.failed_transfers += 1;
        tally::fired("S3");
        Err(BatchFailure { error: io::Error::other(INJECTED), is_kept: is_written && state.random.chance(2) })
    }
}
