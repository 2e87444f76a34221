//! A file that notes how far an engine has come, to notice when damage takes the engine back to an earlier batch.
//!
//! RocksDB takes a damaged end of its manifest for a write that a crash cut short. LMDB takes whichever of its two root
//! pages has the higher number. Both then open without an error, and without the last batch.

use super::folder::Folder;
use crate::error::{Error, Result};
use std::fs::File;
use std::io::Read;
use std::os::unix::fs::FileExt;

/// A lower bound on a number that grows with each batch. The file is never synced: an older number is a bound too.
pub(super) struct Progress {
    file: File,
}

impl Progress {
    /// Opens the file, and checks it against the number that the engine has `reached`.
    pub(super) fn check(folder: &Folder, reached: u64) -> Result<Self> {
        let path = folder.records().with_file_name("PROGRESS");
        let mut file = File::options().create(true).truncate(folder.is_new()).read(true).write(true).open(path)?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let noted = bytes.first_chunk().copied().map_or(0, u64::from_le_bytes);
        if reached < noted {
            return Err(Error::Damaged(format!("the last batches are lost: the engine is at {reached}, not {noted}")));
        }
        Ok(Self { file })
    }

    /// Notes the number of a batch that has been synced.
    pub(super) fn note(&self, reached: u64) {
        // The batch is safe, so a failure here must not fail it.
        let _ = self.file.write_all_at(&reached.to_le_bytes(), 0);
    }
}
